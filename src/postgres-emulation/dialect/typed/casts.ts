/** Converts values between types: for an operator, by a cast, and into a column. */
import { UNBOUNDED_NUMERIC } from '../../encoding/literals.ts'
import { checkForeign, checkWhole, readAs, untypedText } from './constants.ts'
import { type Context, type Difference, NotPostgres } from './context.ts'
import { checked, fitted, unpadded } from './lengths.ts'
import { fromFloat, roundable, typeOfNumber, widest } from './numerics.ts'
import { fill, hasParameter, listSql, refusalSql } from './sql-text.ts'
import { eachItem, fromText, textOf } from './text-forms.ts'
import {
  arrayOf,
  castAs,
  commonAsciiCase,
  computable,
  convertsImplicitly,
  engineTypeOf,
  hasNanoseconds,
  isArray,
  isFloat,
  isInteger,
  isJson,
  isNestedList,
  isOffered,
  itemOf,
  NUMERIC,
  type SqlType,
  TEXT,
  UNBOUNDED,
  type Value,
} from './types.ts'

/** PostgreSQL's casts, as `from>to`, that DuckDB's own cast makes alike. */
const ALIKE =
  /^(?:(?:int\d|float\d)>(?:int\d|float\d)|int4>bool|bool>int4|(?:date|timestamp\w*)>(?:date|timestamp\w*)|(?:timestamp|timetz)>time|jsonb>json)$/
/** PostgreSQL's other casts between the types that we offer, for which there is no rule below. */
const OTHERWISE =
  /^(?:int[48]>bit|bit>int[48]|(?:time|timestamptz)>timetz|interval>time|.*foreign.*)$/

/** Whether a value of this type stands for a DuckDB type that counts or overflows otherwise. */
function isStandIn(type: SqlType): boolean {
  return type.engine?.endsWith('HUGEINT') === false && /^_?(?:int\d|numeric)$/.test(type.name)
}

/** Converts a value to the type that has this name. It ignores the size of `to`. */
export function convert(given: Value, to: SqlType, context: Context): Value {
  const value = to.declared === 'bpchar' ? given : unpadded(given)
  const { sql, type: from } = value
  if (from.name === 'unknown') return readAs(value, to, context)
  if (from.name === to.name)
    return isStandIn(from) ? castAs(sql, { ...from, engine: undefined }) : value
  if (from.name === 'native' || to.name === 'native') throw new NotPostgres(sql)
  const type = isOffered(itemOf(to).name) ? { name: to.name } : to
  if (isArray(from) && isArray(to))
    return mapItems(value, (item) => convert(item, itemOf(to), context))
  if (to.name === 'text') return from.name === 'bool' ? castAs(sql, TEXT) : textOf(value, context)
  if (from.name === 'text' || `${from.name}>${to.name}` === 'json>jsonb') {
    if (value.constant && !hasParameter(sql))
      return readAs(untypedText(value.constant.text), to, context)
    if (to.name !== 'foreign' || value.constant === undefined) return fromText(value, type, context)
    if (value.constant !== null) checkForeign(value.constant.text, to, context)
    return castAs(sql, type)
  }
  return convertScalar(computable(value), type, context)
}

