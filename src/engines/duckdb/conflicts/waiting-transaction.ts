/**
 * A write transaction that waits for other writers. DuckDB's own cannot: it keeps its snapshot, and
 * fails. So after a conflict this one rolls back, waits, and runs its statements again. If each
 * gives the very same result, it goes on as if it had begun later. Otherwise it fails.
 */
import { anySignal } from '../../../base/any-signal.ts'
import { background } from '../../../base/background.ts'
import type { MeshError } from '../../../base/errors.ts'
import type { Release } from '../../../base/semaphore.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import { isStaleMark } from '../../../sql/column-marks.ts'
import { abortedError, transactionBusyError, transactionEndedError } from '../../engine-errors.ts'
import type { EngineRequest, EngineTransaction } from '../../engine.ts'
import { isConflict } from './find-conflict.ts'
import type { Habit, Habits } from './habits.ts'
import { showsOnlyIds, Steps } from './steps.ts'
import type { Turns } from './turns.ts'

/** The longest wait for the same writers without a lock timeout. The client may be one of them. */
const BLOCKED_MS_MAX = 5_000
const WAIT_MS_MAX = 30_000

export interface StatementSummary {
  readonly outline: string
  /** It asks only about the schema, and so needs no snapshot of the rows. */
  readonly isLookup: boolean
  /** False for a lock with NOWAIT. */
  readonly mayWait: boolean
  readonly showsRows: boolean
  /** It shows rows that it has locked or changed. */
  readonly isLock: boolean
  readonly isDefinition: boolean
  /** The tables in which it changes or locks rows that exist. */
  readonly taken: readonly string[]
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
  readonly begin: (signal: AbortSignal, isMigration: boolean) => Promise<EngineTransaction>
  /** Returns a test for whether repeating is in vain, because nobody else is around. */
  readonly watchLoneliness: () => () => boolean
}

export class WaitingTransaction implements EngineTransaction {
  readonly #deps: WaitingTransactionDeps
  readonly #ending = new AbortController()
  readonly #onAbort = (): void => background(this.rollback())
  /** DuckDB's transaction begins with the first statement. */
  #open: EngineTransaction | null = null
  #turn: { readonly habit: Habit; readonly end: Release } | null = null
  readonly #steps = new Steps()
  /** The tables of which the client has seen locked rows. */
  readonly #locked = new Set<string>()
  #isMigration = false
  #pausedMs = 0
  #answeredAtMs = 0
  #running: Promise<unknown> | null = null
  /** Cancels the latest statement. Its caller may send the next before it has ended. */
  #cancel: AbortSignal | null = null
  /** The lock timeout of the latest statement also applies to the commit. */
  #lockTimeoutMs: number | undefined
  #hasShownRows = false
  #isExposed = false
  #isBroken = false

  constructor(deps: WaitingTransactionDeps) {
    this.#deps = deps
    deps.signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  execute(request: EngineRequest): Promise<EngineResult> {
    return this.#run(async () => {
      this.#cancel = request.signal
      this.#lockTimeoutMs = request.lockTimeoutMs
      const summary = await this.#deps.summarize(request)
      if (summary.isLookup && this.#open === null) return await this.#deps.lookUp(request)
      if (this.#open === null) await this.#begin(summary, request.signal)
      this.#note(summary)
      const result = await this.#attempt(
        (open) => open.execute(request),
        request.signal,
        summary.mayWait,
      )
      this.#hasShownRows ||= summary.showsRows && !summary.isLock && !showsOnlyIds(request, result)
      return this.#steps.add(request, result)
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
    this.#turn?.habit.handleEnded(performance.now(), this.#pausedMs, this.#isExposed)
    this.#turn?.end()
    this.#turn = null
  }

  async #run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#cancel?.aborted === true) await Promise.allSettled([this.#running])
    if (this.#ending.signal.aborted) throw transactionEndedError()
    if (this.#isBroken) throw abortedError()
    if (this.#running !== null) throw transactionBusyError()
    if (this.#open !== null) this.#pausedMs += performance.now() - this.#answeredAtMs
    try {
      return await (this.#running = work())
    } catch (error) {
      this.#isBroken = (error as MeshError).code !== 'ERR_TRANSACTION_BUSY' && !isStaleMark(error)
      throw error
    } finally {
      this.#running = null
      this.#answeredAtMs = performance.now()
    }
  }

  /** A change of a table whose rows the transaction has locked is taken to be one of those rows. */
  #note({ taken, isLock, isDefinition }: StatementSummary): void {
    const takesOthers = taken.some((table) => isLock || !this.#locked.has(table))
    this.#isExposed ||= takesOthers && (this.#hasShownRows || this.#locked.size > 0)
    if (isLock) for (const table of taken) this.#locked.add(table)
    this.#isMigration ||= isDefinition
    this.#turn?.habit.handleTaken(taken)
  }

  async #begin({ outline, taken }: StatementSummary, callers: AbortSignal): Promise<void> {
    const { turns, habits } = this.#deps
    const signal = anySignal([callers, this.#ending.signal])
    const habit = habits.of(outline)
    habit.handleTaken(taken)
    const turn = habit.turnAt(performance.now())
    this.#turn = { habit, end: await turns.take(turn, signal, this.#lockTimeoutMs) }
    // Those before it may have shown that it need not run alone.
    if (turn.isAlone && !habit.turnAt(performance.now()).isAlone) this.#turn.end()
    await this.#reopen(signal)
  }

  async #reopen(signal: AbortSignal): Promise<EngineTransaction> {
    this.#open = await this.#deps.begin(signal, this.#isMigration)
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
      if (!isConflict(error) || !mayWait || !this.#steps.areRepeatable) throw error
      return await this.#repeat(work, error, anySignal([callers, this.#ending.signal]))
    }
  }

  async #repeat<T>(
    work: (open: EngineTransaction) => Promise<T>,
    conflict: MeshError,
    signal: AbortSignal,
  ): Promise<T> {
    if (this.#turn === null) throw transactionEndedError()
    const { habit, end: endFirst } = this.#turn
    await this.#open?.rollback()
    endFirst()
    if (this.#locked.size > 0) habit.handleContended(performance.now())
    const attempt = async (): Promise<T> => {
      const open = await this.#reopen(signal)
      try {
        if (await this.#steps.giveSame(open, signal)) return await work(open)
        this.#isExposed = true
        throw conflict
      } catch (error) {
        await open.rollback()
        throw isStaleMark(error) ? conflict : error
      }
    }
    const untilMs = performance.now() + WAIT_MS_MAX
    const isLone = this.#deps.watchLoneliness()
    const givesUp = (error: MeshError, blockedMs: number): boolean =>
      error === conflict ||
      isLone() ||
      (this.#lockTimeoutMs === undefined &&
        (blockedMs > BLOCKED_MS_MAX || performance.now() > untilMs))
    const [value, end] = await this.#deps.turns.repeat(
      habit.tables,
      attempt,
      givesUp,
      signal,
      this.#lockTimeoutMs,
    )
    this.#turn = { habit, end }
    if (habit.turnAt(performance.now()).forMs === 0) end()
    return value
  }
}
