/**
 * Revises a decision by price. The router has decided by health, freshness and load; the read then
 * moves only to a cheaper copy that is healthy, has room (room.ts) and is near enough.
 *
 *     cost = price of a second × expected time + price of a GB to here × expected size
 *
 * A price that a copy does not state counts as the highest that any copy or this node states.
 */
import type { CandidatePrice } from '../../../../query-protocol/core/route-explanation.ts'
import { eligibilityOf, tiers } from '../candidates.ts'
import type { DecideInput } from '../decide.ts'
import { explainCandidates, measuredLatencyMs } from '../explain-candidates.ts'
import type { RoutingOptions } from '../options.ts'
import { GB_BYTES, pricePerGb, pricePerSecond } from '../prices.ts'
import { nearest } from '../strategies/nearest.ts'
import type { Decision, LocalView, PeerView } from '../types.ts'
import type { Work } from './expected-work.ts'
import type { Room } from './room.ts'

type Copy = LocalView | PeerView

export interface PriceInput extends Omit<DecideInput, 'peers'> {
  readonly options: RoutingOptions
  readonly peers: readonly PeerView[]
  readonly work: Work
  /** How much further away than the nearest healthy copy the cheapest may be. */
  readonly withinMs: number
  readonly cpuThresholdPercent: number
  readonly room: Room
}

/** Returns the function that prices the query at a copy. */
export function pricerOf({ local, peers, work }: PriceInput): (copy: Copy) => CandidatePrice {
  const here = local.site.datacenter
  const perGbOf = ({ site: { datacenter }, prices }: Copy): number | null =>
    pricePerGb({ datacenter, prices }, here)
  let [perGbMax, perSecondMax] = [0, 0]
  for (const copy of [local, ...peers]) {
    const perGb = copy.site.datacenter === here ? copy.prices?.perGb : perGbOf(copy)
    perGbMax = Math.max(perGbMax, perGb ?? 0)
    perSecondMax = Math.max(perSecondMax, pricePerSecond(copy) ?? 0)
  }
  return (copy) => {
    const [perGb, perSecond] = [perGbOf(copy), pricePerSecond(copy)]
    const expectedCost =
      ((perSecond ?? perSecondMax) * work.msAt(perSecond)) / 1000 +
      ((perGb ?? perGbMax) * work.bytes) / GB_BYTES
    return { perGb, perSecond, expectedCost }
  }
}

/** Returns the decision with its price, and the copy that it has chosen. */
export function byPrice(
  decision: Decision,
  input: PriceInput,
): { readonly decision: Decision; readonly chosen: Copy } {
  const { request, local, peers, options, nowMs, strategy = nearest } = input
  const before = decision.kind === 'forward' ? decision.chain : []
  const chain = before.flatMap((peerId) => peers.find((peer) => peer.peerId === peerId) ?? [])
  const priceAt = pricerOf(input)
  const usual = chain[0] ?? local
  const { cheaper, full } = findCheaper(input, chain[0], (copy) => priceAt(copy).expectedCost)
  const chosen = cheaper ?? usual
  const { expectedCost } = priceAt(chosen)
  const price = { expectedCost, expectedSaving: priceAt(usual).expectedCost - expectedCost }
  if (cheaper === undefined) {
    const why = full && `; ${full.name} is cheaper, but busy or still warming up`
    const reason = decision.explanation.reason + (why ?? '')
    return {
      chosen,
      decision: { ...decision, explanation: { ...decision.explanation, reason, price } },
    }
  }
  const order = [cheaper, ...chain.filter((peer) => peer !== cheaper)]
  order.length = Math.min(order.length, 1 + options.failoverMax)
  const context = { nowMs, site: local.site, options }
  const used = input.strategies?.get(decision.explanation.strategy) ?? strategy
  return {
    chosen,
    decision: {
      kind: 'forward',
      chain: order.map(({ peerId }) => peerId),
      latencyMs: cheaper.latencyMs,
      isRelief: false,
      ifNobody:
        decision.kind === 'forward'
          ? decision.ifNobody
          : decision.kind === 'local'
            ? 'local'
            : 'local-overloaded',
      lastResort: decision.lastResort,
      explanation: {
        ...decision.explanation,
        reason: `${decision.explanation.reason}; ${cheaper.name} is cheaper than ${usual.name} and within ${input.withinMs} ms of the nearest copy`,
        share: decision.kind === 'forward' ? decision.explanation.share : null,
        price,
        candidates:
          input.explain === true
            ? explainCandidates(peers, order, { request, local, strategy: used, context })
            : [],
      },
    },
  }
}

/**
 * `usual` is the peer that the router has chosen; undefined for this node. `full` is a cheaper peer
 * that has no room for this read.
 */
function findCheaper(
  { request, local, peers, options, nowMs, random, withinMs, room, ...input }: PriceInput,
  usual: PeerView | undefined,
  costAt: (copy: Copy) => number,
): { readonly cheaper: PeerView | undefined; readonly full: PeerView | undefined } {
  const { fresh, overloaded } = tiers(peers, eligibilityOf(request, local, options))
  const latencyOf = (peer: PeerView): number => measuredLatencyMs(peer) ?? Infinity
  const nearestMs = usual === undefined ? 0 : Math.min(...fresh.map(latencyOf))
  const relieved = {
    inFlight: usual?.inFlightThere ?? local.inFlight,
    cpuThresholdPercent: input.cpuThresholdPercent,
  }
  const usualCost = costAt(usual ?? local)
  let lowestCost = usualCost
  let cheapest: PeerView[] = []
  let full: PeerView | undefined
  // Overloaded peers have no chance, but their windows must shrink.
  for (const peer of [...fresh, ...overloaded]) {
    const cost = latencyOf(peer) - nearestMs <= withinMs ? costAt(peer) : Infinity
    if (cost >= usualCost) continue
    if (random() >= room.chanceAt(nowMs, peer, relieved)) {
      full ??= peer
      continue
    }
    if (cost < lowestCost) [lowestCost, cheapest] = [cost, []]
    if (cost === lowestCost) cheapest.push(peer)
  }
  const context = { options, random, nowMs, site: local.site, places: 1 }
  const [index = 0] = cheapest.length > 1 ? nearest.rank(cheapest, context).order : []
  return { cheaper: cheapest[index], full }
}
