/**
 * `numeric` on DuckDB's DECIMAL, which has at most 38 digits and one scale for all rows. Sums and
 * products are exact, or fail. A quotient is a DOUBLE, of which 15 significant digits count.
 */
import { unsupported } from '../schema/draft.ts'
import { fill, hasParameter, mayRepeat } from './sql-text.ts'
import {
  castAs,
  decimal,
  DECIMAL_DIGITS_MAX,
  type Digits,
  engineTypeOf,
  FLOAT8,
  isApproximate,
  NUMERIC,
  type SqlType,
  TEXT,
  UNBOUNDED,
  type Value,
} from './types.ts'

/** PostgreSQL gives a quotient at least this many significant digits. */
const QUOTIENT_DIGITS = 16
/** DuckDB fails on a result beyond this width, unless an operand is wider. */
const NARROW_DIGITS_MAX = 18
/** A product with more decimal places would have too little room before them. */
const PRODUCT_SCALE_MAX = 26
const INTEGER_DIGITS: Readonly<Record<string, number>> = { int2: 5, int4: 10, int8: 19 }

/** A share that outweighs the error of a few operations, and keeps the 15th digit: 2^-50. */
const ERROR = '8.9e-16'
const ABOVE_ONE = '1.0000000000000009e0'
/** No difference of a cent, or of a microsecond since 1970, counts as such an error. */
const ERROR_MAX = '1e-3'
/** A float is rounded by arithmetic up to this many digits, and beyond them by way of its text. */
const ARITHMETIC_DIGITS_MAX = 11
/** With more places, the 16th digit is noise in numbers of an everyday size. */
const MONEY_PLACES_MAX = 6
/** Adding and subtracting this drops an error below 3e-11, such as a subtraction leaves. */
const ERROR_ABSORBER = '393216e0'

export function fitsUnbounded({ whole, scale }: Digits): boolean {
  const room = UNBOUNDED.digits as Digits
  return whole <= room.whole && scale <= room.scale
}

/** Whether a translation may use the operands of this number in its place. */
export function hasOtherForms({ exactTo, fraction, float, roundedTo, asText }: Value): boolean {
  return (exactTo ?? fraction ?? float ?? roundedTo ?? asText) !== undefined
}

export function digitsOf({ name, digits }: SqlType): Digits | undefined {
  const whole = INTEGER_DIGITS[name]
  return whole === undefined ? digits : { whole, scale: 0 }
}

/** Returns the type of a constant without an exponent. */
export function typeOfNumber(text: string): SqlType {
  const [, whole, fraction = ''] = /^-?(\d+)(?:\.(\d+))?$/.exec(text) ?? []
  const fits = whole !== undefined && whole.length + fraction.length <= DECIMAL_DIGITS_MAX
  return fits ? decimal(whole.length, fraction.length) : NUMERIC
}

/** Returns a type that holds the values of all these types of numbers. */
export function widest(types: readonly SqlType[]): SqlType {
  let [whole, scale, hasOtherText] = [1, digitsOf(types[0] ?? NUMERIC)?.scale ?? 0, false]
  for (const type of types) {
    const digits = digitsOf(type)
    if (digits === undefined) return NUMERIC
    hasOtherText ||= type.hasOtherText === true || digits.scale !== scale
    whole = Math.max(whole, digits.whole)
    scale = Math.max(scale, digits.scale)
  }
  return decimal(whole, scale, hasOtherText)
}

function sqlAs({ sql, type }: Value, target: SqlType): string {
  return engineTypeOf(type) === engineTypeOf(target) ? sql : castAs(sql, target).sql
}

/** Returns the widest type with this scale. @throws SessionError */
export function wide(scale: number): SqlType {
  checkScale(scale)
  return decimal(DECIMAL_DIGITS_MAX, scale, true)
}

function checkScale(scale: number): void {
  if (scale >= DECIMAL_DIGITS_MAX)
    throw unsupported('a numeric with over 38 digits', 'Round it earlier, or cast it to float8.')
}

function tenTo(exponent: number): string {
  return exponent < 0 ? `0.${'1'.padStart(-exponent, '0')}` : '1'.padEnd(exponent + 1, '0')
}

/** Returns the exponent of a constant such as 100 or 100.0; otherwise null. */
function exponentOf({ constant, sql }: Value): number | null {
  // The type of a result must not depend on the value of a parameter.
  if (hasParameter(sql)) return null
  return /^1(0*)(?:\.0*)?$/.exec(constant?.text ?? '')?.[1]?.length ?? null
}

export function floatSql(value: Value): string {
  return value.float ?? sqlAs(value, FLOAT8)
}

