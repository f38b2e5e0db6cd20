/**
 * Serves a DuckDB file that the node keeps equal to another. The node says when the file has a new
 * state, and the next query that needs it opens it. So a state that nobody reads costs nothing.
 * Where the open instance cannot show a state, a new one does, and running queries end on theirs.
 */
import { realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { background } from '../../../base/background.ts'
import { MeshError, notStarted } from '../../../base/errors.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import { closedError } from '../../engine-errors.ts'
import type {
  Access,
  BeginOptions,
  EngineRequest,
  EngineTransaction,
  Statement,
} from '../../engine.ts'
import type { TableReport } from '../../file-tables.ts'
import { pathError } from '../database-path.ts'
import type { Engine } from '../duckdb-engine.ts'
import type { DuckDbEngine, DuckDbOptions } from '../duckdb-options.ts'
import { readFailure } from '../sql-error.ts'
import { Attachments } from './attachments.ts'
import { FollowedInstance } from './followed-instance.ts'
import { SchemaVersion } from '../schema-version.ts'

const WAITING_MAX = 4_096
/** DuckDB says this if a state is attached while it binds a statement. */
const REPLACED = 'was already used by a different database in this transaction'

interface OpenState {
  /** The path of the file, without symbolic links. */
  readonly path: string
  readonly instance: FollowedInstance
  readonly schema: SchemaVersion
}

export class FollowedFile implements DuckDbEngine {
  readonly kind = 'duckdb'
  readonly role = 'replica'
  readonly database: string
  readonly #options: DuckDbOptions
  readonly #attachments: Attachments
  /** Earlier states, each with the end of its last query. */
  readonly #retiring = new Map<OpenState, Promise<void>>()
  /** Nothing is parsed or started while a state is opened. */
  readonly #turns = new Semaphore({ slots: 1, waitingMax: Infinity })
  #hasAdvanced = false
  #current: OpenState | null = null
  #latest: Engine | null = null
  #isClosed = false

  constructor(options: DuckDbOptions) {
    this.database = options.database
    this.#options = options
    this.#attachments = new Attachments(options)
  }

  isReady(): boolean {
    return !this.#isClosed
  }

  counts(): { running: number; waiting: number } {
    return this.#latest?.counts() ?? { running: 0, waiting: 0 }
  }

  tablesOf(sql: string): readonly string[] {
    return this.#latest?.tablesOf(sql) ?? []
  }

  classify(sql: string, signal?: AbortSignal): Promise<Access> {
    return this.#inTurn(({ engine }) => engine.classify(sql, signal))
  }

  tablesRead(sql: string): Promise<readonly string[] | null> {
    return this.#inTurn((instance) => instance.tablesRead(sql))
  }

  tables(): Promise<readonly TableReport[]> {
    return this.#start(null, ({ tables }) => tables.reports())
  }

  tableDigests(): Promise<null> {
    return Promise.resolve(null)
  }

  /** The node counts the states itself. */
  dataVersion(): Promise<null> {
    return Promise.resolve(null)
  }

  execute(request: EngineRequest): Promise<EngineResult> {
    const run = ({ engine }: FollowedInstance): Promise<EngineResult> => engine.execute(request)
    return this.#start(request, run).catch((error: unknown) => {
      if (!(error instanceof MeshError) || !error.message.includes(REPLACED)) throw error
      // Nothing is attached beside work that needs all commits.
      return this.#start(null, run)
    })
  }

  begin(options: BeginOptions): Promise<EngineTransaction> {
    return this.#start(null, ({ engine }) => engine.begin(options))
  }

  advance(): void {
    this.#hasAdvanced = true
  }

  async untilReleased(folder: string, cancels = false): Promise<void> {
    const isThere = (state: OpenState): boolean => dirname(state.path) === folder
    await this.#turns.run(() => {
      if (this.#current !== null && isThere(this.#current)) this.#retire()
      return Promise.resolve()
    })
    const earlier = [...this.#retiring].filter(([state]) => isThere(state))
    await Promise.allSettled(
      earlier.map(([state, retired]) => (cancels ? endState(state, retired) : retired)),
    )
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#turns.run(() => Promise.resolve(this.#retire()))
    await Promise.allSettled(Array.from(this.#retiring, (earlier) => endState(...earlier)))
    await this.#attachments.close()
  }

  /** Starts work on an instance that has the commits which the read needs, or all for null. */
  async #start<T>(
    read: Statement | null,
    work: (instance: FollowedInstance) => Promise<T>,
  ): Promise<T> {
    const { call } = await this.#inTurn(async (open) => {
      const instance = (await open.catchUp(read)) ? open : await this.#open()
      return { call: instance.track(work(instance), read) }
    })
    return await call
  }

  /** Runs work on an instance that has the newest schema. */
  async #inTurn<T>(work: (instance: FollowedInstance) => Promise<T>): Promise<T> {
    // Releasing and closing take turns too, and must never be refused.
    if (this.#turns.waiting >= WAITING_MAX)
      throw notStarted(
        'ERR_OVERLOADED',
        `${WAITING_MAX} queries wait for a state of ${this.database}`,
      )
    return await this.#turns.run(async () => {
      if (this.#isClosed) throw closedError()
      return await work(this.#usable() ?? (await this.#open()))
    })
  }

  /** The node changes a file only after `untilReleased`. Until then only its log grows. */
  #usable(): FollowedInstance | null {
    if (this.#current === null) return null
    const { path, instance } = this.#current
    if (!this.#hasAdvanced) return instance
    try {
      if (realpathSync.native(this.#options.path) !== path || !instance.readLog()) return null
    } catch (error) {
      throw this.#openError(error)
    }
    this.#hasAdvanced = false
    return instance
  }

  async #open(): Promise<FollowedInstance> {
    const previous = this.#current
    this.#retire()
    const ending = [...this.#retiring].filter(([{ instance }]) => !instance.engine.hasTransactions)
    await this.#attachments.untilSpare(ending.map(([, retired]) => retired))
    this.#hasAdvanced = false
    try {
      const path = realpathSync.native(this.#options.path)
      // A change of the schema arrives as a checkpoint, never in the log of an open file.
      const schema = previous?.path === path ? previous.schema : new SchemaVersion()
      const instance = await FollowedInstance.open(this.#options, path, this.#attachments, schema)
      this.#current = { path, instance, schema }
      this.#latest = instance.engine
      return instance
    } catch (error) {
      throw this.#openError(error)
    }
  }

  #retire(): void {
    const state = this.#current
    if (state === null) return
    this.#current = null
    const retired = state.instance.retire().finally(() => this.#retiring.delete(state))
    this.#retiring.set(state, retired)
    background(retired)
  }

  #openError(error: unknown): Error {
    if (error instanceof MeshError) return error
    const { database, path } = this.#options
    return pathError(
      database,
      `${path} cannot be opened: ${readFailure(error).message}`,
      `Compare the copies with rdb db:verify ${database}, and the versions of their nodes.`,
      path,
    )
  }
}

/** Cancels the queries and transactions of an earlier state. */
async function endState({ instance }: OpenState, retired: Promise<void>): Promise<void> {
  await instance.cancel()
  await retired
}
