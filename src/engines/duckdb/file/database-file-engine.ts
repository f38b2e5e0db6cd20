/**
 * One instance of DuckDB on one file, which a primary writes. A write is acknowledged only if it
 * would survive a kill, and if the file is still the one at the served path.
 */
import type duckdb from '@duckdb/node-bindings'
import { anySignal } from '../../../base/any-signal.ts'
import { background } from '../../../base/background.ts'
import { MeshError, notStarted } from '../../../base/errors.ts'
import { outlineSql, possibleCalls } from '../../../sql/outline.ts'
import { firstWord } from '../../../sql/statements.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import { cancelledError, lockTimeoutError } from '../../engine-errors.ts'
import type { BeginOptions, EngineRequest, EngineTransaction } from '../../engine.ts'
import type { TableDigest, TableReport } from '../../file-tables.ts'
import { DatabaseTables } from '../../files/tables/database-tables.ts'
import { isConflict } from '../conflicts/find-conflict.ts'
import { Habits } from '../conflicts/habits.ts'
import { Turns } from '../conflicts/turns.ts'
import { WaitingTransaction } from '../conflicts/waiting-transaction.ts'
import { pathError } from '../database-path.ts'
import { Engine, type OwnBeginOptions } from '../duckdb-engine.ts'
import type { DuckDbOptions, WrittenSince } from '../duckdb-options.ts'
import { type EngineFailure, readFailure, sqlError } from '../sql-error.ts'
import type { StatementClassifier } from '../statements/classifier.ts'
import type { CheckpointRecord } from './checkpoint-record.ts'
import { Checkpoints, type Start, within } from './checkpoints.ts'
import type { FileWatch } from './file-watch.ts'
import { logPathOf } from './log-file.ts'
import { isTemporary, kindOfWrite } from './schema-changes.ts'

/** Kinds of error that never invalidate a database. */
const HARMLESS = /^(?:Parser|Binder|Catalog|Constraint|Conversion|Permission)$/
/** A statement that meets a conflict this often with nobody else around gives up. */
const LONE_FAILURES_MAX = 3
const MAY_CHECKPOINT = /\b(?:force_)?checkpoint"?\s*\(/i

/** `schema`: a checkpoint follows the commit. `alone`: the commit is a checkpoint. */
type CommitKind = 'rows' | 'schema' | 'alone'

export interface DatabaseFileDeps {
  readonly instance: duckdb.Database
  readonly classifier: StatementClassifier
  /** A connection for checkpoints. */
  readonly connection: duckdb.Connection
  readonly watch: FileWatch
  readonly record: CheckpointRecord
}

export class DatabaseFileEngine extends Engine {
  readonly watch: FileWatch
  readonly checkpoints: Checkpoints
  /** See `DuckDbOptions.commitsSchemaAlone`. */
  commitsSchemaAlone = false
  readonly #options: DuckDbOptions
  readonly #record: CheckpointRecord
  readonly #tables: DatabaseTables
  readonly #turns = new Turns(this.writers)
  readonly #habits = new Habits()
  /** Ends the writes and transactions when the file is no longer served. */
  readonly #leaving = new AbortController()
  readonly #transactions = new Set<EngineTransaction>()
  /** The single statements that commit alone, in the order of their arrival. */
  readonly #aloneQueue = new Set<symbol>()
  /** The writes and commits that are running. */
  readonly #writing = new Set<Promise<unknown>>()
  /** Statements and begins that have not returned yet. */
  #starting = 0
  #beginning = 0
  #invalidation: EngineFailure | null = null
  #left: Promise<void> | null = null
  #closed: Promise<void> | null = null

  constructor(options: DuckDbOptions, deps: DatabaseFileDeps) {
    const { instance, classifier, connection, watch, record } = deps
    // A computed column needs a transaction even where clients get none.
    const own = options.transactionsMax === 0 ? { ...options, transactionsMax: 1 } : options
    super(own, instance, classifier, null, options.role === 'primary' ? null : 'ERR_NOT_PRIMARY')
    const { database, log } = options
    this.#options = options
    this.watch = watch
    this.#record = record
    this.#tables = new DatabaseTables({ database, instance, log, writes: () => this.writes })
    this.checkpoints = new Checkpoints({
      database,
      connection,
      watch,
      record,
      log,
      users: () => this.#users,
      transactions: () => this.#transactions.size + this.#beginning,
      writers: () => this.writers.open,
      onFailure: ({ kind }) => background(this.#checkValidity(kind)),
    })
  }

  /** The fatal error after which DuckDB refuses all statements; null while it works. */
  get invalidation(): EngineFailure | null {
    return this.#invalidation
  }

  get #users(): number {
    return this.#starting + this.counts().running + this.#transactions.size
  }

