/** The table that an import writes, at the primary of its database. */
import { MeshError } from '../../base/errors.ts'
import type { Transaction } from '../../client/types.ts'
import type { TableColumn } from '../../engines/file-tables.ts'
import type { QueryValue } from '../../query-protocol/core/query-value.ts'
import type { ResultValue } from '../../query-protocol/results/types.ts'
import { sqlIdentifier } from '../../sql/quoting.ts'
import { batchInsert, type CellSql } from '../../sql/row-batch.ts'
import type { LoadedColumn } from './exact-casts.ts'

/** The treatment of a table that exists. A missing one is always created. */
export type ImportMode = 'create' | 'append' | 'replace'

export interface Target {
  readonly database: string
  /** `table` or `schema.table`, without quotes. */
  readonly table: string
  readonly mode: ImportMode
}

export interface ExistingColumn extends TableColumn {
  readonly isNullable: boolean
}

/** A batch usually takes milliseconds, but may have to wait for a checkpoint or update an index. */
const STATEMENT_TIMEOUT_MS = 600_000

export class TargetTable {
  readonly #transaction: Transaction
  readonly #target: Target
  readonly #signal: AbortSignal
  readonly #schema: string | null
  readonly #name: string
  readonly #quoted: string

  constructor(transaction: Transaction, target: Target, signal: AbortSignal) {
    this.#transaction = transaction
    this.#target = target
    this.#signal = signal
    const [, schema = null, name = target.table] = /^([^.]+)\.(.+)$/s.exec(target.table) ?? []
    this.#schema = schema
    this.#name = name
    this.#quoted = (schema === null ? [name] : [schema, name]).map(sqlIdentifier).join('.')
  }

  /**
   * Returns the columns to which rows are appended; null if the table is to be made.
   * @throws MeshError ERR_OPTION_INVALID for another engine, or a table that is in the way
   */
  async inspect(): Promise<readonly ExistingColumn[] | null> {
    const { database, table, mode } = this.#target
    const version = await this.#run('SELECT version()')
    if (typeof version !== 'string' || !/^v\d/.test(version))
      throw new MeshError('ERR_OPTION_INVALID', `${database} is not a DuckDB database`, {
        nextStep: String.raw`Load a PostgreSQL database with \copy of psql, or make a DuckDB database with rdb db:create.`,
      })
    const found = await this.#run(
      `SELECT table_name FROM information_schema.tables WHERE table_catalog = current_database()
       AND lower(table_schema) = lower(coalesce($1::VARCHAR, current_schema()))
       AND lower(table_name) = lower($2)`,
      [this.#schema, this.#name],
    )
    if (found === null || mode === 'replace') return null
    if (mode === 'create')
      throw new MeshError('ERR_OPTION_INVALID', `${database} has a table ${table} already`, {
        nextStep: 'Add --append or --replace, or name another table with --table.',
      })
    const described = await this.#transaction.query(`DESCRIBE FROM ${this.#quoted}`, {
      signal: this.#signal,
    })
    const columns: ExistingColumn[] = []
    for await (const row of described.rows<
      Record<'column_name' | 'column_type' | 'null', string>
    >())
      columns.push({ name: row.column_name, type: row.column_type, isNullable: row.null !== 'NO' })
    return columns
  }

  /**
   * Makes the table, or matches the columns of the files with its own by their names.
   * @throws MeshError ERR_OPTION_INVALID, ERR_TABLE_FILE, ERR_SQL
   */
  async prepare(columns: readonly TableColumn[]): Promise<LoadedColumn[]> {
    const existing = await this.inspect()
    if (existing === null) {
      const create = this.#target.mode === 'replace' ? 'CREATE OR REPLACE' : 'CREATE'
      const definitions = columns.map(({ name, type }) => `${sqlIdentifier(name)} ${type}`)
      await this.#run(`${create} TABLE ${this.#quoted} (${definitions.join(', ')})`)
    }
    const types = new Map((existing ?? columns).map(({ name, type }) => [foldedName(name), type]))
    refuseTwins(columns, existing ?? columns)
    return columns.map((column) => {
      const targetType = types.get(foldedName(column.name))
      if (targetType !== undefined) return { ...column, targetType }
      throw new MeshError(
        'ERR_TABLE_FILE',
        `the files have a column ${column.name}, which the table ${this.#target.table} lacks`,
        {
          nextStep: 'Add it with ALTER TABLE, or import into another table.',
          details: { column: column.name },
        },
      )
    })
  }

  /** @param rows the parameter that a `RowBatch` gives */
  async insert(
    columns: readonly LoadedColumn[],
    values: readonly CellSql[],
    rows: string,
  ): Promise<void> {
    const names = columns.map(({ name }) => name)
    await this.#run(batchInsert(this.#quoted, names, values), [rows])
  }

  /** Returns the first value of the result; null if it has none. */
  async #run(sql: string, parameters: readonly QueryValue[] = []): Promise<ResultValue> {
    const options = { parameters, signal: this.#signal, timeoutMs: STATEMENT_TIMEOUT_MS }
    let first: ResultValue = null
    for await (const batch of await this.#transaction.query(sql, options))
      if (batch.rowCount > 0) first ??= batch.value(0, 0)
    return first
  }
}

/**
 * Names that differ only in case become `b` and `B_1`, in the order of their file. In another
 * file, `B` may therefore mean either column. @throws MeshError ERR_TABLE_FILE
 */
function refuseTwins(columns: readonly TableColumn[], existing: readonly TableColumn[]): void {
  const spellings = new Map(existing.map(({ name }) => [foldedName(name), name]))
  const numbered = new Map(existing.map(({ name }) => [name.replace(/_\d+$/, ''), name]))
  for (const { name } of columns) {
    const [match = name, twin] = [spellings.get(foldedName(name)), numbered.get(name)]
    if (match !== name && twin !== undefined)
      throw new MeshError(
        'ERR_TABLE_FILE',
        `the column ${name} of the files may mean ${match} or ${twin}`,
        {
          nextStep: 'Name the columns in the files exactly as the table does.',
          details: { column: name },
        },
      )
  }
}

/** DuckDB ignores the case of ASCII letters in names, and of no others. */
function foldedName(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase())
}
