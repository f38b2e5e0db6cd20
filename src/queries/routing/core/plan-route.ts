/**
 * Plans where a request runs: the copies in order, what they must have, and the reason. Queries,
 * sessions and `db:explain-route` all take this plan as it is. It depends only on its input.
 *
 * decide.ts orders the copies. Where nodes state prices, a cheaper copy nearby then goes first
 * (price/cheapest.ts).
 */
import type { ReadLevel } from '../../../base/core/consistency.ts'
import { eligibilityOf, inOrder, tiers } from './candidates.ts'
import { isRefusal, type Choice, type Situation } from './choice.ts'
import { decide } from './decide.ts'
import { choosesByEstimate, estimate } from './estimate/estimate.ts'
import { explainCandidates, measuredLatencyMs } from './explain-candidates.ts'
import { OBSTACLES } from './obstacles.ts'
import { byPrice, pricerOf, type Pricing } from './price/cheapest.ts'
import { hasPrices } from './prices.ts'
import { type StayReason, stayText } from './stay-reasons.ts'
import type { AnswerEstimate, Decision, Explanation } from './types.ts'
import { whyStays } from './why-stays.ts'

export interface PlanInput extends Situation {
  /** The read's consistency. Default `eventual`. */
  readonly level?: ReadLevel
  /** Absent where prices play no part. */
  readonly pricing?: Pricing | undefined
  /** Fill `explanation.candidates`; an empty list costs nothing. */
  readonly explain?: boolean
}

export type Plan = Decision & {
  /** Why the read runs at the local copy or the primary; null if it moves, and for a write. */
  readonly stay: StayReason | null
  /** Whether such requests may run elsewhere than at a local primary, which takes the writes. */
  readonly isSplit: boolean
  /** A copy answers only once it has the position that this level requires. */
  readonly level: ReadLevel
}

export function planRoute(input: PlanInput): Plan {
  const choice = choose(input)
  const { chain, otherwise, obstacle, isRelief = false, lastResort = null } = choice
  const { local, level = 'eventual' } = input
  const [first] = chain
  const isRefused = first === undefined && isRefusal(otherwise)
  const stay = isRefused ? null : whyStays(first ?? local, input)
  const isListed = local.listsServers === true && first !== undefined
  const explanation = explain(
    input,
    isListed ? { ...choice, cause: causeAmongServers(input, stay) } : choice,
  )
  const isSplit =
    first !== undefined || isRefused || local.role !== 'primary' || choice.mayLeave === true
  if (first !== undefined)
    return {
      kind: 'forward',
      chain: chain.map(({ peerId }) => peerId),
      latencyMs: measuredLatencyMs(first),
      obstacle,
      isRelief,
      ifNobody: isRefusal(otherwise) ? null : otherwise,
      stay,
      isSplit,
      level,
      lastResort,
      explanation,
    }
  return isRefusal(otherwise)
    ? { kind: 'refuse', code: otherwise, stay, isSplit, level, lastResort, explanation }
    : { kind: otherwise, stay, isSplit, level, lastResort, explanation }
}

/** Returns the PeerId of the copy that is asked first; null for a refusal. */
export function firstOf(plan: Plan, selfPeerId: string): string | null {
  if (plan.kind === 'refuse') return null
  return plan.kind === 'forward' ? (plan.chain[0] as string) : selfPeerId
}

function choose(input: PlanInput): Choice {
  const usual = decide(input)
  if (usual.chain.length === 0 && isRefusal(usual.otherwise)) return usual
  return (input.pricing && byPrice(usual, input, input.pricing)) ?? usual
}

/** Explains a route at a node that lists its servers, where the lack of a copy is no news. */
function causeAmongServers({ request }: PlanInput, stay: StayReason | null): string {
  if (request.access === 'write') return `Writes to ${request.database} go to its primary`
  return stay === null ? 'A replica may answer the read' : stayText(stay)
}

function explain(input: PlanInput, choice: Choice): Explanation {
  const { chain, cause, because = '', share = null, price, obstacle } = choice
  const isShortage = obstacle !== undefined && OBSTACLES[obstacle].isShortage === true
  const reason = cause + because
  const { nowMs, request, local, strategy, options, pricing } = input
  const brief = {
    strategy: strategy.name,
    reason,
    isShortage,
    candidates: [],
    share,
    ...(price && { price }),
  }
  if (input.explain !== true) return brief
  const peers = input.peers()
  const context = { nowMs, site: local.site, options }
  const estimates = estimatesOf(input)
  const candidates = explainCandidates(peers, chain, {
    request,
    strategy,
    context,
    estimates,
  })
  const full = { ...brief, candidates, ...(estimates && { estimates }) }
  if (pricing === undefined || !hasPrices(local, peers)) return full
  const priceAt = pricerOf(input, pricing)
  const prices = new Map(peers.map((peer) => [peer.peerId, { price: priceAt(peer) }]))
  return {
    ...full,
    candidates: candidates.map((one) => ({ ...one, ...prices.get(one.peerId) })),
    localPrice: priceAt(local),
  }
}

function estimatesOf(input: PlanInput): ReadonlyMap<string, AnswerEstimate> | null {
  const { measured } = input
  if (measured === undefined || !choosesByEstimate(input)) return null
  const estimates = new Map<string, AnswerEstimate>()
  const { local, request, options } = input
  const usable = inOrder(tiers(input.peers(), eligibilityOf(request, options)), 'any').flat()
  for (const one of local.ready ? [local, ...usable] : usable) {
    const { copy, ...terms } = estimate(one, input, measured)
    estimates.set(copy.peerId, terms)
  }
  return estimates
}
