/**
 * Computes the routing decision ("plan") for a request: the copies to try in order, the consistency
 * level that they must meet, and an explanation. It is a pure function of its input. Queries,
 * PostgreSQL sessions and `db:explain-route` all use it.
 *
 * decide.ts orders the copies. If nodes have prices, a cheaper copy nearby is then moved to the
 * front (price/cheapest.ts).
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
  /** The read's consistency level. Default: `eventual`. */
  readonly level?: ReadLevel
  /** The input for routing by price; absent if prices are ignored. */
  readonly pricing?: Pricing | undefined
  /**
   * Whether to explain every copy in `explanation.candidates`. Off by default, as it costs time.
   */
  readonly explain?: boolean
}

export type Plan = Decision & {
  /**
   * Why the read runs at the local copy or the primary; null if it goes elsewhere, or is a write.
   */
  readonly stay: StayReason | null
  /**
   * Whether requests like this one may run somewhere other than a local primary. If so, a session's
   * reads and writes may need different servers.
   */
  readonly isSplit: boolean
  /**
   * The read's consistency level. A copy may answer only once it has the commits that it requires.
   */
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

/**
 * Returns the PeerId of the first copy to try, which may be this node; null if the plan refuses.
 */
export function firstOf(plan: Plan, selfPeerId: string): string | null {
  if (plan.kind === 'refuse') return null
  return plan.kind === 'forward' ? (plan.chain[0] as string) : selfPeerId
}

function choose(input: PlanInput): Choice {
  const usual = decide(input)
  if (usual.chain.length === 0 && isRefusal(usual.otherwise)) return usual
  return (input.pricing && byPrice(usual, input, input.pricing)) ?? usual
}

/**
 * Returns the explanation for a node that connects directly to PostgreSQL servers. The usual text
 * would only say that the node has no local copy.
 */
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
