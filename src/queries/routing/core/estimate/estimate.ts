/**
 * Estimates how long a copy of the database would take to answer a read:
 *
 *     total = network round trip + asking the primary for its log position + wait for replica lag
 *           + this node's wait for a CPU + wait in the copy's queue + execution time
 *
 * As in C3 (Suresh et al., NSDI 2015), the queue counts this node's unfinished statements, because
 * the node knows that number without delay. As in Prequal (Wydrowski et al., NSDI 2024), a copy is
 * judged by its measured response time with that many statements, and not by its CPU usage.
 */
import type { Situation } from '../choice.ts'
import { nearest } from '../strategies/nearest.ts'
import type { AnswerEstimate, CopyView, PeerView } from '../types.ts'
import type { Measured } from './measured.ts'
import { type Pace, timeBeside } from '../record/pace-fit.ts'

export interface Estimated extends AnswerEstimate {
  readonly copy: CopyView
}

/**
 * BEGIN and COMMIT add two round trips to the copy per transaction. Unlike reads, they do not have
 * to ask the primary for its log position.
 */
const TRANSACTION_ENDS = 2
/**
 * The work queued at the primary counts twice: it delays a request for the primary's log position,
 * and it would also delay the read itself if the read went to the primary instead.
 */
const PRIMARY_WORK_RATIO = 2

/**
 * Returns the measurements from which to estimate a read's response time. Returns null if there are
 * none, for a write, and for a read that a hint binds to one copy.
 */
export function measuredOf({ request, measured }: Situation): Measured | null {
  const { localOnly, pinnedTo } = request.hints
  const isFree = request.access === 'read' && !localOnly && pinnedTo === null
  return isFree ? (measured ?? null) : null
}

/**
 * Whether the copy for a read is chosen only by estimated response time. False if the read's
 * session sticks to a copy, or if a different routing strategy is in use.
 */
export function choosesByEstimate(situation: Situation): boolean {
  const { request, strategy } = situation
  return strategy === nearest && request.hints.stickTo === null && measuredOf(situation) !== null
}

/** Estimates a read's response time at a copy. For a transaction, the times are per statement. */
export function estimate(copy: CopyView, situation: Situation, measured: Measured): Estimated {
  const { statements = Infinity } = situation.request
  const waits = copy.role !== 'primary'
  const pace = measured.paceAt(copy.peerId)
  const distanceMs = distanceMsTo(copy, situation, measured) * (1 + TRANSACTION_ENDS / statements)
  const questionMs = waits ? measured.questionMs : 0
  const lagMs = waits ? measured.lagWaitMsAt(copy.peerId) : 0
  const queueMs = measured.usualMs * queueAt(copy, pace, situation, measured)
  const serviceMs = measured.usualMs * pace.alone
  const cpuWaitMs = cpuWaitMsAt(copy, situation, measured)
  const totalMs = distanceMs + questionMs + lagMs + cpuWaitMs + queueMs + serviceMs
  return { copy, distanceMs, questionMs, lagMs, cpuWaitMs, queueMs, serviceMs, totalMs }
}

/**
 * Returns the extra time that this node's thread would wait for a CPU if the read ran at `copy`.
 *
 * - A read at a remote replica wakes the thread to fetch the log position that the read must see,
 *   unless the replica's node checks the read itself.
 * - A read at the local copy competes with the thread for the CPU. That delays statements at
 *   the peers twice: for the request and for the response.
 */
function cpuWaitMsAt(copy: CopyView, { local, peers }: Situation, measured: Measured): number {
  const { cpuWaitMs: eachMs = 0 } = local
  if (copy !== local) {
    const fetchesPosition = copy.role !== 'primary' && measured.isCheckedAt?.(copy.peerId) !== true
    return fetchesPosition ? Math.max(eachMs, ownQuestionMs(peers(), measured)) : 0
  }
  if (eachMs === 0) return 0
  return 2 * eachMs * heldUpBy(local, peers(), measured)
}

/**
 * Returns how many of this node's statements at peers would be delayed by a read at the local copy.
 * At a local replica, those are the running ones: a statement that queues at its peer loses nothing
 * if this node is slow. A local primary delays all of them, because each needs its log position.
 */
function heldUpBy(local: CopyView, peers: readonly PeerView[], measured: Measured): number {
  let heldUp = 0
  for (const { peerId } of peers) {
    const { count } = measured.statementsAt(peerId)
    if (count === 0) continue
    const pace = measured.paceAt(peerId)
    heldUp += local.role === 'primary' ? count : (count * pace.alone) / timeBeside(count - 1, pace)
  }
  return heldUp
}

/**
 * Returns how long a node that is short of CPU takes to fetch log positions before a read at a
 * replica. The part that the queue at the primary explains is subtracted. Otherwise a busy primary
 * would make the replicas look slow, and so attract even more reads.
 */
function ownQuestionMs(peers: readonly PeerView[], measured: Measured): number {
  const { starvedWaitMs = 0, statementsAt, usualMs } = measured
  const primary = starvedWaitMs === 0 ? undefined : peers.find(({ role }) => role === 'primary')
  const workMs = primary === undefined ? 0 : statementsAt(primary.peerId).count * usualMs
  return Math.max(0, starvedWaitMs - PRIMARY_WORK_RATIO * workMs)
}

function distanceMsTo(copy: CopyView, { peers, options }: Situation, measured: Measured): number {
  if (!('latencyMs' in copy)) return 0
  return (
    measured.distanceMsTo(copy) ??
    peers().reduce(
      (worstMs, peer) => Math.max(worstMs, measured.distanceMsTo(peer) ?? 0),
      options.unmeasuredLatencyMs,
    )
  )
}

/**
 * Returns the read's wait in the queue of a copy, as a multiple of the read's usual time. The queue
 * includes everything that needs the CPU of the copy's host. At the primary, that includes requests
 * for its log position. At the local copy, it includes the statements that this node relays to
 * peers. Otherwise the host that all reads depend on would look less busy than it is.
 */
function queueAt(
  copy: CopyView,
  { alone, perStatement }: Pace,
  { local, peers, options }: Situation,
  measured: Measured,
): number {
  const { statementsAt, questionMs, waitingForPosition, fullCores, usualMs, forwardMs } = measured
  const { count, connecting } = statementsAt(copy.peerId)
  let forCpu = perStatement * count
  if (copy.role === 'primary') {
    // Reads that wait for a nearby primary's log position show that the primary is short of CPU, so
    // running this read there would delay each of them. With a distant primary they only wait for
    // the network, so they count only while statements run at the primary.
    const isNear = copy !== local && questionMs <= options.tieMs
    forCpu += waitingForPosition * (isNear ? alone : count > 0 ? perStatement : 0)
  }
  if (copy === local && fullCores !== null) {
    let relayed = waitingForPosition
    for (const there of peers().map(({ peerId }) => statementsAt(peerId)))
      relayed += there.count + there.connecting
    // Each relayed read adds to the local queue by the share of its time that forwarding takes. On
    // an overloaded host, it adds a whole statement if running this read here would delay it. At a
    // primary that is true of all relayed reads, because each needs the primary's log position.
    const inFull = local.role === 'primary' ? relayed : heldUpBy(local, peers(), measured)
    const byShare = relayed * Math.min(1, forwardMs / usualMs)
    const all = count + Math.max(byShare, local.overloaded ? inFull : 0)
    forCpu = Math.max(perStatement * all, alone * ((all + 1) / fullCores - 1))
  }
  // Add the wait behind the sessions that need a connection. Each finished statement frees one.
  return forCpu + ((alone + forCpu) * connecting) / Math.max(1, count)
}
