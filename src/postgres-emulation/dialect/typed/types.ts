/** The types that PostgreSQL gives to expressions, and the types of DuckDB that hold them. */
import { columnTypeOf } from '../../catalog/engine-types.ts'
import { UNBOUNDED_NUMERIC } from '../../encoding/literals.ts'
import type { DeclaredType } from '../../../sql/schema/table.ts'

export interface SqlType {
  /**
   * The name in `pg_type`, which begins with `_` for an array, or one of these:
   * - `unknown`: a string, NULL or parameter that takes its type from where it stands;
   * - `enum`;
   * - `foreign`: a type that only PostgreSQL has, such as `inet`;
   * - `native`: a type that only DuckDB has, such as a struct.
   */
  readonly name: string
  /** DuckDB's type, where the name does not imply it. For an array, that of its items. */
  readonly engine?: string | undefined
  /** The size of the DECIMAL that holds a `numeric`. Without it, a DOUBLE approximates it. */
  readonly digits?: Digits | undefined
  /** The value is PostgreSQL's, but not its text: zeros after a number, or spaces in JSON. */
  readonly hasOtherText?: boolean | undefined
  /** The name that the client gave, such as `bpchar` or `inet`. */
  readonly declared?: string | undefined
  /** The declared length of a text, or precision of a time or a number. */
  readonly size?: number | undefined
  /** The length of a `varchar(n)` or `char(n)` column, which its check enforces. */
  readonly checkedLength?: number | undefined
  /** Whether the table has no such check, as after `CREATE TABLE … AS`. */
  readonly lacksCheck?: boolean | undefined
  /** Whether an enum column was defined in PostgreSQL's SQL, and not in DuckDB's own. */
  readonly refusesOtherLabels?: boolean | undefined
  /** Whether COLLATE has named "C", in which only ASCII has letters. Absent without COLLATE. */
  readonly hasAsciiCase?: boolean | undefined
}

export interface Digits {
  readonly whole: number
  readonly scale: number
}

/** Reading the text of a parameter is recorded, because the translation then depends on it. */
export interface Constant {
  readonly text: string
}

/** An expression in DuckDB's SQL. It needs no parentheses to stand as an operand. */
export interface Value {
  readonly sql: string
  readonly type: SqlType
  /** Set for a constant or a bound parameter; null for NULL. */
  readonly constant?: Constant | null | undefined
  /** The number of the client's parameter, while its type is `unknown`. */
  readonly parameter?: number | undefined
  /** The fields of a row, or the items of `ARRAY[…]`. */
  readonly items?: readonly Field[] | undefined
  /**
   * For a number that is cast from a text: returns an exact number that lies between the same
   * two neighbours with `scale` decimal places, and so compares and rounds as the true one does.
   */
  readonly exactTo?: ((scale: number) => Value) | undefined
  /** For an approximate number: the exact numbers whose quotient it is. */
  readonly fraction?: readonly [dividend: Value, divisor: Value] | undefined
  /** For a choice among exact and approximate numbers: rounds only the latter. */
  readonly roundedTo?: ((places: number) => Value) | undefined
  /** For a choice among numbers with different scales: the text of the chosen one. */
  readonly asText?: (() => Value) | undefined
  /** For a number that is cast from a `float8`: that float, which is cheaper than `sql`. */
  readonly float?: string | undefined
}

export interface Field extends Value {
  readonly name: string
  /** The `quoted` of the column's table. */
  readonly quoted?: readonly string[] | undefined
}

export const DECIMAL_DIGITS_MAX = 38

const ENGINE_TYPES: Readonly<Record<string, string>> = {
  bool: 'BOOLEAN',
  int2: 'SMALLINT',
  int4: 'INTEGER',
  int8: 'BIGINT',
  numeric: 'DOUBLE',
  float4: 'FLOAT',
  float8: 'DOUBLE',
  text: 'VARCHAR',
  bytea: 'BLOB',
  date: 'DATE',
  time: 'TIME',
  timetz: 'TIME WITH TIME ZONE',
  timestamp: 'TIMESTAMP',
  timestamptz: 'TIMESTAMP WITH TIME ZONE',
  interval: 'INTERVAL',
  uuid: 'UUID',
  json: 'JSON',
  jsonb: 'JSON',
  bit: 'BIT',
}

export const UNKNOWN: SqlType = { name: 'unknown' }
export const BOOL: SqlType = { name: 'bool' }
export const INT4: SqlType = { name: 'int4' }
export const INT8: SqlType = { name: 'int8' }
export const FLOAT8: SqlType = { name: 'float8' }
export const TEXT: SqlType = { name: 'text' }
export const NUMERIC: SqlType = { name: 'numeric' }
export const NULL: Value = { sql: 'NULL', type: UNKNOWN, constant: null }

/** Each type converts by itself to those after it. */
const IMPLICIT_CASTS = [
  ['int2', 'int4', 'int8', 'numeric', 'float4', 'float8'],
  ['date', 'timestamp', 'timestamptz'],
  ['time', 'timetz'],
  ['time', 'interval'],
  // A column of a view or of a data file does not say which of the two it is.
  ['json', 'jsonb'],
]

