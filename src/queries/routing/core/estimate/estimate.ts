/**
 * Estimates when a copy would answer a read:
 *
 *     total = distance + question to the primary + wait for lag + wait for the own CPU
 *           + queue + service
 *
 * As in C3 (Suresh et al., NSDI 2015), the queue counts this node's unfinished statements, which
 * it knows at once. As in Prequal (Wydrowski et al., NSDI 2024), a copy is judged by its measured
 * time with that many statements, and not by its CPU.
 */
import type { Situation } from '../choice.ts'
import { nearest } from '../strategies/nearest.ts'
import type { AnswerEstimate, CopyView, PeerView } from '../types.ts'
import type { Measured } from './measured.ts'
import type { Pace } from '../record/pace-fit.ts'

export interface Estimated extends AnswerEstimate {
  readonly copy: CopyView
}

/** BEGIN and COMMIT travel to the copy too, but ask no question. */
const TRANSACTION_ENDS = 2
/**
 * A question waits behind the work at the primary, and so does the read that it would move there.
 */
const PRIMARY_WORK_RATIO = 2

/** Returns null for writes, and where a hint leaves no choice. */
export function measuredOf({ request, measured }: Situation): Measured | null {
  const { localOnly, pinnedTo } = request.hints
  const isFree = request.access === 'read' && !localOnly && pinnedTo === null
  return isFree ? (measured ?? null) : null
}

/** Whether the estimates alone choose the copy, and not a session or another strategy. */
export function choosesByEstimate(situation: Situation): boolean {
  const { request, strategy } = situation
  return strategy === nearest && request.hints.stickTo === null && measuredOf(situation) !== null
}

/** For a transaction, the terms are those of one of its statements. */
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
 * Returns the further time that this node waits for a CPU because of the read. One for a replica
 * wakes it for a question. One that stays takes the CPU from the node, which each read elsewhere
 * needs for its request and its answer.
 */
function cpuWaitMsAt(copy: CopyView, { local, peers }: Situation, measured: Measured): number {
  const { cpuWaitMs: eachMs = 0 } = local
  if (copy !== local)
    return copy.role === 'primary' ? 0 : Math.max(eachMs, ownQuestionMs(peers(), measured))
  if (eachMs === 0) return 0
  return peers().reduce(
    (ms, { peerId }) => ms + 2 * eachMs * measured.statementsAt(peerId).count,
    0,
  )
}

/**
 * Returns the time that a starved node needs for its questions before a read at a replica. While
 * reads queue at the primary, the questions wait there too. That must not send it more reads.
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
 * Returns the wait as a multiple of the read's usual time. A queue has all statements that need
 * the host's CPU: at the primary also the reads that ask for its position, and at the local copy
 * those that this node relays. Without them, the one host that all reads depend on would look best.
 */
function queueAt(
  copy: CopyView,
  { alone, perStatement }: Pace,
  { local, peers, options }: Situation,
  { statementsAt, questionMs, waitingForPosition, fullCores, usualMs, forwardMs }: Measured,
): number {
  const { count, connecting } = statementsAt(copy.peerId)
  let forCpu = perStatement * count
  if (copy.role === 'primary') {
    // Reads wait for a near primary's position only if it lacks CPU, so this read would delay each.
    // At a far primary they wait for the distance, and count only while statements run there.
    const isNear = copy !== local && questionMs <= options.tieMs
    forCpu += waitingForPosition * (isNear ? alone : count > 0 ? perStatement : 0)
  }
  if (copy === local && fullCores !== null) {
    let relayed = waitingForPosition
    for (const there of peers().map(({ peerId }) => statementsAt(peerId)))
      relayed += there.count + there.connecting
    // Relaying a long read takes only a part of its time, unless the host has none to spare.
    const all = count + relayed * (local.overloaded ? 1 : Math.min(1, forwardMs / usualMs))
    forCpu = Math.max(perStatement * all, alone * ((all + 1) / fullCores - 1))
  }
  // Each statement that ends frees a connection.
  return forCpu + ((alone + forCpu) * connecting) / Math.max(1, count)
}
