/** Creates a table from JSON with DuckDB's reader, and with types that come from all records. */
import { stat } from 'node:fs/promises'
import duckdb from '@duckdb/node-bindings'
import { DuckDBMapType } from '@duckdb/node-api'
import { runStatement, strings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { isCompressed } from '../file-bytes.ts'
import { sqlPath } from '../sql-path.ts'
import type { JsonInput } from './json-input.ts'
import { DETECTED_FILES_MAX, joinInputs } from './json-joined.ts'
import { FILE_COLUMN, fileNumberOf } from '../columns/partition-types.ts'
import { columnConversion, type ColumnShape, columnShapes, leavesOf } from './json-types.ts'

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
  readonly scratchDir: string
}

/**
 * Imports the records, with strings as text. Returns an SQL FROM item for each of several files, or
 * null when the files cannot be read one by one with the columns of the table.
 * @throws the engine's own error
 */
export async function importJson(
  inputs: readonly JsonInput[],
  context: ImportContext,
): Promise<readonly string[] | null> {
  const { source, shapes, known } = await readSample(inputs, context)
  const columns = shapes.map((shape) => {
    const name = sqlIdentifier(shape.name)
    return `${withTexts(shape)?.value(name) ?? name} AS ${name}`
  })
  await replaceTable(context, `SELECT ${columns.join(', ')} FROM ${source}`)
  if (inputs.length === 1) return []
  return known === null ? null : inputs.map((input) => readerCall([input], known))
}

interface Sample {
  /** An SQL FROM item that reads all records. */
  readonly source: string
  readonly shapes: readonly ColumnShape[]
  /** The options that give any of the files these columns. */
  readonly known: ReaderOptions | null
}

/** Makes a table of the first records, with the types that DuckDB finds in all of them. */
async function readSample(inputs: readonly JsonInput[], context: ImportContext): Promise<Sample> {
  const { connection, target } = context
  const isMany = inputs.length > DETECTED_FILES_MAX
  const joined = isMany ? await joinInputs(inputs, context.scratchDir) : inputs
  const read = async (more: ReaderOptions): Promise<Sample> => {
    const detecting = readerCall(inputs, { ...DETECT, ...more })
    const detect = (some: readonly JsonInput[]): ReturnType<typeof columnShapes> =>
      columnShapes(connection, readerCall(some, { ...DETECT, ...more }))
    const detected = await detect(joined).catch(async (error: unknown) => {
      if (!isMany || !readFailure(error).message.startsWith('Malformed')) throw error
      // The error must name the original file.
      for (let at = 0; at < inputs.length; at += DETECTED_FILES_MAX)
        await detect(inputs.slice(at, at + DETECTED_FILES_MAX))
      return await detect(inputs)
    })
    const columns = await knownColumns(connection, inputs, detected, more)
    // Without known columns, DuckDB scans the files once more.
    const known = columns === null ? null : { ...DETECT, ...more, columns }
    const source = known === null ? detecting : readerCall(inputs, known)
    await replaceTable(context, `FROM ${source} LIMIT ${SAMPLE_ROWS}`)
    const shapes = known === null ? detected : await columnShapes(connection, target)
    return { source, shapes, known }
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
 * Returns the names and types of the keys, for `read_json`. Returns null when DuckDB has renamed
 * a column, for an empty key or for keys that differ in case only.
 */
async function knownColumns(
  connection: duckdb.Connection,
  inputs: readonly JsonInput[],
  shapes: readonly ColumnShape[],
  options: ReaderOptions,
): Promise<string | null> {
  const partitions = new Set(inputs.flatMap(({ file }) => Object.keys(file.partitions)))
  const columns = shapes.filter(({ name }) => !partitions.has(name))
  const names = new Set(columns.map(({ name }) => name.toLowerCase()))
  const mayBeRenamed = (name: string): boolean =>
    /^c\d+$/i.test(name) || names.has(/^(.*)_\d+$/.exec(name.toLowerCase())?.[1] ?? '')
  if (columns.length === 0) return null
  if (columns.some(({ name }) => mayBeRenamed(name))) {
    const whole = { format: "'auto'", ...options, records: "'false'", columns: "{json: 'JSON'}" }
    const sql = `SELECT DISTINCT unnest(json_keys(json)) FROM ${readerCall(inputs, whole)}`
    const keys = new Set((await strings(await duckdb.query(connection, sql))).flat())
    if (columns.some(({ name }) => !keys.has(name))) return null
  }
  const pairs = columns.map(
    (shape) =>
      `${sqlIdentifier(shape.name)}: ${sqlString((withTexts(shape) ?? columnConversion(shape, new Map())).type)}`,
  )
  return `{${pairs.join(', ')}}`
}

/**
 * Turns the types that DuckDB gives to strings and to nulls into VARCHAR: it reads "infinity" as a
 * date, cuts digits of times and respells UUIDs. Returns null for a column without them.
 */
function withTexts(shape: ColumnShape): ReturnType<typeof columnConversion> | null {
  const leaves = leavesOf(shape, '').filter(({ type }) => /^(?:DATE|TIME|UUID|NULL)/.test(type))
  if (leaves.length === 0) return null
  return columnConversion(shape, new Map(leaves.map(({ path }) => [path, { type: 'VARCHAR' }])))
}

async function replaceTable({ connection, target }: ImportContext, query: string): Promise<void> {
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
