/**
 * Makes a request wait and retry while a copy that can take it is expected to appear. A request
 * waits only at the node that the client asked, and only if it is safe to run again.
 *
 * - A write waits while the database has no primary, as during a failover. So does a read that must
 *   see an earlier write of its session.
 * - Any request waits while all suitable copies are restarting, and briefly after the connection to
 *   the last copy broke.
 * - A node that is shutting down shortens these waits, so that its clients can go to a different
 *   node.
 */
import { type Clock, pause } from '../../base/time/clock.ts'
import { MeshError } from '../../base/errors.ts'
import type { Database } from '../../databases/database.ts'
import { withBlockingCause } from '../../query-protocol/blocked-write.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import { ReconnectTries } from '../routing/core/reconnect-tries.ts'
import type { RetryBudget } from '../routing/core/retry-budget.ts'
import { ExhaustedError } from './exhausted-error.ts'
import { isFoundToWrite } from './found-writes.ts'

/** Maximum time that a request waits for the database to get a primary. */
export const PRIMARY_WAIT_MS = 60_000
/** Waits end this long before the client's deadline, so that the error still reaches the client. */
export const ANSWER_MS = 100
/** Maximum number of requests that may wait for a restarting copy at the same time. */
const WAITING_MAX = 10_000
const RETURN_POLL_MS = 50

/** Error codes after which a write that has not started waits for a new primary. */
const endsWithPrimary: ReadonlySet<string> = new Set([
  'ERR_NO_PRIMARY',
  'ERR_NOT_PRIMARY',
  'ERR_NOT_SERVING',
  'ERR_NO_HEALTHY_PEER',
])

/** Error codes after which a request may wait for a copy to restart or reconnect. */
const endsWithReturn: ReadonlySet<string> = new Set([
  'ERR_DATABASE_UNKNOWN',
  'ERR_NO_HEALTHY_PEER',
  'ERR_NO_PRIMARY',
  'ERR_NOT_SERVING',
])

/** Errors with which a timeout or the client ends an attempt. */
const stops: ReadonlySet<string> = new Set(['ERR_QUERY_TIMEOUT', 'ERR_QUERY_CANCELLED'])

export interface WaitsDeps {
  readonly databases: {
    get(name: string): Pick<Database, 'primary' | 'untilWriter' | 'isReturning'>
  }
  readonly retryBudget: Pick<RetryBudget, 'tryRetry'>
  readonly clock: Clock
}

interface Waiting {
  readonly request: Pick<QueryRequest, 'database' | 'access' | 'visited' | 'onBlocked'>
  readonly hints: RouteHints
  /** PeerIds of the copies that do not have the session's last write. */
  readonly lacking: ReadonlySet<string>
  readonly signal: AbortSignal
  readonly deadlineMs: number
}

/**
 * One attempt to route a request. `isLast` is false if a refusal would only lead to a wait for a
 * primary, and so would not reach the client.
 */
type Attempt<T> = (hints: RouteHints, isLast: boolean) => Promise<T>

export class Waits {
  /**
   * `waits` counts how often a request paused for a restarting copy or after a broken connection.
   */
  readonly counters = { waits: 0 }
  readonly #deps: WaitsDeps
  /** One controller for each request that waits for a primary. Aborting it wakes that request. */
  readonly #wakers = new Set<AbortController>()
  #waiting = 0
  #stoppingWaitMs = Infinity

  constructor(deps: WaitsDeps) {
    this.#deps = deps
  }

