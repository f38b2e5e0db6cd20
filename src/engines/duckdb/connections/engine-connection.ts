/**
 * A pooled connection with its prepared statements: those that frame transactions, and the latest
 * ones with parameters.
 */
import duckdb from '@duckdb/node-bindings'
import { runStatement } from '../raw-database.ts'
import type { SchemaVersion } from '../schema-version.ts'

/**
 * The smallest useful buffer: one chunk is ready for the reader, plus one for each thread that
 * works ahead. Any value below a chunk's minimum size has this effect.
 * At a byte or two the engine's share rounds to zero, and no result ever starts.
 */
export const STREAMING_BUFFER = { setting: 'max_streaming_buffer_size', value: '1KiB' } as const

/**
 * Makes each UPDATE a delete and an insert, whose conflicts DuckDB finds. DuckDB does not promise
 * to keep this setting; pairs.long.test.ts fails if it stops working.
 */
export const MOVING_UPDATES_SETTING = 'debug_force_update_to_del_and_insert'
const KEPT_MAX = 32

const FRAME = {
  begin: 'BEGIN TRANSACTION READ ONLY',
  beginWrite: 'BEGIN TRANSACTION',
  commit: 'COMMIT',
  rollback: 'ROLLBACK',
} as const

export class EngineConnection {
  readonly raw: duckdb.Connection
  readonly #prepared = new Map<keyof typeof FRAME, duckdb.PreparedStatement>()

  /** The least recently used comes first. */
  readonly #kept = new Map<string, duckdb.PreparedStatement>()
  #keptFor: SchemaVersion | null = null
  /** Null after an interrupted change. */
  #updatesInPlace: boolean | null = true

  private constructor(raw: duckdb.Connection) {
    this.raw = raw
  }

  static async open(database: duckdb.Database): Promise<EngineConnection> {
    const raw = await duckdb.connect(database)
    // This setting exists only per connection; it cannot be set on the database.
    await runStatement(raw, `SET SESSION ${STREAMING_BUFFER.setting} = '${STREAMING_BUFFER.value}'`)
    return new EngineConnection(raw)
  }

  /** @throws the engine's own error */
  async frame(step: keyof typeof FRAME): Promise<void> {
    let statement = this.#prepared.get(step)
    if (statement === undefined) {
      statement = await duckdb.prepare(this.raw, FRAME[step])
      this.#prepared.set(step, statement)
    }
    await duckdb.execute_prepared(statement)
  }

  /** @throws the engine's own error */
  async updateInPlace(isInPlace: boolean): Promise<void> {
    if (isInPlace === this.#updatesInPlace) return
    this.#updatesInPlace = null
    await runStatement(this.raw, `SET SESSION ${MOVING_UPDATES_SETTING} = ${!isInPlace}`)
    this.#updatesInPlace = isInPlace
  }

  /**
   * Returns a statement that the connection keeps for one version of the schema.
   * @param text the statement with the caller's settings
   * @throws the errors of `prepare`
   */
  async kept(
    schema: SchemaVersion,
    text: string,
    prepare: () => Promise<duckdb.PreparedStatement>,
  ): Promise<duckdb.PreparedStatement> {
    if (schema !== this.#keptFor) this.#keepAtMost(0)
    this.#keptFor = schema
    const key = `${this.#updatesInPlace} ${text}`
    const statement = this.#kept.get(key) ?? (await prepare())
    this.#kept.delete(key)
    this.#kept.set(key, statement)
    this.#keepAtMost(KEPT_MAX)
    return statement
  }

  #keepAtMost(count: number): void {
    for (const [key, statement] of this.#kept) {
      if (this.#kept.size <= count) return
      this.#kept.delete(key)
      duckdb.destroy_prepare_sync(statement)
    }
  }

  close(): void {
    this.#keepAtMost(0)
    for (const statement of this.#prepared.values()) duckdb.destroy_prepare_sync(statement)
    duckdb.disconnect_sync(this.raw)
  }
}