  protected override get oldestSnapshotMs(): number {
    return Math.min(super.oldestSnapshotMs, this.#tables.busySinceMs)
  }

  get hasWritten(): boolean {
    return this.writes > 0
  }

  override tables(): Promise<readonly TableReport[]> {
    return this.#tables.reports()
  }

  override tableDigests(): Promise<readonly TableDigest[] | null> {
    return this.#tables.digests()
  }

  writtenBlocks(holdMs: number): Promise<WrittenSince> {
    return this.#checked(() =>
      this.checkpoints.writtenBlocks(holdMs).catch((error: unknown) => {
        throw error instanceof MeshError ? error : sqlError(readFailure(error), '')
      }),
    )
  }

  override async execute(request: EngineRequest): Promise<EngineResult> {
    const { sql, signal } = request
    const isWrite =
      this.role === 'primary' &&
      (request.isWrite === true || (await this.classify(sql, signal)) === 'write')
    if (!isWrite) return await this.#start('read', signal, () => super.execute(request))
    const kind = this.#kindOf(request)
    if (kind === 'alone') return await this.#executeAlone(request)
    const ended = anySignal([signal, this.#leaving.signal])
    const write = { ...request, sql: withoutForce(sql), signal: ended }
    // The port sends its own reads as writes, to reach the primary, also beside its transaction.
    const start = await this.classify(sql, signal)
    const attempt = (): Promise<EngineResult> =>
      this.#start(start, signal, () =>
        this.#commit(() => this.#announced(write, () => super.execute(write))),
      )
    const isPlainRead = start === 'read' && (await this.summarize(write)).taken.length === 0
    const result = await (isPlainRead ? attempt() : this.#inTurn(request, attempt))
    if (kind === 'schema') await this.checkpoints.handleSchemaChanged()
    return result
  }

  override async begin(options: BeginOptions): Promise<EngineTransaction> {
    if (options.access === 'read' || this.role !== 'primary') return await this.#begin(options)
    if (options.signal.aborted) throw cancelledError({ started: 'no' })
    if (this.#leaving.signal.aborted) throw this.#switchedError('ERR_NOT_SERVING')
    const whileServed = async <T>(work: () => Promise<T>): Promise<T> => {
      if (this.#leaving.signal.aborted) throw this.#switchedError('ERR_TRANSACTION_LOST')
      return await work()
    }
    return new WaitingTransaction({
      turns: this.#turns,
      habits: this.#habits,
      signal: options.signal,
      summarize: (request) => whileServed(() => this.summarize(request)),
      lookUp: (request) => this.execute({ ...request, isWrite: false }),
      begin: (signal, isMigration) =>
        whileServed(() => this.#begin({ ...options, isMigration }, signal)),
      watchLoneliness: () => this.#watchLoneliness(),
    })
  }

  #begin(options: OwnBeginOptions, waiting = options.signal): Promise<EngineTransaction> {
    const signal = anySignal([options.signal, this.#leaving.signal])
    return this.#start(`${options.access} transaction`, waiting, async () => {
      this.#beginning++
      try {
        const transaction = await super.begin({ ...options, signal })
        return this.#guard(transaction, options.access === 'write', signal)
      } finally {
        this.#beginning--
      }
    })
  }

  /** Runs a single statement, and repeats it after a conflict, because applications do not. */
  async #inTurn<T>(request: EngineRequest, attempt: () => Promise<T>): Promise<T> {
    const { signal, lockTimeoutMs } = request
    const { taken } = await this.summarize(request)
    const endFirst = await this.#turns.single(taken, signal, lockTimeoutMs)
    try {
      return await attempt()
    } catch (error) {
      if (!isConflict(error)) throw error
    } finally {
      endFirst()
    }
    const [result, end] = await this.#turns.repeat(
      new Set(taken),
      attempt,
      this.#watchLoneliness(),
      signal,
      lockTimeoutMs,
    )
    end()
    return result
  }

  /** Returns a test, for after each conflict, whether several came with nobody else around. */
  #watchLoneliness(): () => boolean {
    let [commits, loneFailures] = [this.writers.commits, 0]
    return () => {
      // Its own commit may have been counted.
      const isLone = this.#users + this.#tables.queries === 0 && this.writers.commits <= commits + 1
      commits = this.writers.commits
      loneFailures = isLone ? loneFailures + 1 : 0
      return loneFailures >= LONE_FAILURES_MAX
    }
  }

  /**
   * Ends all transactions and writes, while reads go on. Afterwards this instance no longer touches
   * the log, and another may open the path. Never rejects.
   */
  leave(): Promise<void> {
    this.#left ??= (async () => {
      const transactions = [...this.#transactions]
      this.#leaving.abort()
      await Promise.allSettled([...this.#writing, ...transactions.map((open) => open.rollback())])
      if (this.role === 'primary' && this.#invalidation === null)
        await this.checkpoints.checkpoint()
      await this.checkpoints.close()
      this.#recordOwner(true)
    })()
    return this.#left
  }

  override close(): Promise<void> {
    this.#closed ??= (async () => {
      await this.#tables.close()
      // Reads would prevent the last checkpoint.
      await this.interrupt()
      await this.leave()
      await super.close()
      this.watch.close()
    })()
    return this.#closed
  }

  async #start<T>(start: Start, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    while (this.checkpoints.isPaused(start)) await this.checkpoints.untilResumed(start, signal)
    if (this.#leaving.signal.aborted) throw this.#switchedError('ERR_NOT_SERVING')
    this.#starting++
    try {
      return await this.#checked(work)
    } finally {
      this.#starting--
    }
  }

  /** Runs a statement, and announces the checkpoint that it may ask for. */
  #announced<T>({ sql }: EngineRequest, work: () => Promise<T>): Promise<T> {
    if (!this.#record.isKept) return work()
    const isCheckpoint = ['CHECKPOINT', 'FORCE'].includes(firstWord(sql, 'duckdb'))
    return isCheckpoint || MAY_CHECKPOINT.test(sql) ? this.#record.announce(work) : work()
  }

  #kindOf(request: EngineRequest): CommitKind {
    const kind = kindOfWrite(request)
    if (kind !== 'schema') return kind === 'computed' ? 'alone' : kind
    return this.commitsSchemaAlone && !isTemporary(request.sql) ? 'alone' : kind
  }

