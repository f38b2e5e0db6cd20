/** Creates a table from JSON with DuckDB's reader, and with types that come from all records. */
import { stat } from 'node:fs/promises'
import duckdb from '@duckdb/node-bindings'
import { DuckDBMapType } from '@duckdb/node-api'
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import { runStatement, strings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { isInterrupt, readFailure } from '../../duckdb/sql-error.ts'
import { isCompressed } from '../file-bytes.ts'
import { sqlPath } from '../sql-path.ts'
import { mixedNotices, settleTypes, configuredColumn } from './json-columns.ts'
import type { JsonInput } from './json-input.ts'
import { FILE_COLUMN, fileNumberOf } from '../columns/partition-types.ts'
import {
  columnConversion,
  type ColumnShape,
  columnShapes,
  type Conversion,
  leavesOf,
} from './json-types.ts'

/** Deeper values stay JSON. */
const TYPE_DEPTH_MAX = 32
/** Maximum size of a record, which may be the whole file. */
const RECORD_BYTES_MAX = 256 * 2 ** 20
/** An object with more keys is a dictionary, not a row. */
const COLUMNS_MAX = 1000
const SAMPLE_ROWS = 500
/** A format that matches no date. It keeps DuckDB from guessing whether 02-03 is in February. */
const NO_DATE = sqlString('\uffff')

const ARRAY = "'array'"

/** Arguments of `read_json`. */
type ReaderOptions = Readonly<Record<string, string | number>>

const DETECT: ReaderOptions = {
  sample_size: -1,
  maximum_sample_files: -1,
  maximum_depth: TYPE_DEPTH_MAX,
  dateformat: NO_DATE,
  timestampformat: NO_DATE,
}
const ROWS_ONLY: ReaderOptions = { map_inference_threshold: -1, field_appearance_threshold: 0 }

export interface ImportContext {
  readonly connection: duckdb.Connection
  readonly target: string
  readonly settings: TableSettings
  /** Paths of the leaves whose numbers are in quotes. */
  readonly numbers: ReadonlySet<string>
}

/**
 * Imports the records. The first ones suggest how text converts, mostly to dates, and the import
 * checks each value. A second pass over all values settles what the sample missed or got wrong.
 * @throws the engine's own error
 */
export async function importJson(
  inputs: readonly JsonInput[],
  context: ImportContext,
): Promise<readonly TableNotice[]> {
  const { connection, target, settings, numbers } = context
  const { source, shapes } = await readSample(inputs, context)
  // A sample of numbers does not show whether a cast would round others.
  const suggested =
    numbers.size > 0
      ? new Map<string, Conversion>()
      : (await settleTypes(connection, target, settings, numbers)).conversions
  const create = async (conversions: ReadonlyMap<string, Conversion>): Promise<void> => {
    const columns = shapes.map((shape) => {
      const name = sqlIdentifier(shape.name)
      return `${columnConversion(shape, conversions).value(name)} AS ${name}`
    })
    await replaceTable(context, `SELECT ${columns.join(', ')} FROM ${source}`)
  }
  try {
    await create(suggested)
  } catch (error) {
    if (suggested.size === 0 || isInterrupt(readFailure(error))) throw error
    await create(new Map())
  }
  const { conversions, notices } = await settleTypes(connection, target, settings, numbers)
  for (const shape of await columnShapes(connection, target)) {
    const configured = configuredColumn(shape.name, settings)
    if (configured === null && !leavesOf(shape, target).some(({ path }) => conversions.has(path)))
      continue
    const name = sqlIdentifier(shape.name)
    const { type, value } = configured ?? columnConversion(shape, conversions)
    await runStatement(
      connection,
      `ALTER TABLE ${target} ALTER ${name} TYPE ${type} USING ${value(name)}`,
    )
  }
  // DuckDB reads a mixture of types as JSON.
  const wasJson = new Set(shapes.flatMap(({ name, type }) => (type.alias === 'JSON' ? [name] : [])))
  const texts = (await columnShapes(connection, target)).filter(
    ({ name, type }) => wasJson.has(name) && type.alias === undefined,
  )
  const names = texts.map(({ name }) => name)
  return [...notices, ...(await mixedNotices(connection, target, names))]
}

interface Sample {
  /** An SQL FROM item that reads all records. */
  readonly source: string
  readonly shapes: readonly ColumnShape[]
}

/** Makes a table of the first records, with the types that DuckDB finds in all of them. */
async function readSample(inputs: readonly JsonInput[], context: ImportContext): Promise<Sample> {
  const { connection, target } = context
  const read = async (more: ReaderOptions): Promise<Sample> => {
    const detecting = readerCall(inputs, { ...DETECT, ...more })
    const columns = knownColumns(inputs, await columnShapes(connection, detecting))
    // Without known columns, DuckDB scans the files once more.
    const source =
      columns === null ? detecting : readerCall(inputs, { ...DETECT, ...more, columns })
    await replaceTable(context, `FROM ${source} LIMIT ${SAMPLE_ROWS}`)
    return { source, shapes: await columnShapes(connection, target) }
  }
  const readAny = async (more: ReaderOptions): Promise<Sample> => {
    try {
      return await read(more)
    } catch (error) {
      const { message } = readFailure(error)
      if (message.includes('maximum_object_size'))
        return await read({ ...more, maximum_object_size: await largestRecord(inputs) })
      // Keys of an inner object that differ in case only cannot be fields of one type.
      if (message.includes('Duplicate name')) return await read({ ...more, maximum_depth: 1 })
      // Other values may follow an array.
      if (more.format === ARRAY && message.startsWith('Malformed')) return await read({})
      throw error
    }
  }
  // DuckDB takes long to detect that a file is an array.
  const isArray = inputs.every(({ isLongArray }) => isLongArray)
  const format: ReaderOptions = isArray ? { format: ARRAY } : {}
  const sample = await readAny(format)
  return (await hasWideRows(connection, target, sample.shapes))
    ? await readAny({ ...format, ...ROWS_ONLY })
    : sample
}

function readerCall(inputs: readonly JsonInput[], options: ReaderOptions): string {
  const paths = inputs.map(({ path }) => sqlPath(path))
  const named = Object.entries({ ...options, hive_partitioning: 'false' })
  const call = `[${paths.join(', ')}], ${named.map((pair) => pair.join(' = ')).join(', ')}`
  if (!inputs.some(({ file }) => FILE_COLUMN in file.partitions)) return `read_json(${call})`
  const number = fileNumberOf(inputs.map(({ path }) => path))
  return `(SELECT * REPLACE (${number} AS ${FILE_COLUMN}) FROM read_json(${call}, filename = '${FILE_COLUMN}'))`
}

/**
 * Returns the names and types of the keys, for `read_json`. Returns null when DuckDB may have
 * renamed a column, for an empty key or for keys that differ in case only.
 */
function knownColumns(inputs: readonly JsonInput[], shapes: readonly ColumnShape[]): string | null {
  const partitions = new Set(inputs.flatMap(({ file }) => Object.keys(file.partitions)))
  const columns = shapes.filter(({ name }) => !partitions.has(name))
  const names = new Set(columns.map(({ name }) => name.toLowerCase()))
  const isRenamed = (name: string): boolean =>
    /^c\d+$/i.test(name) || names.has(/^(.*)_\d+$/.exec(name.toLowerCase())?.[1] ?? '')
  if (columns.length === 0 || columns.some(({ name }) => isRenamed(name))) return null
  const pairs = columns.map(
    (shape) => `${sqlIdentifier(shape.name)}: ${sqlString(typeWithoutDates(shape))}`,
  )
  return `{${pairs.join(', ')}}`
}

/** Turns date types into VARCHAR: DuckDB reads "infinity" and "epoch" as dates in any format. */
function typeWithoutDates(shape: ColumnShape): string {
  const dates = leavesOf(shape, '').filter(({ type }) => type === 'DATE' || type === 'TIMESTAMP')
  return columnConversion(shape, new Map(dates.map(({ path }) => [path, { type: 'VARCHAR' }]))).type
}

async function replaceTable(
  { connection, target }: Pick<ImportContext, 'connection' | 'target'>,
  query: string,
): Promise<void> {
  await runStatement(connection, `DROP TABLE IF EXISTS ${target}`)
  await runStatement(connection, `CREATE TABLE ${target} AS ${query}`)
}

async function largestRecord(inputs: readonly JsonInput[]): Promise<number> {
  const sizes = await Promise.all(
    inputs.map(async ({ path }) =>
      isCompressed(path) ? RECORD_BYTES_MAX : (await stat(path)).size,
    ),
  )
  return Math.min(RECORD_BYTES_MAX, Math.max(...sizes) + 1)
}

/**
 * Whether DuckDB has mistaken records for dictionaries. It does so when they have 200 keys of one
 * type, and when each record has only a few of all the keys.
 */
async function hasWideRows(
  connection: duckdb.Connection,
  target: string,
  [first, ...others]: readonly ColumnShape[],
): Promise<boolean> {
  if (!(first?.type instanceof DuckDBMapType) || first.name !== 'json') return false
  if (others.some(({ name }) => name !== FILE_COLUMN)) return false
  const [[rows, keys] = []] = await strings(
    await duckdb.query(
      connection,
      `SELECT count(*), (SELECT count(DISTINCT k) FROM (SELECT unnest(map_keys(json)) k FROM ${target}))
       FROM ${target}`,
    ),
  )
  return Number(rows) > 1 && Number(keys) > 0 && Number(keys) <= COLUMNS_MAX
}