function convertScalar(value: Value, to: SqlType, context: Context): Value {
  const { sql, type: from, constant } = value
  const cast = `${from.name}>${to.name}`
  if (ALIKE.test(cast)) return castAs(sql, { ...to, hasOtherText: from.hasOtherText })
  if (isInteger(from) && to.name === 'numeric') {
    const isSpelled = !hasParameter(sql) && sql === constant?.text
    const type = isSpelled ? typeOfNumber(sql) : widest([from])
    return { ...castAs(sql, type), constant }
  }
  if (isFloat(from) && to.name === 'numeric') return fromFloat(value)
  if (from.name === 'numeric' && isInteger(to)) return castAs(roundable(value, 0).sql, to)
  if (from.name === 'numeric' && isFloat(to)) {
    // DuckDB divides two floats for this cast, which rounds twice if they have many digits.
    const { whole = 0, scale = 0 } = from.digits ?? {}
    const isDirect =
      to.name === 'float8'
        ? whole + scale <= 15 || (constant === undefined && scale <= 6)
        : whole + scale <= 7
    return { ...castAs(isDirect ? sql : castAs(sql, TEXT).sql, to), constant }
  }
  if (isJson(from) && /^(?:bool|int\d|float\d|numeric)$/.test(to.name)) {
    const text = { sql: `nullif(trim(CAST(${sql} AS VARCHAR), '" '), 'null')`, type: TEXT }
    return convert(fromText(text, isInteger(to) ? NUMERIC : to, context), to, context)
  }
  if (cast === 'timestamptz>time') return castAs(`CAST(${sql} AS TIMESTAMP)`, to)
  if (cast === 'time>interval') return { sql: `to_microseconds(epoch_us(${sql}))`, type: to }
  if (!OTHERWISE.test(cast)) throw new NotPostgres(cast)
  const [source, target] = [from, to].map(({ declared, name }) => declared ?? name)
  context.differs(`DuckDB casts ${source} to ${target} by its own rules`)
  return castAs(sql, to)
}

function mapItems(array: Value, change: (item: Value) => Value): Value {
  const sample = change({ sql: 'item_', type: itemOf(array.type) })
  const type = arrayOf(sample.type)
  const items = array.items?.map((item) => ({ ...change(item), name: item.name }))
  if (items !== undefined) return { ...castAs(`[${listSql(items)}]`, type), items }
  if (sample.sql === castAs('item_', sample.type).sql) return castAs(array.sql, type)
  return { sql: eachItem(array, () => sample), type }
}

/** Converts a value as `CAST` does, which cuts and rounds it to the size of the type. */
export function cast(value: Value, to: SqlType, context: Context): Value {
  const converted = convert(value, to, context)
  const hasOtherUnit =
    to.name.startsWith('timestamp') &&
    to.engine === undefined &&
    converted.type.engine !== undefined
  if (to.digits === undefined && to.size === undefined)
    return hasOtherUnit ? castAs(converted.sql, to) : converted
  if (isArray(to)) return mapItems(converted, (item) => cast(item, itemOf(to), context))
  const { sql, constant } = converted
  const { name, digits, size = 0, declared } = to
  if (digits !== undefined) {
    const exact = roundable(converted, digits.scale)
    return engineTypeOf(exact.type) === engineTypeOf(to)
      ? { ...exact, type: to }
      : castAs(exact.sql, to)
  }
  if (name === 'text') {
    return {
      sql: declared === 'bpchar' ? `rpad(${sql}, ${size}, ' ')` : `left(${sql}, ${size})`,
      type: { name, declared, hasAsciiCase: value.type.hasAsciiCase },
    }
  }
  if (name.startsWith('timestamp')) return roundTime(computable(converted), size)
  if (/^(?:time|interval)$/.test(name) && size >= 0) return roundSeconds(converted, size)
  const bits = { int4: 32, int8: 64 }[value.type.name] ?? constant?.text.replace(/^b/, '').length
  if (name === 'bit' && bits !== size)
    context.differs('DuckDB ignores the size of the type bit', 'Leave it out.')
  if (name !== 'bit' && size < 6)
    context.differs(`DuckDB ignores the size or the fields of the type ${name}`, 'Leave them out.')
  return converted
}

function roundSeconds({ sql, type }: Value, precision: number): Value {
  if (precision >= 6) return { sql, type }
  const micros = "CAST(date_part('microsecond', $1) AS DECIMAL(10,0))"
  const sum = `($1 + to_microseconds(CAST(round(${micros}, ${precision - 6}) - ${micros} AS BIGINT)))`
  const isLast = `epoch_us($1) >= ${86_400_000_000 - 10 ** (6 - precision) / 2}`
  const template = type.name === 'time' ? `if(${isLast}, TIME '24:00:00', ${sum})` : sum
  return { sql: fill(template, sql), type: { name: type.name } }
}

