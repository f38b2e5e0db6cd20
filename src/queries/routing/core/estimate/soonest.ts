/**
 * Orders copies by their estimated response time (estimate.ts). Copies that are nearly as fast as
 * the fastest count as tied. Among tied copies the local copy comes first, then the replicas,
 * because they take load off the primary. A reserve copy, such as an overloaded one, normally takes
 * the read only if it would answer `reliefRatio` times sooner.
 */
import type { Situation } from '../choice.ts'
import type { RoutingOptions } from '../options.ts'
import { rankByScore } from '../strategies/choices.ts'
import { inFlightFigures } from '../strategies/figures.ts'
import type { CopyView, PeerView } from '../types.ts'
import { estimate, type Estimated } from './estimate.ts'
import type { Measured } from './measured.ts'
import { SHORT_READ_MS } from '../record/statement-times.ts'

/** At or above this CPU usage, a statement waits for a core about as long as it runs. */
const BUSY_CPU_PERCENT = 50

/**
 * For short reads, a replica counts as slower than the primary only if it takes this many times as
 * long. Smaller differences are measurement noise.
 */
const SLOWER_SERVER_RATIO = 2

export interface Field {
  /** The copies in the best health, which normally take the read; never empty. */
  readonly preferred: readonly CopyView[]
  readonly reserves: readonly CopyView[]
}

export interface Soonest {
  readonly first: Estimated
  /** The preferred copies other than `first`, in order of estimated response time. */
  readonly others: readonly Estimated[]
}

export function soonest(field: Field, situation: Situation, measured: Measured): Soonest {
  const byTotal = (copies: readonly CopyView[]): Estimated[] =>
    copies.map((copy) => estimate(copy, situation, measured)).sort((a, b) => a.totalMs - b.totalMs)
  const preferred = byTotal(field.preferred)
  const [reserve] = byTotal(field.reserves)
  const best = preferred[0] as Estimated
  const isMuchSooner = reserve !== undefined && outruns(reserve, best, situation)
  const first = isMuchSooner ? reserve : withinTie(preferred, situation, measured)
  return { first, others: preferred.filter((one) => one !== first) }
}

/**
 * Whether a reserve copy, such as an overloaded one, should take the read instead of `best`, the
 * fastest preferred copy. If `best` is a peer, it loses the read only if it has a queue, so network
 * distance alone never sends a read to an overloaded copy. The exception is a short read, which
 * stays on the local copy if it would finish there in less than the network time of `best`.
 */
function outruns(reserve: Estimated, best: Estimated, situation: Situation): boolean {
  const { request, local, options } = situation
  const isShortHere = reserve.copy === local && (request.costMs ?? Infinity) < SHORT_READ_MS
  if (isShortHere && reserve.totalMs < wayMsOf(best) - options.tieMs) return true
  if (best.copy !== local && best.queueMs === 0) return false
  // Leave out the network time that the read would spend with either copy.
  const [bestWayMs, reserveWayMs] = [wayMsOf(best), wayMsOf(reserve)]
  const reserveMs = reserve.totalMs - Math.min(bestWayMs, reserveWayMs)
  // A copy stays marked as overloaded for a while after its load has dropped. So the reserve may by
  // now be less loaded than `best`, and then it only has to be faster by any amount.
  const isLessLoaded = best.copy !== local && loadOf(reserve.copy) < (best.copy.cpuPercent ?? 0)
  return (isLessLoaded ? 1 : options.reliefRatio) * reserveMs < best.totalMs - bestWayMs
}

function loadOf({ cpuPercent, memoryPercent }: CopyView): number {
  return Math.max(cpuPercent ?? 100, memoryPercent ?? 100)
}

function waitMsOf({ questionMs, lagMs, queueMs }: Estimated): number {
  return questionMs + lagMs + queueMs
}

function wayMsOf({ distanceMs, questionMs }: Estimated): number {
  return distanceMs + questionMs
}

/** Returns how much later than `best` a copy may answer, and still count as equal. */
export function tieMsOf(best: Estimated, { tieMs, tieMsMax, tieRatio }: RoutingOptions): number {
  return Math.max(tieMs, tieRatio * best.distanceMs, Math.min(tieMsMax, tieRatio * best.serviceMs))
}

