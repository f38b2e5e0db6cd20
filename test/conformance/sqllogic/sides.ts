/** The two ways to run a statement: in plain DuckDB, and through a node's library. */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { MeshNode, Transaction } from '../../../src/index.ts'
import { expectedValue } from './values.ts'

export type Outcome =
  /** `rows` is null if the binding cannot read one of the types. */
  | {
      readonly rows: readonly unknown[] | null
      readonly losesMembers?: boolean
      readonly error?: undefined
    }
  | { readonly error: string; readonly code?: string }

const PLAIN_TIMEOUT_MS = 5_000

/** Matches the name of a type that holds a struct with several members and no names. */
const UNNAMED_MEMBERS = /TUPLE\(.*, |, "" /

export function failure(error: unknown): Outcome {
  const { message, code = '' } = error as Error & { code?: string }
  return { error: message, code }
}

export async function runPlain(connection: DuckDBConnection, sql: string): Promise<Outcome> {
  const timer = setTimeout(() => connection.interrupt(), PLAIN_TIMEOUT_MS)
  try {
    const result = await connection.run(sql)
    const rows = await result.getRows().catch(() => null)
    if (rows === null || rows.length === 0) return { rows }
    const types = result.columnTypes()
    return {
      rows: rows.map((row) => types.map((type, at) => expectedValue(row[at] ?? null, type))),
      losesMembers: types.some((type) => UNNAMED_MEMBERS.test(String(type))),
    }
  } catch (error) {
    return failure(error)
  } finally {
    clearTimeout(timer)
  }
}

/** Runs statements as one connection of DuckDB would. */
export class LibrarySession {
  readonly #node: MeshNode
  readonly #database: string
  #open: { transaction: Transaction; end: (isCommit: boolean) => Promise<Outcome> } | null = null

  constructor(node: MeshNode, database: string) {
    this.#node = node
    this.#database = database
  }

  get isInTransaction(): boolean {
    return this.#open !== null
  }

  async run(sql: string): Promise<Outcome> {
    const options = { database: this.#database, timeoutMs: 4 * PLAIN_TIMEOUT_MS }
    try {
      const result = await (this.#open?.transaction ?? this.#node).query(sql, options)
      const rows: unknown[] = []
      for await (const batch of result)
        for (let row = 0; row < batch.rowCount; row++)
          rows.push(result.columns.map((_, column) => batch.value(row, column)))
      return { rows }
    } catch (error) {
      return failure(error)
    }
  }

  begin(readOnly: boolean): Promise<Outcome> {
    const begun = Promise.withResolvers<Outcome>()
    const work = Promise.withResolvers<void>()
    const rollback = new Error('rollback')
    const end = (isCommit: boolean): Promise<Outcome> => {
      if (isCommit) work.resolve()
      else work.reject(rollback)
      return ended
    }
    const hold = (transaction: Transaction): Promise<void> => {
      this.#open = { transaction, end }
      begun.resolve({ rows: [] })
      return work.promise
    }
    const ended: Promise<Outcome> = this.#node.transaction(this.#database, hold, { readOnly }).then(
      () => ({ rows: [] }),
      (error: unknown) => (error === rollback ? { rows: [] } : failure(error)),
    )
    return Promise.race([begun.promise, ended])
  }

  async end(isCommit: boolean): Promise<Outcome> {
    const open = this.#open
    this.#open = null
    return (await open?.end(isCommit)) ?? { rows: [] }
  }
}
