/** Decides whether a session should give up its connection for the copy that a new plan names. */
import { isTooStale } from '../../../databases/copies/core/staleness.ts'
import { eligibilityOf, standingNumber } from './candidates.ts'
import { choosesByEstimate, estimate } from './estimate/estimate.ts'
import { tieMsOf } from './estimate/soonest.ts'
import { firstOf, planRoute, type Plan, type PlanInput } from './plan-route.ts'
import type { StayReason } from './stay-reasons.ts'
import type { CopyView } from './types.ts'
import { whyStays } from './why-stays.ts'

/** A session leaves a peer that has this many times the statements that the planned one would. */
const CROWDED_RATIO = 2
/** The time of a read at a copy scatters by about this multiple of itself. */
const SCATTER_RATIO = 1

export interface HeldCopy {
  /** The copy that the session reads at. */
  readonly peerId: string
  /** Its reason to leave: a shorter queue, a clearly better copy, or any that is planned. */
  readonly leavesFor: 'queue' | 'better' | 'any'
}

export interface Review {
  /** `refuse`: no copy may answer, not even the held one. Its placement gives the error. */
  readonly outcome: 'stay' | 'move' | 'refuse'
  /** Set if the move rests on the statements that run at this moment, and not on health. */
  readonly isForQueue?: boolean
  /** Set if only a share of such reads leaves, so that another session may get another answer. */
  readonly isByChance?: boolean
  /** See `Plan.stay`, for the copy that is held. */
  readonly stay: StayReason | null
}

export function reviewHeld(input: PlanInput, held: HeldCopy): Review {
  const plan = planRoute(input)
  const review = compare(plan, input, held)
  const ratio = plan.explanation.share?.forwardedRatio ?? 1
  return ratio < 1 ? { ...review, isByChance: true } : review
}

function compare(plan: Plan, input: PlanInput, { peerId, leavesFor }: HeldCopy): Review {
  const first = firstOf(plan, input.local.peerId)
  if (first === peerId) return { outcome: 'stay', stay: plan.stay }
  const copies = [input.local, ...input.peers()]
  const [held, planned] = [peerId, first].map((id) => copies.find((copy) => copy.peerId === id))
  if (held === undefined) return { outcome: planned === undefined ? 'stay' : 'move', stay: null }
  const stay = whyStays(held, input)
  const { maxStalenessMs } = input.request.hints
  const isTooOld = maxStalenessMs !== null && isTooStale(held, maxStalenessMs)
  // A copy that is only full or in doubt still serves the sessions that it has.
  if (planned === undefined) return { outcome: isTooOld ? 'refuse' : 'stay', stay }
  if (isTooOld || first === input.trialAt) return { outcome: 'move', stay }
  if (leavesFor === 'any' || (leavesFor === 'better' && isPreferred(planned, held, input)))
    return { outcome: 'move', stay }
  const [here, there] = [countAt(held, input), countAt(planned, input)]
  const isBetweenPeers = leavesFor === 'better' && planned !== input.local
  const moves =
    (isBetweenPeers && here >= CROWDED_RATIO * (there + 1)) ||
    isWorthMoving(planned, held, input, leavesFor)
  return { outcome: moves ? 'move' : 'stay', stay, isForQueue: moves && here > 0 }
}

function countAt({ peerId }: CopyView, { measured }: PlanInput): number {
  return measured?.statementsAt(peerId).count ?? 0
}

/** Whether the rules of health prefer the planned copy. */
function isPreferred(planned: CopyView, held: CopyView, input: PlanInput): boolean {
  const { request, local, options } = input
  if (!('latencyMs' in held)) return true
  // An overloaded local copy takes a session back at once only if nothing else is running.
  if (!('latencyMs' in planned))
    return (
      (!local.overloaded && !local.strain) ||
      request.costMs === 0 ||
      countAt(held, input) + countAt(local, input) === 0
    )
  const eligibility = eligibilityOf(request, options)
  return standingNumber(planned, eligibility) < standingNumber(held, eligibility)
}

/** Queues change with every statement, so a session follows only a large difference in them. */
function isWorthMoving(
  planned: CopyView,
  held: CopyView,
  input: PlanInput,
  leavesFor: HeldCopy['leavesFor'],
): boolean {
  const { measured } = input
  if (measured === undefined || !choosesByEstimate(input)) return false
  const [there, here] = [estimate(planned, input, measured), estimate(held, input, measured)]
  const tieMs = tieMsOf(there, input.options)
  const gainMs = here.totalMs - there.totalMs
  const scatterMs = SCATTER_RATIO * (there.queueMs + there.serviceMs)
  // A short queue may be gone before the session arrives. A lasting one shows at the next review.
  if (leavesFor === 'queue')
    return gainMs > Math.max(tieMs, scatterMs) + measured.statementsAt(planned.peerId).connectMs
  // The plan prefers a free replica to relieve the primary, even without a gain.
  if (held.role === 'primary' && there.queueMs <= tieMs) return true
  if (Math.max(here.queueMs, there.queueMs) > tieMs) return gainMs > Math.max(tieMs, scatterMs)
  // Between the primary and a replica, the plan has allowed for the tie already.
  return planned.role !== held.role || gainMs > tieMs
}