  /** Returns a test for the end of the transactions that are open now, or of the wait for them. */
  #endOfOpen(signal: AbortSignal, own?: EngineTransaction): () => boolean {
    const open = [...this.#transactions].filter((transaction) => transaction !== own)
    return () => signal.aborted || !open.some((transaction) => this.#transactions.has(transaction))
  }

  /**
   * Runs a change of the schema that commits alone. It begins after the open transactions, so that
   * it blocks none of them, and after earlier such changes, with which it would conflict.
   */
  async #executeAlone(request: EngineRequest): Promise<EngineResult> {
    const { signal, lockTimeoutMs = Infinity } = request
    const [place, haveEnded] = [Symbol(), this.#endOfOpen(signal)]
    const isFirst = (): boolean => signal.aborted || this.#aloneQueue.keys().next().value === place
    this.#aloneQueue.add(place)
    try {
      // The timeout of the statement also ends the wait.
      if (!(await within(lockTimeoutMs, () => isFirst() && haveEnded())))
        throw lockTimeoutError(lockTimeoutMs)
      if (signal.aborted) throw cancelledError({ started: 'no' })
      return await this.#inTurn(request, () => this.#executeInTransaction(request))
    } finally {
      this.#aloneQueue.delete(place)
    }
  }

  async #executeInTransaction(request: EngineRequest): Promise<EngineResult> {
    const transaction = await this.#begin({ access: 'write', signal: request.signal })
    try {
      const result = await transaction.execute(request)
      await transaction.commit()
      return result
    } finally {
      await transaction.rollback()
    }
  }

