/** Finds the leaves that hold numbers or a mixture, and the types that keep all their digits. */
import duckdb from '@duckdb/node-bindings'
import type { TableNotice } from '../../file-tables.ts'
import { strings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { isMissing } from '../columns/cell-formats.ts'
import { longNumbersNotice, marksNotices, strayNotice } from '../columns/column-notices.ts'
import { DECIMAL_DIGITS_MAX } from '../columns/number-formats.ts'
import { columnShapes, type Conversion, type Leaf, leavesOf } from './json-types.ts'

/**
 * What the file has at each path, apart from marks for missing values. `scalars` is any other
 * mixture without lists and objects. Leaves of strings only, or of booleans only, have no entry.
 */
export type LeafKinds = ReadonlyMap<string, 'numbers' | 'booleans' | 'scalars'>

const NUMBERS = ['BIGINT', 'UBIGINT', 'HUGEINT', 'DOUBLE']

/** Returns the value of a leaf as text, in SQL. DuckDB types a mixture as JSON, with quotes. */
export function textOf({ type }: Leaf, cell: string): string {
  if (type === 'VARCHAR') return cell
  return type === 'JSON' ? `(${cell} ->> '$')` : `CAST(${cell} AS VARCHAR)`
}

export async function findKinds(
  connection: duckdb.Connection,
  leaves: readonly Leaf[],
): Promise<LeafKinds> {
  const kinds = new Map<string, 'numbers' | 'booleans' | 'scalars'>()
  for (const leaf of leaves) {
    if (NUMBERS.includes(leaf.type)) kinds.set(leaf.path, 'numbers')
    if (leaf.type !== 'JSON') continue
    const cell = sqlIdentifier(leaf.name)
    const types = await firstColumn(
      connection,
      `SELECT DISTINCT json_type(${cell}) FROM ${leaf.source} WHERE NOT ${isMissing(textOf(leaf, cell))}`,
    )
    const areAll = (...some: string[]): boolean =>
      types.length > 0 && types.every((type) => some.includes(type))
    if (types.includes('OBJECT') || types.includes('ARRAY')) continue
    kinds.set(
      leaf.path,
      areAll(...NUMBERS) ? 'numbers' : areAll('BOOLEAN') ? 'booleans' : 'scalars',
    )
  }
  return kinds
}

/**
 * Reports a mixture that is text although most of its values are numbers or booleans, in quotes or
 * not. The notice names values of the rarest JSON type.
 */
export async function mixtureNotices(
  connection: duckdb.Connection,
  leaf: Leaf,
): Promise<TableNotice[]> {
  const cell = sqlIdentifier(leaf.name)
  const text = textOf(leaf, cell)
  const kinds = await strings(
    await duckdb.query(
      connection,
      `SELECT left(min(${text}), 80), count(*), count(TRY_CAST(${text} AS DOUBLE)) + count(CASE WHEN ${text} IN ('true', 'false') THEN 1 END)
       FROM ${leaf.source} WHERE NOT ${isMissing(text)}
       GROUP BY json_type(${cell}) = 'VARCHAR', json_type(${cell}) = 'BOOLEAN' ORDER BY 2, 1`,
    ),
  )
  const sum = (at: number): number => kinds.reduce((total, row) => total + Number(row[at]), 0)
  if (kinds.length < 2 || sum(2) * 2 < sum(1)) return []
  const rarest = kinds[0]?.[0] ?? ''
  const notice = strayNotice(leaf.label, [rarest])
  const message = `${notice.message} Their JSON type differs from that of the others.`
  return [{ ...notice, message }]
}

/** Whether a DOUBLE or a mixture may have rounded an integer. */
export async function mayRoundIntegers(
  connection: duckdb.Connection,
  leaves: readonly Leaf[],
): Promise<boolean> {
  for (const { type, source, name } of leaves) {
    if (type !== 'DOUBLE') continue
    const cell = sqlIdentifier(name)
    const isHuge = `isfinite(${cell}) AND abs(${cell}) > ${Number.MAX_SAFE_INTEGER}`
    const found = await firstColumn(connection, `SELECT 1 FROM ${source} WHERE ${isHuge} LIMIT 1`)
    if (found.length > 0) return true
  }
  return leaves.some(({ type }) => type === 'JSON')
}

/** Counts the quotes in leaves of the type JSON, by path. */
export async function countQuotes(
  connection: duckdb.Connection,
  leaves: readonly Leaf[],
): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>()
  for (const { path, source, name } of leaves) {
    const text = `CAST(${sqlIdentifier(name)} AS VARCHAR)`
    const sql = `SELECT coalesce(sum(strlen(${text}) - strlen(replace(${text}, '"', ''))), 0) FROM ${source}`
    counts.set(path, Number((await firstColumn(connection, sql))[0]))
  }
  return counts
}

/**
 * Reports the leaves that stay JSON, and in which `quoteNumbers` has made strings of numbers.
 * @param before their `countQuotes` without that rewriting
 */
