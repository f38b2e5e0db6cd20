/**
 * Runs a read or a connection attempt, and retries it at a different copy if its copy stalls or
 * fails. rescues.ts decides when that happens.
 */
import { background } from '../../base/background.ts'
import { notStarted, type MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { describeTrouble } from '../../databases/copies/core/trouble.ts'
import type { Database } from '../../databases/database.ts'
import { faultOf, isOfDataFile } from '../../engines/copy-faults.ts'
import { cancelledError } from '../../engines/engine-errors.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { Departure } from '../routing/core/record/read-record.ts'
import { faultAt, type Rescues, type WaitingRead } from './rescues.ts'

/** One attempt to route and run a read that may later be retried at a different copy. */
export interface Try {
  /** Aborts when the caller cancels, and also when the read is abandoned at its current copy. */
  readonly signal: AbortSignal
  readonly left: readonly Departure[]
  readonly mayLeave: boolean
  /** Runs `work` at the copy `peerId`, and watches whether that copy takes too long. */
  readonly at: <T>(peerId: string, work: () => Promise<T>) => Promise<T>
  /** Removes the abort listener from the caller's signal. Call it when the result has ended. */
  readonly release: () => void
}

export interface RescuedErrand<T> extends Pick<WaitingRead, 'texts' | 'question'> {
  readonly owner: Database
  readonly signal: AbortSignal
  /** Copies that the read had abandoned before this call. The caller reports on those itself. */
  readonly left?: readonly Departure[] | undefined
  readonly run: (attempt: Try) => Promise<T>
  /** Releases a result that arrives after the read was abandoned at that copy. */
  readonly drop: (late: T) => unknown
}

/**
 * Returns an attempt that is not watched for stalls, for a read that cannot move to another copy.
 */
export function onlyTry(signal: AbortSignal, left: readonly Departure[] = []): Try {
  return { signal, left, mayLeave: false, at: (_, work) => work(), release: () => undefined }
}

export async function runRescued<T>(
  rescues: Rescues,
  clock: Pick<Clock, 'nowMs'>,
  errand: RescuedErrand<T>,
): Promise<T> {
  const { owner, signal, texts, question } = errand
  const earlier = errand.left ?? []
  const left = [...earlier]
  for (;;) {
    const controller = new AbortController()
    const abort = (): void => controller.abort(signal.reason)
    const release = (): void => signal.removeEventListener('abort', abort)
    if (signal.aborted) abort()
    signal.addEventListener('abort', abort)
    const outcome = Promise.withResolvers<{ readonly result: T } | null>()
    const read = {
      ...{ owner, left, texts, question, peerId: '', isWatched: false },
      sinceMs: null as number | null,
      codeMaps: () => owner.postgresEngines.map(({ code }) => code.map),
      onOverdue: (departure: Departure): void => {
        if (question() === null) outcome.reject(stalledError(owner, departure))
        else rescues.handleLeft(read, departure)
        outcome.resolve(null)
        controller.abort(cancelledError())
        background(work.then(errand.drop, () => undefined))
      },
    }
    const at: Try['at'] = (peerId, run) => {
      const sinceMs = clock.nowMs()
      Object.assign(read, { peerId, sinceMs })
      if (!controller.signal.aborted) rescues.watch(read)
      return run().catch((error: unknown) => {
        if (read.peerId === peerId) read.sinceMs = null
        throw error
      })
    }
    const work = errand.run({ signal: controller.signal, left, mayLeave: true, at, release })
    work.then((result) => outcome.resolve({ result }), outcome.reject)
    try {
      const answer = await outcome.promise
      if (answer === null) release()
      else {
        const own = { ...read, left: left.slice(earlier.length) }
        if (own.left.length > 0) rescues.handleAnswered(own, clock.nowMs() - (read.sinceMs ?? 0))
        return answer.result
      }
    } catch (error) {
      release()
      const fault = signal.aborted || read.peerId === '' ? null : faultIn(error, read)
      if (fault === null || !rescues.mayLeaveAfter(read, fault)) throw error
      rescues.handleLeft(read, fault)
    } finally {
      read.sinceMs = null
    }
  }
}

/** Waits for the first batch of a response, as some engines start only when rows are requested. */
export async function withFirstBatch(
  response: QueryResponse,
  attempt: Try,
): Promise<QueryResponse> {
  const batches = new PassedBatches(response.batches, { handleEnded: attempt.release })
  await batches.prefetch()
  return { ...response, batches }
}

/** Adds the copies that a read abandoned to the failed attempts in its route report. */
export function withDepartures(
  response: QueryResponse,
  left: readonly Departure[],
  nameOf: (peerId: string) => string,
): QueryResponse {
  const { route } = response
  if (left.length === 0 || route === null) return response
  const failed = left.map(({ peerId, ...trouble }) => {
    const name = nameOf(peerId)
    return { peerId, name, code: 'ERR_NOT_SERVING', message: `${name} ${describeTrouble(trouble)}` }
  })
  return { ...response, route: { ...route, failedAttempts: [...failed, ...route.failedAttempts] } }
}

function faultIn(error: unknown, { owner, peerId }: WaitingRead): Departure | null {
  const code = faultOf(error)
  if (code === null) return null
  // Do not fail over if a data file is damaged at the source copy. A follower would hide the
  // problem by answering from an older version of the file.
  const isSource = owner.primary?.peerId === peerId
  if (isSource && code === 'damaged' && isOfDataFile(error as MeshError)) return null
  const { kind, sqlState = kind } = (error as MeshError).details
  return faultAt(peerId, code, sqlState)
}

/**
 * Returns the error for a peer's read that stalled here. It makes the peer try a different copy.
 */
function stalledError({ name }: Database, departure: Departure): MeshError {
  return notStarted('ERR_OVERLOADED', `the copy of ${name} ${describeTrouble(departure)}`)
}
