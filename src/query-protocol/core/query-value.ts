/**
 * Values of query parameters. JavaScript has fewer types than an engine, so a value can carry the
 * name of its type as results spell it: `typed(column.type, value)` sends a result's value back
 * unchanged.
 */
import { MeshError } from '../../base/errors.ts'

/** Values as results return them. */
export type PlainValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | readonly PlainValue[]
  | { readonly [field: string]: PlainValue }

/**
 * A prepared parameter as the client library takes it. `bigint` is a 64- or 128-bit integer, `Date`
 * a timestamp with zone, `Uint8Array` a blob, an array a list of one item type, a plain object a
 * struct; every other type is a `typed()` value.
 */
export type QueryValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | Date
  | TypedValue
  | readonly QueryValue[]
  | { readonly [field: string]: QueryValue }

/** Maximum nesting of lists and structs. */
export const VALUE_DEPTH_MAX = 32
/** Maximum number of values in one parameter, including itself and its lists and structs. */
export const VALUE_COUNT_MAX = 1 << 17
export const TYPE_NAME_CHARACTERS_MAX = 16 << 10

/** A value with the engine's name of its type; created by `typed()`. */
export class TypedValue {
  readonly type: string
  readonly value: PlainValue

  constructor(type: string, value: PlainValue) {
    this.type = type
    this.value = value
    Object.freeze(this)
  }
}

/**
 * Creates a parameter of exactly this type, e.g. `typed('DECIMAL(18,3)', '12.340')`. Spell the type
 * like `ResultColumn.type` and the value like `ResultValue`: DECIMAL, DATE, TIME, TIMESTAMP,
 * INTERVAL and UUID as text, lists as arrays, structs and maps as plain objects. The engine checks
 * both when the query runs (ERR_SQL).
 * @throws MeshError ERR_OPTION_INVALID if the type is not a text of 1 to 16,384 characters
 */
export function typed(type: string, value: PlainValue): TypedValue {
  if (typeof type !== 'string' || type.trim() === '' || type.length > TYPE_NAME_CHARACTERS_MAX) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the type of a parameter must be a text of 1 to ${TYPE_NAME_CHARACTERS_MAX} characters`,
      { nextStep: "Spell it as in results: typed('DECIMAL(18,3)', '12.340')." },
    )
  }
  return new TypedValue(type, value)
}

/** Whether the value is a list. `Array.isArray` alone does not narrow a readonly array. */
export function isList(value: QueryValue): value is readonly QueryValue[] {
  return Array.isArray(value)
}

/** True for a plain object, which is a struct; false for an instance of a class. */
export function isStruct(value: unknown): value is { readonly [field: string]: QueryValue } {
  if (typeof value !== 'object' || value === null) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  // Plain objects of other realms have their own Object.prototype.
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** Sets a field safely: assigning `__proto__` would change the object's prototype. */
export function setField<V>(object: Record<string, V>, name: string, value: V): void {
  if (name === '__proto__')
    Object.defineProperty(object, name, {
      value,
      enumerable: true,
      configurable: true,
      writable: true,
    })
  else object[name] = value
}