  #guard(transaction: EngineTransaction, mayWrite: boolean, life: AbortSignal): EngineTransaction {
    const kinds = new Set<CommitKind>()
    let lockTimeoutMs: number | undefined
    // A large transaction writes blocks before its commit.
    const run = <T>(work: () => Promise<T>): Promise<T> =>
      mayWrite ? this.watch.write(work) : work()
    const rollback = async (): Promise<void> => {
      life.removeEventListener('abort', handleAbort)
      await transaction.rollback()
      this.#transactions.delete(transaction)
    }
    const handleAbort = (): void => background(rollback())
    const checkServed = async (): Promise<void> => {
      if (!this.#leaving.signal.aborted && this.watch.change() === null) return
      await rollback()
      throw this.#switchedError('ERR_TRANSACTION_LOST')
    }
    this.#transactions.add(transaction)
    life.addEventListener('abort', handleAbort, { once: true })
    return {
      execute: async (request) => {
        if (this.#leaving.signal.aborted || this.watch.change() !== null) await checkServed()
        if (mayWrite) kinds.add(this.#kindOf(request))
        lockTimeoutMs = request.lockTimeoutMs
        return await this.#checked(() =>
          run(() => this.#announced(request, () => transaction.execute(request))),
        )
      },
      commit: async () => {
        await checkServed()
        const commit = (): Promise<void> =>
          mayWrite ? this.#commit(() => transaction.commit()) : transaction.commit()
        const commitAlone = (): Promise<void> =>
          this.checkpoints.commitAlone(commit, this.#endOfOpen(life, transaction), lockTimeoutMs)
        try {
          await this.#checked(() => (kinds.has('alone') ? commitAlone() : commit()))
        } catch (error) {
          // The transaction stays open, unlike after every other failure.
          if (!(error instanceof MeshError) || error.code !== 'ERR_TRANSACTION_BUSY')
            await rollback()
          throw error
        }
        // After a commit this only forgets the transaction.
        await rollback()
        if (kinds.has('schema')) await this.checkpoints.handleSchemaChanged()
      },
      rollback,
    }
  }

  /** Runs work that commits. @throws MeshError */
  async #commit<T>(work: () => Promise<T>): Promise<T> {
    const { watch, database } = this
    if (this.#leaving.signal.aborted || watch.change() !== null)
      throw this.#switchedError('ERR_NOT_SERVING')
    if (watch.logChange() !== null)
      throw pathError(
        database,
        `another program has changed ${logPathOf(watch.realPath)}, so nothing can be written.`,
        'Finish replacing the file, or move that log away.',
        watch.realPath,
      )
    const writing = watch.write(work)
    this.#writing.add(writing)
    const [outcome] = await Promise.allSettled([writing])
    this.#writing.delete(writing)
    if (this.#left === null) this.#recordOwner(false)
    if (watch.change() !== null)
      throw new MeshError(
        'ERR_QUERY_AMBIGUOUS',
        `the file of ${database} was replaced during the write`,
        {
          details: { database, started: 'unknown' },
        },
      )
    await this.#record.catchUp()
    // No log after a commit: nothing changed, or the log was deleted and only memory has the rows.
    if (outcome.status === 'fulfilled' && this.#record.isKept && watch.owner === null)
      await this.checkpoints.checkpoint()
    if (outcome.status === 'fulfilled') return outcome.value
    const error: unknown = outcome.reason
    // A commit may be in the log although the checkpoint that it began has failed.
    if (error instanceof MeshError && /^fatal$/i.test(String(error.details['kind'])))
      throw new MeshError('ERR_QUERY_AMBIGUOUS', error.message, { details: error.details })
    throw error
  }

  /** Runs work, and after a failure finds out whether DuckDB has given the database up. */
  async #checked<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      const kind = error instanceof MeshError ? error.details['kind'] : undefined
      if (typeof kind === 'string') await this.#checkValidity(kind)
      throw error
    }
  }

  async #checkValidity(kind: string): Promise<void> {
    if (HARMLESS.test(kind) || this.#invalidation !== null || this.#left !== null) return
    this.#invalidation = await this.checkpoints.probe()
  }

  /** The write is safe without the record, so a failure is only reported. */
  #recordOwner(isFinal: boolean): void {
    try {
      this.watch.recordOwner(isFinal)
    } catch (error) {
      const { database, log } = this.#options
      log.warn(
        { database, err: error },
        `Could not record which file the log of ${database} is for.`,
      )
    }
  }

  #switchedError(code: 'ERR_NOT_SERVING' | 'ERR_TRANSACTION_LOST'): MeshError {
    const cause = this.watch.change() === null ? 'is being closed' : 'was replaced'
    return notStarted(code, `the file of ${this.database} ${cause}`)
  }
}

/**
 * Makes a forced checkpoint an ordinary one, which is repeated until the other writers have ended.
 * DuckDB's own would keep those from committing.
 */
function withoutForce(sql: string): string {
  if (firstWord(sql, 'duckdb') === 'FORCE') return sql.replace(/\bforce\b/gi, '     ')
  if (!/force_checkpoint/i.test(sql)) return sql
  for (const { text, start, end } of possibleCalls(outlineSql(sql).tokens))
    if (text.toLowerCase() === 'force_checkpoint')
      sql = sql.slice(0, start) + 'checkpoint'.padStart(end - start) + sql.slice(end)
  return sql
}
