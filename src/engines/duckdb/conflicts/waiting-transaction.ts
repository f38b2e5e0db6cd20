/**
 * A write transaction that waits for other writers. DuckDB's own cannot: it keeps its snapshot, and
 * fails. So after a conflict this one rolls back, waits, and runs its statements again. If each
 * gives the very same result, it goes on as if it had begun later. Otherwise it fails.
 */
import { createHash } from 'node:crypto'
import { anySignal } from '../../../base/any-signal.ts'
import { background } from '../../../base/background.ts'
import type { MeshError } from '../../../base/errors.ts'
import type { Release } from '../../../base/semaphore.ts'
import { PassedBatches } from '../../../query-protocol/passed-batches.ts'
import { type EngineResult, readToEnd } from '../../../query-protocol/results/encoded-result.ts'
import { isStaleMark } from '../../../sql/column-marks.ts'
import { abortedError, transactionBusyError, transactionEndedError } from '../../engine-errors.ts'
import type { EngineRequest, EngineTransaction } from '../../engine.ts'
import { isConflict } from './find-conflict.ts'
import type { Habit, Habits } from './habits.ts'
import type { Turns } from './turns.ts'

/** The longest wait for the same writers. The client itself may be one of them. */
const BLOCKED_MS_MAX = 5_000
const WAIT_MS_MAX = 30_000
/** A larger transaction is not repeated. */
const STATEMENTS_MAX = 256
const BYTES_MAX = 1 << 20

export interface StatementSummary {
  readonly outline: string
  /** It asks only about the schema, and so needs no snapshot of the rows. */
  readonly isLookup: boolean
  /** False for a lock with NOWAIT. */
  readonly mayWait: boolean
  readonly showsRows: boolean
  /** It changes or locks rows that exist. */
  readonly takesRows: boolean
}

export interface WaitingTransactionDeps {
  readonly turns: Turns
  readonly habits: Habits
  /** Rolls the transaction back. */
  readonly signal: AbortSignal
  readonly summarize: (request: EngineRequest) => Promise<StatementSummary>
  /** Runs a read outside of the transaction. */
  readonly lookUp: (request: EngineRequest) => Promise<EngineResult>
  /** Begins DuckDB's transaction. The signal ends only the wait for that. */
  readonly begin: (signal: AbortSignal) => Promise<EngineTransaction>
}

interface Step {
  readonly request: EngineRequest
  /** The digest of the result; null until all of it was read. */
  digest: string | null
}

export class WaitingTransaction implements EngineTransaction {
  readonly #deps: WaitingTransactionDeps
  readonly #ending = new AbortController()
  readonly #onAbort = (): void => background(this.rollback())
  /** DuckDB's transaction begins with the first statement. */
  #open: EngineTransaction | null = null
  #turn: { readonly habit: Habit; readonly sinceMs: number; readonly end: Release } | null = null
  /** Null once the transaction cannot be repeated. */
  #steps: Step[] | null = []
  #bytes = 0
  #running: Promise<unknown> | null = null
  #hasShownRows = false
  #isExposed = false
  #isBroken = false