function withinTie(all: readonly Estimated[], situation: Situation, measured: Measured): Estimated {
  const { request, local, options, random, nowMs } = situation
  const best = all[0] as Estimated
  const limitMs = best.totalMs + tieMsOf(best, options)
  const wanted =
    all.find(({ copy, totalMs }) => copy === local && totalMs <= limitMs) ??
    all.find(({ copy, queueMs }) => copy.peerId === request.hints.warmAt && queueMs <= best.totalMs)
  if (wanted !== undefined) return wanted
  const primary = all.find(({ copy }) => copy.role === 'primary')
  if (primary !== undefined && keepsShortRead(primary, best, situation, measured)) return primary
  const replicas = all.filter(
    (one) =>
      one.copy !== local &&
      one.copy.role !== 'primary' &&
      (best !== primary || relieves(one, best, situation)),
  )
  const [leader = best] = replicas.sort((a, b) => withPenaltyMs(a) - withPenaltyMs(b))
  const tied = replicas.filter(
    (one) => withPenaltyMs(one) <= withPenaltyMs(leader) + tieMsOf(leader, options),
  )
  if (tied.length <= 1) return leader
  const peers = tied.map(({ copy }) => copy as PeerView)
  const statements = inFlightFigures(peers, options)
  for (const [at, { peerId }] of peers.entries()) {
    const { count, connecting } = measured.statementsAt(peerId)
    const one = tied[at] as Estimated
    const penalty = Math.round(withPenaltyMs(one) / one.totalMs) - 1
    statements[at] = (statements[at] as number) + count + connecting + penalty
  }
  const context = { options, random, nowMs, site: local.site, places: 1 }
  return tied[rankByScore(peers, statements, context).order[0] as number] as Estimated
}

/**
 * Returns the estimated response time plus the penalty for the peer's recent refused and broken
 * queries (../feedback/response-time.ts). The penalty shifts reads to other replicas, but never
 * keeps them at the primary or at an overloaded node.
 */
function withPenaltyMs({ copy, totalMs }: Estimated): number {
  return totalMs + ('feedback' in copy ? (copy.feedback?.penaltyMs ?? 0) : 0)
}

/** Whether a replica may take a read that the primary would answer sooner. */
function relieves(replica: Estimated, primary: Estimated, situation: Situation): boolean {
  const { request, local, peers, options } = situation
  let laterMs = replica.totalMs - withPenaltyMs(primary)
  // With `prefer-remote`, the client accepts a replica's waits for the log position and for lag.
  if (request.hints.preferRemote) laterMs -= replica.questionMs + replica.lagMs
  if (request.costMs === 0 && replica.serviceMs < SLOWER_SERVER_RATIO * primary.serviceMs)
    laterMs -= Math.max(0, replica.serviceMs - primary.serviceMs)
  // While a replica is sick (slow or failing), the primary must not inherit all its reads. So a
  // healthy replica may take them even if it runs them somewhat more slowly than the primary. A
  // much slower replica does not qualify, since it will be marked as sick too.
  const isAvoided = (copy: CopyView): boolean =>
    copy.role !== 'primary' && copy.trouble !== undefined
  const isFit =
    !isAvoided(replica.copy) && replica.serviceMs < options.slowRatio * primary.serviceMs
  if (isFit && (isAvoided(local) || peers().some(isAvoided)))
    laterMs = Math.min(laterMs, waitMsOf(replica) - waitMsOf(primary) - primary.serviceMs)
  const tieMs = tieMsOf(primary, options)
  if (replica.distanceMs - primary.distanceMs > tieMs) return false
  // Let the tolerated delay grow with the read's execution time. A long read puts much load on the
  // primary, and a short wait at a replica hardly matters to it.
  return laterMs <= Math.max(tieMs, options.tieRatio * primary.serviceMs)
}

/**
 * Whether a short read goes to a distant, idle primary that is about as fast as the best copy.
 * Using a replica would not reduce the primary's load, because the primary would have to answer a
 * request for its log position instead of the read.
 */
function keepsShortRead(
  primary: Estimated,
  best: Estimated,
  { request, options }: Situation,
  { questionMs, usualMs }: Measured,
): boolean {
  const isShort = usualMs < SHORT_READ_MS && !request.hints.preferRemote
  const { cpuPercent, isSlowed = false } = primary.copy as PeerView
  const isIdle = !isSlowed && (cpuPercent ?? 0) < BUSY_CPU_PERCENT
  // Still prefer a replica with less network time, as for a transaction's BEGIN and COMMIT.
  const isOnTheWay = wayMsOf(primary) - wayMsOf(best) <= options.tieMs
  const isTied = primary.totalMs - best.totalMs <= tieMsOf(primary, options)
  return questionMs > options.tieMs && isShort && isIdle && isOnTheWay && isTied
}