export async function quotedNumberNotices(
  connection: duckdb.Connection,
  target: string,
  before: ReadonlyMap<string, number>,
): Promise<TableNotice[]> {
  const leaves = (await columnShapes(connection, target))
    .flatMap((shape) => leavesOf(shape, target))
    .filter(({ path }) => before.has(path))
  const after = await countQuotes(connection, leaves)
  return leaves
    .filter(({ path }) => after.get(path) !== before.get(path))
    .map(({ column, label }) => ({
      kind: 'kept-as-text',
      message: `Column ${label} has its long numbers as JSON strings, which keep all their digits.`,
      nextStep: `To keep the values as they are written, set types.${column} of the table to JSON.`,
      file: null,
      line: null,
      column,
    }))
}

/** Converts a leaf of numbers or booleans. The conversion is null when the leaf has its type. */
export async function numberConversion(
  connection: duckdb.Connection,
  leaf: Leaf,
  kind: 'numbers' | 'booleans',
): Promise<{ readonly conversion: Conversion | null; readonly notices: readonly TableNotice[] }> {
  if (leaf.type === 'BIGINT' || leaf.type === 'DOUBLE') return { conversion: null, notices: [] }
  const texts = `(SELECT ${textOf(leaf, sqlIdentifier(leaf.name))} AS v FROM ${leaf.source})`
  if (NUMBERS.includes(leaf.type)) {
    // DuckDB chooses HUGEINT as soon as some numbers are negative and others are not.
    const beyond = `SELECT 1 FROM ${texts} WHERE v IS NOT NULL AND TRY_CAST(v AS BIGINT) IS NULL LIMIT 1`
    const isHuge = (await firstColumn(connection, beyond)).length > 0
    return { conversion: { type: isHuge ? 'HUGEINT' : 'BIGINT' }, notices: [] }
  }
  const type =
    kind === 'booleans'
      ? 'BOOLEAN'
      : await numberType(connection, `${texts} WHERE NOT ${isMissing('v')}`)
  const text = (cell: string): string => textOf(leaf, cell)
  if (type === 'VARCHAR')
    return { conversion: { type, value: text }, notices: [longNumbersNotice(leaf.label)] }
  const marks = `SELECT DISTINCT trim(v) FROM ${texts} WHERE ${isMissing('v')} ORDER BY 1`
  return {
    conversion: {
      type,
      value: (cell) => `CASE WHEN NOT ${isMissing(text(cell))} THEN ${text(cell)} END`,
    },
    notices: marksNotices(leaf.label, await firstColumn(connection, marks)),
  }
}

/** @param numbers an SQL FROM item with the texts of the numbers in `v` */
async function numberType(connection: duckdb.Connection, numbers: string): Promise<string> {
  const others = (condition: string): string => `count(*) FILTER (WHERE NOT (${condition}))`
  const digits = (text: string): string =>
    `trim(regexp_replace(${text}, '[eE].*|[-+.]', '', 'g'), '0')`
  const length = (pattern: string): string => `strlen(regexp_extract(v, '${pattern}', 1))`
  const exponent = `coalesce(TRY_CAST(regexp_extract(v, '[eE](.*)', 1) AS DOUBLE), 0)`
  const isInteger = `regexp_full_match(v, '-?[0-9]+')`
  const double = 'CAST(v AS DOUBLE)'
  const isKept = `${digits('v')} = ${digits(`CAST(${double} AS VARCHAR)`)}`
  const totals = [
    others(isInteger),
    others('TRY_CAST(v AS BIGINT) IS NOT NULL'),
    others('TRY_CAST(v AS HUGEINT) IS NOT NULL'),
    others(
      `CASE WHEN ${isInteger} THEN abs(${double}) <= ${Number.MAX_SAFE_INTEGER} ELSE ${isKept} OR NOT v ~ '.*[0-9].*' END`,
    ),
    others(`v ~ '.*[0-9].*'`),
    `greatest(0, max(${length('^-?([0-9]+)')} + ${exponent}))`,
    `greatest(0, max(${length('[.]([0-9]+)')} - ${exponent}))`,
  ]
  const [row = []] = await strings(
    await duckdb.query(connection, `SELECT ${totals.join(', ')} FROM ${numbers}`),
  )
  const [fractions, beyondBigint, beyondHugeint, beyondDouble, notFinite, whole = 0, scale = 0] =
    row.map(Number)
  if (fractions === 0 && beyondBigint === 0) return 'BIGINT'
  if (fractions === 0 && beyondHugeint === 0) return 'HUGEINT'
  if (beyondDouble === 0) return 'DOUBLE'
  return notFinite === 0 && whole + scale <= DECIMAL_DIGITS_MAX
    ? `DECIMAL(${DECIMAL_DIGITS_MAX},${scale})`
    : 'VARCHAR'
}

async function firstColumn(connection: duckdb.Connection, sql: string): Promise<string[]> {
  return (await strings(await duckdb.query(connection, sql))).map(([value = '']) => value)
}
