/** Sends a query to one peer, waits for its first batch, and reports the outcome and timing. */
import type { QueryOutcome } from '../routing/core/feedback/feedback.ts'
import { MeshError, toMeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { mayCommit } from '../../query-protocol/write-outcome.ts'
import { toRequest } from '../../client/request.ts'
import { kindOfCode } from './outcomes.ts'

const BREAKS: ReadonlySet<string> = new Set(['ERR_QUERY_TIMEOUT', 'ERR_PROTOCOL', 'ERR_INTERNAL'])

export interface AttemptEnd {
  readonly database: string
  readonly outcome: QueryOutcome
  /** Time from sending the query until its first batch arrived or it failed. */
  readonly firstRowMs: number
}

/** The peer to send a query to, and the relay node to send it through, if any. */
export interface PeerTarget {
  readonly peerId: string
  /** PeerId of the node that relays the query; null for a direct connection. */
  readonly via: string | null
}

export interface PeerAttemptDeps {
  readonly self: { readonly peerId: string }
  /** Sends a query to a member. */
  readonly forward: (
    peerId: string,
    request: QueryRequest,
    options: { readonly signal: AbortSignal },
  ) => Promise<QueryResponse>
  readonly onDispatch: (peerId: string) => void
  /** Called once for each query sent to a peer, when its first batch arrives or it fails. */
  readonly onOutcome: (peerId: string, attempt: AttemptEnd) => void
  /**
   * Called when a peer's result has ended or was abandoned. `roundTripMs` is the time from sending
   * the query to its first batch, and `durationMs` the time to its last.
   */
  readonly onDelivered: (
    peerId: string,
    traffic: { readonly roundTripMs: number; readonly bytes: number; readonly durationMs: number },
  ) => void
  readonly clock: Clock
}

/** Sends a request to the peer, through the relay if there is one. */
export function sendTo(
  { self, forward }: Pick<PeerAttemptDeps, 'self' | 'forward'>,
  { peerId, via }: PeerTarget,
  request: QueryRequest,
  signal: AbortSignal,
): Promise<QueryResponse> {
  return forward(
    via ?? peerId,
    {
      ...request,
      visited: [...request.visited, self.peerId],
      finalPeerId: via === null ? '' : peerId,
    },
    { signal },
  )
}

const WHY_UNREADY_TIMEOUT_MS = 1_000

/**
 * Asks a peer why its copy is not ready, by sending it a test query and reading the error. Returns
 * null if the peer gives no reason in time. Never rejects.
 */
export async function askWhyUnready(
  deps: Pick<PeerAttemptDeps, 'self' | 'forward' | 'clock'>,
  peerId: string,
  database: string,
): Promise<string | null> {
  const stop = new AbortController()
  const timer = deps.clock.setTimer(WHY_UNREADY_TIMEOUT_MS, () => {
    stop.abort()
  })
  // A copy that is not ready refuses any statement. `SELECT 1` is harmless if it is ready by now.
  const probe: QueryRequest = {
    ...toRequest('SELECT 1', { database }),
    access: 'read',
    timeoutMs: WHY_UNREADY_TIMEOUT_MS,
  }
  try {
    await sendTo(deps, { peerId, via: null }, probe, stop.signal)
    return null
  } catch (error) {
    return error instanceof MeshError && error.code === 'ERR_NOT_SERVING' ? error.message : null
  } finally {
    timer.cancel()
    stop.abort()
  }
}

/**
 * Sends a query to a peer and waits for its first batch. `signal` cancels the whole query, and
 * `controller` only this attempt.
 */
export async function askPeer(
  deps: PeerAttemptDeps,
  target: PeerTarget,
  request: QueryRequest,
  { signal, controller }: { readonly signal: AbortSignal; readonly controller: AbortController },
): Promise<QueryResponse> {
  const { clock, onDispatch, onOutcome, onDelivered } = deps
  const { peerId } = target
  const { database } = request
  const abort = (): void => controller.abort(signal.reason)
  if (signal.aborted) abort()
  signal.addEventListener('abort', abort, { once: true })
  const startedMs = clock.nowMs()
  const elapsedMs = (): number => clock.nowMs() - startedMs
  onDispatch(peerId)
  try {
    const response = await sendTo(deps, target, request, controller.signal)
    let bytes = 0
    let roundTripMs = 0
    const batches = new PassedBatches(response.batches, {
      handleBatch: (batch) => {
        bytes += batch.bytes.length
      },
      handleEnded: () => {
        signal.removeEventListener('abort', abort)
        onDelivered(peerId, { roundTripMs, bytes, durationMs: elapsedMs() })
      },
    })
    await batches.prefetch()
    roundTripMs = elapsedMs()
    onOutcome(peerId, { database, outcome: 'answered', firstRowMs: roundTripMs })
    return { ...response, batches }
  } catch (error) {
    signal.removeEventListener('abort', abort)
    // If the attempt was aborted, throw the abort reason rather than the stream's error. The
    // exception is a write that the caller cancelled: only the stream's error says whether it
    // committed.
    const isInDoubt = error instanceof MeshError && error.code === 'ERR_QUERY_AMBIGUOUS'
    const isOutcome = signal.aborted && (isInDoubt || mayCommit(request))
    const reason: unknown =
      controller.signal.aborted && controller.signal.reason instanceof MeshError && !isOutcome
        ? controller.signal.reason
        : error
    const outcome = signal.aborted ? 'cancelled' : outcomeOf(reason)
    onOutcome(peerId, { database, outcome, firstRowMs: elapsedMs() })
    throw reason
  }
}

/**
 * Classifies an error for the peer's health statistics. An SQL error counts as `answered`, because
 * it is the client's fault and not the peer's.
 */
function outcomeOf(reason: unknown): QueryOutcome {
  const { code } = toMeshError(reason)
  if (code === 'ERR_QUERY_CANCELLED') return 'cancelled'
  const kind = kindOfCode(code)
  if (kind === 'unreachable' || BREAKS.has(code)) return 'broken'
  return kind === 'failed' ? 'answered' : 'refused'
}