export function convertsImplicitly(from: string, to: string): boolean {
  if (from.startsWith('_') && to.startsWith('_'))
    return convertsImplicitly(from.slice(1), to.slice(1))
  const isLater = (names: readonly string[]): boolean =>
    names.includes(from) && names.indexOf(from) < names.indexOf(to)
  return from === to || from === 'unknown' || IMPLICIT_CASTS.some(isLater)
}

export const isOffered = (name: string): boolean => Object.hasOwn(ENGINE_TYPES, name)
export const isArray = ({ name }: SqlType): boolean => name.startsWith('_')
export const isInteger = ({ name }: SqlType): boolean => /^int\d/.test(name)
export const isFloat = ({ name }: SqlType): boolean => name.startsWith('float')
export const isJson = ({ name }: SqlType): boolean => name.startsWith('json')

/** Whether a list of lists may be what PostgreSQL has as an array with several dimensions. */
export function isNestedList({ name, engine = '' }: SqlType): boolean {
  return name === 'native' && engine.endsWith('[][]')
}

export function isApproximate(type: SqlType): boolean {
  return itemOf(type).name === 'numeric' && type.digits === undefined
}

export function itemOf(type: SqlType): SqlType {
  return isArray(type) ? { ...type, name: type.name.slice(1) } : type
}

export function arrayOf(type: SqlType): SqlType {
  return { ...type, name: `_${type.name}` }
}

export function engineTypeOf(type: SqlType): string {
  if (isArray(type)) return `${engineTypeOf(itemOf(type))}[]`
  const { engine, digits, name } = type
  if (engine !== undefined) return engine
  if (digits !== undefined) return `DECIMAL(${digits.whole + digits.scale},${digits.scale})`
  return ENGINE_TYPES[name] ?? 'VARCHAR'
}

/** Gives an expression a type by DuckDB's own cast. */
/** Returns the text of a constant or of a bound parameter; null for NULL. */
export function spellingOf({ constant }: Pick<Value, 'constant'>): string | null | undefined {
  return constant && constant.text
}

export function castAs(sql: string, type: SqlType): Value {
  return { sql: `CAST(${sql} AS ${engineTypeOf(type)})`, type }
}

export function hasNanoseconds({ name, engine }: SqlType): boolean {
  return name.startsWith('timestamp') && engine?.endsWith('_NS') === true
}

/** DuckDB has almost no functions and casts for nanoseconds with a time zone. */
export function computable(value: Value): Value {
  const { sql, type } = value
  return type.name === 'timestamptz' && hasNanoseconds(type)
    ? castAs(sql, { name: type.name })
    : value
}

export function decimal(whole: number, scale: number, hasOtherText = false): SqlType {
  const fitting = Math.min(Math.max(whole, 1), DECIMAL_DIGITS_MAX - scale)
  return { name: 'numeric', digits: { whole: fitting, scale }, hasOtherText }
}

/** Returns the type of a column, from the name of its type in DuckDB. */
export function typeOfColumn(engine: string, declared?: DeclaredType): SqlType {
  const [, item] = /^(.*)\[\d*\]$/s.exec(engine) ?? []
  if (item !== undefined) {
    const type = typeOfColumn(item, declared)
    return isArray(type) || type.name === 'native' ? { name: 'native', engine } : arrayOf(type)
  }
  const [, precision, scale] = (/^DECIMAL\((\d+), ?(\d+)\)$/.exec(engine) ?? []).map(Number)
  if (precision !== undefined && scale !== undefined) {
    const digits = { whole: precision - scale, scale }
    return { name: 'numeric', digits, size: precision, hasOtherText: engine === UNBOUNDED_NUMERIC }
  }
  if (engine.startsWith('ENUM'))
    return { name: 'enum', engine, refusesOtherLabels: declared !== undefined }
  if (engine === 'BIT') return { name: 'bit' }
  if (engine === 'JSON') return { name: declared?.name === 'jsonb' ? 'jsonb' : 'json' }
  if (engine === 'VARCHAR') {
    const isText = declared === undefined || declared.name.endsWith('char')
    return {
      name: isText ? 'text' : 'foreign',
      declared: declared?.name,
      checkedLength: declared?.size,
    }
  }
  const { name } = columnTypeOf(engine).type
  if (name === 'text' || name === 'json' || engine === 'BIGNUM') return { name: 'native', engine }
  if (name === 'numeric')
    return { ...decimal(engine === 'UBIGINT' ? 20 : DECIMAL_DIGITS_MAX, 0), engine }
  return engine === ENGINE_TYPES[name]
    ? { name, size: declared?.size }
    : { name, engine, size: declared?.size }
}

export const UNBOUNDED: SqlType = typeOfColumn(UNBOUNDED_NUMERIC)

/** Combines the collations of operands. If they disagree, all letters count. */
export function commonAsciiCase(types: readonly SqlType[]): boolean | undefined {
  const stated = types.flatMap(({ hasAsciiCase }) => hasAsciiCase ?? [])
  return stated.length === 0 ? undefined : stated.every(Boolean)
}
