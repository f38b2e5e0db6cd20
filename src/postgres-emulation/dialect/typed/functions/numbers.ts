/** Arithmetic and mathematical functions. */
import { convert } from '../casts.ts'
import { add, divide, floatSql, multiply, remainder, round } from '../numerics.ts'
import { fill, listSql, once, refusalSql } from '../sql-text.ts'
import { castAs, decimal, INT8, NUMERIC, type Value } from '../types.ts'
import { type Call, constantIn, type Rules, SAME } from './rule.ts'

/** DuckDB would compute in the type of the column, if the constant beside it fits that type. */
function inResultType({ name, args, result, context }: Call): string {
  const [a, b] = args.map((each) => convert(each, result, context).sql)
  if (name === '#') return `xor(${a}, ${b})`
  // A view is also read by clients for which `/` keeps the fraction.
  const operator = { '/': result.name.startsWith('int') ? '//' : '/', mod: '%' }[name] ?? name
  return `(${a} ${operator} ${b})`
}

function inFloats({ name, args }: Call): Value {
  return {
    sql: `${name === '^' ? 'power' : name}(${args.map(floatSql).join(', ')})`,
    type: NUMERIC,
  }
}

/** Applies a function that keeps the type of a number, and commutes with rounding it. */
function withSign(template: string, { sql, type, exactTo: exact }: Value): Value {
  const signed = { sql: fill(template, sql), type }
  return exact ? { ...signed, exactTo: (scale) => withSign(template, exact(scale)) } : signed
}

const BITS: Readonly<Record<string, number>> = { int2: 16, int4: 32, int8: 64 }

function shift({ name, args: [value, count], result }: Call): string {
  const refusal = refusalSql('a shift beyond the width of its type')
  const template = `CASE WHEN $2 < 0 OR $2 >= ${BITS[result.name]} THEN ${refusal} ELSE $1 ${name} ${castAs('$2', result).sql} END`
  return fill(template, value.sql, count.sql)
}

/** Divides two numbers of one sign and drops the fraction, even one too close to 1 for a float. */
function wholeQuotient(a: Value, b: Value): string {
  const rest = remainder(a, b)
  if (rest.type.digits === undefined) return round('floor', divide(a, b), 0).sql
  return `round(${floatSql(add(a, '-', rest))} / ${floatSql(b)})`
}

function widthBucket({ args, context }: Call): string {
  const refusal = refusalSql('width_bucket with equal bounds, or without buckets,')
  return once(
    args.map(({ sql }) => sql),
    (...names) => {
      const [value, low, high, count] = args.map(({ type }, at) => ({ sql: names[at], type })) as [
        Value,
        Value,
        Value,
        Value,
      ]
      const scaled = multiply(add(value, '-', low), convert(count, NUMERIC, context))
      const width = add(high, '-', low)
      // PostgreSQL adds the 1 to the float, which can round it up.
      const bucket =
        value.type.name === 'numeric'
          ? `${wholeQuotient(scaled, width)} + 1`
          : `floor(${divide(scaled, width).sql} + 1)`
      const ends = `WHEN $1 IS NULL OR $2 IS NULL OR $3 IS NULL OR $4 IS NULL THEN NULL
      WHEN $2 = $3 OR $4 < 1 THEN ${refusal}
      WHEN if($2 < $3, $1 < $2, $1 > $2) THEN 0 WHEN if($2 < $3, $1 >= $3, $1 <= $3) THEN $4 + 1`
      return `CASE ${fill(ends, ...names)} ELSE ${bucket} END`
    },
  )
}

export const NUMBER_RULES: Rules = {
  '+ - * / % & | # mod (int.,int.|float.,float.)': inResultType,
  '+ - (numeric,numeric)': ({ name, args: [a, b] }) => add(a, name as '+' | '-', b),
  '* (numeric,numeric)': ({ args: [a, b] }) => multiply(a, b),
  '/ (numeric,numeric)': ({ args: [a, b] }) => divide(a, b),
  '% mod (numeric,numeric)': ({ args: [a, b], context }) => {
    const result = remainder(a, b)
    if ((result.type.digits ?? result.fraction) === undefined)
      context.differs('DuckDB computes the remainder of this numeric in floats', 'Round it first.')
    return result
  },
  '+ (int.|float.|numeric)': ({ args: [value] }) => value,
  '- (numeric)': ({ args: [value] }) => withSign('(- $1)', value),
  '@ abs (numeric)': ({ args: [value] }) => withSign('abs($1)', value),
  '- ~ abs (int.|float.)': SAME,
  '@': 'abs($1)',
  '<< >> (int.,int4)': shift,
  '^ (float8,float8)': 'power($1, $2)',
  '|/': 'sqrt($1)',
  '||/': 'cbrt($1)',
  '^ pow power sqrt exp ln log log10 (numeric.*)': inFloats,
  'pow power sqrt cbrt exp ln log log10 degrees radians pi random': SAME,
  'sin cos tan cot asin acos atan atan2 sinh cosh tanh asinh acosh atanh': SAME,
  'ceil ceiling floor trunc (float8)': SAME,
  'round (float8)': 'CASE WHEN abs($1 - trunc($1)) = 0.5 THEN round($1 / 2) * 2 ELSE round($1) END',
  'ceil ceiling floor round trunc (numeric.*)': (call) => {
    const [value, places] = call.args
    const count = call.args.length > 1 ? constantIn(call, places, '0') : '0'
    return count === null ? null : round(call.name, value, Number(count))
  },
  'sign (float8)': 'CAST(sign($1) AS DOUBLE)',
  'sign (numeric)': ({ args: [value] }) =>
    castAs(`sign(${(value.exactTo?.(0) ?? value).sql})`, decimal(1, 0)),
  'width_bucket (.*,int4)': widthBucket,
  'gcd lcm (int.*)': SAME,
  factorial: ({ args: [value] }) =>
    castAs(`factorial(CAST(${value.sql} AS INTEGER))`, decimal(38, 0)),
  'to_hex (int4)': 'lower(to_hex(CAST($1 AS BIGINT) & 4294967295))',
  'to_hex (int8)': 'lower(to_hex($1))',
  'generate_series (int.*)': ({ args }) => `generate_series(${listSql(args)})`,
  'generate_series (numeric.*)': ({ args }) => {
    if (args.some(({ type }) => type.digits?.scale !== 0)) return null
    const bounds = args.map(({ sql }) => castAs(sql, INT8))
    return { sql: `generate_series(${listSql(bounds)})`, type: decimal(18, 0) }
  },
  '& | ~ bit_count bit_length length octet_length get_bit set_bit (bit.*)': SAME,
}
