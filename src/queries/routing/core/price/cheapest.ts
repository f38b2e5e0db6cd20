/**
 * Puts a cheaper copy first, if it is healthy, has room (room.ts) and is near enough.
 *
 *     cost = price of a second × expected time + price of a GB to here × expected size
 *
 * A price that a copy does not state counts as the highest that any copy or this node states.
 */
import type { CandidatePrice } from '../../../../query-protocol/core/route-explanation.ts'
import { eligibilityOf, tiers } from '../candidates.ts'
import { withFirst, type Choice, type Situation } from '../choice.ts'
import { measuredLatencyMs } from '../explain-candidates.ts'
import { GB_BYTES, hasPrices, pricePerGb, pricePerSecond } from '../prices.ts'
import { nearest } from '../strategies/nearest.ts'
import type { CopyView, PeerView } from '../types.ts'
import type { Work } from './expected-work.ts'
import type { Room } from './room.ts'

export interface Pricing {
  readonly work: () => Work
  /** How much further away than the nearest healthy copy the cheapest may be. */
  readonly withinMs: number
  /** Whether the read may leave a healthy node for a cheaper one. */
  readonly wantsCheapest: boolean
  readonly cpuThresholdPercent: () => number
  readonly room: Pick<Room, 'chanceAt'>
}

/** Returns the function that prices the query at a copy. */
export function pricerOf(
  { local, peers }: Situation,
  pricing: Pricing,
): (copy: CopyView) => CandidatePrice {
  const work = pricing.work()
  const here = local.site.datacenter
  const perGbOf = ({ site: { datacenter }, prices }: CopyView): number | null =>
    pricePerGb({ datacenter, prices }, here)
  let [perGbMax, perSecondMax] = [0, 0]
  for (const copy of [local, ...peers()]) {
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

/** Returns the choice with its price; null where prices play no part. */
export function byPrice(usual: Choice, situation: Situation, pricing: Pricing): Choice | null {
  const { request, local, peers, options } = situation
  const { withinMs, wantsCheapest } = pricing
  const [first] = usual.chain
  if (withinMs <= 0 || (first === undefined ? !wantsCheapest : usual.isRelief)) return null
  const { pinnedTo, stickTo, warmAt } = request.hints
  const { peerId, name } = first ?? local
  if ([pinnedTo, stickTo, warmAt].includes(peerId) || !hasPrices(local, peers())) return null
  const priceAt = pricerOf(situation, pricing)
  const costAt = (copy: CopyView): number => priceAt(copy).expectedCost
  const { cheaper, full } = findCheaper(situation, pricing, first, costAt)
  const expectedCost = costAt(cheaper ?? first ?? local)
  const price = { expectedCost, expectedSaving: costAt(first ?? local) - expectedCost }
  if (cheaper === undefined) {
    const why = full && `; ${full.name} is cheaper, but busy or still warming up`
    return { ...usual, price, because: (usual.because ?? '') + (why ?? ''), mayLeave: true }
  }
  return {
    ...usual,
    chain: withFirst(cheaper, usual.chain).slice(0, 1 + options.failoverMax),
    because: `; ${cheaper.name} is cheaper than ${name} and within ${withinMs} ms of the nearest copy`,
    price,
    ...(first === undefined && { share: null }),
  }
}

/**
 * `usual` is the peer that the strategy has chosen; undefined for this node. `full` is a cheaper
 * peer that has no room for this read.
 */
function findCheaper(
  { request, local, peers, options, nowMs, random }: Situation,
  { withinMs, room, cpuThresholdPercent }: Pricing,
  usual: PeerView | undefined,
  costAt: (copy: CopyView) => number,
): { readonly cheaper: PeerView | undefined; readonly full: PeerView | undefined } {
  const { fresh, overloaded } = tiers(peers(), eligibilityOf(request, options))
  const latencyOf = (peer: PeerView): number => measuredLatencyMs(peer) ?? Infinity
  const nearestMs = usual === undefined ? 0 : Math.min(...fresh.map(latencyOf))
  const relieved = {
    inFlight: usual?.inFlightThere ?? local.inFlight,
    cpuThresholdPercent: cpuThresholdPercent(),
  }
  const usualCost = costAt(usual ?? local)
  let lowestCost = usualCost
  let cheapest: PeerView[] = []
  let full: PeerView | undefined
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
