/** Decides whether the port's result is PostgreSQL's. */
import type { Result, Row } from './session.ts'

const FLOAT_TOLERANCE = 1e-14
/** Type ids, each with that of its array. */
const FLOATS = new Set([700, 1021, 701, 1022])
const NUMERICS = new Set([1700, 1231])
const INTEGERS = new Set([20, 1016, 21, 1005, 23, 1007])
const JSONS = new Set([114, 3802])
const DECIMAL = /^(-?)(\d+)(?:\.(\d*))?(?:e([+-]?\d+))?$/i

type Equality = (expected: string, actual: string) => boolean

/** Writes a number as its significant digits and their exponent. Other text stays as it is. */
function exactValue(text: string): string {
  const [, sign, whole, fraction = '', exponent = '0'] = DECIMAL.exec(text) ?? []
  if (whole === undefined) return text
  const digits = `${whole}${fraction}`.replace(/^0+/, '')
  const significant = digits.replace(/0+$/, '')
  const power = Number(exponent) - fraction.length + digits.length - significant.length
  return significant === '' ? '0' : `${sign}${significant}e${power}`
}

function isSameNumber(expected: string, actual: string): boolean {
  return exactValue(expected) === exactValue(actual)
}

function isNearNumber(expected: string, actual: string): boolean {
  const [one, other] = [Number(expected), Number(actual)]
  const isNear = Math.abs(one - other) <= FLOAT_TOLERANCE * Math.abs(one)
  // A numeric beyond the range of floats becomes an infinity, as the guide says.
  return expected === actual || one === other || (Number.isFinite(one) && isNear)
}

/** A number with at most 15 digits may be a rounded float. A longer one must be exact. */
function isSameNumeric(expected: string, actual: string): boolean {
  const isLong = (text: string): boolean => /^-?\d{16}/.test(exactValue(text))
  return (isLong(expected) && !isLong(actual) ? isNearNumber : isSameNumber)(expected, actual)
}

/** PostgreSQL rounds some powers and deviations to fewer digits than a float has. */
function isNearNumeric(expected: string, actual: string): boolean {
  const places = Math.min(expected.split('.')[1]?.length ?? 0, 100)
  const isRounded = expected.length >= 9 && Number(actual).toFixed(places) === expected
  return isRounded || isNearNumber(expected, actual)
}

/** Writes JSON with sorted keys, and with numbers by their exact value. */
function canonicalJson(text: string): string {
  const revive = (_key: string, value: unknown, context?: { source?: string }): unknown => {
    if (typeof value === 'number') return `number ${exactValue(context?.source ?? '')}`
    if (typeof value === 'string') return `string ${value}`
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
  }
  try {
    return JSON.stringify(JSON.parse(text, revive))
  } catch {
    return text
  }
}

/** Applies an equality of numbers to single numbers, and to each item of arrays. */
function byItem(isSame: Equality): Equality {
  return (expected, actual) => {
    const [one, other] = [expected.split(/([{},])/), actual.split(/([{},])/)]
    return one.length === other.length && one.every((item, at) => isSame(item, other[at] ?? ''))
  }
}

function equalityOf(expectedType: number, actualType: number): Equality {
  if (FLOATS.has(expectedType)) return byItem(isNearNumber)
  if (NUMERICS.has(expectedType))
    return byItem(FLOATS.has(actualType) ? isNearNumeric : isSameNumeric)
  if (INTEGERS.has(expectedType)) return byItem(isSameNumber)
  if (JSONS.has(expectedType)) return (one, other) => canonicalJson(one) === canonicalJson(other)
  return () => false
}

/** Returns a test of whether a row of `actual` equals a row of `expected`. */
export function rowEquality(expected: Result, actual: Result): (one: Row, other: Row) => boolean {
  const equalities = expected.columns.map(({ typeId }, at) =>
    equalityOf(typeId, actual.columns[at]?.typeId ?? 0),
  )
  return (one, other) =>
    equalities.every((isSame, at) => {
      const [a = null, b = null] = [one[at], other[at]]
      return a === b || (a !== null && b !== null && isSame(a, b))
    })
}

/** Names the first thing in which two results differ; null if they are equal. */
export function differenceOf(expected: Result, actual: Result, isOrdered: boolean): string | null {
  const names = ({ columns }: Result): string => JSON.stringify(columns.map(({ name }) => name))
  if (expected.columns.length !== actual.columns.length) return 'number of columns'
  if (expected.rows.length !== actual.rows.length) return 'number of rows'
  const isSame = rowEquality(expected, actual)
  const unmatched = [...actual.rows]
  for (const row of expected.rows) {
    const at = unmatched.findIndex((other) => isSame(row, other))
    if (at < 0) return 'values'
    if (at > 0 && isOrdered) return 'order of rows'
    unmatched.splice(at, 1)
  }
  if (names(expected) !== names(actual)) return 'names of columns'
  return expected.count === null || expected.count === actual.count ? null : 'count of rows'
}

export function hasSameTypes(expected: Result, actual: Result): boolean {
  return expected.columns.every(({ typeId }, at) => typeId === actual.columns[at]?.typeId)
}

/** Whether a statement has an ORDER BY outside all parentheses. */
export function isOrdered(sql: string): boolean {
  let outer = sql.replaceAll(/'[^']*'/g, '')
  while (/\([^()]*\)/.test(outer)) outer = outer.replaceAll(/\([^()]*\)/g, ' ')
  return /\border\s+by\b/i.test(outer)
}