function approximate(a: Value, operator: string, b: Value): Value {
  return { sql: `(${floatSql(a)} ${operator} ${floatSql(b)})`, type: NUMERIC }
}

export function add(a: Value, operator: '+' | '-', b: Value): Value {
  const { digits } = widest([a.type, b.type])
  if (digits === undefined) return approximateSum(a, operator, b)
  const hasOtherText = a.type.hasOtherText === true || b.type.hasOtherText === true
  const type = decimal(digits.whole + 1, digits.scale, hasOtherText)
  // DuckDB chooses this type by itself, and each further cast costs a pass over the rows.
  if (digits.whole + digits.scale < NARROW_DIGITS_MAX)
    return castAs(`${a.sql} ${operator} ${b.sql}`, type)
  return castAs(`${sqlAs(a, type)} ${operator} ${sqlAs(b, type)}`, type)
}

/** Whether a product is exact, and has room for any ordinary value. */
function isSafeProduct({ type: a }: Value, { type: b }: Value): boolean {
  return (a.digits?.scale ?? Infinity) + (b.digits?.scale ?? Infinity) <= NARROW_DIGITS_MAX
}

/** Divides last, because `a / b - 1` in floats loses its digits if `a` is near `b`. */
function approximateSum(a: Value, operator: '+' | '-', b: Value): Value {
  const [[x, divisorOfA] = [], [y, divisorOfB] = []] = [a.fraction, b.fraction]
  if (x && y && divisorOfA && divisorOfA.sql === divisorOfB?.sql && mayRepeat(divisorOfA.sql))
    return quotient(add(x, operator, y), divisorOfA)
  const [{ fraction }, other] = isApproximate(a.type) ? [a, b] : [b, a]
  if (fraction === undefined || !mayRepeat(fraction[1].sql) || !isSafeProduct(other, fraction[1]))
    return approximate(a, operator, b)
  const [dividend, divisor] = fraction
  const scaled = (value: Value): Value => (value === other ? multiply(other, divisor) : dividend)
  return quotient(add(scaled(a), operator, scaled(b)), divisor)
}

export function remainder(a: Value, b: Value): Value {
  const [dividend, divisor] = a.fraction ?? []
  if (dividend && divisor && mayRepeat(divisor.sql) && isSafeProduct(b, divisor))
    return quotient(remainder(dividend, multiply(b, divisor)), divisor)
  const hasOtherText = a.type.hasOtherText === true || b.type.hasOtherText === true
  // A hash of 128 bits has one digit more than any DECIMAL.
  const isHash =
    a.type.engine !== undefined && b.type.digits?.scale === 0 && Number(b.constant?.text) > 0
  const type = isHash ? a.type : { ...widest([a.type, b.type]), hasOtherText }
  return castAs(`${sqlAs(a, type)} % ${sqlAs(b, type)}`, type)
}

export function multiply(a: Value, b: Value): Value {
  const [x, y] = [a.type.digits, b.type.digits]
  if (
    x === undefined ||
    y === undefined ||
    (x.scale + y.scale > PRODUCT_SCALE_MAX &&
      (Math.min(x.scale, y.scale) > 2 || x.scale + y.scale >= DECIMAL_DIGITS_MAX) &&
      !hasParameter(a.sql + b.sql))
  ) {
    const [{ fraction }, factor] = x === undefined ? [a, b] : [b, a]
    const product = approximate(a, '*', b)
    if (fraction === undefined || !isSafeProduct(fraction[0], factor)) return product
    return { ...product, fraction: [multiply(fraction[0], factor), fraction[1]] }
  }
  const [whole, scale] = [x.whole + y.whole, x.scale + y.scale]
  checkScale(scale)
  const isWide = whole + scale > NARROW_DIGITS_MAX
  const hasOtherText = a.type.hasOtherText === true || b.type.hasOtherText === true
  // A wide product keeps DuckDB's type, because a narrower one costs a check for each row.
  const type = decimal(isWide ? DECIMAL_DIGITS_MAX : whole, scale, hasOtherText)
  return castAs(`${isWide ? sqlAs(a, wide(x.scale)) : a.sql} * ${b.sql}`, type)
}

function quotient(a: Value, b: Value): Value {
  const isExact = !isApproximate(a.type) && !isApproximate(b.type)
  if (!isExact) return approximate(a, '/', b)
  // Floats hold whole cents exactly, so 0.30 / 3 and 0.10 / 1 give the same float, and one group.
  const scale = Math.max(a.type.digits?.scale ?? 0, b.type.digits?.scale ?? 0)
  const inUnits = (value: Value): string => {
    if (scale === 0 || scale > MONEY_PLACES_MAX) return floatSql(value)
    return `${value.type.digits?.scale === 0 ? '' : 'round'}(${floatSql(value)} * 1e${scale})`
  }
  return { sql: `(${inUnits(a)} / ${inUnits(b)})`, type: NUMERIC, fraction: [a, b] }
}

