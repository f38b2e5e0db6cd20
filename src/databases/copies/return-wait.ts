/**
 * Lets queries wait while every copy that could answer them restarts, and for a moment after the
 * connection to the last copy broke. They wait at the node where they entered the mesh, and only if
 * they may run again.
 */
import { ReconnectTries } from '../../queries/routing/core/reconnect-tries.ts'
import type { RetryBudget } from '../../queries/routing/core/retry-budget.ts'
import { MeshError } from '../../base/errors.ts'
import { type Clock, pause } from '../../base/clock.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import type { ReturningPeers } from './returning.ts'
import { ExhaustedError } from '../../queries/placement/exhausted-error.ts'

/** Maximum waiting queries, more than clients usually have under way. */
const WAITING_MAX = 10_000
const LOOK_INTERVAL_MS = 50
/** Time reserved before the client's deadline, so that the error still reaches it. */
const ANSWER_MS = 100

const endsWithReturn: ReadonlySet<string> = new Set([
  'ERR_DATABASE_UNKNOWN',
  'ERR_NO_HEALTHY_PEER',
  'ERR_NO_PRIMARY',
  'ERR_NOT_SERVING',
])

interface Waiting {
  readonly request: Pick<QueryRequest, 'database' | 'access' | 'visited'>
  readonly signal: AbortSignal
  readonly deadlineMs: number
}

export interface ReturnWaitParts {
  readonly returning: Pick<ReturningPeers, 'has'>
  readonly retryBudget: Pick<RetryBudget, 'tryRetry'>
  readonly clock: Clock
}

export class ReturnWait {
  readonly counters = { waits: 0 }
  readonly #parts: ReturnWaitParts
  #waiting = 0

  constructor(parts: ReturnWaitParts) {
    this.#parts = parts
  }

  /**
   * Repeats the attempt while a copy is about to return, or a few times after a broken connection.
   * @throws MeshError of the last attempt
   */
  async run<T>(query: Waiting, attempt: () => Promise<T>): Promise<T> {
    const { clock, retryBudget } = this.#parts
    let tries: ReconnectTries | null = null
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        let pauseMs: number | null = null
        if (!this.#mayRunAgain(query, error)) throw error
        if (this.#isReturning(query)) pauseMs = LOOK_INTERVAL_MS
        else if (error instanceof ExhaustedError && error.breaks !== null) {
          const nowMs = clock.nowMs()
          tries ??= new ReconnectTries(nowMs, query.deadlineMs, retryBudget)
          pauseMs = tries.handleFailure(nowMs, error.breaks)
        }
        if (pauseMs === null) throw error
        this.#waiting++
        this.counters.waits++
        await pause(clock, pauseMs, query.signal)
        this.#waiting--
        if (query.signal.aborted) throw error
      }
    }
  }

  #isReturning({ request: { database, access } }: Waiting): boolean {
    return this.#parts.returning.has(database, access === 'write')
  }

  #mayRunAgain({ request, signal, deadlineMs }: Waiting, error: unknown): boolean {
    return (
      error instanceof MeshError &&
      endsWithReturn.has(error.code) &&
      error.details['started'] !== 'unknown' &&
      request.visited.length === 0 &&
      !signal.aborted &&
      this.#waiting < WAITING_MAX &&
      this.#parts.clock.nowMs() + LOOK_INTERVAL_MS < deadlineMs - ANSWER_MS
    )
  }
}