  constructor(deps: WaitingTransactionDeps) {
    this.#deps = deps
    deps.signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  execute(request: EngineRequest): Promise<EngineResult> {
    return this.#run(async () => {
      const summary = await this.#deps.summarize(request)
      if (summary.isLookup && this.#open === null) return await this.#deps.lookUp(request)
      if (this.#open === null) await this.#begin(summary, request.signal)
      this.#isExposed ||= this.#hasShownRows && summary.takesRows
      this.#hasShownRows ||= summary.showsRows
      const result = await this.#attempt(
        (open) => open.execute(request),
        request.signal,
        summary.mayWait,
      )
      this.#bytes += sizeOf([request.sql, request.parameters])
      if (this.#bytes > BYTES_MAX || this.#steps?.length === STATEMENTS_MAX) this.#steps = null
      if (this.#steps === null) return result
      const step = { request, digest: null }
      this.#steps.push(step)
      return digesting(result, step)
    })
  }

  async commit(): Promise<void> {
    try {
      await this.#run(async () => {
        if (this.#open !== null) await this.#attempt((open) => open.commit(), this.#deps.signal)
      })
    } catch (error) {
      if (this.#isBroken) await this.rollback()
      throw error
    }
    // After a commit this only ends the turn.
    await this.rollback()
  }

  async rollback(): Promise<void> {
    this.#deps.signal.removeEventListener('abort', this.#onAbort)
    this.#ending.abort(null)
    await Promise.allSettled([this.#open?.rollback(), this.#running])
    await this.#open?.rollback()
    const nowMs = performance.now()
    this.#turn?.habit.handleEnded(nowMs, nowMs - this.#turn.sinceMs, this.#isExposed)
    this.#turn?.end()
    this.#turn = null
  }

  async #run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#ending.signal.aborted) throw transactionEndedError()
    if (this.#isBroken) throw abortedError()
    if (this.#running !== null) throw transactionBusyError()
    try {
      return await (this.#running = work())
    } catch (error) {
      this.#isBroken = (error as MeshError).code !== 'ERR_TRANSACTION_BUSY' && !isStaleMark(error)
      throw error
    } finally {
      this.#running = null
    }
  }

  async #begin({ outline }: StatementSummary, callers: AbortSignal): Promise<void> {
    const { turns, habits } = this.#deps
    const signal = anySignal([callers, this.#ending.signal])
    const habit = habits.of(outline)
    const { kind, forMs } = habit.turnAt(performance.now())
    this.#turn = { habit, end: await turns[kind](forMs, signal), sinceMs: performance.now() }
    await this.#reopen(signal)
  }

  async #reopen(signal: AbortSignal): Promise<EngineTransaction> {
    this.#open = await this.#deps.begin(signal)
    if (this.#ending.signal.aborted) throw transactionEndedError()
    return this.#open
  }

  async #attempt<T>(
    work: (open: EngineTransaction) => Promise<T>,
    callers: AbortSignal,
    mayWait = true,
  ): Promise<T> {
    try {
      return await work(this.#open as EngineTransaction)
    } catch (error) {
      const steps = mayWait ? this.#steps : null
      if (!isConflict(error) || steps === null || steps.some(({ digest }) => digest === null))
        throw error
      return await this.#repeat(steps, work, error, anySignal([callers, this.#ending.signal]))
    }
  }

  async #repeat<T>(
    steps: readonly Step[],
    work: (open: EngineTransaction) => Promise<T>,
    conflict: MeshError,
    signal: AbortSignal,
  ): Promise<T> {
    const turn = this.#turn
    await this.#open?.rollback()
    turn?.end()
    const attempt = async (): Promise<T> => {
      const open = await this.#reopen(signal)
      try {
        for (const step of steps)
          if (!(await givesSame(open, step, signal))) {
            turn?.habit.handleFailed(performance.now())
            throw conflict
          }
        return await work(open)
      } catch (error) {
        await open.rollback()
        throw isStaleMark(error) ? conflict : error
      }
    }
    const untilMs = performance.now() + WAIT_MS_MAX
    const givesUp = (error: MeshError, blockedMs: number): boolean =>
      error === conflict || blockedMs > BLOCKED_MS_MAX || performance.now() > untilMs
    const [value, end] = await this.#deps.turns.repeat(attempt, givesUp, signal)
    this.#turn = turn && { habit: turn.habit, end, sinceMs: performance.now() }
    return value
  }
}

/** Runs a step again. @throws MeshError, except for an error in its SQL */
async function givesSame(
  open: EngineTransaction,
  step: Step,
  signal: AbortSignal,
): Promise<boolean> {
  const again: Step = { request: { ...step.request, signal }, digest: null }
  try {
    await readToEnd(digesting(await open.execute(again.request), again).batches)
  } catch (error) {
    if ((error as MeshError).code !== 'ERR_SQL') throw error
  }
  return again.digest === step.digest
}

/** Only small results get a digest. Large ones have no fixed batches. */
function digesting(result: EngineResult, step: Step): EngineResult {
  if (result.format === 'arrow') return result
  const hash = createHash('sha256').update(result.header)
  const batches = new PassedBatches(result.batches, {
    handleBatch: ({ bytes }) => {
      hash.update(bytes)
    },
    handleCompleted: () => {
      step.digest = hash.digest('base64')
    },
  })
  return { ...result, batches }
}

function sizeOf(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length
  const parts = typeof value === 'object' && value !== null ? Object.values(value) : []
  return parts.reduce((sum: number, part) => sum + sizeOf(part), 8)
}
