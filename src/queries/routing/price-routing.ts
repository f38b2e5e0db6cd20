/**
 * Holds the settings for routing by price, and learns each statement's run time and result size,
 * from which its price is estimated.
 */
import type { RoutePrice } from '../../query-protocol/core/route-explanation.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { Situation } from './core/choice.ts'
import { firstOf, type Plan } from './core/plan-route.ts'
import type { Pricing } from './core/price/cheapest.ts'
import { ExpectedWork, keysOf, type Statement } from './core/price/expected-work.ts'
import { Room } from './core/price/room.ts'
import { pricePerSecond } from './core/prices.ts'

/** A database's settings for routing by price. A query's hints override them. */
export type PriceWishes = Pick<RouteHints, 'withinMs' | 'cheapest'>

export class PriceRouting {
  /**
   * The default for how much extra latency a cheaper copy may have. 0 turns routing by price off.
   */
  withinMs: number
  /**
   * Called with the estimated money saved each time that a copy chosen for its price has answered.
   */
  onSaved: (database: string, money: number) => void = () => undefined
  readonly #cpuThresholdOf: (database: string) => number
  readonly #ofDatabase = new Map<string, PriceWishes>()
  readonly #work = new ExpectedWork()
  readonly #room = new Room()
  /**
   * For each price-based decision, the statement keys and node price under which the query's run
   * time and size are recorded when it ends.
   */
  readonly #runs = new WeakMap<RoutePrice, { keys: readonly number[]; perSecond: number | null }>()

  constructor(withinMs: number, cpuThresholdOf: (database: string) => number) {
    this.withinMs = withinMs
    this.#cpuThresholdOf = cpuThresholdOf
  }

  setWishes(database: string, wishes: PriceWishes | undefined): void {
    if (wishes === undefined) this.#ofDatabase.delete(database)
    else this.#ofDatabase.set(database, wishes)
  }

  /** Whether a read should go to the cheapest copy even though the local node is healthy. */
  wantsCheapest(database: string, { cheapest, localOnly }: Partial<RouteHints>): boolean {
    return (cheapest ?? this.#ofDatabase.get(database)?.cheapest) === true && localOnly !== true
  }

  /** Returns the price settings and estimates that the router needs for one read. */
  of(statement: Statement, hints: RouteHints): Pricing {
    const { database } = statement
    return {
      work: () => this.#work.of(keysOf(statement)),
      withinMs: hints.withinMs ?? this.#ofDatabase.get(database)?.withinMs ?? this.withinMs,
      wantsCheapest: this.wantsCheapest(database, hints),
      cpuThresholdPercent: () => this.#cpuThresholdOf(database),
      room: this.#room,
    }
  }

  handlePlanned(plan: Plan, { nowMs, local, peers }: Situation, statement: Statement): void {
    const { price } = plan.explanation
    if (price === undefined) return
    const first = firstOf(plan, local.peerId)
    const perSecond = pricePerSecond(peers().find(({ peerId }) => peerId === first) ?? local)
    this.#runs.set(price, { keys: keysOf(statement), perSecond })
    this.#room.handleLoads(nowMs, peers(), this.#cpuThresholdOf(statement.database))
  }

  handleAnswered(database: string, { price }: RouteReport): void {
    if (price !== undefined && price.expectedSaving !== 0)
      this.onSaved(database, price.expectedSaving)
  }

  /**
   * Wraps a response, so that the query's run time and result size are recorded for future price
   * estimates when the result is complete.
   */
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

/** Removes the price from a route report, for when a different copy or statement uses the route. */
export function withoutPrice({ price: _, ...route }: RouteReport): RouteReport {
  return route
}
