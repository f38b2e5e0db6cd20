/** Converts between values and PostgreSQL's texts for them, while the statement runs. */
import { FRACTION } from './constants.ts'
import { type Context, NotPostgres } from './context.ts'
import { floatSql, printed, wide } from './numerics.ts'
import { fill, refusalSql } from './sql-text.ts'
import {
  castAs,
  hasNanoseconds,
  isApproximate,
  isArray,
  isInteger,
  isJson,
  itemOf,
  type SqlType,
  TEXT,
  type Value,
} from './types.ts'

const PLAIN = 'CAST($1 AS VARCHAR)'
const DATED = String.raw`regexp_replace(${PLAIN}, ' \(BC\)(.*)', '\1 BC')`

/** DuckDB writes `1.0` for PostgreSQL's `1`, and begins to use an exponent later. */
function floatForm(exponentFrom: string): string {
  return String.raw`CASE WHEN isnan($1) THEN 'NaN' WHEN isinf($1) THEN replace(${PLAIN}, 'inf', 'Infinity')
    WHEN abs($1) >= ${exponentFrom} AND abs($1) < 1e16 THEN regexp_replace(regexp_replace(replace(${PLAIN}, '.', ''), '^(-?\d)', '\1.'), '\.?0*$', '')
      || printf('e+%02d', strpos(CAST(abs($1) AS VARCHAR), '.') - 2)
    ELSE regexp_replace(${PLAIN}, '\.0$', '') END`
}

const OUTPUTS: Readonly<Record<string, string>> = {
  text: '$1',
  bool: `left(${PLAIN}, 1)`,
  int2: PLAIN,
  int4: PLAIN,
  int8: PLAIN,
  numeric: String.raw`regexp_replace(${PLAIN}, '^(-?)\.', '\10.')`,
  float4: floatForm('1e6'),
  float8: floatForm('1e15'),
  bytea: String.raw`('\x' || lower(hex($1)))`,
  date: DATED,
  time: PLAIN,
  timetz: PLAIN,
  timestamp: DATED,
  // DuckDB leaves out the seconds of an offset, which local mean times have.
  timestamptz: `CASE WHEN date_part('timezone', $1) % 60 <> 0 THEN ${refusalSql('the text of a local mean time')} ELSE ${DATED} END`,
  interval: String.raw`regexp_replace(regexp_replace(replace(${PLAIN}, 'month', 'mon'), '(-1 (?:year|mon|day))\b', '\1s', 'g'), '(-\d+ \w+ )(\d)', '\1+\2', 'g')`,
  uuid: PLAIN,
  json: PLAIN,
  jsonb: PLAIN,
  bit: PLAIN,
  enum: PLAIN,
}

/** Returns the text that PostgreSQL would send for a value. */
export function textOf(value: Value, context: Context): Value {
  const { sql, type } = value
  if (isArray(type)) return { sql: arrayText(value, context), type: TEXT }
  const isStyled =
    type.name === 'interval' && (context.setting('IntervalStyle') ?? 'postgres') !== 'postgres'
  const template = hasNanoseconds(type) ? PLAIN : OUTPUTS[type.name]
  if (type.hasOtherText === true && value.asText !== undefined) return value.asText()
  // Only the spaces and the order within an object or an array can differ.
  if (isJson(type) && type.hasOtherText === true) {
    const refusal = refusalSql('the text of a computed object or array of JSON')
    const scalar = String.raw`CASE WHEN regexp_matches($1, '^\s*[[{]') THEN ${refusal} ELSE trim($1) END`
    return { sql: fill(scalar, fill(PLAIN, sql)), type: TEXT }
  }
  const isPrinted = type.name === 'foreign' && type.declared !== 'inet'
  if (type.name === 'numeric' && (type.hasOtherText ?? isApproximate(type)))
    context.differs(
      'the text of this numeric may end in other digits in DuckDB',
      'Round it, or cast it to numeric(precision, scale) first.',
    )
  else if (type.name === 'native') throw new NotPostgres(sql)
  else if ((template === undefined && !isPrinted) || type.hasOtherText === true || isStyled)
    context.differs(`DuckDB may write this ${type.declared ?? 'value'} as another text`)
  return {
    sql: isApproximate(type) ? printed(floatSql(value)) : fill(template ?? PLAIN, sql),
    type: TEXT,
  }
}

/** Returns the list of the results of `convert` for each item of an array. */
export function eachItem({ sql, type }: Value, convert: (item: Value) => Value): string {
  const converted = convert({ sql: 'item_', type: itemOf(type) }).sql
  return converted === 'item_' ? sql : `list_transform(${sql}, lambda item_: ${converted})`
}

/** Joins the texts of a list that are not NULL. `separator` is a constant in SQL. */
export function joined(list: string, separator: string): string {
  return `substr(list_aggregate(list_transform([''] || ${list}, lambda part_, at_: CASE WHEN at_ = 1 THEN '' ELSE ${separator} || part_ END), 'string_agg', ''), length(${separator}) + 1)`
}

