/**
 * A DuckDB database behind the engine port, which runs in an engine process.
 *
 * When that process dies, it is unknown which of its queries was the cause. The reads among them
 * are retried one at a time, while new queries of the database wait briefly. The read that kills
 * the process again is refused for a while. A write may have taken effect, and is not retried.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { raceSignal } from 'race-signal'
import { createCache } from '../../base/core/cache.ts'
import type { Classified, EngineCommand, EngineCommands } from './messages.ts'
import type { WrittenSince } from '../duckdb/duckdb-options.ts'
import type { OwnStatement } from '../duckdb/memory-content.ts'
import { MeshError, notStarted } from '../../base/errors.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import type { TableDigest, TableReport } from '../file-tables.ts'
import type {
  Access,
  BeginOptions,
  DatabaseRole,
  EngineRequest,
  EngineTransaction,
  QueryEngine,
  Statement,
} from '../engine.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { TIMEOUT_MS_MAX } from '../../query-protocol/wire/messages.ts'
import type { EngineProcess } from './engine-process.ts'
import type { EngineProcesses, EnteredProcess, DatabaseSpec } from './engine-processes.ts'
import { FileReadiness, isPathError } from './file-readiness.ts'
import { isBreak, RemoteTransaction } from './remote-transaction.ts'
import { SuspectQueries, type SuspectQuery } from './suspect-queries.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { refuseHiddenSchemas } from '../../sql/hidden-schemas.ts'
import { firstWord } from '../../sql/statements.ts'
import { cancelledError } from '../engine-errors.ts'
import { setWatchdog } from '../../base/process/watchdog.ts'
import { outlineSql } from '../../sql/outline.ts'
import { runnerOf } from '../own-statements.ts'
import { StoredDefinitions } from './stored-definitions.ts'
import { unlessFrozen } from './unless-frozen.ts'

export interface RemoteEngineDeps {
  readonly processes: EngineProcesses
  /**
   * Called before each write and write transaction, which it may refuse by throwing. Returns the
   * function to call when that has ended. `evict` rolls a transaction back.
   */
  readonly enterWrite?: (evict?: (reason: string) => void) => () => void
  /** Above 0 if an earlier engine of the database may still be open. */
  readonly generation?: number
  readonly clock: Clock
}

const STATEMENTS_MAX = 1_024
/** Longer statements are classified each time rather than cached. */
const CACHED_CHARACTERS_MAX = 8_192
/** Statements that cannot change a macro, and so leave the cache of classifications valid. */
const ROW_WRITES: ReadonlySet<string> = new Set(['INSERT', 'UPDATE', 'DELETE', 'MERGE'])
/** Maximum time that new queries wait for the retries after a crash. */
const RETRY_WAIT_MS = 1_000
const RETRIES_MAX = 4_096
/** Least time between two attempts to open a database ahead of its queries. */
const WARM_UP_RETRY_MS = 10_000
/** The engine times out a little later than the node, so that the node reports the timeout. */
const DEADLINE_ALLOWANCE_MS = 5_000

/** A connection breaks a moment before its process is seen to end. */
const END_WAIT_MS = 2_000
const noSignal = new AbortController().signal

const plainRequest = {
  sql: '',
  parameters: [],
  access: 'unknown',
  priority: 'normal',
  timeoutMs: TIMEOUT_MS_MAX,
  visited: [],
  explain: false,
  lastResort: false,
  finalPeerId: '',
  hints: {},
} as const

/** The engine process ended while it worked on a query. */
class EngineEndedError extends Error {
  override readonly name = 'EngineEndedError'
  /** False when the process cannot have seen the query. */
  readonly isStarted: boolean

  constructor(reason: string, isStarted: boolean) {
    super(reason)
    this.isStarted = isStarted
  }
}

/** Result of a query, and the moment at which its engine is free again. */
interface Work<T> {
  readonly value: T
  readonly ended: Promise<void>
}

