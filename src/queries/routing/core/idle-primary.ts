/**
 * A replica can show every commit only after a question to the primary, so it never answers such a
 * read sooner than an idle primary does. The read goes there, unless it is long enough to burden
 * the primary and to hide the longer way.
 */
import { eligibilityOf, isSlow, standingOf } from './candidates.ts'
import { isRefusal, withFirst, type Choice, type Situation } from './choice.ts'
import { BUSY_CPU_PERCENT, followsQueues, WORTH_MOVING_MS, type Queues } from './less-busy.ts'
import { prefersRemote } from './local-obstacle.ts'
import type { PeerView } from './types.ts'

/** A read may take the way to a replica if it lasts this many times as long as that. */
const COST_PER_DETOUR = 4
/** The work of the node and the primary for one question. */
const ASKING_MS = 0.5

export function byQuestion(usual: Choice, situation: Situation, queues: Queues): Choice | null {
  const [first] = usual.chain
  // A read that has left the local copy follows the rules of load.
  if (first === undefined || !isRefusal(usual.otherwise)) return null
  const primary = idlePrimary(situation, queues)
  if (primary === null) return null
  const replica = usual.chain.find((peer) => peer !== primary)
  if (replica === undefined) return null
  const questionMs = queues.questionMs ?? 0
  const detourMs = queues.distanceMsTo(replica.peerId) ?? 0
  const { costMs = Infinity, statements = Infinity } = situation.request
  // BEGIN and COMMIT ask no question, so a nearer replica answers those two sooner.
  if (statements * (detourMs + ASKING_MS) < 2 * (questionMs - detourMs)) return null
  const shortBelowMs = Math.max(
    WORTH_MOVING_MS,
    COST_PER_DETOUR * detourMs,
    (replica.lagMs ?? 0) - questionMs,
  )
  if (costMs >= shortBelowMs) return null
  return {
    ...usual,
    chain: withFirst(primary, usual.chain),
    reason: `${usual.reason}; the read is short, and a replica would first wait ${Math.round(questionMs)} ms for the idle primary`,
  }
}

/** Returns the primary if the read would have to wait for it anyway, and it has room. */
export function idlePrimary(situation: Situation, queues: Queues): PeerView | null {
  const { request, local, options } = situation
  if (queues.questionMs === null || queues.isPrimaryBusy) return null
  if (prefersRemote(request) || request.hints.warmAt !== null || !followsQueues(situation))
    return null
  const eligibility = eligibilityOf(request, local, options)
  const hasRoom = (peer: PeerView): boolean =>
    peer.state === 'alive' &&
    // Its distance is no fault here, since the question takes the same way.
    ['fresh', 'stale', 'degraded'].includes(standingOf(peer, eligibility)) &&
    !isSlow(peer, eligibility.slowFromMs) &&
    (peer.cpuPercent ?? 0) < BUSY_CPU_PERCENT
  return situation.peers().find((peer) => peer.role === 'primary' && hasRoom(peer)) ?? null
}
