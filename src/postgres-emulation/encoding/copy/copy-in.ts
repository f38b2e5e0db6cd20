/** COPY FROM STDIN: inserts rows a few thousand at a time, so that memory stays bounded. */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { batchInsert, batchSearch, RowBatch } from '../../../sql/row-batch.ts'
import { MeshError } from '../../../base/errors.ts'
import { decodeFields } from '../../../query-protocol/results/decoder.ts'
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'
import { textRows } from '../../catalog/engine-objects.ts'
import { checkSpelling } from '../../dialect/typed/columns.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { shownValue } from '../input/input-errors.ts'
import { ZoneOffsets } from '../../../postgres-protocol/settings/zone-offsets.ts'
import { BinaryRecords } from './binary-records.ts'
import type { CopyFormat } from './copy-format.ts'
import type { CopySession } from './copy-out.ts'
import type { RunQuery } from './run-query.ts'
import type { CopyStatement } from './copy-statement.ts'
import { CopyColumn } from './copy-column.ts'
import { tableRecord } from './table-record.ts'
import type { CopyRecord, RecordReader } from './record-reader.ts'
import { type TextField, TextRecords, unescapeText } from './text-records.ts'
import { readToEnd } from '../../../query-protocol/results/encoded-result.ts'

/**
 * Starts COPY FROM STDIN. The caller holds a transaction, and commits it after `end`.
 * @throws MeshError
 */
export async function openCopyIn(
  { source, format }: CopyStatement,
  run: RunQuery,
  session: Pick<CopySession, 'timeZone'>,
): Promise<CopyIn> {
  if (source.kind !== 'table') throw new SessionError('42601', 'cannot copy into a query')
  const names = source.columns.length === 0 ? '*' : source.columns.map(sqlIdentifier).join(', ')
  const {
    format: encoding,
    header,
    batches,
  } = await run(`SELECT ${names} FROM ${source.name} LIMIT 0`, [])
  await readToEnd(batches)
  const record = await tableRecord(source.path, run)
  const declared = new Map(record?.columns.map((column) => [column.name, column.declared]))
  const zone = ZoneOffsets.of(session.timeZone)
  const columns = decodeFields(encoding, header).map(
    (field) => new CopyColumn(field, declared.get(field.name), zone),
  )
  for (const [at, { name }] of columns.entries())
    checkSpelling(source.columns[at] ?? name, { name, quoted: record?.quoted })
  return new CopyIn(source.name, columns, format, run)
}

/** Removes the quotes that PostgreSQL would not show in a table's name. */
function shownName(table: string): string {
  return table.replaceAll(/"([a-z_][a-z0-9_]*)"/g, '$1')
}

export class CopyIn {
  readonly columnCount: number
  readonly isBinary: boolean
  readonly #table: string
  readonly #columns: readonly CopyColumn[]
  readonly #format: CopyFormat
  readonly #run: RunQuery
  readonly #records: RecordReader<TextField | Buffer>
  readonly #batch = new RowBatch()
  #mustReadHeader: boolean
  /** The lines of the first and the last row of the batch. */
  #firstLine = 1
  #lastLine = 1
  #rows = 0

  constructor(table: string, columns: readonly CopyColumn[], format: CopyFormat, run: RunQuery) {
    this.columnCount = columns.length
    this.isBinary = format.kind === 'binary'
    this.#table = table
    this.#columns = columns
    this.#format = format
    this.#run = run
    this.#records = this.isBinary ? new BinaryRecords() : new TextRecords(format)
    this.#mustReadHeader = format.header !== false
  }

  /**
   * Accepts the next chunk of data, which may be split anywhere.
   * @throws SessionError, MeshError
   */
  async push(data: Buffer): Promise<void> {
    await this.#take(this.#records.push(data))
  }

  /** Returns how many rows were copied. @throws SessionError, MeshError */
  async end(): Promise<number> {
    await this.#take(this.#records.end())
    await this.#insert()
    return this.#rows
  }

