/** The databases of one engine process, and the handlers of the node's commands for them. */
import { stat } from 'node:fs/promises'
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { DuckDbEngine } from '../../duckdb/duckdb-options.ts'
import { checkpointFile, createDatabaseFile } from '../../duckdb/create-database.ts'
import { compactFile } from '../../duckdb/file/compact-file.ts'
import { openDuckDb } from '../../duckdb/open-duckdb.ts'
import { type Classifier, createClassifier } from '../../duckdb/statements/classifier.ts'
import type { Classified, EngineCommands, ToEngine } from '../messages.ts'

type Handlers = {
  readonly [Name in keyof EngineCommands]: (
    value: EngineCommands[Name]['takes'],
  ) => Promise<EngineCommands[Name]['gives']>
}

type OnReopened = (database: string, refusal: MeshError | null) => void

export class HostedDatabases {
  readonly #log: Log
  readonly #onReopened: OnReopened
  readonly #engines = new Map<string, Promise<DuckDbEngine>>()
  /** DuckDB must not open a file that is still being closed. */
  readonly #closing = new Map<string, Promise<void>>()
  /** Classifies statements for databases that no engine in this process serves. */
  #parser: Promise<Classifier> | null = null
  readonly #handlers: Handlers = {
    open: async (options) => {
      const { database, key = database } = options
      await this.#closing.get(key)
      const opening = openDuckDb({ ...options, log: this.#log })
      this.#engines.set(key, opening)
      try {
        const engine = await opening
        // The name may have been registered anew while this opening hung.
        if (this.#engines.get(key) !== opening) await engine.close()
        else engine.onChange?.(() => this.#onReopened(key, engine.refusal?.() ?? null))
      } catch (error) {
        if (this.#engines.get(key) === opening) this.#engines.delete(key)
        throw error
      }
      return null
    },
    close: async ({ database }) => {
      const engine = this.#engines.get(database)
      this.#engines.delete(database)
      const closing = Promise.resolve(engine).then((open) => open?.close())
      this.#closing.set(
        database,
        closing.catch(() => undefined),
      )
      await closing.finally(() => this.#closing.delete(database))
      return null
    },
    create: async ({ database, path }) => {
      await createDatabaseFile(database, path)
      return null
    },
    classify: async ({ database, sql }) => await this.#classify(database, sql),
    tablesRead: async ({ database, sql }) =>
      (await (await this.engine(database)).tablesRead?.(sql)) ?? null,
    define: async ({ database, statements }) => {
      await (await this.engine(database)).define?.(statements)
      return null
    },
    checkpoint: async ({ database, path }) => {
      await checkpointFile(database, path)
      return null
    },
    compact: ({ path }) => compactFile(path),
    advance: async ({ database }) => {
      ;(await this.#engines.get(database))?.advance?.()
      return null
    },
    release: async ({ database, folder, cancels }) => {
      await (await this.#engines.get(database))?.untilReleased?.(folder, cancels)
      return null
    },
    schemaAlone: async ({ database, isOn }) => {
      ;(await this.#engines.get(database))?.commitSchemaAlone?.(isOn)
      return null
    },
    recordCheckpoints: async ({ database, path }) => {
      await (await this.#engines.get(database))?.recordCheckpoints?.(path)
      return null
    },
    written: async ({ database, holdMs }) => {
      await this.#closing.get(database)
      return (await (await this.#engines.get(database))?.writtenBlocks?.(holdMs)) ?? null
    },
    flush: async ({ database }) =>
      (await (await this.#engines.get(database))?.checkpoint?.()) ?? false,
    version: async ({ database }) => await (await this.engine(database)).dataVersion(),
    tables: async ({ database }) => (await (await this.engine(database)).tables?.()) ?? [],
    digests: async ({ database }) => await (await this.engine(database)).tableDigests(),
    ping: async () => {
      await stat('/')
      return null
    },
  }

  constructor(log: Log, onReopened: OnReopened) {
    this.#onReopened = onReopened
    this.#log = log
  }

  /** @throws any MeshError of the engine */
  async handle({ command, value }: ToEngine): Promise<unknown> {
    return await (this.#handlers[command] as (value: ToEngine['value']) => Promise<unknown>)(value)
  }

  /** @throws MeshError ERR_NOT_SERVING */
  async engine(database: string): Promise<DuckDbEngine> {
    const engine = this.#engines.get(database)
    if (engine === undefined)
      throw new MeshError('ERR_NOT_SERVING', `${database} is not open in this engine process`, {
        details: { started: 'no' },
      })
    return await engine
  }

  async #classify(database: string | null, sql: string): Promise<Classified> {
    if (database === null) {
      this.#parser ??= createClassifier()
      return { access: await (await this.#parser).classify(sql), tables: [] }
    }
    const engine = await this.engine(database)
    const access = await engine.classify(sql)
    return { access, tables: engine.tablesOf?.(sql) ?? [] }
  }
}
