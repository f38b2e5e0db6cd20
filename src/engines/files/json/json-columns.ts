/**
 * Gives the values of a table read from JSON, inside lists and objects too, the types that all of
 * them have: text becomes a date where each value is one, and numbers get the narrowest type that
 * keeps their digits.
 */
import duckdb from '@duckdb/node-bindings'
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import { strings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { formatsOfDate, type CellFormat } from '../columns/cell-formats.ts'
import { findEvidence, misfits } from '../columns/find-evidence.ts'
import { type TypedColumn, typeColumns } from '../columns/typed-columns.ts'
import { columnShapes, type Conversion, type Leaf, leavesOf } from './json-types.ts'

const DECIMAL_DIGITS_MAX = 38
/** A column with a greater share of strings is plain text and gets no notice. */
const STRAY_SHARE = 0.01

const DATE = '[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}'
const CLOCK = '[0-9]{2}:[0-9]{2}:[0-9]{2}(?:[.][0-9]{1,6})?'

function iso(id: string, type: string, pattern: string): CellFormat {
  return {
    id,
    type,
    pattern: `${pattern} *`,
    check: (cell) => `TRY_CAST(${cell} AS ${type}) IS NOT NULL`,
    value: (cell) => cell,
    within: [],
  }
}

/** ISO 8601. Instants become TIMESTAMP in UTC. */
const ISO_DATES: readonly CellFormat[] = [
  iso('date', 'DATE', DATE),
  iso('timestamp', 'TIMESTAMP', `${DATE}[ T]${CLOCK}`),
  {
    ...iso('instant', 'TIMESTAMPTZ', `${DATE}T${CLOCK}(?:Z|[+-][0-9]{2}(?::?[0-9]{2})?)`),
    type: 'TIMESTAMP',
    value: (cell) => `(CAST(${cell} AS TIMESTAMPTZ) AT TIME ZONE 'UTC')`,
  },
]

/** Dates with the day or the month first. A column that fits both formats is ambiguous. */
const LOCAL_DATES: readonly CellFormat[] = ['%d-%m-%Y', '%m-%d-%Y'].flatMap((format) =>
  formatsOfDate(format, '[0-9]{1,2}-[0-9]{1,2}-[0-9]{4}'),
)

export interface SettledTypes {
  /** The conversions for leaves that need another type, by the path of the leaf. */
  readonly conversions: ReadonlyMap<string, Conversion>
  readonly notices: readonly TableNotice[]
}

/** @param numbers paths of the leaves that are text only because their numbers got quotes */
export async function settleTypes(
  connection: duckdb.Connection,
  target: string,
  settings: TableSettings,
  numbers: ReadonlySet<string>,
): Promise<SettledTypes> {
  const leaves = (await columnShapes(connection, target))
    .filter(({ name }) => configuredColumn(name, settings) === null)
    .flatMap((shape) => leavesOf(shape, target))
  const ofType = (type: string): readonly Leaf[] =>
    leaves.filter((leaf) => leaf.type === type && !numbers.has(leaf.path))
  const conversions = new Map<string, Conversion>()
  const notices: TableNotice[] = []
  for (const leaf of leaves)
    if (numbers.has(leaf.path)) conversions.set(leaf.path, await numberType(connection, leaf))
  for (const { path } of await fulfilling(connection, ofType('HUGEINT'), fitsBigint))
    conversions.set(path, { type: 'BIGINT' })
  for (const { path } of await fulfilling(connection, ofType('JSON'), hasScalarsOnly))
    conversions.set(path, SCALARS)
  for (const [source, group] of Map.groupBy(ofType('VARCHAR'), (leaf) => leaf.source))
    notices.push(...(await convertDates(connection, source, group, settings, conversions)))
  return { conversions, notices }
}

/** Returns the column with the type from the settings; null when the settings name no type. */
export function configuredColumn(name: string, settings: TableSettings): TypedColumn | null {
  const isConfigured = Object.keys(settings.types ?? {}).some(
    (column) => column.toLowerCase() === name.toLowerCase(),
  )
  return isConfigured ? (typeColumns([name], [null], settings, null).columns[0] ?? null) : null
}

/** Reports the columns that are text because of a few strings among numbers. */
export async function mixedNotices(
  connection: duckdb.Connection,
  target: string,
  columns: readonly string[],
): Promise<TableNotice[]> {
  const notices: TableNotice[] = []
  for (const column of columns) {
    const cell = sqlIdentifier(column)
    const isText = `${cell} IS NOT NULL AND TRY_CAST(${cell} AS DOUBLE) IS NULL`
    const [all, texts, example = ''] = await firstRow(
      connection,
      `SELECT count(${cell}), count(*) FILTER (WHERE ${isText}), any_value(${cell}) FILTER (WHERE ${isText}) FROM ${target}`,
    )
    if (texts === '0' || Number(texts) > Math.max(1, Number(all) * STRAY_SHARE)) continue
    notices.push({
      kind: 'stray-text',
      message: `Column ${column} is text because of ${texts} of its ${all} values, such as "${example.slice(0, 80)}".`,
      nextStep: 'Correct these values if the column should have numbers.',
      file: null,
      line: null,
      column,
    })
  }
  return notices
}

const SCALARS: Conversion = {
  type: 'VARCHAR',
  value: (cell) => `(${cell} ->> '$')`,
  misfits: (cell) => `json_type(${cell}) IN ('OBJECT', 'ARRAY')`,
}

/** DuckDB chooses HUGEINT as soon as some numbers are negative and others are not. */
function fitsBigint(cell: string): string {
  return `coalesce(min(${cell}) >= -9223372036854775808 AND max(${cell}) <= 9223372036854775807, true)`
}

/** DuckDB types a mixture of strings and numbers as JSON, in which strings have quotes. */
function hasScalarsOnly(cell: string): string {
  return `count(*) FILTER (WHERE ${SCALARS.misfits?.(cell)}) = 0`
}

/** Returns the leaves for which the aggregate condition is true. */
async function fulfilling(
  connection: duckdb.Connection,
  leaves: readonly Leaf[],
  condition: (cell: string) => string,
): Promise<Leaf[]> {
  const found: Leaf[] = []
  for (const [source, group] of Map.groupBy(leaves, (leaf) => leaf.source)) {
    const conditions = group.map(({ name }) => condition(sqlIdentifier(name)))
    const answers = await firstRow(connection, `SELECT ${conditions.join(', ')} FROM ${source}`)
    found.push(...group.filter((_, index) => answers[index] === 'true'))
  }
  return found
}

/** Chooses the type for numbers that were read as text, because a DOUBLE would lose digits. */
async function numberType(
  connection: duckdb.Connection,
  { source, name }: Leaf,
): Promise<Conversion> {
  const cell = sqlIdentifier(name)
  const others = (condition: string): string => `count(*) FILTER (WHERE NOT (${condition}))`
  const digits = (text: string): string =>
    `trim(regexp_replace(${text}, '[eE].*|[-+.]', '', 'g'), '0')`
  const length = (pattern: string): string =>
    `coalesce(max(strlen(regexp_extract(${cell}, '${pattern}', 1))), 0)`
  const [fractions, beyondBigint, beyondHugeint, beyondDouble, exponents, whole, scale] = (
    await firstRow(
      connection,
      `SELECT ${[
        others(`regexp_full_match(${cell}, '-?[0-9]+')`),
        others(`TRY_CAST(${cell} AS BIGINT) IS NOT NULL`),
        others(`TRY_CAST(${cell} AS HUGEINT) IS NOT NULL`),
        others(`${digits(cell)} = ${digits(`CAST(CAST(${cell} AS DOUBLE) AS VARCHAR)`)}`),
        others(`NOT contains(lower(${cell}), 'e')`),
        length('^-?([0-9]+)'),
        length('[.]([0-9]+)'),
      ].join(', ')} FROM ${source} WHERE ${cell} IS NOT NULL`,
    )
  ).map(Number) as [number, number, number, number, number, number, number]
  if (fractions === 0 && beyondBigint === 0) return { type: 'BIGINT' }
  if (fractions === 0 && beyondHugeint === 0) return { type: 'HUGEINT' }
  if (beyondDouble === 0) return { type: 'DOUBLE' }
  return exponents === 0 && whole + scale <= DECIMAL_DIGITS_MAX
    ? { type: `DECIMAL(${DECIMAL_DIGITS_MAX},${scale})` }
    : { type: 'VARCHAR' }
}

/** Adds the conversions of the text columns of `source` whose values are all dates. */
async function convertDates(
  connection: duckdb.Connection,
  source: string,
  leaves: readonly Leaf[],
  { dateFormat }: TableSettings,
  conversions: Map<string, Conversion>,
): Promise<TableNotice[]> {
  const configured = dateFormat === undefined ? [] : formatsOfDate(dateFormat)
  const formats = [
    ...configured,
    ...[...ISO_DATES, ...LOCAL_DATES].filter(({ id }) =>
      configured.every((other) => other.id !== id),
    ),
  ]
  const names = leaves.map(({ name }) => name)
  const evidence = await findEvidence(connection, source, names, formats)
  return leaves.flatMap(({ path }, index) => {
    const [format, other] = formats.filter(({ id }) => evidence[index]?.includes(id))
    if (format === undefined) return []
    if (other !== undefined && !configured.includes(format)) return [ambiguousDates(path)]
    conversions.set(path, {
      ...format,
      misfits: (cell) => misfits(format, cell),
    })
    return []
  })
}

function ambiguousDates(path: string): TableNotice {
  const column = JSON.parse(/^"(?:[^"\\]|\\.)*"/.exec(path)?.[0] ?? '""') as string
  return {
    kind: 'ambiguous-dates',
    message: `Column ${column} keeps dates as text: they may have the day or the month first.`,
    nextStep: 'Set dateFormat of the table, for example to %d-%m-%Y or %m-%d-%Y.',
    file: null,
    line: null,
    column,
  }
}

async function firstRow(connection: duckdb.Connection, sql: string): Promise<readonly string[]> {
  const [row = []] = await strings(await duckdb.query(connection, sql))
  return row
}
