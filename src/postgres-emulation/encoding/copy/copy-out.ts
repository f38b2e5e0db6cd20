/** COPY TO STDOUT: the rows of a query as lines of text or CSV, or in PostgreSQL's binary form. */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { buffersMade } from '../../../base/process/buffer-collection.ts'
import { type EngineBatch, readToEnd } from '../../../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import { ServerMessages } from '../../../postgres-protocol/wire/server-messages.ts'
import type { ColumnField } from '../../../query-protocol/results/column-field.ts'
import { decodeColumns, decodeFields } from '../../../query-protocol/results/decoder.ts'
import { type EncodedRows, RowEncoder, type RowOptions } from '../row-encoder.ts'
import { firstWord } from '../../../sql/statements.ts'
import { fold } from '../../../sql/names.ts'
import type { CopyFormat } from './copy-format.ts'
import type { CopyStatement } from './copy-statement.ts'
import { lineQuery } from './line-query.ts'
import { LineWriter } from './line-writer.ts'
import { tableRecord } from './table-record.ts'
import { TupleWriter } from './tuple-writer.ts'
import type { RunQuery } from './run-query.ts'

export interface CopySession extends RowOptions {
  /** The client's setting `TimeZone`. */
  readonly timeZone: string
  /** Whether the database speaks DuckDB's SQL. */
  readonly isDuckDb: boolean
}

export interface CopyPortion extends EncodedRows {
  readonly isAtEnd: boolean
}

/** Number of copies of a batch that are made on its way to the client's socket. */
const COPIES = 4

/** Writes CopyData messages around the rows of a result. */
interface CopyWriter {
  /** Returns the message before the first row, or null. */
  header(): Buffer | null
  encode(batch: Uint8Array): EncodedRows
  /** Returns the message after the last row, or null. */
  trailer(): Buffer | null
}

/** @throws MeshError */
export async function openCopyOut(
  { source, format }: CopyStatement,
  run: RunQuery,
  session: CopySession,
): Promise<CopyOut> {
  const sql = source.kind === 'query' ? source.sql : tableQuery(source)
  if (format.kind !== 'binary' && session.isDuckDb && isSelect(sql)) {
    const fields = await fieldsOf(`SELECT * FROM (${sql}\n)`, run)
    // As a subquery, the second of two columns `a` is called `a_1`.
    const mayBeRenamed = fields.some(({ name }) =>
      fields.some((other) => fold(name) === `${fold(other.name)}_1`),
    )
    const lines = mayBeRenamed ? null : lineQuery(sql, fields, format)
    if (lines !== null) {
      const response = await run(lines, [], { carriesRows: true })
      return new CopyOut(fields.length, false, response, engineLines(response, fields, format))
    }
  }
  const isBinary = format.kind === 'binary'
  const areJsonb =
    isBinary && source.kind === 'table'
      ? await declaredJsonb(sql, source.path, run)
      : session.areJsonb
  const response = await run(sql, [], { carriesRows: true })
  const encoder = new RowEncoder(response, [isBinary ? 1 : 0], { ...session, areJsonb })
  const names = encoder.columns.map(({ name }) => name)
  const writer = isBinary ? new TupleWriter(encoder) : nodeLines(encoder, names, format)
  return new CopyOut(names.length, isBinary, response, writer)
}

export class CopyOut {
  readonly columnCount: number
  readonly isBinary: boolean
  readonly warnings: QueryResponse['warnings']
  readonly #batches: AsyncIterator<EngineBatch>
  readonly #writer: CopyWriter
  #hasBegun = false

  constructor(columnCount: number, isBinary: boolean, response: QueryResponse, writer: CopyWriter) {
    this.columnCount = columnCount
    this.isBinary = isBinary
    this.warnings = response.warnings
    this.#batches = response.batches[Symbol.asyncIterator]()
    this.#writer = writer
  }

