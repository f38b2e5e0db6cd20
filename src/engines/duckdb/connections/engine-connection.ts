/**
 * A pooled connection with the statements that frame every read and every transaction, prepared
 * once.
 */
import duckdb from '@duckdb/node-bindings'
import { runStatement } from '../raw-database.ts'

/**
 * The smallest useful buffer: one chunk is ready for the reader, plus one for each thread that
 * works ahead. Any value below a chunk's minimum size has this effect.
 * At a byte or two the engine's share rounds to zero, and no result ever starts.
 */
export const STREAMING_BUFFER = { setting: 'max_streaming_buffer_size', value: '1KiB' } as const

const FRAME = {
  begin: 'BEGIN TRANSACTION READ ONLY',
  beginWrite: 'BEGIN TRANSACTION',
  commit: 'COMMIT',
  rollback: 'ROLLBACK',
} as const

export class EngineConnection {
  readonly raw: duckdb.Connection
  readonly #prepared = new Map<keyof typeof FRAME, duckdb.PreparedStatement>()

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

  close(): void {
    for (const statement of this.#prepared.values()) duckdb.destroy_prepare_sync(statement)
    duckdb.disconnect_sync(this.raw)
  }
}
