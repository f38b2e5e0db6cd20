/**
 * Serves a DuckDB file that the node keeps equal to another. The node says when the file has a new
 * state. The next query then opens an instance for it, and running ones end on theirs. So a state
 * that nobody reads costs nothing.
 */
import { realpathSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { background } from '../../../base/background.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import { closedError } from '../../engine-errors.ts'
import type { Access, BeginOptions, EngineRequest, EngineTransaction } from '../../engine.ts'
import type { TableReport } from '../../file-tables.ts'
import { DatabaseTables } from '../../files/tables/database-tables.ts'
import { pathError } from '../database-path.ts'
import { Engine } from '../duckdb-engine.ts'
import type { DuckDbEngine, DuckDbOptions } from '../duckdb-options.ts'
import { applySandbox, configuration, spillFolder } from '../instance.ts'
import { openDatabase } from '../raw-database.ts'
import { readFailure } from '../sql-error.ts'
import { StatementClassifier } from '../statements/classifier.ts'
import { macroLookup } from '../statements/function-lookup.ts'

interface Instance {
  readonly engine: Engine
  readonly tables: DatabaseTables
  readonly spillDir: string
}

interface OpenState {
  /** The folder of the file, without symbolic links. */
  readonly folder: string
  readonly instance: Promise<Instance>
  /** Calls that have not returned yet. */
  readonly calls: Set<Promise<unknown>>
}

export class FollowedFile implements DuckDbEngine {
  readonly kind = 'duckdb'
  readonly role = 'replica'
  readonly database: string
  readonly #options: DuckDbOptions
  /** Earlier states, each with the end of its last query. */
  readonly #retiring = new Map<OpenState, Promise<void>>()
  #current: OpenState | null = null
  #latest: Engine | null = null
  #openings = 0
  #isClosed = false

  constructor(options: DuckDbOptions) {
    this.database = options.database
    this.#options = options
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
    return this.#use(({ engine }) => engine.classify(sql, signal))
  }

  tablesRead(sql: string): Promise<readonly string[] | null> {
    return this.#use(({ engine }) => engine.tablesRead(sql))
  }

  tables(): Promise<readonly TableReport[]> {
    return this.#use(({ tables }) => tables.reports())
  }

  tableDigests(): Promise<null> {
    return Promise.resolve(null)
  }

  /** The node counts the states itself. */
  dataVersion(): Promise<null> {
    return Promise.resolve(null)
  }

  execute(request: EngineRequest): Promise<EngineResult> {
    return this.#use(({ engine }) => engine.execute(request))
  }

  begin(options: BeginOptions): Promise<EngineTransaction> {
    return this.#use(({ engine }) => engine.begin(options))
  }

  advance(): void {
    const state = this.#current
    if (state === null) return
    this.#current = null
    const retired = this.#retire(state).finally(() => this.#retiring.delete(state))
    this.#retiring.set(state, retired)
    background(retired)
  }

  async untilReleased(folder: string, cancels = false): Promise<void> {
    if (this.#current?.folder === folder) this.advance()
    const earlier = [...this.#retiring].filter(([state]) => state.folder === folder)
    await Promise.allSettled(
      earlier.map(([state, retired]) => (cancels ? endState(state, retired) : retired)),
    )
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.advance()
    await Promise.allSettled(Array.from(this.#retiring, (earlier) => endState(...earlier)))
  }

  async #use<T>(work: (instance: Instance) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw closedError()
    const state = (this.#current ??= this.#openState())
    const call = state.instance.then(work, (error: unknown) => {
      if (this.#current === state) this.#current = null
      throw error
    })
    state.calls.add(call)
    try {
      return await call
    } finally {
      state.calls.delete(call)
    }
  }

  #openState(): OpenState {
    try {
      const path = realpathSync(this.#options.path)
      return { folder: dirname(path), instance: this.#open(path), calls: new Set() }
    } catch (error) {
      throw this.#openError(error)
    }
  }

  async #open(path: string): Promise<Instance> {
    const options = this.#options
    const { database, log } = options
    // Instances name their spill files alike, so each needs a folder of its own.
    const name = `state-${++this.#openings}`
    const parent = await spillFolder(options)
    const spillDir = parent === '' ? '' : join(parent, name)
    const settings = { access_mode: 'READ_ONLY', ...configuration(options, spillDir) }
    const instance = await openDatabase(path, settings).catch((error: unknown) => {
      throw this.#openError(error)
    })
    const connection = await duckdb.connect(instance)
    await applySandbox(connection, [], [])
    const lookup = macroLookup(await duckdb.connect(instance))
    const classifier = await StatementClassifier.create(connection, lookup)
    this.#latest = new Engine(options, instance, classifier, null, 'ERR_NOT_PRIMARY')
    const tables = new DatabaseTables({ database, instance, log, writes: () => 0 })
    return { engine: this.#latest, tables, spillDir }
  }

  async #retire({ instance, calls }: OpenState): Promise<void> {
    const [opened] = await Promise.allSettled([instance, ...calls])
    if (opened.status === 'rejected') return
    const { engine, tables, spillDir } = opened.value
    await tables.close()
    await engine.retire()
    if (spillDir !== '') await rm(spillDir, { recursive: true, force: true })
  }

  #openError(error: unknown): Error {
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
  const { tables, engine } = await instance
  await tables.close()
  await engine.close()
  await retired
}
