/**
 * Turns the rows of a run into encoded batches of bounded size; reads only as many rows ahead as
 * one batch is expected to hold.
 */
import type { EngineBatch } from '../../../query-protocol/results/encoded-result.ts'
import { encodeArrowBatch } from '../../../query-protocol/results/arrow-writer.ts'
import type { ColumnData, ColumnField } from '../../../query-protocol/results/column-field.ts'
import type { QueryRun } from '../connections/query-run.ts'
import {
  dimensionsOf,
  parseArrayLiteral,
} from '../../../query-protocol/results/postgres/array-literal.ts'
import { columnDataOf } from '../../../query-protocol/results/postgres/column-data.ts'
import {
  convertColumn,
  locateRows,
  textsOf,
} from '../../../query-protocol/results/postgres/server-rows.ts'
import { fieldOf, type PostgresType, type TypeCatalog } from './type-catalog.ts'
import {
  arrowStart,
  BATCH_BYTES_TARGET,
  type EncodedStart,
  encodeWhole,
  SMALL_RESULT_BYTES_MAX,
} from '../../result-stream.ts'

const BATCH_ROWS_MAX = 16_384
/** Rows in the first read, when their size is still unknown. */
const ROWS_FIRST = 32
/** Each read asks for at most this multiple of the last, because rows may get longer. */
const GROWTH_MAX = 8
/** Bytes counted for each value beside its text. */
const VALUE_BYTES = 4

type TextRow = ReadonlyArray<string | null>

export class ResultEncoder {
  /** The number of rows that are read so far. */
  rowCount = 0
  readonly #run: QueryRun
  readonly #catalog: TypeCatalog
  #types: readonly PostgresType[] = []
  #fields: readonly ColumnField[] = []
  /** Rows that are read but not yet in a batch. */
  #rows: Array<{ readonly row: TextRow; readonly bytes: number }> = []
  #bytes = 0
  #rowsNext = ROWS_FIRST
  #ended = false

  constructor(run: QueryRun, catalog: TypeCatalog) {
    this.#run = run
    this.#catalog = catalog
  }

  /** Reads until the result has ended or outgrown a small one, and chooses the format by that. */
  async start(): Promise<EncodedStart> {
    await this.#read()
    const { columns } = this.#run.description
    if (columns.length === 0) {
      while (!this.#ended) {
        this.#take(this.#rows.length)
        await this.#read()
      }
      return encodeNothing()
    }
    while (!this.#ended && this.#bytes <= SMALL_RESULT_BYTES_MAX) await this.#read()
    this.#types = await this.#catalog.typesOf(columns)
    this.#fields = columns.map((column, index) =>
      fieldOf(column, this.#types[index] as PostgresType, this.#dimensions(index)),
    )
    if (this.#ended && this.#bytes <= SMALL_RESULT_BYTES_MAX) {
      const rows = this.#rows.length
      return encodeWhole(this.#fields, this.#columns(this.#take(rows)), rows)
    }
    return arrowStart(this.#fields, await this.next())
  }

  /** The next batch as Arrow; null at the end. @throws MeshError ERR_SQL; the server's error */
  async next(): Promise<EngineBatch | null> {
    while (!this.#ended && this.#bytes < BATCH_BYTES_TARGET && this.#rows.length < BATCH_ROWS_MAX)
      await this.#read()
    if (this.#rows.length === 0) return null
    let rows = 0
    for (
      let bytes = 0;
      rows < this.#rows.length &&
      rows < BATCH_ROWS_MAX &&
      (rows === 0 || bytes < BATCH_BYTES_TARGET);
      rows++
    )
      bytes += (this.#rows[rows] as { bytes: number }).bytes
    return { bytes: encodeArrowBatch(this.#fields, this.#columns(this.#take(rows))), rows }
  }

  async #read(): Promise<void> {
    const run = this.#run
    await run.fetch(this.#rowsNext)
    const { columns } = run.description
    const read = locateRows(columns.length, run.take()?.bytes ?? new Uint8Array())
    const texts = columns.map((_, column) => textsOf(read, column))
    let bytes = 0
    for (let index = 0; index < read.rowCount; index++) {
      const row = texts.map((column) => column[index] as string | null)
      let rowBytes = 0
      for (const value of row) rowBytes += VALUE_BYTES + (value?.length ?? 0)
      bytes += rowBytes
      this.#rows.push({ row, bytes: rowBytes })
    }
    this.#bytes += bytes
    this.#ended = run.isComplete
    this.rowCount += read.rowCount
    const perRow = Math.max(1, bytes / Math.max(1, read.rowCount))
    this.#rowsNext = Math.max(
      1,
      Math.min(
        Math.floor(BATCH_BYTES_TARGET / perRow),
        this.#rowsNext * GROWTH_MAX,
        BATCH_ROWS_MAX,
      ),
    )
  }

  #take(rows: number): TextRow[] {
    const taken = this.#rows.splice(0, rows)
    for (const { bytes } of taken) this.#bytes -= bytes
    return taken.map(({ row }) => row)
  }

  #columns(rows: readonly TextRow[]): ColumnData[] {
    return this.#fields.map((field, index) =>
      convertColumn(
        field,
        rows.map((row) => row[index] as string | null),
        this.#types[index]?.delimiter,
      ),
    )
  }

  /** Dimensions of an array column in the rows at hand; null when they differ. */
  #dimensions(index: number): number | null {
    const type = this.#types[index]
    if (type === undefined || type.item === null) return null
    const found = new Set<number>()
    for (const { row } of this.#rows) {
      const value = row[index]
      const dimensions =
        typeof value === 'string' ? dimensionsOf(parseArrayLiteral(value, type.delimiter)) : null
      if (dimensions !== null) found.add(dimensions)
    }
    return found.size > 1 ? null : ([...found][0] ?? 1)
  }
}

/** Encodes the row count of a write that returns no rows, in the same form as DuckDB. */
export function encodeCount(count: number): EncodedStart {
  const field: ColumnField = {
    name: 'Count',
    sqlType: 'bigint',
    layout: { kind: 'int', bits: 64, signed: true },
    children: [],
  }
  return encodeWhole([field], [columnDataOf(field, [String(count)])], 1)
}

export function encodeNothing(): EncodedStart {
  return encodeWhole([], [], 0)
}