  /**
   * Returns the next rows, as whole CopyData messages.
   * @throws MeshError
   */
  async fetch(): Promise<CopyPortion> {
    const header = this.#hasBegun ? null : this.#writer.header()
    this.#hasBegun = true
    if (header !== null) return { messages: header, rows: 0, isAtEnd: false }
    const { done, value } = await this.#batches.next()
    if (done !== true) return { ...this.#writer.encode(value.bytes), isAtEnd: false }
    return { messages: this.#writer.trailer() ?? Buffer.alloc(0), rows: 0, isAtEnd: true }
  }

  async close(): Promise<void> {
    await this.#batches.return?.()
  }
}

function tableQuery({
  name,
  columns,
}: Extract<CopyStatement['source'], { readonly kind: 'table' }>): string {
  return `SELECT ${columns.length === 0 ? '*' : columns.map(sqlIdentifier).join(', ')} FROM ${name}`
}

/** Whether the query can be used as a subquery. In doubt it runs unchanged. */
function isSelect(sql: string): boolean {
  return ['SELECT', 'FROM', 'VALUES', 'TABLE'].includes(firstWord(sql, 'duckdb'))
}

/** Finds a query's columns with LIMIT 0, which every engine understands. */
async function fieldsOf(sql: string, run: RunQuery): Promise<ColumnField[]> {
  const { format, header, batches } = await run(`${sql} LIMIT 0`, [])
  const fields = decodeFields(format, header)
  // Read to the end, so that a transaction takes its next statement.
  await readToEnd(batches)
  return fields
}

/** Returns whether each column that `sql` selects from a table was declared as `jsonb`. */
async function declaredJsonb(
  sql: string,
  path: readonly string[],
  run: RunQuery,
): Promise<boolean[]> {
  const fields = await fieldsOf(sql, run)
  if (!fields.some(({ sqlType }) => sqlType.startsWith('JSON'))) return []
  const columns = (await tableRecord(path, run))?.columns ?? []
  return fields.map((field) =>
    columns.some(({ name, declared }) => name === field.name && declared?.name === 'jsonb'),
  )
}

/** Passes on lines that the engine wrote, each with room for a message header before it. */
function engineLines(
  { format: encoding, header }: QueryResponse,
  fields: readonly ColumnField[],
  format: CopyFormat,
): CopyWriter {
  const [line] = decodeFields(encoding, header)
  return {
    header: () =>
      headerLine(
        fields.map(({ name }) => name),
        format,
      ),
    encode(batch) {
      const { rows, columns } = decodeColumns(encoding, [line as ColumnField], batch)
      const { offsets, data } = columns[0] as { offsets: Int32Array; data: Uint8Array }
      // Copy the bytes, because other readers may share the batch.
      const messages = Buffer.from(data.subarray(0, offsets[rows]))
      // Count the batch's buffer as well as the copy.
      buffersMade(2 * messages.length)
      for (let row = 0; row < rows; row++) {
        const start = (offsets[row] as number) + 1
        const length = (offsets[row + 1] as number) - start
        messages[start] = length >>> 24
        messages[start + 1] = length >>> 16
        messages[start + 2] = length >>> 8
        messages[start + 3] = length
      }
      buffersMade(COPIES * messages.length)
      return { messages, rows }
    },
    trailer: () => null,
  }
}

function nodeLines(encoder: RowEncoder, names: readonly string[], format: CopyFormat): CopyWriter {
  const writer = new LineWriter(names, format)
  return {
    header: () => headerLine(names, format),
    encode(batch) {
      const { messages, rows } = encoder.encode(batch)
      return { messages: writer.lines(messages), rows }
    },
    trailer: () => null,
  }
}

function headerLine(names: readonly string[], format: CopyFormat): Buffer | null {
  if (format.header === false) return null
  const row = new ServerMessages().dataRow(names).take()
  // Column names are quoted only where they need it.
  return new LineWriter(names, { ...format, forceQuote: [] }).lines(row)
}