export function divide(a: Value, b: Value): Value {
  const [{ digits }, shift] = [a.type, exponentOf(b)]
  if (digits === undefined || shift === null || hasParameter(a.sql)) return quotient(a, b)
  const isShort = fitsUnbounded({ whole: 0, scale: digits.scale + shift })
  return isShort || digits.whole + digits.scale <= QUOTIENT_DIGITS
    ? multiply(a, castAs(tenTo(-shift), decimal(1, shift, true)))
    : quotient(a, b)
}

/** Writes the text of the digits that a float guarantees. */
export function printed(float: string, significant = 15): string {
  return `printf('%.${significant}g', ${float})`
}

/** Converts a float as PostgreSQL does, by way of the digits that its type guarantees. */
export function fromFloat(value: Value): Value {
  if (value.type.name === 'float4') return castAs(printed(floatSql(value), 6), NUMERIC)
  return { ...castAs(printed(value.sql), NUMERIC), float: value.sql }
}

/** Rounds a float to its 15 digits, unless that would change it by more than `ERROR_MAX`. */
export function withoutError(float: string): string {
  return fill(`if(abs($1) < 1e12, CAST(${printed('$1')} AS DOUBLE), $1)`, float)
}

/** Returns the least or the greatest float that counts as equal to this one. */
export function outermost(side: 'least' | 'greatest', float: string): string {
  return fill(`($1 ${side === 'least' ? '-' : '+'} least(abs($1) * ${ERROR}, ${ERROR_MAX}))`, float)
}

/** Rounds the 15 digits of a float: 2.01 / 2 is a little below 1.005, and must become 1.01. */
function roundApproximate(how: string, value: Value, places: number): Value {
  if (how === 'round' && value.roundedTo !== undefined) return value.roundedTo(places)
  const type = { ...wide(Math.max(places, 0)), hasOtherText: false }
  const units = `$1 * 1e${places}`
  const outward = `${units} * ${ABOVE_ONE}`
  const integer =
    {
      round: value.float ? outward : `${outward} + ${ERROR_ABSORBER} - ${ERROR_ABSORBER}`,
      trunc: `trunc(${outward})`,
      floor: `floor(${outermost('greatest', '$1')})`,
    }[how] ?? `ceil(${outermost('least', '$1')})`
  const short = castAs(`CAST(${integer} AS DECIMAL(18,0)) * ${tenTo(-places)}`, type)
  // Where the wanted digits reach the 15th, a quotient keeps all that its float has.
  const digits = (float: string): string =>
    value.float === undefined && places <= MONEY_PLACES_MAX
      ? `if(abs(${units}) < 1e14, ${printed(float)}, CAST(${float} AS VARCHAR))`
      : printed(float)
  const cut = `${how}(CAST(${digits(units)} AS DOUBLE)) / 1e${places}`
  const long = castAs(digits(how === 'round' && places >= 0 ? '$1' : cut), type)
  const isShort = `abs($1) < 1e${ARITHMETIC_DIGITS_MAX - Math.max(places, 0)}`
  const template = `CASE WHEN ${isShort} THEN ${short.sql} ELSE ${long.sql} END`
  return { sql: fill(places > ARITHMETIC_DIGITS_MAX ? long.sql : template, floatSql(value)), type }
}

/** Returns a value that DuckDB's cast rounds to this many places as PostgreSQL would. */
export function roundable(value: Value, places: number): Value {
  if (!isApproximate(value.type)) return value.exactTo?.(places + 1) ?? value
  const isSpelled = /^-?[\d.]+$/.test(value.constant?.text ?? '')
  return isSpelled
    ? { sql: `'${value.constant?.text}'`, type: TEXT }
    : roundApproximate('round', value, places)
}

/** Rounds to a constant number of decimal places. `ceil` and `floor` take 0. */
export function round(how: string, value: Value, places: number): Value {
  const { sql, type } = value.exactTo?.(Math.max(places + 1, 0)) ?? value
  const call = (operand: string): string => `${how}(${operand}${places === 0 ? '' : `, ${places}`})`
  const { digits } = type
  if (digits === undefined) return roundApproximate(how, value, places)
  const { scale } = wide(Math.max(places, 0)).digits as Digits
  const roomy = sqlAs({ sql, type }, decimal(digits.whole + 1, digits.scale))
  return castAs(places >= digits.scale ? sql : call(roomy), decimal(digits.whole + 1, scale))
}