  /** Called when the node shuts down. From then on, a request waits at most `waitMs` for a copy. */
  handleStopping(waitMs: number): void {
    this.#stoppingWaitMs = waitMs
    for (const waker of this.#wakers) waker.abort()
  }

  /**
   * Calls `attempt`, and repeats it while a primary or a restarting copy is expected.
   * @throws MeshError of the last attempt; ERR_DRAINING; ERR_NO_PRIMARY if too many writes wait
   */
  async run<T>(waiting: Waiting, attempt: Attempt<T>): Promise<T> {
    const { databases, retryBudget, clock } = this.#deps
    const { request, signal } = waiting
    let tries: ReconnectTries | null = null
    let sinceMs: number | null = null
    for (;;) {
      try {
        return await (this.#needsPrimary(waiting)
          ? this.#runOnPrimary(waiting, attempt)
          : attempt(waiting.hints, true))
      } catch (error) {
        if (!this.#mayRunAgain(waiting, error)) throw error
        let pauseMs: number | null = null
        if (databases.get(request.database).isReturning(request.access === 'write'))
          pauseMs = RETURN_POLL_MS
        else if (error instanceof ExhaustedError && error.breaks !== null) {
          const nowMs = clock.nowMs()
          tries ??= new ReconnectTries(nowMs, waiting.deadlineMs, retryBudget)
          pauseMs = tries.handleFailure(nowMs, error.breaks)
        }
        if (pauseMs === null) throw error
        sinceMs ??= clock.nowMs()
        if (clock.nowMs() >= sinceMs + this.#stoppingWaitMs) throw stoppingError(request, error)
        this.#waiting++
        this.counters.waits++
        await pause(clock, pauseMs, signal)
        this.#waiting--
        if (signal.aborted) throw error
      }
    }
  }

  #needsPrimary({ request: { access, visited, database }, hints, lacking }: Waiting): boolean {
    // An unclassified statement that a lagging copy has refused does not wait for the primary here,
    // because own-writes.ts already retries it.
    const mayWrite = access === 'write' || (access === 'unknown' && lacking.size === 0)
    return (
      (mayWrite || hints.pinnedTo !== null) &&
      visited.length === 0 &&
      !hints.localOnly &&
      this.#deps.databases.get(database).primary !== null
    )
  }

  async #runOnPrimary<T>(
    { request, hints, signal, deadlineMs }: Waiting,
    attempt: Attempt<T>,
  ): Promise<T> {
    const { databases, clock } = this.#deps
    const database = databases.get(request.database)
    const startedMs = clock.nowMs()
    const untilMs = Math.min(deadlineMs - ANSWER_MS, startedMs + PRIMARY_WAIT_MS)
    // If the session wrote on the old primary, send its read to whichever node is the primary now.
    const followsWrite = request.access !== 'write' && hints.pinnedTo !== null
    let refusal: MeshError | null = null
    for (;;) {
      const attemptedMs = clock.nowMs()
      const isLast = attemptedMs >= untilMs || signal.aborted
      const pinnedTo = followsWrite ? (database.primary?.peerId ?? null) : null
      try {
        return await attempt({ ...hints, pinnedTo }, isLast)
      } catch (error) {
        // If the last attempt has taken most of the time, the write was slow, and not blocked.
        const wasBlocked = !followsWrite && attemptedMs - startedMs >= clock.nowMs() - attemptedMs
        if (wasBlocked && error instanceof MeshError && stops.has(error.code))
          throw withBlockingCause(error, refusal)
        if (!isUnstarted(error, endsWithPrimary) || signal.aborted) throw error
        if (isFoundToWrite(request, error)) throw error
        if (isLast) throw afterWait(error, clock.nowMs() - startedMs)
        refusal = error
        request.onBlocked?.(error)
        const stopsAtMs = startedMs + this.#stoppingWaitMs
        if (clock.nowMs() >= stopsAtMs) throw stoppingError(request, error)
        // If the database was dropped meanwhile, no primary will come, so make one last attempt.
        if (databases.get(request.database).primary === null) return await attempt(hints, true)
        await this.#untilWriter(request.database, Math.min(untilMs, stopsAtMs), signal)
      }
    }
  }

  async #untilWriter(database: string, untilMs: number, signal: AbortSignal): Promise<void> {
    const waker = new AbortController()
    const wake = (): void => waker.abort()
    signal.addEventListener('abort', wake, { once: true })
    this.#wakers.add(waker)
    try {
      await this.#deps.databases.get(database).untilWriter(untilMs, waker.signal)
    } finally {
      this.#wakers.delete(waker)
      signal.removeEventListener('abort', wake)
    }
  }

  #mayRunAgain({ request, signal, deadlineMs }: Waiting, error: unknown): boolean {
    return (
      isUnstarted(error, endsWithReturn) &&
      request.visited.length === 0 &&
      !signal.aborted &&
      this.#waiting < WAITING_MAX &&
      this.#deps.clock.nowMs() + RETURN_POLL_MS < deadlineMs - ANSWER_MS
    )
  }
}

function isUnstarted(error: unknown, codes: ReadonlySet<string>): error is MeshError {
  return (
    error instanceof MeshError && codes.has(error.code) && error.details['started'] !== 'unknown'
  )
}

function stoppingError({ database }: Waiting['request'], cause: unknown): MeshError {
  return new MeshError(
    'ERR_DRAINING',
    `the node is shutting down, and no copy of ${database} takes the query now. It has not started`,
    { details: { database, started: 'no' }, cause },
  )
}

function afterWait(error: MeshError, waitedMs: number): MeshError {
  if (waitedMs < 1_000) return error
  return new MeshError(
    error.code,
    `${error.message}. The write waited ${Math.round(waitedMs / 1000)} s for a primary and has not started`,
    { details: { ...error.details, started: 'no' }, nextStep: error.nextStep, cause: error },
  )
}