/** Rounds half away from the year 2000, from which PostgreSQL counts. */
function roundTime({ sql, type, constant }: Value, precision: number): Value {
  const isSpelled = Boolean(constant) && !hasParameter(sql)
  const places = isSpelled
    ? (/:\d\d\.(\d+)/.exec(sql)?.[1]?.replace(/(?<!0)0+$/, '').length ?? 0)
    : 6
  if (precision >= Math.min(places, 6)) return { sql, type }
  const since2000 = 'CAST(epoch_us($1) - 946684800000000 AS DECIMAL(20,0))'
  const rounded = `CAST(round(${since2000}, ${precision - 6}) AS BIGINT) + 946684800000000`
  const template = `CASE WHEN isfinite($1) THEN make_${type.name}(${rounded}) ELSE $1 END`
  return { sql: fill(template, sql), type: { name: type.name } }
}

const TIME_PRECISIONS: Readonly<Record<string, number>> = { TIMESTAMP_S: 0, TIMESTAMP_MS: 3 }

/** Converts a value for a column. Its checks refuse a text that is too long. */
export function assign(value: Value, column: SqlType, context: Context): Value {
  const { name, engine = '', digits } = column
  if (name === 'native' && value.type.name !== 'unknown') return value
  if (value.type.name === 'unknown' && value.constant) {
    if (/^(?:U?HUGEINT|UBIGINT|BIGNUM)$/.test(engine)) checkWhole(value.constant.text)
    // DuckDB reads the text for a type of its own, and the other values are still translated.
    if (name === 'native' && !(isNestedList(column) && value.constant.text.startsWith('{')))
      return convert(value, TEXT, context)
  }
  // DuckDB finds the labels of an enum by itself.
  if (name.endsWith('enum') && value.type.name === 'unknown')
    return convert(value, isArray(column) ? arrayOf(TEXT) : TEXT, context)
  const isForEngine =
    value.type.engine === engine || (engine.endsWith('_NS') && value.type.name === 'text')
  if (isForEngine && column.size === undefined) return value
  const { checkedLength: length, declared } = column
  if (name === 'text' && length !== undefined && !context.isStored) {
    const text = fitted(convert(value, column, context), declared, length)
    return column.lacksCheck === true ? checked(text, declared, length) : text
  }
  if (engineTypeOf(itemOf(column)) !== UNBOUNDED_NUMERIC || digits === undefined)
    return cast(
      value,
      {
        ...column,
        size:
          (/^time(?:stamp(?:tz)?)?$/.test(name) ? column.size : undefined) ??
          TIME_PRECISIONS[engine],
      },
      context,
    )
  const number = convert(value, column, context)
  if (isArray(column)) return mapItems(number, (item) => assign(item, itemOf(column), context))
  if (mayLosePlaces(number, digits.scale)) context.warns(ROUNDED)
  return castAs(roundable(number, digits.scale).sql, column)
}

/** Whether rounding to this scale may change the first 15 digits of a number. */
function mayLosePlaces({ type, constant, exactTo }: Value, scale: number): boolean {
  if (exactTo === undefined && (type.digits?.scale ?? Infinity) <= scale) return false
  if (constant === undefined) return true
  const number = Number(constant?.text ?? 0)
  return Number(number.toFixed(scale)).toPrecision(15) !== number.toPrecision(15)
}

const ROUNDED: Difference = {
  message: `a numeric without a precision is rounded to ${UNBOUNDED.digits?.scale} decimal places`,
  hint: 'Use numeric(precision, scale) or float8 for more.',
  isOnce: true,
}

/** Returns the type that PostgreSQL gives the branches of CASE or UNION. @throws NotPostgres */
export function commonType(types: readonly SqlType[]): SqlType {
  const known = types.filter(({ name }) => name !== 'unknown')
  return known.reduce((common, type) => {
    if (convertsImplicitly(type.name, common.name)) return common
    if (convertsImplicitly(common.name, type.name)) return type
    if (common.name === 'foreign' || type.name === 'foreign')
      return common.name === 'foreign' ? common : type
    // A list of labels arrives as a list of texts.
    if (`${common.name} ${type.name}`.replace('_text', '_enum') === '_enum _enum')
      return common.name === '_enum' ? common : type
    throw new NotPostgres(`${common.name} and ${type.name}`)
  }, known[0] ?? TEXT)
}