export class RemoteEngine implements QueryEngine {
  readonly kind = 'duckdb'
  readonly database: string
  readonly role: DatabaseRole
  readonly isReadOnly: boolean
  /** The name of the database in its process. */
  readonly #key: string
  readonly #spec: DatabaseSpec
  readonly #deps: RemoteEngineDeps
  readonly #statements = createCache<Classified>(STATEMENTS_MAX)
  readonly #definitions = new StoredDefinitions()
  readonly #suspects: SuspectQueries
  readonly #readiness: FileReadiness
  readonly #retries = new Semaphore({
    slots: 1,
    waitingMax: RETRIES_MAX,
    abortError: cancelledError,
  })
  #retryCount = 0
  /** Resolves when no retry is running or queued. */
  #retriesEnded: PromiseWithResolvers<void> | null = null
  #writes = 0
  /** Counts writes that may change a macro. A classification that overlaps one is not cached. */
  #schemaWrites = 0
  #schema: string | null = null
  #openings = 0
  #nextWarmUpMs = -Infinity
  #isClosed = false

  constructor(
    spec: DatabaseSpec & Pick<QueryEngine, 'role'> & { readonly isReadOnly: boolean },
    deps: RemoteEngineDeps,
  ) {
    this.database = spec.database
    this.role = spec.role
    this.isReadOnly = spec.isReadOnly
    const { generation = 0 } = deps
    const keyOf = (count: number): string =>
      count <= 0 ? spec.database : `${spec.database}#${count}`
    this.#key = keyOf(generation)
    this.#spec = {
      ...spec,
      database: this.#key,
      replaces: keyOf(generation - 1),
      options: () => {
        this.#openings++
        // Other programs may have changed the closed file.
        if (this.#openings > 1 && !this.isReadOnly) this.#statements.clear()
        return { ...spec.options(), key: this.#key }
      },
      onReopened: (refusal) => {
        // Another file has other rows and macros.
        this.#handleWrite()
        this.#readiness.handleState(refusal)
      },
    }
    this.#deps = deps
    this.#readiness = new FileReadiness(deps.clock, () => this.open())
    this.#suspects = new SuspectQueries(this.database)
  }

  isReady(): boolean {
    return !this.#isClosed && this.#readiness.refusal === null
  }

  refusal(): MeshError | null {
    return this.#readiness.refusal
  }

  stall(): 'frozen' | null {
    return this.#deps.processes.openIn(this.#key)?.isFrozen === true ? 'frozen' : null
  }

  onChange(listener: () => void): () => void {
    return this.#readiness.onChange(listener)
  }

  async classify(
    sql: string,
    signal: AbortSignal = noSignal,
    mayGiveUp?: () => boolean,
  ): Promise<Access> {
    // Queries must not add attempts to open the file.
    const refusal = this.refusal()
    if (refusal !== null) throw refusal
    const known = this.#statements.get(sql)
    if (known !== undefined) return known.access
    const outline = sql.length <= CACHED_CHARACTERS_MAX ? outlineSql(sql).text : null
    const alike = outline === null ? undefined : this.#statements.get(outline)
    if (alike !== undefined) {
      this.#statements.set(sql, alike)
      return alike.access
    }
    const schemaWrites = this.#schemaWrites
    // Parsing alone can end the process.
    const parse = (): Promise<Classified> =>
      this.#runSafely({ sql, parameters: [] }, 'read', signal, async () => {
        const value = await this.#ask('classify', { database: this.#key, sql }, signal)
        return { value, ended: Promise.resolve() }
      })
    const givesUp = (): boolean => this.stall() !== null && mayGiveUp?.() === true
    const found = await unlessFrozen(this.#deps.clock, givesUp, parse)
    if (outline === null || schemaWrites !== this.#schemaWrites) return found.access
    this.#statements.set(sql, found)
    // Reads and inserts that differ only in their values are alike, unless a value names a table.
    const mayShare = found.access === 'read' || /^\s*INSERT\b/i.test(outline)
    if (mayShare && found.tables.every((name) => outline.toLowerCase().includes(name)))
      this.#statements.set(outline, found)
    return found.access
  }

  tablesOf(sql: string): readonly string[] {
    return this.#statements.get(sql)?.tables ?? []
  }

  /** See `DuckDbEngine.tablesRead`. @throws MeshError */
  tablesRead(read: Statement, signal: AbortSignal): Promise<readonly string[] | null> {
    return this.#runSafely(read, 'read', signal, async () => {
      const value = await this.#ask('tablesRead', { database: this.#key, sql: read.sql }, signal)
      return { value, ended: Promise.resolve() }
    })
  }

  async tables(): Promise<readonly TableReport[]> {
    return await this.#ask('tables', { database: this.#key })
  }

  async tableDigests(): Promise<readonly TableDigest[] | null> {
    const process = this.#deps.processes.openIn(this.#key)
    return process === null ? null : await process.ask('digests', { database: this.#key })
  }

  /** Changes the tables of a database in memory. */
  async define(statements: readonly OwnStatement[], signal: AbortSignal): Promise<void> {
    await this.#ask('define', { database: this.#key, statements }, signal)
  }

  /** Returns null while the database is closed, because other programs may change it then. */
  async dataVersion(): Promise<string | null> {
    const process = this.#deps.processes.openIn(this.#key)
    if (process === null) return null
    if (this.isReadOnly) return await process.ask('version', { database: this.#key })
    return `${this.#deps.generation ?? 0}.${this.#openings}.${this.#writes}`
  }

  /** Data files have neither views nor macros of users. */
  async mayVary(sql: string, signal: AbortSignal): Promise<boolean> {
    return !this.isReadOnly && (await this.#definitions.mayVary(sql, runnerOf(this, signal)))
  }

  async execute(request: EngineRequest): Promise<EngineResult> {
    const isChecked = !this.isReadOnly || /pg_temp_/i.test(request.sql)
    if (request.isOwn !== true && isChecked) refuseHiddenSchemas(request.sql)
    const access =
      request.isWrite === true ? 'write' : await this.classify(request.sql, request.signal)
    const leave = this.#enterFor(access, request)
    try {
      return await this.#runSafely(request, access, request.signal, () =>
        this.#run(request, access),
      )
    } catch (error) {
      if (this.isReadOnly || !isPathError(error)) throw error
      // This query is the first to find the file unusable. Another copy may run it.
      const { message, nextStep, details } = error
      throw new MeshError('ERR_NOT_SERVING', message, {
        nextStep,
        details: { ...details, started: 'no' },
      })
    } finally {
      leave()
    }
  }

  async begin(options: BeginOptions): Promise<EngineTransaction> {
    const evict = (reason: string): void =>
      options.onLost?.(
        new MeshError('ERR_TRANSACTION_LOST', `the transaction was rolled back: ${reason}`),
      )
    const leave = this.#enterFor(options.access, { evict })
    const { process, release } = await this.#enter(options.signal).catch((error: unknown) => {
      leave()
      throw error
    })
    const handleEnded = (): void => {
      release()
      leave()
    }
    return await RemoteTransaction.begin(
      {
        send: (request, signal) => process.query(this.#request(request), signal),
        onEnded: handleEnded,
      },
      options,
    )
  }

  /**
   * Opens the database ahead of its queries, or keeps it open, so that none waits for the start of
   * a process. It closes no other database for that, and is cheap enough to call each second.
   */
  async warmUp(): Promise<void> {
    const { processes, clock } = this.#deps
    if (processes.keepOpen(this.#key)) return
    if (!processes.hasRoom || clock.nowMs() < this.#nextWarmUpMs) return
    this.#nextWarmUpMs = clock.nowMs() + WARM_UP_RETRY_MS
    // Classifying a statement opens the database, and also loads the list of DuckDB's functions.
    await this.#ask('classify', { database: this.#key, sql: 'SELECT 1' })
  }

  /** Opens the database if it is closed. @throws MeshError with the reason why it cannot */
  async open(): Promise<void> {
    await this.#ask('version', { database: this.#key })
  }

  /**
   * Makes later queries see the new state of a followed database.
   * @param schema equal for states that differ only in rows; null if that is unknown
   */
  async advance(schema: string | null): Promise<void> {
    const database = this.#key
    await this.#askIfStarted((process) => process.ask('advance', { database }))
    if (schema !== null && schema === this.#schema) this.#writes++
    else this.#handleWrite()
    this.#schema = schema
  }

  /** Tells an open database of a change of `DuckDbOptions.commitsSchemaAlone`. */
  async commitSchemaAlone(isOn: boolean): Promise<void> {
    await this.#askIfOpen((process) => process.ask('schemaAlone', { database: this.#key, isOn }))
  }

  /** Tells an open database of a change of `DuckDbOptions.checkpointRecord`. */
  async recordCheckpoints(path: string | null): Promise<void> {
    const database = this.#key
    await this.#askIfOpen((process) => process.ask('recordCheckpoints', { database, path }))
  }

  /** Resolves when no query reads the earlier state of a followed database in this folder. */
  async untilReleased(folder: string, cancels = false): Promise<void> {
    const database = this.#key
    // Queries of data files look up their paths as they go, so each may read any recent state.
    if (this.isReadOnly) await this.#deps.processes.untilRunningEnd(database)
    else
      await this.#askIfStarted((process) => process.ask('release', { database, folder, cancels }))
  }

  /** See `DuckDbEngine.writtenBlocks`. Returns null while the database is closed. */
  writtenBlocks(holdMs: number): Promise<WrittenSince | null> {
    return this.#askIfOpen((process) => process.ask('written', { database: this.#key, holdMs }))
  }

  /** Returns whether the log is now in the file. */
  checkpoint(): Promise<boolean> {
    return this.#ask('flush', { database: this.#key })
  }

  /** Does not keep an idle database open. */
  async checkpointIfOpen(): Promise<void> {
    await this.#askIfOpen((process) => process.ask('flush', { database: this.#key }))
  }

  /** Resolves when no query or transaction runs. Send no new ones meanwhile. */
  async untilIdle(): Promise<void> {
    const { processes } = this.#deps
    do {
      await processes.untilRunningEnd(this.#key)
      // A query that has just been classified runs next.
      await nextTurn()
    } while (processes.isRunning(this.#key))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#readiness.stop()
    await this.#deps.processes.close(this.#key)
  }

  /** A process that is still starting has read no file, so a follower need not wait for it. */
  async #askIfStarted(ask: (process: EngineProcess) => Promise<unknown>): Promise<void> {
    if (this.#deps.processes.openIn(this.#key)?.hasStarted === true) await this.#askIfOpen(ask)
  }

  /** A process that ends meanwhile has closed the database, too. */
  async #askIfOpen<T>(ask: (process: EngineProcess) => Promise<T>): Promise<T | null> {
    const process = this.#deps.processes.openIn(this.#key)
    try {
      return process === null ? null : await ask(process)
    } catch (error) {
      if (!(error instanceof MeshError) || !(isBreak(error) || isPathError(error))) throw error
      return null
    }
  }

  /** Returns the function to call when the statement or transaction has ended. */
  #enterFor(
    access: Access,
    { sql = '', evict }: { readonly sql?: string; readonly evict?: (reason: string) => void },
  ): () => void {
    if (access === 'read') return () => undefined
    const leave = this.#deps.enterWrite?.(evict)
    return () => {
      if (ROW_WRITES.has(firstWord(sql, 'duckdb'))) this.#writes++
      else this.#handleWrite()
      leave?.()
    }
  }

  /** A write may have changed macros, and so what a statement does. */
  #handleWrite(): void {
    this.#writes++
    this.#schemaWrites++
    this.#statements.clear()
  }

  async #ask<Name extends EngineCommand>(
    command: Name,
    value: EngineCommands[Name]['takes'],
    signal: AbortSignal = noSignal,
  ): Promise<EngineCommands[Name]['gives']> {
    const { process, release } = await this.#enter(signal)
    try {
      return await unlessCancelled(process.ask(command, value), signal)
    } catch (error) {
      throw await this.#explainEnd(error, process)
    } finally {
      release()
    }
  }

  /**
   * Opens the database, unless cancelled: a file on an unreachable server can block the opening.
   */
  async #enter(signal: AbortSignal): Promise<EnteredProcess> {
    if (this.#isClosed)
      throw notStarted('ERR_NOT_SERVING', `${this.database} is being closed on this node`)
    const entering = this.#deps.processes.enter(this.#spec)
    try {
      return await unlessCancelled(entering, signal)
    } catch (error) {
      if (!this.isReadOnly && isPathError(error)) this.#readiness.handleState(error)
      if (signal.aborted) entering.then(({ release }) => release()).catch(() => undefined)
      throw error
    }
  }

  /** @throws EngineEndedError; any MeshError of the engine */
  async #run(request: EngineRequest, access: Access): Promise<Work<EngineResult>> {
    const { sql, parameters, signal, timeZone, dividesIntegers, lockTimeoutMs } = request
    const { timeoutMs = TIMEOUT_MS_MAX } = request
    const { process, release } = await this.#enter(signal)
    try {
      const limitMs = Math.min(TIMEOUT_MS_MAX, timeoutMs + DEADLINE_ALLOWANCE_MS)
      const response = await process.query(
        this.#request({
          sql,
          parameters,
          access,
          timeZone,
          dividesIntegers,
          lockTimeoutMs,
          timeoutMs: limitMs,
        }),
        signal,
      )
      const ended = Promise.withResolvers<void>()
      const handleEnded = (): void => {
        release()
        ended.resolve()
      }
      const explain = (error: unknown): unknown => {
        if (error instanceof MeshError && isBreak(error))
          this.#suspects.handleDeath(this.#deps.clock.nowMs(), request, 'ended among its rows')
        return error
      }
      const batches = new PassedBatches(response.batches, { handleEnded, explain })
      // A query cannot be retried once the caller has rows, so wait for the first ones here.
      await batches.prefetch()
      const { format, header, warnings } = response
      return { value: { format, header, warnings, batches }, ended: ended.promise }
    } catch (error) {
      release()
      throw await this.#explainEnd(error, process)
    }
  }

  /** Runs the work, and retries a read once if its process died. */
  async #runSafely<T>(
    query: SuspectQuery,
    access: Access,
    signal: AbortSignal,
    work: () => Promise<Work<T>>,
  ): Promise<T> {
    this.#suspects.check(this.#deps.clock.nowMs(), query)
    if (this.#retriesEnded !== null)
      await waitAtMost(this.#deps.clock, RETRY_WAIT_MS, this.#retriesEnded.promise)
    try {
      return (await work()).value
    } catch (error) {
      if (!(error instanceof EngineEndedError)) throw error
      if (error.isStarted) this.#handleDeath(query, error)
      if (access === 'read' || !error.isStarted)
        return await this.#tryAgain(query, access, signal, work)
      throw this.#diedInWrite(error)
    }
  }

  #diedInWrite({ message }: EngineEndedError): MeshError {
    return new MeshError(
      'ERR_QUERY_AMBIGUOUS',
      `the engine of ${this.database} ${message} during the write`,
      { details: { database: this.database, started: 'unknown' } },
    )
  }

  /** Retries a query whose process died. Retries run one at a time, to find the cause. */
  async #tryAgain<T>(
    query: SuspectQuery,
    access: Access,
    signal: AbortSignal,
    work: () => Promise<Work<T>>,
  ): Promise<T> {
    this.#deps.processes.isolate(this.#key)
    const answer = Promise.withResolvers<T>()
    const retry = async (): Promise<void> => {
      const { value, ended } = await work()
      answer.resolve(value)
      await ended
      this.#suspects.handleSuccess(query)
    }
    this.#retryCount++
    this.#retriesEnded ??= Promise.withResolvers()
    try {
      this.#retries.run(retry, signal).catch(answer.reject).finally(this.#handleRetryEnded)
      return await answer.promise
    } catch (error) {
      if (!(error instanceof EngineEndedError)) throw error
      this.#handleDeath(query, error)
      if (access === 'write' && error.isStarted) throw this.#diedInWrite(error)
      this.#suspects.check(this.#deps.clock.nowMs(), query)
      throw notStarted('ERR_NOT_SERVING', `the engine of ${this.database} ${error.message}`)
    }
  }

  readonly #handleRetryEnded = (): void => {
    if (--this.#retryCount > 0) return
    this.#retriesEnded?.resolve()
    this.#retriesEnded = null
  }

  #handleDeath(query: SuspectQuery, { message }: EngineEndedError): void {
    this.#suspects.handleDeath(this.#deps.clock.nowMs(), query, message)
  }

  /** Distinguishes the end of the process from errors that the engine reports. */
  async #explainEnd(error: unknown, process: EngineProcess): Promise<unknown> {
    if (!(error instanceof MeshError) || !isBreak(error)) return error
    const late = Promise.withResolvers<null>()
    const { clock } = this.#deps
    const timer = setWatchdog({ clock, pid: process.pid, limitMs: END_WAIT_MS }, () =>
      late.resolve(null),
    )
    const reason = await Promise.race([process.ended, late.promise])
    timer.cancel()
    if (reason === null) return error
    return new EngineEndedError(reason, error.details['started'] !== 'no')
  }

  #request(request: Partial<QueryRequest>): QueryRequest {
    return { ...plainRequest, database: this.#key, ...request }
  }
}

async function unlessCancelled<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  try {
    return await raceSignal(promise, signal)
  } catch (error) {
    if (!signal.aborted || error instanceof MeshError) throw error
    throw notStarted('ERR_QUERY_CANCELLED', 'the caller cancelled the query')
  }
}
