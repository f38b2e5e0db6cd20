/** Applies prices to the router's decisions, and learns from the results what statements cost. */
import type { RoutePrice } from '../../query-protocol/core/route-explanation.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { DecideInput } from './core/decide.ts'
import type { RoutingOptions } from './core/options.ts'
import { byPrice, pricerOf } from './core/price/cheapest.ts'
import { ExpectedWork, keysOf, type Statement } from './core/price/expected-work.ts'
import { Room } from './core/price/room.ts'
import { pricePerSecond } from './core/prices.ts'
import type { Decision, LocalView, PeerView, RouteRequest } from './core/types.ts'

/** The settings of a database, which hints override. */
export type PriceWishes = Pick<RouteHints, 'withinMs' | 'cheapest'>

export class PriceRouting {
  /** The bound for databases and queries without their own; 0 turns routing by price off. */
  withinMs: number
  /** Gets what each choice that has answered is expected to have saved. */
  onSaved: (database: string, money: number) => void = () => undefined
  readonly #cpuThresholdOf: (database: string) => number
  readonly #ofDatabase = new Map<string, PriceWishes>()
  readonly #work = new ExpectedWork()
  readonly #room = new Room()
  /** The history that the run of each priced decision belongs to. */
  readonly #runs = new WeakMap<RoutePrice, { keys: readonly number[]; perSecond: number | null }>()

  constructor(withinMs: number, cpuThresholdOf: (database: string) => number) {
    this.withinMs = withinMs
    this.#cpuThresholdOf = cpuThresholdOf
  }

  setWishes(database: string, wishes: PriceWishes | undefined): void {
    if (wishes === undefined) this.#ofDatabase.delete(database)
    else this.#ofDatabase.set(database, wishes)
  }

  /** Whether reads with these hints may leave a healthy node for a cheaper one. */
  wantsCheapest(database: string, { cheapest, localOnly }: Partial<RouteHints>): boolean {
    return (cheapest ?? this.#ofDatabase.get(database)?.cheapest) === true && localOnly !== true
  }

  /** Returns the same decision where prices play no part. */
  revise(
    decision: Decision,
    input: DecideInput & { readonly options: RoutingOptions },
    statement: Statement & Pick<RouteRequest, 'access'>,
  ): Decision {
    const { request, local, explain = false } = input
    const { database, hints } = request
    // Where several servers take writes, the router sees them as reads; the statement tells.
    if (request.forwarded || statement.access === 'write') return decision
    const isOpen =
      decision.kind === 'forward'
        ? !decision.isRelief && !isBound(hints, decision.chain[0])
        : decision.kind !== 'refuse' &&
          this.wantsCheapest(database, hints) &&
          !isBound(hints, local.peerId)
    if (!isOpen && !explain) return decision
    const peers = input.peers()
    if (!hasPrices(local, peers)) return decision
    const keys = keysOf(statement)
    const withinMs = hints.withinMs ?? this.#ofDatabase.get(database)?.withinMs ?? this.withinMs
    const priced = {
      ...input,
      peers,
      work: this.#work.of(keys),
      withinMs,
      cpuThresholdPercent: this.#cpuThresholdOf(database),
      room: this.#room,
    }
    const { decision: revised, chosen } =
      isOpen && withinMs > 0 ? byPrice(decision, priced) : { decision, chosen: local }
    const { explanation } = revised
    if (explanation.price !== undefined)
      this.#runs.set(explanation.price, { keys, perSecond: pricePerSecond(chosen) })
    if (!explain) return revised
    const priceAt = pricerOf(priced)
    const prices = new Map(peers.map((peer) => [peer.peerId, priceAt(peer)]))
    const candidates = explanation.candidates.map((candidate) => {
      const price = prices.get(candidate.peerId)
      return price === undefined ? candidate : { ...candidate, price }
    })
    return { ...revised, explanation: { ...explanation, candidates, localPrice: priceAt(local) } }
  }

  handleAnswered(database: string, { price }: RouteReport): void {
    if (price !== undefined && price.expectedSaving !== 0)
      this.onSaved(database, price.expectedSaving)
  }

  /** Learns the time and size of a priced query, once its result is complete. */
  learning(response: QueryResponse): QueryResponse {
    const price = response.route?.price
    const run = price && this.#runs.get(price)
    if (run === undefined) return response
    let bytes = 0
    const batches = new PassedBatches(response.batches, {
      handleBatch: (batch) => {
        bytes += batch.bytes.length
      },
      handleCompleted: () => {
        const trailer = response.trailer()
        if (trailer !== null) this.#work.handleRun(run.keys, run.perSecond, trailer.engineMs, bytes)
      },
    })
    return { ...response, batches }
  }
}

export function hasPrices(local: LocalView, peers: readonly PeerView[]): boolean {
  return peers.length > 0 && (local.prices ?? peers.find(({ prices }) => prices)) !== undefined
}

/** The price of a decision does not hold for another copy, or for a later statement. */
export function withoutPrice({ price: _, ...route }: RouteReport): RouteReport {
  return route
}

/** Whether the query's session or tables keep it at this copy. */
function isBound({ pinnedTo, stickTo, warmAt }: RouteHints, peerId: string | undefined): boolean {
  return peerId === pinnedTo || peerId === stickTo || peerId === warmAt
}
