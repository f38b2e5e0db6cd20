/**
 * Plans where a request runs: the copies in order, what they must have, and the reason. Queries,
 * sessions and `db:explain-route` all take this plan as it is. It depends only on its input.
 *
 * 1. Health and load say which copies may answer, and the strategy orders them (by-health.ts).
 * 2. At most one rule then puts another of them first: the price (price/cheapest.ts), the question
 *    that a replica would have to ask the primary (idle-primary.ts), or a queue (less-busy.ts).
 */
import type { ReadLevel } from '../../../base/core/consistency.ts'
import { byHealth } from './by-health.ts'
import { isRefusal, type Choice, type Situation } from './choice.ts'
import { explainCandidates, measuredLatencyMs } from './explain-candidates.ts'
import { byQuestion } from './idle-primary.ts'
import { byQueues, type Queues } from './less-busy.ts'
import { byPrice, pricerOf, type Pricing } from './price/cheapest.ts'
import { hasPrices } from './prices.ts'
import type { Decision, Explanation } from './types.ts'

export interface PlanInput extends Situation {
  /** The read's consistency. Default `eventual`. */
  readonly level?: ReadLevel
  /** Absent where prices play no part. */
  readonly pricing?: Pricing | undefined
  /** Absent for a request that this node's other statements do not affect. */
  readonly queues?: Queues | undefined
  /** Fill `explanation.candidates`; an empty list costs nothing. */
  readonly explain?: boolean
}

type Rule = 'health' | 'price' | 'question' | 'queue' | 'local-queue'

export type Plan = Decision & {
  /** The rule that has chosen the first copy. */
  readonly rule: Rule
  /** A copy answers only once it has the position that this level requires. */
  readonly level: ReadLevel
}

export function planRoute(input: PlanInput): Plan {
  const [rule, choice] = choose(input)
  const { chain, otherwise, isRelief = false, lastResort = null } = choice
  const { level = 'eventual' } = input
  const explanation = explain(input, choice)
  const [first] = chain
  if (first !== undefined)
    return {
      kind: 'forward',
      chain: chain.map(({ peerId }) => peerId),
      latencyMs: measuredLatencyMs(first),
      isRelief,
      ifNobody: isRefusal(otherwise) ? null : otherwise,
      rule,
      level,
      lastResort,
      explanation,
    }
  return isRefusal(otherwise)
    ? { kind: 'refuse', code: otherwise, rule, level, lastResort, explanation }
    : { kind: otherwise, rule, level, lastResort, explanation }
}

/** Returns the PeerId of the copy that is asked first; null for a refusal. */
export function firstOf(plan: Plan, selfPeerId: string): string | null {
  if (plan.kind === 'refuse') return null
  return plan.kind === 'forward' ? (plan.chain[0] as string) : selfPeerId
}

function choose(input: PlanInput): [Rule, Choice] {
  const { pricing, queues } = input
  const usual = byHealth(input)
  if (usual.chain.length === 0 && isRefusal(usual.otherwise)) return ['health', usual]
  const priced = pricing && byPrice(usual, input, pricing)
  if (priced) return ['price', priced]
  const atPrimary = queues && byQuestion(usual, input, queues)
  if (atPrimary) return ['question', atPrimary]
  const lessBusy = queues && byQueues(usual, input, queues)
  if (lessBusy) return [usual.chain.length === 0 ? 'local-queue' : 'queue', lessBusy]
  return ['health', usual]
}

function explain(input: PlanInput, { chain, reason, share = null, price }: Choice): Explanation {
  const { nowMs, request, local, strategy, options, pricing } = input
  const brief = { strategy: strategy.name, reason, candidates: [], share, ...(price && { price }) }
  if (input.explain !== true) return brief
  const peers = input.peers()
  const context = { nowMs, site: local.site, options }
  const candidates = explainCandidates(peers, chain, { request, local, strategy, context })
  if (pricing === undefined || !hasPrices(local, peers)) return { ...brief, candidates }
  const priceAt = pricerOf(input, pricing)
  const prices = new Map(peers.map((peer) => [peer.peerId, { price: priceAt(peer) }]))
  return {
    ...brief,
    candidates: candidates.map((one) => ({ ...one, ...prices.get(one.peerId) })),
    localPrice: priceAt(local),
  }
}