/** Nanoseconds cover only the years 1677 to 2262, and programs write `9999-12-31` for never. */
const BEYOND_NANOSECONDS = /^(?!1[7-9]|2[01])\d{4}-/

/** Converts values to their common type, which is then also one type for DuckDB. */
export function unify(values: readonly Value[], context: Context): Value[] {
  const common = commonType(values.map(({ type }) => type))
  const converted = values.map((value) => convert(value, common, context))
  const types = converted.filter(({ constant }) => constant !== null).map(({ type }) => type)
  const finest = types.find(hasNanoseconds)
  if (finest !== undefined) {
    const isFar = values.some(({ constant }) => BEYOND_NANOSECONDS.test(constant?.text ?? ''))
    return converted.map(({ sql }) => castAs(sql, isFar ? { name: finest.name } : finest))
  }
  const hasOtherText = types.some((type) => type.hasOtherText)
  const hasAsciiCase = commonAsciiCase(types)
  // The first text decides between `text` and `varchar`. A length holds only if all have it.
  const [size, ...others] = new Set(values.map(({ type }) => type.size ?? type.checkedLength))
  const ofText = itemOf(common).name === 'text' && {
    declared: common.declared,
    size: others.length === 0 ? size : undefined,
  }
  if (itemOf(common).name !== 'numeric')
    return converted.map((value) => ({
      ...value,
      type: { ...value.type, ...ofText, hasOtherText, hasAsciiCase, checkedLength: undefined },
    }))
  const item = widest(types.map(itemOf))
  const type = isArray(common) ? arrayOf(item) : item
  return converted.map((value) => {
    const isSame = engineTypeOf(value.type) === engineTypeOf(type)
    return { ...value, type, sql: isSame ? value.sql : castAs(value.sql, type).sql }
  })
}

/** Gives a value that still has the type `unknown` the type `text`. */
export function settle<Settled extends Value>(value: Settled, context: Context): Settled {
  return value.type.name === 'unknown' ? { ...value, ...readAs(value, TEXT, context) } : value
}

export type KeyUse = 'sorts' | 'groups'

/** Records a difference unless DuckDB sorts, or groups, this type as PostgreSQL does. */
export function expectSortable(
  { type, items }: Value,
  context: Context,
  use: KeyUse = 'sorts',
): void {
  const { name, declared } = itemOf(type)
  if (name === 'record') for (const item of items ?? []) expectSortable(item, context, use)
  // An address has only one text, and PostgreSQL does not group `json` at all.
  if (name === 'jsonb' || (use === 'sorts' && /^(?:foreign|json)$/.test(name)))
    context.differs(
      `DuckDB ${use} values of the type ${declared ?? name} by their text`,
      'Use ->> or a cast to get the type that you mean, or UNION ALL.',
    )
}

/** Converts a value that leaves the statement, to the client or into a new table. */
export function output(value: Value, context: Context): Value {
  const { sql, type, exactTo } = value
  if (itemOf(type).name === 'record' || (isNestedList(type) && /^(?:CAST\()*\[/.test(sql)))
    context.differs('DuckDB returns a row, and an array of arrays, as JSON', 'Use to_json().')
  if (exactTo !== undefined) {
    const scale = type.digits?.scale ?? 0
    const refusal = refusalSql(
      `a text with over ${scale} decimal places as a numeric without a scale`,
    )
    const isCut = `${exactTo(scale).sql} <> ${sql}`
    return output({ sql: `CASE WHEN ${isCut} THEN ${refusal} ELSE ${sql} END`, type }, context)
  }
  const { name, digits, hasOtherText } = value.type
  // A result of this type is sent without the zeros at its end.
  const isPadded =
    name === 'numeric' && hasOtherText === true && digits?.scale === UNBOUNDED.digits?.scale
  return isPadded ? castAs(value.sql, UNBOUNDED) : settle(value, context)
}
