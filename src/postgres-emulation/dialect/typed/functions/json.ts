/**
 * Functions of JSON. DuckDB's own read every fraction as a float, so that 1.50 becomes 1.5 and long
 * numbers lose digits. So documents are built as text, and read with their numbers in quotes.
 */
import { sqlString } from '../../../../sql/quoting.ts'
import { settle } from '../casts.ts'

import { type Context, NotPostgres } from '../context.ts'
import { bound, fill, listSql, once, refusalSql } from '../sql-text.ts'
import { eachItem, joined, textOf } from '../text-forms.ts'
import { castAs, isArray, isJson, TEXT, type Value } from '../types.ts'
import { type Call, constantIn, type Rules, SAME } from './rule.ts'

const STRING = String.raw`"(?:[^"\\]|\\.)*"`
/** Begins a quoted number. PostgreSQL has no NUL in a string of `jsonb`. */
const MARK = String.raw`\\u0000`

/** The appended number makes the pattern consume each string, so that it matches in none. */
function withQuotedNumbers(json: string): string {
  const pattern = String.raw`((?:${STRING}|[^"\d-])*)(-?\d[\d.eE+-]*)`
  return String.raw`left(regexp_replace(${json} || ' 0', '${pattern}', '\1"${MARK}\2"', 'g'), -10)`
}

/** Returns the text of the part of a document at a path. A part of `jsonb` always has spaces. */
function partText({ sql: json, type }: Value, path: string): string {
  const quoted = `json_extract(${withQuotedNumbers('$1')}, $2)`
  const tight = String.raw`regexp_replace(${quoted}, '"${MARK}([^"]*)"', '\1', 'g')`
  const spaced = String.raw`left(regexp_replace(${tight} || ',', '(?:${STRING}|[^",:])*[,:]', '\0 ', 'g'), -2)`
  const asWritten = `CASE WHEN contains($1, ${tight}) THEN ${tight} ELSE ${spaced} END`
  return fill(type.name === 'jsonb' ? spaced : asWritten, json, path)
}

/** Returns a text that two documents share if they are equal as `jsonb`. */
export function jsonKey({ sql }: Value): Value {
  const zeros = String.raw`(${MARK}-?\d+)(?:\.0+|(\.\d*[1-9])0+)"`
  const trimmed = String.raw`regexp_replace(${withQuotedNumbers(sql)}, '${zeros}', '\1\2"', 'g')`
  return castAs(`json_normalize(${trimmed})`, TEXT)
}

function partAt({ args: [json], result }: Call, path: string): Value {
  if (isJson(result)) {
    const hasOtherText = json.type.name === 'json' || json.type.hasOtherText
    return castAs(partText(json, path), { ...result, hasOtherText })
  }
  const sql = once(
    [json.sql],
    (document) =>
      `CASE WHEN json_type(${document}, ${path}) IN ('DOUBLE', 'OBJECT', 'ARRAY') THEN ${partText({ ...json, sql: document }, path)} ELSE json_extract_string(${document}, ${path}) END`,
  )
  return { sql, type: TEXT }
}

/** Writes a JSON pointer, in which a key has no syntax of its own. */
function pointerOf(keys: readonly string[]): string {
  return sqlString(
    keys.map((key) => `/${key.replaceAll('~', '~0').replaceAll('/', '~1')}`).join(''),
  )
}