function arrayText(array: Value, context: Context): string {
  const quoted = String.raw`CASE WHEN $1 IS NULL THEN 'NULL'
    WHEN regexp_matches($1, '(?i)^(null)?$|[{},"\\\s\v]') THEN '"' || regexp_replace($1, '["\\]', '\\\0', 'g') || '"' ELSE $1 END`
  const texts = { sql: eachItem(array, (item) => textOf(item, context)), type: TEXT }
  const items = eachItem(texts, ({ sql }) => ({ sql: fill(quoted, sql), type: TEXT }))
  return `('{' || ${joined(items, "','")} || '}')`
}

const DAY = String.raw`\d{4,}[-/ ]\d\d?[-/ ]\d\d?`
const CLOCK = String.raw`\d\d?:\d\d(:[0-5]\d(\.\d+)?)?`
const OFFSET = String.raw`(z| utc| gmt| ?[+-]\d\d(:?\d\d){0,2})`
const MOMENT = String.raw`${DAY}(( +|t)${CLOCK}(${OFFSET}| [a-z]+/[\w/+-]+| [emh]st)?)?|-?infinity|epoch`

/** The texts that DuckDB's cast reads as PostgreSQL does, or refuses. */
const INPUTS: Readonly<Record<string, string>> = {
  bool: 't|f|true|false|y|n|yes|no|1|0',
  date: String.raw`${MOMENT}|${DAY}[ t]${CLOCK} [a-z]{3,4}|${DAY} \(bc\)`,
  time: `${CLOCK}${OFFSET}?|${DAY} ${CLOCK}`,
  timetz: `${CLOCK}${OFFSET}`,
  timestamp: MOMENT,
  timestamptz: MOMENT,
  interval: String.raw`(@ )?(-?\d+(\.\d+)? *[a-z]+ *)*(-?\d+:\d\d(:\d\d(\.\d{1,6})?)?)?( *ago)?`,
  bit: '[01]+',
}
/** DuckDB's cast reads every text for these types as PostgreSQL does, or refuses it. */
const READ_ALIKE = /^(?:float\d|uuid|json|enum)$/
const TEXT_SCALE = 12
const BYTE = String.raw`(25[0-5]|(2[0-4]|1\d|[1-9])?\d)`
const IPV4 = String.raw`${BYTE}(\.${BYTE}){3}`

/** Returns the branches of a CASE that round a time's text to microseconds. DuckDB cuts it. */
function roundingCases(cut: string, type: SqlType): string {
  const last = String.raw`'^.*23:59:59\.9{6}[5-9]\d*'`
  const midnight = castAs(`regexp_replace($1, ${last}, '24:00:00')`, type).sql
  const micros = (digits: string): string =>
    String.raw`CAST(CAST(regexp_extract($1, '\.\d${digits}') AS DOUBLE) * 1e6 AS INTEGER)`
  return [
    type.name.startsWith('timestamp') ? '' : ` WHEN regexp_matches($1, ${last}) THEN ${midnight}`,
    String.raw` WHEN regexp_matches($1, '\.\d{6}[5-9]') THEN ${cut} + to_microseconds(${micros('+')} - ${micros('{6}')})`,
  ].join('')
}

/** Casts a text that is not a constant. */
export function fromText({ sql }: Value, type: SqlType, context: Context): Value {
  const guarded = (forms: string, target: SqlType, text = '$1'): Value => {
    const refusal = refusalSql(
      `casting a text in this form to ${type.name === 'foreign' ? type.declared : type.name}`,
    )
    const { sql: cut } = castAs(text, target)
    const rounding = type.name.startsWith('time') ? roundingCases(cut, type) : ''
    const template = `CASE WHEN NOT regexp_full_match($1, '(?i) *(${forms}) *') THEN ${refusal}${rounding} ELSE ${cut} END`
    return { sql: fill(template, sql), type: target }
  }
  if (type.name === 'numeric') {
    const cut = (scale: number): string =>
      String.raw`regexp_replace(${sql}, '(\.\d{${scale}})\d*[1-9]\d* *$', '\15')`
    return {
      ...castAs(sql, wide(TEXT_SCALE)),
      exactTo: (scale) => castAs(cut(scale), wide(scale + 1)),
    }
  }
  // The remark makes the cast fail, with PostgreSQL's SQLSTATE.
  if (isInteger(type))
    return castAs(
      String.raw`regexp_replace(${sql}, '(${FRACTION.source}).*', '\0 (a fraction)')`,
      type,
    )
  if (type.name === 'bytea')
    return guarded(
      String.raw`[^\\]*|\\x([\da-f]{2})*`,
      type,
      String.raw`CASE WHEN starts_with($1, '\x') THEN from_hex(substr($1, 3)) ELSE encode($1) END`,
    )
  if (type.name === 'jsonb') return castAs(sql, { ...type, hasOtherText: true })
  if (type.name === 'timetz' && context.timeZone === 'UTC')
    return guarded(`${CLOCK}${OFFSET}?`, type)
  const forms = INPUTS[type.name]
  // PostgreSQL ignores an offset here.
  const local = String.raw`regexp_replace($1, '(?i)(:[\d.]+)${OFFSET} *$', '\1')`
  if (forms !== undefined) return guarded(forms, type, type.name === 'timestamp' ? local : '$1')
  if (type.name === 'foreign' && type.declared === 'inet') return guarded(IPV4, type, 'trim($1)')
  if (!READ_ALIKE.test(type.name))
    context.differs(`DuckDB casts a text to ${type.declared ?? 'this type'} by its own rules`)
  return castAs(sql, type)
}
