/** Converts values between types: for an operator, by a cast, and into a column. */
import { UNBOUNDED_NUMERIC } from '../../encoding/literals.ts'
import { readAs, untypedText } from './constants.ts'
import { type Context, NotPostgres } from './context.ts'
import { digitsOf, exactTo, expectExact, fromFloat, typeOfNumber, widest } from './numerics.ts'
import { fill, hasParameter, listSql, refusalSql } from './sql-text.ts'
import { eachItem, fromText, textOf } from './text-forms.ts'
import {
  arrayOf,
  castAs,
  convertsImplicitly,
  engineTypeOf,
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
export function convert(value: Value, to: SqlType, context: Context): Value {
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
    if (typeof value.constant === 'string' && !hasParameter(sql))
      return readAs(untypedText(value.constant), to, context)
    return fromText(value, type, context)
  }
  return convertScalar(value, type, context)
}

function convertScalar(value: Value, to: SqlType, context: Context): Value {
  const { sql, type: from, constant } = value
  const cast = `${from.name}>${to.name}`
  if (ALIKE.test(cast)) return castAs(sql, { ...to, hasOtherText: from.hasOtherText })
  if (isInteger(from) && to.name === 'numeric') {
    const type = sql === constant ? typeOfNumber(constant) : widest([from])
    return { ...castAs(sql, type), constant }
  }
  if (isFloat(from) && to.name === 'numeric') return fromFloat(value)
  if (from.name === 'numeric' && isInteger(to)) return castAs(exactTo(value, 1, context).sql, to)
  if (from.name === 'numeric' && isFloat(to)) {
    // DuckDB divides two floats for this cast, which rounds twice if they have many digits.
    const { whole = 0, scale = 0 } = from.digits ?? {}
    const isShort = whole + scale <= (to.name === 'float8' ? 15 : 7)
    return { ...castAs(isShort ? sql : castAs(sql, TEXT).sql, to), constant }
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
    to.name === 'timestamp' && to.engine === undefined && converted.type.engine !== undefined
  if (to.digits === undefined && to.size === undefined)
    return hasOtherUnit ? castAs(converted.sql, to) : converted
  if (isArray(to)) return mapItems(converted, (item) => cast(item, itemOf(to), context))
  const { sql, constant } = converted
  const { name, digits, size = 0, declared } = to
  if (digits !== undefined) {
    const exact = exactTo(converted, digits.scale + 1, context)
    return engineTypeOf(exact.type) === engineTypeOf(to)
      ? { ...exact, type: to }
      : castAs(exact.sql, to)
  }
  if (name === 'text') {
    const last = Array.from(constant ?? '')[size - 1] ?? ' '
    if (declared === 'bpchar' && constant !== null && last === ' ')
      context.differs('DuckDB does not pad a char(n) with spaces', 'Cast it to varchar(n).')
    return { sql: `left(${sql}, ${size})`, type: { name, declared } }
  }
  if (name.startsWith('timestamp')) return roundTime(converted, size)
  if (name === 'bit' ? constant?.replace(/^b/, '').length !== size : size < 6)
    context.differs(`DuckDB ignores the size or the fields of the type ${name}`, 'Leave them out.')
  return converted
}

/** Rounds half away from the year 2000, from which PostgreSQL counts. */
function roundTime({ sql, type }: Value, precision: number): Value {
  if (precision >= 6) return { sql, type }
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
  // DuckDB finds the labels of an enum by itself.
  if (name.endsWith('enum') && value.type.name === 'unknown')
    return convert(value, isArray(column) ? arrayOf(TEXT) : TEXT, context)
  const isForEngine =
    value.type.engine === engine || (engine.endsWith('_NS') && value.type.name === 'text')
  if (isForEngine && column.size === undefined) return value
  if (engineTypeOf(itemOf(column)) !== UNBOUNDED_NUMERIC || digits === undefined)
    return cast(
      value,
      {
        ...column,
        size: (name.startsWith('timestamp') ? column.size : undefined) ?? TIME_PRECISIONS[engine],
      },
      context,
    )
  const number = convert(value, column, context)
  if (isArray(column)) return mapItems(number, (item) => assign(item, itemOf(column), context))
  const { sql, type } = exactTo(number, digits.scale, context)
  if ((digitsOf(type)?.scale ?? 0) <= digits.scale) return castAs(sql, column)
  const refusal = refusalSql(
    `a numeric without a precision with over ${digits.scale} decimal places`,
  )
  const template = `CASE WHEN $1 <> round($1, ${digits.scale}) THEN ${refusal} ELSE $1 END`
  return castAs(fill(template, sql), column)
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

/** Converts values to their common type, which is then also one type for DuckDB. */
export function unify(values: readonly Value[], context: Context): Value[] {
  const common = commonType(values.map(({ type }) => type))
  const converted = values.map((value) => convert(value, common, context))
  const types = converted.filter(({ constant }) => constant !== null).map(({ type }) => type)
  const hasOtherText = types.some((type) => type.hasOtherText)
  if (itemOf(common).name !== 'numeric')
    return converted.map((value) => ({ ...value, type: { ...value.type, hasOtherText } }))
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

/** Records a difference unless DuckDB sorts and groups this type as PostgreSQL does. */
export function expectSortable({ type, items }: Value, context: Context): void {
  const { name, declared } = itemOf(type)
  if (name === 'record') for (const item of items ?? []) expectSortable(item, context)
  if (name === 'foreign' || name.startsWith('json'))
    context.differs(
      `DuckDB sorts and groups values of the type ${declared ?? name} by their text`,
      'Cast them to the type whose order you mean.',
    )
}

/** Converts a value that leaves the statement, to the client or into a new table. */
export function output(value: Value, context: Context): Value {
  expectExact(value, context)
  if (itemOf(value.type).name === 'record' || isNestedList(value.type))
    context.differs('DuckDB returns a row, and an array of arrays, as JSON', 'Use to_json().')
  const { name, digits, hasOtherText } = value.type
  // A result of this type is sent without the zeros at its end.
  const isPadded =
    name === 'numeric' && hasOtherText === true && digits?.scale === UNBOUNDED.digits?.scale
  return isPadded ? castAs(value.sql, UNBOUNDED) : settle(value, context)
}
