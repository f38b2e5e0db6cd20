/** Compares values, rows, and a value with the items of a list. */
import { sqlString } from '../../../sql/quoting.ts'
import { apply } from './apply.ts'
import { commonType, convert, expectSortable, unify } from './casts.ts'
import { flatItems, untypedText } from './constants.ts'
import { type Context, NotPostgres } from './context.ts'
import { jsonKey } from './functions/json.ts'
import { fitted, isPadded } from './lengths.ts'
import { digitsOf, floatSql, outermost, withoutError, widest } from './numerics.ts'
import { bound, fill, isVolatile, listSql } from './sql-text.ts'
import {
  arrayOf,
  BOOL,
  castAs,
  isApproximate,
  DECIMAL_DIGITS_MAX,
  FLOAT8,
  isArray,
  isInteger,
  isJson,
  itemOf,
  NULL,
  TEXT,
  type Value,
} from './types.ts'

const COMPARISON = /^(?:[<>]=?|=|<>|IS (?:NOT )?DISTINCT FROM)$/
const ORDERING = /^[<>]=?$/

export function condition(sql: string): Value {
  return { sql: `(${sql})`, type: BOOL }
}

/** Applies any operator with two operands. */
export function operate(operator: string, a: Value, b: Value, context: Context): Value {
  if (!COMPARISON.test(operator)) return apply(operator, [a, b], context)
  if (isRow(a) && isRow(b)) return compareRows(operator, a.items, b.items, context)
  const [left, right] = comparable(operator, [a, b], context)
  return condition(`${left?.sql} ${operator} ${right?.sql}`)
}

/** Whether a value is written as `(a, b)`. Other rows count NULLs as equal, as DuckDB's do. */
export function isRow(value: Value): value is Value & { readonly items: readonly Value[] } {
  return value.type.declared === 'row' && value.items !== undefined
}

/** Returns expressions that DuckDB compares as PostgreSQL compares these values. */
export function comparable(operator: string, values: readonly Value[], context: Context): Value[] {
  const types = values.map(({ type }) => type)
  if (types.every((type) => isInteger(type) || (type.name === 'numeric' && type.engine)))
    return [...values]
  const common = commonType(types)
  const all = (type = common): Value[] => values.map((each) => convert(each, type, context))
  const isOrdering = ORDERING.test(operator)
  if (common.name === 'enum') return asLabels(values, isOrdering, context)
  if (common.name === 'numeric')
    return asNumbers(
      operator,
      values.map((each) => (isInteger(each.type) ? each : convert(each, common, context))),
      context,
    )
  if (isJson(common) && !isOrdering) return all({ name: 'jsonb' }).map(jsonKey)
  if (isOrdering || common.name === 'record' || isJson(itemOf(common)))
    for (const value of values) expectSortable(value, context, isOrdering ? 'sorts' : 'groups')
  if (values.some(isPadded)) return asUnpadded(values, isOrdering, context)
  const isMixed = types.some(({ name }) => name !== 'unknown' && name !== 'float4')
  if (common.name === 'float4' && isMixed && values.length === 2) return all(FLOAT8)
  return unify(values, context)
}

/** PostgreSQL ignores the last spaces when it compares a `char(n)`, but not those of a `text`. */
function asUnpadded(values: readonly Value[], isOrdering: boolean, context: Context): Value[] {
  // A parameter is a text only because the port has described it so.
  const isConstant = ({ type, constant }: Value): boolean =>
    constant !== undefined && type.declared !== 'text' && /^(?:unknown|text)$/.test(type.name)
  const isChar = values.every((each) => isConstant(each) || each.type.declared?.endsWith('char'))
  const length = values.find(isPadded)?.type.checkedLength
  const fits = (each: Value): boolean =>
    isConstant(each) || (isPadded(each) && each.type.checkedLength === length)
  // A bare column can use its index.
  if (length !== undefined && !isOrdering && values.every(fits))
    return values.map((each) =>
      isConstant(each) ? fitted(convert(each, TEXT, context), 'bpchar', length) : each,
    )
  return values.map((each) => {
    const text = convert(each, TEXT, context)
    return isChar && !isPadded(each) ? { sql: `rtrim(${text.sql}, ' ')`, type: TEXT } : text
  })
}

/** DuckDB compares an enum with a text by the alphabet. */
export function asLabels(values: readonly Value[], isOrdering: boolean, context: Context): Value[] {
  const typed = values.find(({ type }) => type.name === 'enum') as Value
  return values.map((value) => {
    if (value.type.name !== 'unknown') return value
    const { engine = '' } = typed.type
    const isLabel =
      !value.constant ||
      !engine.startsWith('ENUM(') ||
      engine.includes(sqlString(value.constant.text))
    if (isOrdering && !isLabel) throw new NotPostgres('a text that is no label')
    const text = convert(value, TEXT, context)
    const isStray = !isLabel && !context.isStored
    // The cast fails for a text that is no label, where DuckDB would only find it unequal.
    const isCast = isOrdering || (isStray && typed.type.refusesOtherLabels === true)
    if (isStray && !isCast)
      context.warns({
        message:
          'a text that is no label of the enum equals no value, and PostgreSQL would refuse it',
        hint: 'Check the spelling of the label, or cast the column to text.',
      })
    return isCast ? { sql: `cast_to_type(${text.sql}, ${typed.sql})`, type: typed.type } : text
  })
}

