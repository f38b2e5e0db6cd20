/** Reads constants and parameters as PostgreSQL does, once their type is known. */
import { parseJson } from '../../../base/json-fields.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { engineLiteral, engineParameter, jsonbText, plainNumeric } from '../../encoding/literals.ts'
import type { TypeName } from '../../encoding/types.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { isPrintedAddress } from '../../encoding/input/addresses.ts'
import { arrayTexts } from '../../encoding/input/array-reader.ts'
import { severalDimensions, wrongSyntax } from '../../encoding/input/input-errors.ts'
import { flatValue } from '../../encoding/engine-values.ts'
import { unsupported } from '../schema/draft.ts'
import type { Fields } from '../syntax/syntax-tree.ts'
import { type Context, NotPostgres } from './context.ts'
import { typeOfNumber, widest } from './numerics.ts'
import type { TextReader } from './rebinding.ts'
import {
  arrayOf,
  BOOL,
  castAs,
  decimal,
  INT4,
  INT8,
  isArray,
  isInteger,
  isJson,
  isNestedList,
  isOffered,
  itemOf,
  NULL,
  type SqlType,
  TEXT,
  UNKNOWN,
  type Value,
} from './types.ts'

/** @param fields the fields of an `A_Const` */
export function constantOf(fields: Fields, context: Context): Value {
  const content = (name: string): unknown => (fields[name] as Fields)[name]
  if ('sval' in fields) return untypedText(String(content('sval') ?? ''))
  if ('ival' in fields) return numberOf(String(content('ival') ?? 0))
  if ('fval' in fields) return numberOf(String(content('fval')).replaceAll('_', ''))
  if ('boolval' in fields) return { sql: String(content('boolval') ?? false), type: BOOL }
  if (!('bsval' in fields)) return NULL
  return readAs(untypedText(String(content('bsval'))), { name: 'bit' }, context)
}

export function untypedText(text: string): Value {
  return { sql: sqlString(text), type: UNKNOWN, constant: { text } }
}

function numberOf(written: string): Value {
  if (/^-?0[xob]/i.test(written)) throw new NotPostgres(written)
  if (!/^-?\d{1,19}$/.test(written)) return numericOf(plainNumeric(written))
  const number = BigInt(written)
  const text = String(number)
  const constant = { text }
  if (BigInt.asIntN(32, number) === number) return { sql: text, type: INT4, constant }
  if (BigInt.asIntN(64, number) === number) return { ...castAs(text, INT8), constant }
  return numericOf(text)
}

function numericOf(text: string): Value {
  const type = typeOfNumber(text)
  const isLiteral = (type.digits?.scale ?? 0) > 0
  return { sql: isLiteral ? text : castAs(sqlString(text), type).sql, type, constant: { text } }
}

/**
 * Gives a value of the type `unknown` a type. It keeps all its digits and characters, whatever size
 * the type has. @throws NotPostgres, SessionError
 */
export function readAs(value: Value, wanted: SqlType, context: Context): Value {
  try {
    return read(value, wanted, context)
  } catch (error) {
    const isInvalid = error instanceof SessionError && /^22(?:P02|007)$/.test(error.code)
    if (!isInvalid || isJson(wanted)) throw error
    if (itemOf(wanted).name === 'numeric') throw new NotPostgres(error.message)
    if (isInteger(itemOf(wanted))) checkWhole(value.constant?.text ?? '')
    // PostgreSQL refuses this text, so it may be in DuckDB's own form, as '[1, 2]' is.
    return castAs(read(value, TEXT, context).sql, wanted)
  }
}

/** Finds a fraction in the text of a number. DuckDB's cast to an integer would round it away. */
export const FRACTION = /\.\d*[1-9]|[\d.][eE]-/

/** @throws SessionError 22P02 */
export function checkWhole(text: string): void {
  if (FRACTION.test(text)) throw wrongSyntax('int4', text)
}

