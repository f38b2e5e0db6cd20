/**
 * Reads files that `rdb db:query` could have printed from the columns of an existing table. Such
 * files need no guess about headers, nulls or formats, so every value comes back as it was.
 */
import { createReadStream, createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { DuckDBInstance, type DuckDBType } from '@duckdb/node-api'
import { openPlane } from '../../../base/closers.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { silentLog } from '../../../base/log.ts'
import type { TableSettings } from '../../../engines/file-tables.ts'
import { ColumnSums } from '../../../engines/files/text/column-sums.ts'
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'
import type { ResultValue } from '../../../query-protocol/results/types.ts'
import { RowBatch } from '../../../sql/row-batch.ts'
import type { LoadedColumn } from '../exact-casts.ts'
import type { Batch, RowSource } from '../row-source.ts'
import type { SourceFiles } from '../source-files.ts'
import { temporaryFolder } from '../source-table.ts'
import type { ExistingColumn } from '../target-table.ts'
import { createDecoder, type Decoder } from './decoders.ts'
import { csvCells, jsonRecord, NotPrinted, readRecords, valuesOf } from './records.ts'
import { type Remark, REMARKS } from './remarks.ts'
import { findNullSpelling, type NullSpelling } from './single-column.ts'

/**
 * Returns null for any other files. That may show only in the last line, so the batches wait in a
 * temporary file. @throws MeshError ERR_TABLE_FILE, ERR_QUERY_CANCELLED
 */
export async function openPrintedRows(
  files: SourceFiles,
  { accept = [], strict: _, ...settings }: TableSettings,
  existing: readonly ExistingColumn[],
  signal: AbortSignal,
): Promise<RowSource | null> {
  const isCandidate = files.table.files.every(
    ({ name, partitions }) =>
      /\.(?:csv|jsonl?|ndjson)(?:\.gz|\.zst)?$/i.test(name) && Object.keys(partitions).length === 0,
  )
  if (!isCandidate || existing.length === 0 || Object.keys(settings).length > 0) return null
  try {
    return await openPlane(silentLog, async (closers) => {
      const spool = join(await temporaryFolder(closers), 'batches')
      const reader = new PrintedReader(files, existing, accept)
      await pipeline(reader.parameters(), createWriteStream(spool), { signal })
      const { columns, sizes, remarks } = reader
      const isDoubt = ({ kind, nextStep }: QueryWarning): boolean =>
        nextStep !== null && !accept.includes(kind)
      return {
        columns: columns.map(({ name, type }) => ({ name, type })),
        rows: sizes.reduce((sum, { rowCount }) => sum + rowCount, 0),
        doubts: [...remarks.values()].filter(isDoubt),
        notices: [...remarks.values()].filter((remark) => !isDoubt(remark)),
        valuesSql: (loaded: readonly LoadedColumn[]) => {
          if (loaded.some(({ type, targetType }) => type !== targetType))
            throw new MeshError(
              'ERR_TABLE_FILE',
              'the table was altered while the files were read',
              { nextStep: 'Run the import again.' },
            )
          return columns.map(({ sql }) => sql)
        },
        batches: () => spooled(spool, sizes),
      }
    })
  } catch (cause) {
    if (cause instanceof NotPrinted) return null
    if (cause instanceof MeshError) throw cause
    if (signal.aborted) throw new MeshError('ERR_QUERY_CANCELLED', 'the import was cancelled')
    throw new MeshError('ERR_TABLE_FILE', `the files cannot be read: ${errorMessage(cause)}`, {
      nextStep: 'Check that you may read them, and that TMPDIR has room for the table.',
      cause,
    })
  }
}

interface BatchSize {
  readonly rowCount: number
  readonly bytes: number
}

async function* spooled(
  path: string,
  sizes: readonly BatchSize[],
): AsyncGenerator<Batch, void, void> {
  let start = 0
  for (const { rowCount, bytes } of sizes) {
    const range = createReadStream(path, { start, end: start + bytes - 1, highWaterMark: bytes })
    yield { rowCount, parameter: Buffer.concat(await range.toArray()).toString() }
    start += bytes
  }
}

class PrintedReader {
  columns: ReadonlyArray<ExistingColumn & Decoder> = []
  readonly sizes: BatchSize[] = []
  readonly remarks = new Map<string, QueryWarning>()
  readonly #files: SourceFiles
  readonly #existing: readonly ExistingColumn[]
  readonly #accept: readonly string[]
  readonly #isCsv: boolean
  readonly #batch = new RowBatch()
  #names: readonly string[] = []

  constructor(files: SourceFiles, existing: readonly ExistingColumn[], accept: readonly string[]) {
    this.#accept = accept
    this.#files = files
    this.#existing = existing
    this.#isCsv = files.table.format === 'text'
  }

  /** Yields the parameter of each batch. @throws NotPrinted */
  async *parameters(): AsyncGenerator<Buffer> {
    for (const { name } of this.#files.table.files) yield* this.#read(name)
    if (this.#batch.rowCount > 0) yield this.#take()
    if (this.columns.length === 0) throw new NotPrinted()
  }

  async *#read(file: string): AsyncGenerator<Buffer> {
    const isCsv = this.#isCsv
    let first: string | null = null
    let last: string | null = null
    let beforeLast: string | null = null
    let nulls: NullSpelling | null = null
    const sums = new ColumnSums()
    let rows = 0
    const path = join(this.#files.root, file)
    for await (const records of readRecords(path, isCsv))
      for (const record of records) {
        // A header that comes again is the sign of joined files.
        if (isCsv && record === first && this.columns.length > 1) throw new NotPrinted()
        if (first === null) {
          first = record
          await this.#findColumns(record)
          if (isCsv && this.columns.length === 1) nulls = await findNullSpelling(path)
          if (isCsv) continue
        }
        if (this.#batch.endsBefore(record)) yield this.#take()
        beforeLast = last
        last = record
        if (record.includes('\0')) this.#remark('zeroByte', file, null)
        if (record === '' && nulls === 'none') this.#remark('emptyEnd', file, null)
        else if (record === '""' && nulls === 'quotes') {
          this.#remark('quotedNull', file, null)
          this.#add([null])
        } else if (isCsv) {
          const cells = csvCells(record)
          sums.add(cells, ++rows)
          this.#add(cells)
        } else this.#add(valuesOf(jsonRecord(record), this.#names))
        if (this.#batch.isFull) yield this.#take()
      }
    if (!isCsv || last === null || this.columns.length === 1) return
    // Spreadsheets fill their unused rows with bare commas.
    if (last === beforeLast && /^,+$/.test(last)) throw new NotPrinted()
    const cells = csvCells(last)
    if (cells.every((cell) => cell === null)) this.#remark('nullRow', file, null)
    // The general reader leaves out a total, or refuses it.
    const { sure, doubted } = sums.finish(false)
    if (sure.length + doubted.length > 0 && !this.#accept.includes('total-row'))
      throw new NotPrinted()
  }

  async #findColumns(record: string): Promise<void> {
    const names = this.#isCsv ? csvCells(record) : Object.keys(jsonRecord(record))
    if (this.#names.length > 0) {
      if (JSON.stringify(names) !== JSON.stringify(this.#names)) throw new NotPrinted()
      return
    }
    const found = names.flatMap((name) => this.#existing.find((one) => one.name === name) ?? [])
    if (names.length === 0 || new Set(found).size !== names.length) throw new NotPrinted()
    const types = await parseTypes(found)
    this.#names = found.map(({ name }) => name)
    this.columns = found.map((column, at) => ({
      ...column,
      ...createDecoder(types[at] as DuckDBType, (remark) => {
        this.#remark(remark, null, column.name)
      }),
    }))
  }

  #add(values: readonly ResultValue[]): void {
    if (values.length !== this.columns.length) throw new NotPrinted()
    const cells = this.columns.map(({ cell, isNullable }, at) => {
      const value = values[at] ?? null
      if (value === null && !isNullable) throw new NotPrinted()
      return cell(value, this.#isCsv ? 'text' : 'json')
    })
    this.#batch.add(JSON.stringify(cells))
  }

  #take(): Buffer {
    const { rowCount } = this.#batch
    const parameter = Buffer.from(this.#batch.take())
    this.sizes.push({ rowCount, bytes: parameter.length })
    return parameter
  }

  #remark(remark: Remark, file: string | null, column: string | null): void {
    const { kind, finding, nextStep: step } = REMARKS[remark]
    const nextStep = step && `${step} If that is right, give --accept ${kind}.`
    const message = `${file ?? `Column ${column}`} ${finding}`
    const { table } = this.#files.table
    this.remarks.set(message, { table, kind, message, nextStep, file, line: null, column })
  }
}

async function parseTypes(columns: readonly ExistingColumn[]): Promise<DuckDBType[]> {
  const instance = await DuckDBInstance.create(':memory:', {
    threads: '1',
    enable_external_access: 'false',
  })
  const connection = await instance.connect()
  try {
    const nulls = columns.map(({ type }) => `NULL::${type}`)
    return (await connection.run(`SELECT ${nulls.join(', ')}`)).columnTypes()
  } finally {
    connection.closeSync()
    instance.closeSync()
  }
}