/** Compares by 15 significant digits, so that 2.01 / 3 is 0.67, and not less. */
function asApproximate(operator: string, values: readonly Value[]): Value[] {
  const floats = values.map(floatSql)
  if (!ORDERING.test(operator))
    return floats.map((sql) => ({ sql: withoutError(sql), type: FLOAT8 }))
  // Moving one side past the error is far cheaper than printing both.
  const [left = '', right = ''] = floats
  const raisesLeft = operator === '<' || operator === '>='
  const moved =
    left.length < right.length
      ? [outermost(raisesLeft ? 'greatest' : 'least', left), right]
      : [left, outermost(raisesLeft ? 'least' : 'greatest', right)]
  return moved.map((sql) => ({ sql, type: FLOAT8 }))
}

function asNumbers(operator: string, values: readonly Value[], context: Context): Value[] {
  // An integer of 128 bits has one digit more than any DECIMAL.
  const huge = values.find(({ type }) => type.engine !== undefined)?.type
  const isWhole = ({ type, constant }: Value): boolean =>
    type === huge || /^\d{1,39}$/.test(constant?.text ?? '')
  if (huge?.name === 'numeric' && values.every(isWhole))
    return values.map(({ sql, constant }) =>
      castAs(constant?.text ? sqlString(constant.text) : sql, huge),
    )
  if (values.some(({ type }) => isApproximate(type))) return asApproximate(operator, values)
  // One number with unknown digits can be compared exactly with any others.
  const endless = values.filter((value) => value.exactTo !== undefined)
  const scale = values.reduce(
    (most, value) => Math.max(most, value.exactTo ? 0 : (digitsOf(value.type)?.scale ?? 0)),
    0,
  )
  const exact = values.map((value) =>
    endless.length === 1 ? (value.exactTo?.(scale) ?? value) : value,
  )
  // DuckDB finds the common type by itself, as long as that has room for all digits.
  const { digits } = widest(exact.map(({ type }) => type))
  return digits !== undefined && Math.max(digits.whole, 10) + digits.scale < DECIMAL_DIGITS_MAX
    ? exact
    : unify(exact, context)
}

/** Compares field by field, because DuckDB counts the NULLs in rows as equal. */
function compareRows(
  operator: string,
  left: readonly Value[],
  right: readonly Value[],
  context: Context,
): Value {
  if (left.length !== right.length) throw new NotPostgres('rows of different lengths')
  const pairs = (how: string): string[] =>
    left.map((each, at) => operate(how, each, right[at] as Value, context).sql)
  if (!ORDERING.test(operator))
    return condition(pairs(operator).join(/^=|NOT/.test(operator) ? ' AND ' : ' OR '))
  const equal = pairs('=')
  return condition(
    pairs(operator).reduceRight(
      (rest, own, at) => `CASE WHEN ${equal[at]} THEN ${rest} ELSE ${own} END`,
    ),
  )
}

/** Writes `value IN (items)`. */
export function isAmong(value: Value, items: readonly Value[], context: Context): Value {
  if (!isRow(value) && isVolatile(value.sql))
    return condition(
      bound([value.sql], (sql) => isAmong({ sql, type: value.type }, items, context).sql),
    )
  const isConstant = items.every(({ constant }) => constant !== undefined)
  const isAlike = items.every(({ type }) => type.name === value.type.name)
  const isMixed =
    value.type.name === 'unknown' && items.some(({ type }) => type.name !== items[0]?.type.name)
  if (isMixed || value.type.name === 'record' || !(isConstant || isAlike))
    return condition(items.map((item) => operate('=', value, item, context).sql).join(' OR '))
  const [left, ...list] = comparable('=', [value, ...items], context)
  return condition(`${left?.sql} IN (${listSql(list)})`)
}

const CONTAINS = `CASE WHEN len($2) = 0 THEN false WHEN list_contains($2, $1) THEN true
  WHEN $1 IS NOT NULL AND list_count($2) = len($2) THEN false END`

/** Writes `value operator ANY (array)`, or ALL. */
export function quantify(
  operator: string,
  isAny: boolean,
  [value, given]: readonly [Value, Value],
  context: Context,
): Value {
  const isMembership = operator === (isAny ? '=' : '<>')
  const negated = ({ sql }: Value): Value => condition(isAny ? sql : `NOT ${sql}`)
  const items = itemsOf(given)
  if (items.length > 0 && isMembership && value.type.name !== 'float4')
    return negated(isAmong(value, items, context))
  const isUntyped = given.type.name === 'unknown' || value.type.name === 'enum'
  const array = isUntyped ? convert(given, arrayOf(commonType([value.type])), context) : given
  if (!isArray(array.type)) throw new NotPostgres('ANY of no array')
  const declared = isUntyped && isPadded(value) ? 'bpchar' : array.type.declared
  const item = { sql: 'item_', type: { ...itemOf(array.type), declared } }
  const left = value.type.name === 'unknown' ? convert(value, item.type, context) : value
  if (isMembership) {
    const [sought, each] = comparable('=', [left, item], context) as [Value, Value]
    if (each.sql === item.sql) return negated(condition(fill(CONTAINS, sought.sql, array.sql)))
  }
  const results = bound([left.sql, array.sql], (sql, list) => {
    const result = operate(operator, { sql, type: left.type }, item, context)
    return `list_transform(${list}, lambda item_: ${result.sql})`
  })
  return negated(condition(fill(CONTAINS, String(isAny), results)))
}

/** Returns the items of an array that the statement spells out; otherwise none. */
function itemsOf({ items, constant, parameter, type }: Value): readonly Value[] {
  if (type.name !== 'unknown' || parameter !== undefined || constant?.text.startsWith('{') !== true)
    return items ?? []
  return flatItems(constant.text).map((text) => (text === null ? NULL : untypedText(text)))
}
