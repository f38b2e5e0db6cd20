/** COPY FROM STDIN: inserts rows a few thousand at a time, so that memory stays bounded. */
import { sqlIdentifier } from '../../../../sql/quoting.ts'
import type { PlainValue, QueryValue } from '../../../../query-protocol/core/query-value.ts'
import { MeshError } from '../../../../base/errors.ts'
import { decodeFields } from '../../../../query-protocol/results/decoder.ts'
import { toText } from '../../../../query-protocol/results/value-text.ts'
import { SessionError } from '../../engine-session/session-error.ts'
import { listOf, readBytesOf, readTextOf } from '../parameters.ts'
import { typeOfField, type ValueType } from '../types.ts'
import { ZoneOffsets } from '../zone-offsets.ts'
import { BinaryRecords } from './binary-records.ts'
import type { CopyFormat } from './copy-format.ts'
import type { CopySession, RunQuery } from './copy-out.ts'
import type { CopyStatement } from './copy-statement.ts'
import type { CopyRecord, RecordReader } from './record-reader.ts'
import { type TextField, TextRecords, unescapeText } from './text-records.ts'
import { readToEnd } from '../../../../query-protocol/results/encoded-result.ts'

const ROWS_MAX = 4_096
const BYTES_MAX = 1 << 20

interface Column {
  readonly name: string
  readonly type: ValueType
  values: PlainValue[]
}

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
  const columns = decodeFields(encoding, header).map((field): Column => {
    return { name: field.name, type: typeOfField(field), values: [] }
  })
  return new CopyIn(source.name, columns, format, run, new ZoneOffsets(session.timeZone))
}

/** Matches dates outside the years 0 to 9999, which the engine cannot parse from text. */
const EXPANDED_YEAR = /^[+-]\d{6}-/

/**
 * Takes a column's buffered values as one parameter. Strings in JSON, which the engine casts to the
 * column's type, are four times as fast as a list of typed values.
 */
function takeList(column: Column): QueryValue {
  const { values, type } = column
  column.values = []
  const isTyped =
    type.isArray ||
    type.name === 'bytea' ||
    values.some((value) => typeof value === 'string' && EXPANDED_YEAR.test(value))
  if (isTyped) return listOf(type.name, values, type.isArray ? 2 : 1)
  const texts = values.map((value) => {
    return value === null || typeof value === 'string' ? value : toText(value)
  })
  return JSON.stringify(texts)
}

/** Removes the quotes that PostgreSQL would not show in a table's name. */
function shownName(table: string): string {
  return table.replaceAll(/"([a-z_][a-z0-9_]*)"/g, '$1')
}

export class CopyIn {
  readonly columnCount: number
  readonly isBinary: boolean
  readonly #table: string
  readonly #columns: readonly Column[]
  readonly #format: CopyFormat
  readonly #run: RunQuery
  readonly #zone: ZoneOffsets
  readonly #records: RecordReader<TextField | Buffer>
  #mustReadHeader: boolean
  #waitingRows = 0
  #waitingBytes = 0
  #firstLine = 1
  #rows = 0

  constructor(
    table: string,
    columns: readonly Column[],
    format: CopyFormat,
    run: RunQuery,
    zone: ZoneOffsets,
  ) {
    this.columnCount = columns.length
    this.isBinary = format.kind === 'binary'
    this.#table = table
    this.#columns = columns
    this.#format = format
    this.#run = run
    this.#zone = zone
    this.#records = this.isBinary ? new BinaryRecords() : new TextRecords(format)
    this.#mustReadHeader = format.header !== false
  }

  /**
   * Accepts the next chunk of data, which may be split anywhere.
   * @throws SessionError, MeshError
   */
  async push(data: Buffer): Promise<void> {
    await this.#take(this.#records.push(data))
    this.#waitingBytes += data.length
    if (this.#waitingBytes >= BYTES_MAX) await this.#insert()
  }

  /** Returns how many rows were copied. @throws SessionError, MeshError */
  async end(): Promise<number> {
    await this.#take(this.#records.end())
    await this.#insert()
    return this.#rows
  }

  async #take(records: ReadonlyArray<CopyRecord<TextField | Buffer>>): Promise<void> {
    for (const record of records) {
      if (this.#mustReadHeader) {
        this.#mustReadHeader = false
        this.#checkHeader(record as CopyRecord<TextField>)
        continue
      }
      if (this.#waitingRows === 0) this.#firstLine = record.line
      this.#add(record)
      if (++this.#waitingRows >= ROWS_MAX) await this.#insert()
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

  #add({ fields, line }: CopyRecord<TextField | Buffer>): void {
    const context = `COPY ${shownName(this.#table)}, line ${line}`
    if (fields.length > this.#columns.length)
      throw new SessionError('22P04', 'extra data after last expected column', { detail: context })
    this.#columns.forEach((column, index) => {
      const field = fields[index]
      if (field === undefined)
        throw new SessionError('22P04', `missing data for column "${column.name}"`, {
          detail: context,
        })
      try {
        column.values.push(field === null ? null : this.#value(column, field))
      } catch (error) {
        if (!(error instanceof SessionError)) throw error
        const detail = `${context}, column ${column.name}`
        throw new SessionError(error.code, error.message, { ...error.fields, detail })
      }
    })
  }

  #value({ name, type }: Column, field: TextField | Buffer): PlainValue {
    if (Buffer.isBuffer(field)) return readBytesOf(type, field)
    const { nullText, forceNull, forceNotNull, kind } = this.#format
    const isNull =
      field.text === nullText &&
      (field.isQuoted ? forceNull.includes(name) : !forceNotNull.includes(name))
    if (isNull) return null
    return readTextOf(type, kind === 'text' ? unescapeText(field.text) : field.text, this.#zone)
  }

  async #insert(): Promise<void> {
    const rows = this.#waitingRows
    this.#waitingRows = 0
    this.#waitingBytes = 0
    if (rows === 0) return
    const names = this.#columns.map(({ name }) => sqlIdentifier(name)).join(', ')
    const lists = this.#columns.map(takeList)
    const values = lists.map((list, index) => {
      const parameter = `$${index + 1}`
      return `unnest(${typeof list === 'string' ? `from_json(${parameter}, '["VARCHAR"]')` : parameter})`
    })
    try {
      const { batches } = await this.#run(
        `INSERT INTO ${this.#table} (${names}) SELECT ${values.join(', ')}`,
        lists,
      )
      await readToEnd(batches)
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      const context = `COPY ${shownName(this.#table)}, lines ${this.#firstLine} to ${this.#firstLine + rows - 1}`
      throw new MeshError(error.code, `${error.message} (${context})`, {
        details: error.details,
        nextStep: error.nextStep,
        cause: error,
      })
    }
    this.#rows += rows
  }
}