  /** Names the first value of each column that was rounded or cut. PostgreSQL does so silently. */
  get warnings(): QueryWarning[] {
    return this.#columns.flatMap(({ name, firstLoss }) => {
      if (firstLoss === null) return []
      const { kind, text, line } = firstLoss
      return {
        table: shownName(this.#table),
        kind,
        message: `Column ${name} has values that its type rounds or cuts, such as ${shownValue(text)} in line ${line}.`,
        nextStep: 'To keep them whole, copy them into a column of another type.',
        file: null,
        line,
        column: name,
      }
    })
  }

  async #take(records: Iterable<CopyRecord<TextField | Buffer>>): Promise<void> {
    for (const record of records) {
      if (this.#mustReadHeader) {
        this.#mustReadHeader = false
        this.#checkHeader(record as CopyRecord<TextField>)
        continue
      }
      if (this.#batch.rowCount === 0) this.#firstLine = record.line
      this.#lastLine = record.line
      this.#batch.add(JSON.stringify(this.#cells(record)))
      if (this.#batch.isFull) await this.#insert()
    }
  }

  #checkHeader({ fields }: CopyRecord<TextField>): void {
    if (this.#format.header !== 'match') return
    this.#columns.forEach(({ name }, index) => {
      const found = fields[index]?.text
      if (found !== name)
        throw new SessionError(
          '22P04',
          `column name mismatch in header line field ${index + 1}: got "${found ?? ''}", expected "${name}"`,
        )
    })
  }

  #cells({ fields, line }: CopyRecord<TextField | Buffer>): Array<string | null> {
    if (fields.length > this.#columns.length)
      throw new SessionError('22P04', 'extra data after last expected column', {
        detail: this.#context(`line ${line}`),
      })
    return this.#columns.map((column, index) => {
      const field = fields[index]
      if (field === undefined)
        throw new SessionError('22P04', `missing data for column "${column.name}"`, {
          detail: this.#context(`line ${line}`),
        })
      try {
        return field === null ? null : this.#cell(column, field, line)
      } catch (error) {
        if (!(error instanceof SessionError)) throw error
        const detail = this.#context(`line ${line}, column ${column.name}`)
        throw new SessionError(error.code, error.message, { ...error.fields, detail })
      }
    })
  }

  #context(place: string): string {
    return `COPY ${shownName(this.#table)}, ${place}`
  }

  #cell(column: CopyColumn, field: TextField | Buffer, line: number): string | null {
    if (Buffer.isBuffer(field)) return column.fromBytes(field, line)
    const { name } = column
    const { nullText, forceNull, forceNotNull, kind } = this.#format
    const isNull =
      field.text === nullText &&
      (field.isQuoted ? forceNull.includes(name) : !forceNotNull.includes(name))
    if (isNull) return null
    return column.fromText(kind === 'text' ? unescapeText(field.text) : field.text, line)
  }

  async #checkNested(rows: string, lines: string): Promise<void> {
    for (const [index, column] of this.#columns.entries()) {
      const { name, misfitTest } = column
      const search = async (condition: string): Promise<string | undefined> =>
        (await textRows(await this.#run(batchSearch(index, condition), [rows])))[0]?.[0]
      await column.findNestedLoss(search)
      if (misfitTest === null) continue
      const misfit = await search(misfitTest)
      if (misfit !== undefined)
        throw new SessionError(
          '22P02',
          `a value in ${shownValue(misfit)} cannot be stored without a change`,
          {
            detail: this.#context(`${lines}, column ${name}`),
            hint: 'Write dates as in 2024-01-31, and numbers with no more digits than their type keeps.',
          },
        )
    }
  }

  async #insert(): Promise<void> {
    const rows = this.#batch.rowCount
    if (rows === 0) return
    const names = this.#columns.map(({ name }) => name)
    const casts = this.#columns.map(({ cast }) => cast)
    const sql = batchInsert(this.#table, names, casts)
    const lines =
      rows === 1 ? `line ${this.#lastLine}` : `lines ${this.#firstLine} to ${this.#lastLine}`
    const parameter = this.#batch.take()
    await this.#checkNested(parameter, lines)
    try {
      const { batches } = await this.#run(sql, [parameter], { carriesRows: true })
      await readToEnd(batches)
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      throw new MeshError(error.code, `${error.message} (${this.#context(lines)})`, {
        details: error.details,
        nextStep: error.nextStep,
        cause: error,
      })
    }
    this.#rows += rows
  }
}
