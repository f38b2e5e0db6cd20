/** COPY FROM STDIN: inserts rows a few thousand at a time, so that memory stays bounded. */
import { sqlIdentifier } from '../../../../sql/quoting.ts'
import { batchInsert, RowBatch } from '../../../../sql/row-batch.ts'
import type { PlainValue } from '../../../../query-protocol/core/query-value.ts'
import { MeshError } from '../../../../base/errors.ts'
import { decodeFields } from '../../../../query-protocol/results/decoder.ts'
import { SessionError } from '../../engine-session/session-error.ts'
import { readBytesOf, readTextOf } from '../parameters.ts'
import { typeOfField, type ValueType } from '../types.ts'
import { ZoneOffsets } from '../zone-offsets.ts'
import { BinaryRecords } from './binary-records.ts'
import type { CopyFormat } from './copy-format.ts'
import type { CopySession, RunQuery } from './copy-out.ts'
import type { CopyStatement } from './copy-statement.ts'
import { checkPrecision, COMMON_SPELLINGS, engineText } from './engine-text.ts'
import type { CopyRecord, RecordReader } from './record-reader.ts'
import { type TextField, TextRecords, unescapeText } from './text-records.ts'
import { readToEnd } from '../../../../query-protocol/results/encoded-result.ts'

interface Column {
  readonly name: string
  readonly type: ValueType
  /** Matches the texts that need no conversion. */
  readonly spelling: RegExp | undefined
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
    const type = typeOfField(field)
    return {
      name: field.name,
      type,
      spelling: type.isArray ? undefined : COMMON_SPELLINGS[type.name],
    }
  })
  return new CopyIn(source.name, columns, format, run, new ZoneOffsets(session.timeZone))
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
  readonly #batch = new RowBatch()
  #mustReadHeader: boolean
  /** The lines of the first and the last row of the batch. */
  #firstLine = 1
  #lastLine = 1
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
  }

  /** Returns how many rows were copied. @throws SessionError, MeshError */
  async end(): Promise<number> {
    await this.#take(this.#records.end())
    await this.#insert()
    return this.#rows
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
        const value = field === null ? null : this.#value(column, field)
        if (value === null) return null
        const text = engineText(column.type.name, value)
        checkPrecision(column.type, text)
        return text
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

  #value({ name, type, spelling }: Column, field: TextField | Buffer): PlainValue {
    if (Buffer.isBuffer(field)) return readBytesOf(type, field)
    const { nullText, forceNull, forceNotNull, kind } = this.#format
    const isNull =
      field.text === nullText &&
      (field.isQuoted ? forceNull.includes(name) : !forceNotNull.includes(name))
    if (isNull) return null
    if (spelling?.test(field.text) === true) return field.text
    return readTextOf(type, kind === 'text' ? unescapeText(field.text) : field.text, this.#zone)
  }

  async #insert(): Promise<void> {
    const rows = this.#batch.rowCount
    if (rows === 0) return
    const names = this.#columns.map(({ name }) => name)
    try {
      const { batches } = await this.#run(batchInsert(this.#table, names), [this.#batch.take()])
      await readToEnd(batches)
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      const context = this.#context(
        rows === 1 ? `line ${this.#lastLine}` : `lines ${this.#firstLine} to ${this.#lastLine}`,
      )
      throw new MeshError(error.code, `${error.message} (${context})`, {
        details: error.details,
        nextStep: error.nextStep,
        cause: error,
      })
    }
    this.#rows += rows
  }
}
