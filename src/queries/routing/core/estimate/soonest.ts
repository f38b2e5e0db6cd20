/**
 * Orders copies by their estimates (estimate.ts). Among those within the tie of the soonest, the
 * local copy comes first, then the replicas, which relieve the primary. A copy that health has put
 * in reserve takes the read only if it answers `reliefRatio` times sooner.
 */
import type { Situation } from '../choice.ts'
import type { RoutingOptions } from '../options.ts'
import { rankByScore } from '../strategies/choices.ts'
import { inFlightFigures } from '../strategies/figures.ts'
import type { CopyView, PeerView } from '../types.ts'
import { estimate, type Estimated } from './estimate.ts'
import type { Measured } from './measured.ts'
import { SHORT_READ_MS } from '../record/statement-times.ts'

/** From this CPU use on, a statement waits for a core about as long as it runs. */
const BUSY_CPU_PERCENT = 50

/** The times of short reads scatter so much that only this multiple shows a slower server. */
const SLOWER_SERVER_RATIO = 2

export interface Field {
  /** The copies that health prefers; never empty. */
  readonly preferred: readonly CopyView[]
  readonly reserves: readonly CopyView[]
}

export interface Soonest {
  readonly first: Estimated
  /** The preferred copies by their totals, without `first`. */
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
 * A peer yields only if it has a queue: distance sends no read to an overloaded copy. The exception
 * is a short read, which stays if the local copy answers before the read could reach the peer.
 */
function outruns(reserve: Estimated, best: Estimated, situation: Situation): boolean {
  const { request, local, options } = situation
  const isShortHere = reserve.copy === local && (request.costMs ?? Infinity) < SHORT_READ_MS
  if (isShortHere && reserve.totalMs < wayMsOf(best) - options.tieMs) return true
  if (best.copy !== local && best.queueMs === 0) return false
  // Both copies cost the shorter of their two ways in any case.
  const [bestWayMs, reserveWayMs] = [wayMsOf(best), wayMsOf(reserve)]
  const reserveMs = reserve.totalMs - Math.min(bestWayMs, reserveWayMs)
  // An overload ends late, so the reserve may have less load by now than the peer with the queue.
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
 * Adds what a peer's refusals and broken queries count for (../feedback/response-time.ts). That
 * sends reads to other replicas, but never keeps them at the primary or at an overloaded node.
 */
function withPenaltyMs({ copy, totalMs }: Estimated): number {
  return totalMs + ('feedback' in copy ? (copy.feedback?.penaltyMs ?? 0) : 0)
}

/** Whether a replica may take a read that the primary would answer sooner. */
function relieves(replica: Estimated, primary: Estimated, situation: Situation): boolean {
  const { request, local, peers, options } = situation
  let laterMs = replica.totalMs - withPenaltyMs(primary)
  // `prefer-remote` is the way to ask for a replica whatever it has to wait for.
  if (request.hints.preferRemote) laterMs -= replica.questionMs + replica.lagMs
  if (request.costMs === 0 && replica.serviceMs < SLOWER_SERVER_RATIO * primary.serviceMs)
    laterMs -= Math.max(0, replica.serviceMs - primary.serviceMs)
  // The primary must not get all reads of a sick replica. A replica that is merely a little slower
  // takes them, and one that is much slower will be found to be sick too.
  const isAvoided = (copy: CopyView): boolean =>
    copy.role !== 'primary' && copy.trouble !== undefined
  const isFit =
    !isAvoided(replica.copy) && replica.serviceMs < options.slowRatio * primary.serviceMs
  if (isFit && (isAvoided(local) || peers().some(isAvoided)))
    laterMs = Math.min(laterMs, waitMsOf(replica) - waitMsOf(primary) - primary.serviceMs)
  const tieMs = tieMsOf(primary, options)
  if (replica.distanceMs - primary.distanceMs > tieMs) return false
  // A long read burdens the primary, and hardly notices a question or some lag.
  return laterMs <= Math.max(tieMs, options.tieRatio * primary.serviceMs)
}

/**
 * Whether the tie goes to a far, idle primary. A replica cannot relieve it of a short read, since
 * it gets a question in its place.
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
  // A nearer replica still saves a transaction the long ways of its BEGIN and COMMIT.
  const isOnTheWay = wayMsOf(primary) - wayMsOf(best) <= options.tieMs
  const isTied = primary.totalMs - best.totalMs <= tieMsOf(primary, options)
  return questionMs > options.tieMs && isShort && isIdle && isOnTheWay && isTied
}
