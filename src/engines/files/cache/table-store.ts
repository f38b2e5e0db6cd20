/**
 * Stores the tables of data files in DuckDB. A table is built under a temporary name and replaces
 * the old one in one transaction, so that running queries keep their snapshot.
 */
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import duckdb from '@duckdb/node-bindings'
import type { TableColumn, TableSettings } from '../../file-tables.ts'
import { interruptible } from '../../duckdb/connections/interruptible.ts'
import type { ReadContext, ReadTable, SourceFile } from '../types.ts'
import { runStatement, strings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { sumOfHashes } from '../tables/table-digest.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { editRows } from './row-edits.ts'
import { parseRecord, type TableRecord } from './table-record.ts'
import { isReadInPlace, type TableFormat } from '../tables/table-files.ts'
import { READERS } from '../tables/table-readers.ts'
import { checkTypes, settingsOfTable } from '../tables/table-settings.ts'

export interface ReadRequest extends Omit<ReadContext, 'connection' | 'scratchDir' | 'target'> {
  readonly table: string
  readonly format: TableFormat
  readonly files: readonly SourceFile[]
}

export interface MadeTable {
  readonly read: ReadTable
  readonly hashSum: string | null
}

/** Suffix of a table that is being built. Served tables have no dot, so no query reaches it. */
const UNFINISHED = '.reading'

/** The public part of the store, which tests replace. */
export type Store = Pick<TableStore, keyof TableStore>

export class TableStore {
  readonly #instance: duckdb.Database
  readonly #scratchDir: string
  readonly #views = new Set<string>()

  /** `scratchDir` is created when it is needed. */
  constructor(instance: duckdb.Database, scratchDir: string) {
    this.#instance = instance
    this.#scratchDir = scratchDir
  }

  /**
   * Returns the records of the tables that were built with the given settings, by name. Drops the
   * other tables, and those that an earlier process left unfinished.
   * `hasMoved` drops the views, too, because they name the paths of their files.
   */
  async load(
    settings: Readonly<Record<string, TableSettings>>,
    { hasMoved = false } = {},
  ): Promise<Map<string, TableRecord>> {
    await rm(this.#scratchDir, { recursive: true, force: true })
    const found = await this.#connected(async (connection) =>
      strings(
        await duckdb.query(
          connection,
          `SELECT table_name, coalesce(comment, ''), 'table' FROM duckdb_tables() UNION ALL
           SELECT view_name, coalesce(comment, ''), 'view' FROM duckdb_views() WHERE NOT internal`,
        ),
      ),
    )
    const records = new Map<string, TableRecord>()
    for (const [name = '', comment = '', kind] of found) {
      if (kind === 'view') this.#views.add(name)
      const isUseless = name.endsWith(UNFINISHED) || (hasMoved && kind === 'view')
      const record = isUseless ? null : parseRecord(comment)
      if (record === null || !isDeepStrictEqual(record.settings, settingsOfTable(settings, name)))
        await this.drop(name)
      else records.set(name, record)
    }
    return records
  }

  /** Reads files into a table that nobody sees until `publish`. */
  async make(request: ReadRequest): Promise<MadeTable> {
    const { table, format, files, settings, signal } = request
    const name = table + UNFINISHED
    await this.drop(name)
    if (isReadInPlace(format)) this.#views.add(name)
    return await this.#withScratch(async (connection, scratchDir) => {
      const target = `main.${sqlIdentifier(name)}`
      const context = { ...request, connection, scratchDir, target }
      await checkTypes(connection, settings)
      const read = await interruptible(connection, signal, () =>
        READERS[format].read(files, context),
      )
      const hashSum = isReadInPlace(format)
        ? null
        : await sumHashes(connection, target, read.columns, 0)
      return { read, hashSum }
    })
  }

  /** Removes what a failed read left behind, and frees its space. */
  async discard(table: string): Promise<void> {
    // A failure is harmless: the next read of the table starts with the same drop.
    await this.drop(table + UNFINISHED).catch(() => undefined)
    await this.shrink()
  }

  /** Replaces the table with the one that `make` built. */
  async publish(table: string, record: TableRecord): Promise<void> {
    const made = table + UNFINISHED
    const kind = this.#views.has(made) ? 'VIEW' : 'TABLE'
    await this.#transaction(async (connection) => {
      await runStatement(connection, this.#dropStatement(table))
      await runStatement(
        connection,
        `ALTER ${kind} main.${sqlIdentifier(made)} RENAME TO ${sqlIdentifier(table)}`,
      )
      await comment(connection, kind, table, record)
    })
    this.#views.delete(made)
    if (kind === 'VIEW') this.#views.add(table)
    else this.#views.delete(table)
  }

  /**
   * Appends the new lines of a table's only file. Returns null, and changes nothing, when the file
   * must be read again in full, or when `recordOf` returns null.
   */
  async append(
    request: ReadRequest,
    before: TableRecord,
    recordOf: (made: MadeTable) => Promise<TableRecord | null>,
  ): Promise<TableRecord | null> {
    const { table, format, files } = request
    const { append } = READERS[format]
    const [file] = files
    if (append === null || file === undefined || before.resume === null) return null
    return await this.#withScratch(async (connection, scratchDir) => {
      const target = `main.${sqlIdentifier(table)}`
      const context = { ...request, connection, scratchDir, target }
      await runStatement(connection, 'BEGIN')
      const read = await append(file, before, context)
      // Closing the connection rolls back the added rows.
      if (read === null) return null
      const added = await sumHashes(connection, target, read.columns, before.rows)
      const hashSum =
        before.hashSum === null ? null : String(BigInt(before.hashSum) + BigInt(added))
      // The stored parts do not know of the added lines.
      const { parts: _, ...grown } = read
      const record = await recordOf({ read: grown, hashSum })
      if (record === null) return null
      await comment(connection, 'TABLE', table, record)
      await runStatement(connection, 'COMMIT')
      return record
    })
  }

  /**
   * Reads only the files that are not `unchanged`. Returns null, and changes nothing, when all
   * files must be read, or when `recordOf` returns null.
   */
  async update(
    request: ReadRequest,
    before: TableRecord,
    unchanged: ReadonlySet<string>,
    recordOf: (made: MadeTable) => Promise<TableRecord | null>,
  ): Promise<TableRecord | null> {
    const { table, format, files } = request
    const { update } = READERS[format]
    if (update === undefined) return null
    return await this.#withScratch(async (connection, scratchDir) => {
      const target = `main.${sqlIdentifier(table)}`
      const context = { ...request, connection, scratchDir, target }
      // Closing the connection rolls back what is not committed.
      await runStatement(connection, 'BEGIN')
      const made = await editRows(context, before, () =>
        update(files, unchanged, before, context),
      ).catch((error: unknown) => {
        // Readers try statements that may fail, which a transaction does not survive.
        if (readFailure(error).message.includes('transaction is aborted')) return null
        throw error
      })
      const record = made === null ? null : await recordOf(made)
      if (record === null) return null
      await comment(connection, 'TABLE', table, record)
      await runStatement(connection, 'COMMIT')
      return record
    })
  }

  /** Removes the rows of a table and keeps its columns, which the catalogue shows. */
  async empty(table: string, record: TableRecord): Promise<void> {
    const name = `main.${sqlIdentifier(table)}`
    const empty = `main.${sqlIdentifier(table + UNFINISHED)}`
    await this.#transaction(async (connection) => {
      await runStatement(connection, `CREATE OR REPLACE TABLE ${empty} AS FROM ${name} LIMIT 0`)
      await runStatement(connection, `DROP TABLE ${name}`)
      await runStatement(connection, `ALTER TABLE ${empty} RENAME TO ${sqlIdentifier(table)}`)
      await comment(connection, 'TABLE', table, record)
    })
    await this.shrink()
  }

  /**
   * Returns free space to the disk. The checkpoint fails while queries read old data; DuckDB then
   * runs it later by itself.
   */
  async shrink(): Promise<void> {
    await this.#connected((connection) => runStatement(connection, 'CHECKPOINT')).catch(
      () => undefined,
    )
  }

  /** Sums the hashes of all rows of an existing table. */
  async hash(table: string, columns: readonly TableColumn[], signal: AbortSignal): Promise<string> {
    return await this.#connected((connection) =>
      interruptible(connection, signal, () =>
        sumHashes(connection, `main.${sqlIdentifier(table)}`, columns, 0),
      ),
    )
  }

  /** Stores a new record for a table whose rows stay as they are. */
  async note(table: string, record: TableRecord): Promise<void> {
    const kind = this.#views.has(table) ? 'VIEW' : 'TABLE'
    await this.#connected((connection) => comment(connection, kind, table, record))
  }

  async usedBytes(): Promise<number> {
    const rows = await this.#connected(async (connection) =>
      strings(
        await duckdb.query(
          connection,
          'SELECT (used_blocks * block_size)::VARCHAR FROM pragma_database_size()',
        ),
      ),
    )
    return Number(rows[0]?.[0] ?? 0)
  }

  async drop(table: string): Promise<void> {
    await this.#connected((connection) => runStatement(connection, this.#dropStatement(table)))
    this.#views.delete(table)
  }

  #dropStatement(table: string): string {
    const kind = this.#views.has(table) ? 'VIEW' : 'TABLE'
    return `DROP ${kind} IF EXISTS main.${sqlIdentifier(table)}`
  }

  /** Runs work on a new connection, which takes temporary tables and a failed transaction along. */
  async #connected<T>(work: (connection: duckdb.Connection) => Promise<T>): Promise<T> {
    const connection = await duckdb.connect(this.#instance)
    try {
      return await work(connection)
    } finally {
      duckdb.disconnect_sync(connection)
    }
  }

  async #withScratch<T>(
    work: (connection: duckdb.Connection, scratchDir: string) => Promise<T>,
  ): Promise<T> {
    await mkdir(this.#scratchDir, { recursive: true, mode: 0o700 })
    const scratchDir = await mkdtemp(join(this.#scratchDir, 'read-'))
    try {
      return await this.#connected((connection) => work(connection, scratchDir))
    } finally {
      await rm(scratchDir, { recursive: true, force: true })
    }
  }

  async #transaction(work: (connection: duckdb.Connection) => Promise<void>): Promise<void> {
    await this.#connected(async (connection) => {
      await runStatement(connection, 'BEGIN')
      await work(connection)
      await runStatement(connection, 'COMMIT')
    })
  }
}

async function comment(
  connection: duckdb.Connection,
  kind: 'TABLE' | 'VIEW',
  table: string,
  record: TableRecord,
): Promise<void> {
  const text = sqlString(JSON.stringify(record))
  await runStatement(connection, `COMMENT ON ${kind} main.${sqlIdentifier(table)} IS ${text}`)
}

async function sumHashes(
  connection: duckdb.Connection,
  table: string,
  columns: readonly TableColumn[],
  fromRow: number,
): Promise<string> {
  const rows = await strings(await duckdb.query(connection, sumOfHashes(table, columns, fromRow)))
  return rows[0]?.[0] ?? '0'
}