function field(call: Call): Value {
  const [, key] = call.args
  const constant = key.constant?.text
  if (/^\$[.[]/.test(constant ?? ''))
    call.context.differs(
      'DuckDB reads a key that begins with $ as a path',
      'Use json_extract_string or json_extract for a path.',
    )
  if (typeof constant === 'string' && !/^\d+$/.test(constant))
    return partAt(call, pointerOf([constant]))
  // A pointer would also take a number for the position in an array.
  const template = String.raw`CASE WHEN regexp_full_match($1, '\d+') THEN '$."' || $1 || '"' ELSE '/' || replace(replace($1, '~', '~0'), '/', '~1') END`
  return partAt(call, fill(template, key.sql))
}

/** For a position, `jsonb` treats a scalar as an array of one. */
function item(call: Call): Value {
  const [json, position] = call.args
  const path = `('$[' || ${position.sql} || ']')`
  if (json.type.name === 'json') return partAt(call, path)
  const sql = String.raw`regexp_replace(${json.sql}, '(?s)^\s*[^\s[{].*', '[\0]')`
  return partAt({ ...call, args: [{ ...json, sql }, position, position] }, path)
}

function atPath(call: Call, keys: ReadonlyArray<string | null>): Value | null {
  // PostgreSQL also reads these as positions.
  const isPlain = (key: string | null): key is string =>
    key !== null && !/^(?:[-+0\s]\d+|\$[.[].*)$/.test(key)
  return keys.length > 0 && keys.every(isPlain) ? partAt(call, pointerOf(keys)) : null
}

/** Returns the keys and the values of an object as two lists. */
function members(call: Call): Value {
  const [json] = call.args
  const result = call.name.endsWith('_text') ? TEXT : { name: json.type.name }
  const refusal = refusalSql('the keys of a document that is no object')
  const keysOf = (sql: string): string =>
    fill(`CASE WHEN json_type($1) <> 'OBJECT' THEN ${refusal} ELSE json_keys($1) END`, sql)
  const key = { sql: 'key_', type: TEXT }
  const valueIn = (sql: string): Value =>
    field({ ...call, result, args: [{ ...json, sql }, key, key] })
  const values = bound(
    [json.sql],
    (sql) => `list_transform(${keysOf(sql)}, lambda key_: ${valueIn(sql).sql})`,
  )
  const items = [
    { name: 'key', type: TEXT, sql: keysOf(json.sql) },
    { name: 'value', type: valueIn(json.sql).type, sql: values },
  ]
  return { sql: `list_zip(${listSql(items)})`, type: { name: 'record' }, items }
}

const STRING_FORM = 'CAST(to_json($1) AS VARCHAR)'
const TIME_FORM = String.raw`('"' || regexp_replace(regexp_replace($1, ' (\d)', 'T\1'), '(T.*[+-]\d\d)( BC)?$', '\1:00\2') || '"')`
const FLOAT_FORM = `CASE WHEN $1 IN ('NaN', 'Infinity', '-Infinity') THEN '"' || $1 || '"' ELSE $1 END`

/** Writes values as the text of `json` or of `jsonb`, which has other spaces and sorted keys. */
class JsonWriter {
  readonly #context: Context
  readonly #isBinary: boolean
  #hasOtherText = false

  constructor({ context, result }: Call) {
    this.#context = context
    this.#isBinary = result.name === 'jsonb'
  }

  result(sql: string): Value {
    const name = this.#isBinary ? 'jsonb' : 'json'
    return castAs(sql, { name, hasOtherText: this.#hasOtherText })
  }

  /** Returns the text of a value; NULL for NULL. */
  text(given: Value): string {
    const value = settle(given, this.#context)
    const { sql, type, items } = value
    const comma = this.#isBinary ? ', ' : ','
    if (/^(?:INTEGER|BIGINT|VARCHAR)\[\]\[\]$/.test(type.engine ?? '') && !this.#isBinary)
      return fill(STRING_FORM, sql)
    if (type.name === 'native') throw new NotPostgres(sql)
    if (isArray(type)) {
      const texts = eachItem(value, (each) => ({ sql: this.member(each), type: TEXT }))
      return `('[' || ${joined(texts, `'${comma}'`)} || ']')`
    }
    if (type.name === 'record' && items !== undefined) {
      const object = this.object(
        items.map((each) => [each.name, each]),
        comma,
        ':',
      )
      return `CASE WHEN ${sql} IS NOT NULL THEN ${object} END`
    }
    const isRewritten = this.#isBinary && /^(?:json|float.)$/.test(type.name)
    this.#hasOtherText ||= type.hasOtherText === true || isRewritten
    if (type.name === 'bool') return castAs(sql, TEXT).sql
    const text = textOf({ sql, type: { ...type, hasOtherText: false } }, this.#context).sql
    if (/^(?:int\d|numeric|json)/.test(type.name)) return text
    if (type.name.startsWith('float')) return fill(FLOAT_FORM, text)
    return fill(type.name.startsWith('timestamp') ? TIME_FORM : STRING_FORM, text)
  }

  member(value: Value): string {
    return `coalesce(${this.text(value)}, 'null')`
  }

  object(pairs: ReadonlyArray<readonly [string, Value]>, comma: string, colon: string): string {
    const ordered = this.#isBinary ? [...new Map(pairs)].sort(([a], [b]) => byKey(a, b)) : pairs
    const parts = ordered.flatMap(([key, value], at) => [
      sqlString(`${at > 0 ? comma : ''}${JSON.stringify(key)}${this.#isBinary ? ': ' : colon}`),
      this.member(value),
    ])
    return `concat(${["'{'", ...parts, "'}'"].join(', ')})`
  }

  /** Returns the text of a member whose key is computed, and so cannot be sorted. */
  pair(key: Value, value: Value): string {
    this.#hasOtherText ||= this.#isBinary
    const name = String.raw`regexp_replace(${this.text(key)}, '^[^"].*', '"\0"')`
    return `(${name} || '${this.#isBinary ? ': ' : ' : '}' || ${this.member(value)})`
  }
}

/** `jsonb` sorts keys by their length first. */
function byKey(a: string, b: string): number {
  const [one, other] = [Buffer.from(a), Buffer.from(b)]
  return one.length - other.length || one.compare(other)
}

function written(write: (writer: JsonWriter, call: Call) => string): (call: Call) => Value {
  return (call) => {
    const writer = new JsonWriter(call)
    return writer.result(write(writer, call))
  }
}

function buildObject(writer: JsonWriter, { args }: Call): string {
  if (args.length % 2 === 1) throw new NotPostgres('a key without a value')
  const pairs = args.flatMap((value, at) =>
    at % 2 === 0 ? [] : [[args[at - 1] as Value, value] as const],
  )
  if (pairs.every(([{ type, constant }]) => type.name === 'text' && Boolean(constant)))
    return writer.object(
      pairs.map(([key, value]) => [String(key.constant?.text), value]),
      ', ',
      ' : ',
    )
  return `('{' || ${pairs.map((pair) => writer.pair(...pair)).join(" || ', ' || ")} || '}')`
}

function aggregateArray(writer: JsonWriter, call: Call): string {
  const {
    args: [value],
    aggregate,
    isDistinct,
    result,
  } = call
  const isNested = result.name === 'json' && (isArray(value.type) || value.type.name === 'record')
  const comma = isNested ? "', \n '" : "', '"
  if (!isDistinct || value.type.name === 'record')
    return `('[' || ${aggregate('string_agg', writer.member(value), comma)} || ']')`
  const list = { sql: aggregate('array_agg', value.sql), type: value.type }
  const texts = eachItem(list, (each) => ({
    sql: writer.member({ ...each, type: value.type }),
    type: TEXT,
  }))
  return `('[' || ${joined(texts, comma)} || ']')`
}

export const JSON_RULES: Rules = {
  '-> ->> (jsonb?,text)': field,
  '-> ->> (jsonb?,int4)': item,
  'json_extract_path json_extract_path_text jsonb_extract_path': (call) =>
    atPath(
      call,
      call.args.slice(1).map((key) => constantIn(call, key)),
    ),
  json_array_length: SAME,
  'json_each json_each_text jsonb_each jsonb_each_text': members,

  'to_json to_jsonb row_to_json array_to_json (\\w+)': written((writer, { args }) =>
    writer.text(args[0]),
  ),
  'json_build_object jsonb_build_object': written(buildObject),
  'json_build_array jsonb_build_array': written((writer, { args }) => {
    const members = args.map((each) => writer.member(each))
    return `concat('[', ${members.join(", ', ', ") || "''"}, ']')`
  }),
  'json_agg jsonb_agg': written(aggregateArray),
  'json_object_agg jsonb_object_agg': written(
    (writer, { args: [key, value], aggregate, result }) => {
      const space = result.name === 'json' ? ' ' : ''
      return `('{${space}' || ${aggregate('string_agg', writer.pair(key, value), "', '")} || '${space}}')`
    },
  ),
}
