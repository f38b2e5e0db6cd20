import { randomUUID } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { appendTextFile } from '../../../../src/engines/files/text/append-text.ts'
import { readTextFiles } from '../../../../src/engines/files/text/read-text.ts'
import type { ReadContext, ReadTable, SourceFile } from '../../../../src/engines/files/types.ts'
import {
  nullableStrings,
  openDatabase,
  runStatement,
} from '../../../../src/engines/duckdb/raw-database.ts'
import type { TableSettings } from '../../../../src/engines/file-tables.ts'
import { temporaryFolder } from '../duckdb/fixtures.ts'

export interface FoundTable {
  readonly table: ReadTable
  readonly columns: string
  /** Cells with | between them. */
  readonly rows: readonly string[]
}

type Folder = Awaited<ReturnType<typeof temporaryFolder>>

/** Reads texts into the table `target` of a database in memory. */
export class TextReader {
  readonly #root: Folder
  readonly #connection: duckdb.Connection
  readonly #nullText: string

  private constructor(root: Folder, connection: duckdb.Connection, nullText: string) {
    this.#nullText = nullText
    this.#root = root
    this.#connection = connection
  }

  static async open(nullText = ''): Promise<TextReader> {
    const database = await openDatabase(':memory:', { threads: 2 })
    return new TextReader(await temporaryFolder(), await duckdb.connect(database), nullText)
  }

  async close(): Promise<void> {
    duckdb.disconnect_sync(this.#connection)
    await this.#root.remove()
  }

  async put(name: string, text: string | Uint8Array): Promise<SourceFile> {
    const folder = join(this.#root.path, randomUUID())
    await mkdir(folder)
    await writeFile(join(folder, name), text)
    return { path: join(folder, name), name, partitions: {} }
  }

  async read(files: readonly SourceFile[], settings: TableSettings = {}): Promise<FoundTable> {
    await runStatement(this.#connection, 'DROP TABLE IF EXISTS target')
    return this.#found(await readTextFiles(files, await this.#options(settings)))
  }

  async append(
    file: SourceFile,
    before: ReadTable,
    settings: TableSettings = {},
  ): Promise<FoundTable | null> {
    const table = await appendTextFile(file, before, await this.#options(settings))
    return table === null ? null : this.#found(table)
  }

  async #options(settings: TableSettings): Promise<ReadContext> {
    const scratchDir = join(this.#root.path, randomUUID())
    await mkdir(scratchDir)
    return {
      connection: this.#connection,
      scratchDir,
      target: 'target',
      settings,
      signal: new AbortController().signal,
      onProgress: () => undefined,
    }
  }

  async #found(table: ReadTable): Promise<FoundTable> {
    const sql = 'SELECT CAST(COLUMNS(*) AS VARCHAR) FROM target'
    const rows = await nullableStrings(await duckdb.query(this.#connection, sql))
    return {
      table,
      columns: table.columns.map(({ name, type }) => `${name} ${type}`).join(', '),
      rows: rows.map((row) => row.map((cell) => cell ?? this.#nullText).join('|')),
    }
  }
}
