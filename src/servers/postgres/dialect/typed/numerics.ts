/**
 * `numeric` on DuckDB's DECIMAL, which has at most 38 digits and one scale for all rows. Sums and
 * products are exact, or fail. A quotient is a DOUBLE until it is rounded or compared.
 */
import { unsupported } from '../schema/draft.ts'
import type { Context } from './context.ts'
import { fill, hasParameter, refusalSql } from './sql-text.ts'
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
  type Value,
} from './types.ts'

/** PostgreSQL gives a quotient at least this many significant digits. */
const QUOTIENT_DIGITS = 16
/** DuckDB fails on a result beyond this width, unless an operand is wider. */
const NARROW_DIGITS_MAX = 18
/** A product with more decimal places would have too little room before them. */
const PRODUCT_SCALE_MAX = 26
const INTEGER_DIGITS: Readonly<Record<string, number>> = { int2: 5, int4: 10, int8: 19 }

export const APPROXIMATE = 'a numeric with endless or over 38 digits has only about 15 in DuckDB'

/** Records a difference if a number is only approximate. */
export function expectExact({ type }: Pick<Value, 'type'>, context: Context): void {
  if (isApproximate(type))
    context.differs(APPROXIMATE, 'Divide last and round the quotient, or cast it to float8.')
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
  return /^1(0*)(?:\.0*)?$/.exec(constant ?? '')?.[1]?.length ?? null
}

function approximate(a: Value, operator: string, b: Value): Value {
  return { sql: `(${sqlAs(a, FLOAT8)} ${operator} ${sqlAs(b, FLOAT8)})`, type: NUMERIC }
}

export function add(a: Value, operator: '+' | '-', b: Value): Value {
  const { digits } = widest([a.type, b.type])
  if (digits === undefined) return approximateSum(a, operator, b)
  const hasOtherText = a.type.hasOtherText === true || b.type.hasOtherText === true
  const type = decimal(digits.whole + 1, digits.scale, hasOtherText)
  return castAs(`${sqlAs(a, type)} ${operator} ${sqlAs(b, type)}`, type)
}

/** Adding an exact number moves a quotient and its neighbours alike. */
function approximateSum(a: Value, operator: '+' | '-', b: Value): Value {
  const [endless, { type }] = isApproximate(a.type) ? [a, b] : [b, a]
  const [{ exactTo }, { digits }] = [endless, type]
  if (exactTo === undefined || digits === undefined) return approximate(a, operator, b)
  const exact = (value: Value, scale: number): Value =>
    value === endless ? exactTo(Math.max(scale, digits.scale)) : value
  return {
    ...approximate(a, operator, b),
    exactTo: (scale) => add(exact(a, scale), operator, exact(b, scale)),
  }
}

export function remainder(a: Value, b: Value, context: Context): Value {
  const hasOtherText = a.type.hasOtherText === true || b.type.hasOtherText === true
  const type = { ...widest([a.type, b.type]), hasOtherText }
  expectExact({ type }, context)
  return castAs(`${sqlAs(a, type)} % ${sqlAs(b, type)}`, type)
}

export function multiply(a: Value, b: Value): Value {
  const [x, y] = [a.type.digits, b.type.digits]
  if (
    x === undefined ||
    y === undefined ||
    (x.scale + y.scale > PRODUCT_SCALE_MAX &&
      Math.min(x.scale, y.scale) > 2 &&
      !hasParameter(a.sql + b.sql))
  ) {
    const [{ exactTo }, factor] = x === undefined ? [a, b] : [b, a]
    const shift = exponentOf(factor)
    if (exactTo === undefined || shift === null) return approximate(a, '*', b)
    return { ...approximate(a, '*', b), exactTo: (to) => multiply(exactTo(to + shift), factor) }
  }
  const [whole, scale] = [x.whole + y.whole, x.scale + y.scale]
  checkScale(scale)
  const left = whole + scale > NARROW_DIGITS_MAX ? sqlAs(a, wide(x.scale)) : a.sql
  const hasOtherText = a.type.hasOtherText === true || b.type.hasOtherText === true
  return castAs(`${left} * ${b.sql}`, decimal(whole, scale, hasOtherText))
}

export function divide(a: Value, b: Value): Value {
  const [x, y] = [a.type.digits, b.type.digits]
  if (x === undefined || y === undefined) return approximate(a, '/', b)
  const shift = exponentOf(b)
  if (shift !== null && x.whole + x.scale <= QUOTIENT_DIGITS && !hasParameter(a.sql))
    return multiply(a, castAs(tenTo(-shift), decimal(1, shift, true)))
  const exactTo = (scale: number): Value => {
    const power = scale + y.scale - x.scale
    const integer = ({ sql }: Value, own: number, more: number): string =>
      `(CAST(${own === 0 ? sql : `replace(CAST(${sql} AS VARCHAR), '.', '')`} AS HUGEINT) * ${tenTo(Math.max(more, 0))})`
    const tooLong = `abs($1 // $2) >= ${tenTo(QUOTIENT_DIGITS - 1)}`
    const refusal = `WHEN ${tooLong} AND $1 % ($2 * ${tenTo(scale)}) <> 0 THEN ${refusalSql('a quotient with over 15 digits')}`
    const cut = '$1 // $2 * 10 + 5 * sign($1 % $2) * sign($2)'
    // PostgreSQL rounds a large quotient itself, to the scale of its operands.
    const template =
      Math.max(x.scale, y.scale) < scale + 2 ? `CASE ${refusal} ELSE ${cut} END` : cut
    const tenths = fill(template, integer(a, x.scale, power), integer(b, y.scale, -power))
    return castAs(`${castAs(tenths, wide(0)).sql} * ${tenTo(-scale - 1)}`, wide(scale + 1))
  }
  return { ...approximate(a, '/', b), exactTo }
}

/** Converts a float as PostgreSQL does, by way of the digits that its type guarantees. */
export function fromFloat({ sql, type }: Value): Value {
  const significant = type.name === 'float4' ? 6 : 15
  const printed = `printf('%.${significant}g', CAST($1 AS DOUBLE))`
  const exactTo = (scale: number): Value => {
    const target = wide(scale + significant + 1)
    const tiny = tenTo(-scale - 1)
    const template = `CASE WHEN abs($1) < ${tiny} THEN CAST(sign($1) * ${tiny} AS VARCHAR)
      WHEN abs($1) >= 1e${target.digits?.whole} THEN ${refusalSql('a numeric that is so large, or NaN,')}
      ELSE ${printed} END`
    return castAs(fill(template, sql), target)
  }
  return { ...castAs(fill(printed, sql), NUMERIC), exactTo }
}

/** Returns a number that is exact to this many decimal places, or records a difference. */
export function exactTo(value: Value, scale: number, context: Context): Value {
  const exact = value.exactTo?.(Math.max(scale, 0)) ?? value
  expectExact(exact, context)
  return exact
}

/** Rounds to a constant number of decimal places. `ceil` and `floor` take 0. */
export function round(how: string, value: Value, places: number, context: Context): Value {
  const { sql, type } = exactTo(value, how === 'round' ? places + 1 : places, context)
  const call = (operand: string): string => `${how}(${operand}${places === 0 ? '' : `, ${places}`})`
  const { digits } = type
  if (digits === undefined) return { sql: call(sql), type }
  const { scale } = wide(Math.max(places, 0)).digits as Digits
  const roomy = sqlAs({ sql, type }, decimal(digits.whole + 1, digits.scale))
  return castAs(places >= digits.scale ? sql : call(roomy), decimal(digits.whole + 1, scale))
}