function read(value: Value, wanted: SqlType, context: Context): Value {
  const { parameters, timeZone } = context
  const [{ parameter }, { name }] = [value, itemOf(wanted)]
  const isPlain = isOffered(name) && wanted.engine?.endsWith('_NS') !== true
  if (parameter !== undefined && isPlain) {
    const placed = parameters.placeText(parameter, textReader(wanted, timeZone))
    if (placed !== null) return placed
  }
  const constant = value.constant?.text ?? null
  if (name === 'native' && constant !== null)
    throw isNestedList(wanted) && constant.startsWith('{')
      ? severalDimensions()
      : new NotPostgres(constant)
  // PostgreSQL has no nanoseconds.
  if (wanted.engine?.endsWith('_NS') === true && /\.\d{7}/.test(constant ?? ''))
    return castAs(read(value, TEXT, context).sql, wanted)
  if (context.isStored && wanted.engine?.startsWith('ENUM') === true)
    context.differs(
      'DuckDB would keep the present labels of this enum for good',
      'Cast the constant to its type.',
    )
  if (name === 'record') throw unsupported('a text as a row', 'Write ROW(…).')
  if (constant !== null && name.endsWith('foreign')) checkForeign(constant, wanted, context)
  const text = constant === null ? null : canonicalText(constant, wanted)
  const type = typeFor(text, wanted)
  const form = formOf(wanted)
  if (text !== null && isNow(text, wanted)) return castAs('now()', type)
  if (parameter !== undefined) {
    const bound = text === null ? null : boundValue(text, wanted, timeZone)
    return {
      ...parameters.place(parameter, type, bound),
      constant: text === null ? null : { text },
    }
  }
  if (text === null) return { ...castAs('NULL', type), constant: null }
  if (wanted.name === 'numeric') return numericOf(text)
  const sql =
    form.name === 'text' && !form.isArray ? sqlString(text) : engineLiteral(form, text, timeZone)
  const needsCast = /^(?:enum|json|numeric)/.test(name)
  return { sql: needsCast ? castAs(sql, type).sql : sql, type, constant: { text } }
}

function textReader(wanted: SqlType, timeZone: string): TextReader {
  return (given) => {
    const text = canonicalText(given, wanted)
    if (isNow(text, wanted)) return null
    return { text, type: typeFor(text, wanted), value: boundValue(text, wanted, timeZone) }
  }
}

function isNow(text: string, { name }: SqlType): boolean {
  return /^(?:date|timestamp)/.test(name) && text.toLowerCase() === 'now'
}

function boundValue(text: string, wanted: SqlType, timeZone: string): QueryValue {
  return wanted.name === 'numeric' ? text : engineParameter(formOf(wanted), text, timeZone)
}

function formOf(type: SqlType): { readonly name: TypeName; readonly isArray: boolean } {
  return { name: readerOf(itemOf(type).name), isArray: isArray(type) }
}

function readerOf(name: string): TypeName {
  if (name === 'bit') return 'varbit'
  return isOffered(name) && !name.startsWith('json') ? (name as TypeName) : 'text'
}

function typeFor(text: string | null, wanted: SqlType): SqlType {
  const { name } = itemOf(wanted)
  const items = text !== null && isArray(wanted) ? flatItems(text) : [text]
  if (name !== 'numeric') return isOffered(name) ? { name: wanted.name } : wanted
  const types = items.flatMap((item) => (item === null ? [] : typeOfNumber(plainNumeric(item))))
  const type = types.length > 0 ? widest(types) : decimal(1, wanted.digits?.scale ?? 0)
  return isArray(wanted) ? arrayOf(type) : type
}

/** Returns the items of an array's text. @throws SessionError */
export function flatItems(text: string): Array<string | null> {
  return flatValue(arrayTexts(text)) as Array<string | null>
}

function canonicalText(text: string, { name }: SqlType): string {
  if (name === 'numeric') return plainNumeric(text)
  if (name === 'json' && parseJson(text) === undefined) throw wrongSyntax('json', text)
  return name === 'jsonb' ? jsonbText(text) : text
}

const PRINTED_FORMS: Readonly<Record<string, RegExp>> = { xml: /^/, char: /^[ -~]?$/, oid: /^\d+$/ }

/** Records a difference unless PostgreSQL would print the value as it is written. */
export function checkForeign(
  text: string,
  { name, declared = '' }: SqlType,
  context: Context,
): void {
  const texts = name === '_foreign' ? flatItems(text) : [text]
  const isPrinted = (each: string | null): boolean =>
    each === null || (PRINTED_FORMS[declared]?.test(each) ?? isPrintedAddress(declared, each))
  if (!texts.every(isPrinted))
    context.differs(
      `DuckDB keeps a value of the type ${declared} as the text that it gets`,
      'Write it as PostgreSQL prints it, or use text.',
    )
}
