/**
 * Decides whether a PostgreSQL session should keep its server connection, or move to the copy that
 * routing would choose now.
 */
import { isTooStale } from '../../../databases/copies/core/staleness.ts'
import { eligibilityOf, standingNumber } from './candidates.ts'
import { choosesByEstimate, estimate } from './estimate/estimate.ts'
import { tieMsOf } from './estimate/soonest.ts'
import { firstOf, planRoute, type Plan, type PlanInput } from './plan-route.ts'
import type { StayReason } from './stay-reasons.ts'
import type { CopyView } from './types.ts'
import { whyStays } from './why-stays.ts'

/**
 * A session leaves its peer if that peer runs this many times as many statements as the newly
 * chosen peer would.
 */
const CROWDED_RATIO = 2
/**
 * The assumed random variation of a read's duration, as a multiple of that duration. A session does
 * not move to a shorter queue for a smaller gain.
 */
const SCATTER_RATIO = 1

export interface HeldCopy {
  /** PeerId of the copy to which the session is connected. */
  readonly peerId: string
  /**
   * What makes the session move: `queue`, only a much shorter queue; `better`, any clearly better
   * copy; `any`, whichever copy routing prefers now.
   */
  readonly leavesFor: 'queue' | 'better' | 'any'
}

export interface Review {
  /** The session's next action. `refuse` means that no copy may answer, even the current one. */
  readonly outcome: 'stay' | 'move' | 'refuse'
  /**
   * True if the session moves because of the current queue lengths, not because of a copy's health.
   */
  readonly isForQueue?: boolean
  /** True if the outcome was drawn at random, so that it must not be reused for other sessions. */
  readonly isByChance?: boolean
  /**
   * Why the session's reads are at the local copy or the primary; null if they have moved
   * elsewhere.
   */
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
  // If routing finds no copy, the session keeps its connection, unless its copy is too stale.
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

/**
 * Whether the newly chosen copy (`planned`) is preferable to the current one (`held`) by health.
 */
function isPreferred(planned: CopyView, held: CopyView, input: PlanInput): boolean {
  const { request, local, options } = input
  if (!('latencyMs' in held)) return true
  // A session returns to a still overloaded local copy only if its reads are too cheap to forward,
  // or if no statement is running at either copy.
  if (!('latencyMs' in planned))
    return (
      (!local.overloaded && !local.strain) ||
      request.costMs === 0 ||
      countAt(held, input) + countAt(local, input) === 0
    )
  const eligibility = eligibilityOf(request, options)
  return standingNumber(planned, eligibility) < standingNumber(held, eligibility)
}

/**
 * Whether the estimated gain justifies moving a session to the `planned` copy. Queues change with
 * every statement, so only a large difference counts.
 */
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
  // The gain must also cover the time to connect, because a short queue may be gone by then.
  if (leavesFor === 'queue')
    return gainMs > Math.max(tieMs, scatterMs) + measured.statementsAt(planned.peerId).connectMs
  // Move from the primary to a replica without a queue even if it is no faster, to relieve the
  // primary.
  if (held.role === 'primary' && there.queueMs <= tieMs) return true
  if (Math.max(here.queueMs, there.queueMs) > tieMs) return gainMs > Math.max(tieMs, scatterMs)
  // Between the primary and a replica, follow the routing decision, which has already applied the
  // tie margin. Between two replicas, require a gain above that margin.
  return planned.role !== held.role || gainMs > tieMs
}
