/**
 * The parameters of a translated statement. One of the client's may be needed in several types, or
 * not at all, so the translation has a list of its own.
 */
import { type QueryValue, TypedValue } from '../../../query-protocol/core/query-value.ts'
import { replaceParameters } from '../../../sql/parameters.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { SERVER_TYPES, typeNamed } from '../../catalog/server-types.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { type Binding, type Rebind, rebinding, type TextReader, tryReading } from './rebinding.ts'
import { hasParameter, NO_VALUE } from './sql-text.ts'
import {
  BOOL,
  castAs,
  type Constant,
  engineTypeOf,
  isArray,
  isOffered,
  itemOf,
  type SqlType,
  typeOfColumn,
  UNKNOWN,
  type Value,
} from './types.ts'

export interface ClientParameters {
  /** Null while the statement is only described. */
  readonly values: readonly QueryValue[] | null
  /** The types that the client has declared; 0 for none. */
  readonly typeIds: readonly number[]
}

interface Finished {
  readonly sql: string
  readonly values: readonly QueryValue[]
  /** Null if the translation holds only for these values. */
  readonly rebind: Rebind | null
}

const TYPE_NAMES = new Map(SERVER_TYPES.map(({ id, name }) => [id, name]))

export class Parameters {
  readonly #client: ClientParameters
  readonly #inferred = new Map<number, SqlType>()
  readonly #places = new Map<string, number>()
  readonly #values: QueryValue[] = []
  readonly #bindings: Binding[] = []
  /** Whether the translation has seen more of a value than its kind and its type. */
  #hasSeenValue = false
  #count = 0

  constructor(client: ClientParameters) {
    this.#client = client
  }

  get areBound(): boolean {
    return this.#client.values !== null
  }

  /** The type of each of the client's parameters. */
  get typeIds(): number[] {
    return Array.from({ length: this.#count }, (_, at) => {
      const type = this.#inferred.get(at + 1) ?? UNKNOWN
      const asText = isArray(type) ? '_text' : 'text'
      return typeNamed(isOffered(itemOf(type).name) ? type.name : asText).id
    })
  }

  /** Returns a parameter. A text or NULL has the type `unknown`. @throws SessionError */
  get(number: number): Value {
    const { values } = this.#client
    const value = values === null ? null : values[number - 1]
    if (value === undefined) throw new SessionError('42P02', `there is no parameter $${number}`)
    this.#count = Math.max(this.#count, number)
    if (value === null || typeof value === 'string') {
      const constant = value === null ? null : this.#watched(value)
      return { sql: 'NULL', type: UNKNOWN, constant, parameter: number }
    }
    if (value instanceof TypedValue) {
      // DuckDB's type of the value does not tell jsonb[] from json[].
      const declared = this.typeOf(number)
      const type = declared?.name === '_jsonb' ? declared : typeOfColumn(value.type)
      const placed = this.place(number, type, value)
      if (typeof value.value === 'object') return placed
      return { ...placed, constant: this.#watched(String(value.value)) }
    }
    return this.place(number, typeof value === 'boolean' ? BOOL : { name: 'bytea' }, value)
  }

  #watched(text: string): Constant {
    return new WatchedText(text, this.#handleSeen)
  }

  readonly #handleSeen = (): void => {
    this.#hasSeenValue = true
  }

  /** The declared type of a parameter, or else that of its first use; null for a text or none. */
  typeOf(number: number): SqlType | null {
    const declared = TYPE_NAMES.get(this.#client.typeIds[number - 1] ?? 0)
    const name = declared ?? this.#inferred.get(number)?.name ?? ''
    return name !== 'text' && isOffered(itemOf({ name }).name) ? { name } : null
  }

  /** Adds a parameter that the client has sent as a text. Returns null if it cannot be read so. */
  placeText(number: number, reader: TextReader): Value | null {
    const given = this.#client.values?.[number - 1]
    const reading = typeof given === 'string' ? tryReading(reader, given) : null
    if (reading === null) return null
    const { text, type, value } = reading
    return { ...this.place(number, type, value, { reader, type }), constant: this.#watched(text) }
  }

  /** Adds a value for the client's parameter. Equal uses share a place, which GROUP BY needs. */
  place(number: number, type: SqlType, value: QueryValue, read?: Binding['read']): Value {
    if (!this.#inferred.has(number)) this.#inferred.set(number, type)
    if (value === null) return castAs(NO_VALUE, type)
    const key = `${number} ${type.name} ${engineTypeOf(type)}`
    const place = this.#places.get(key) ?? this.#values.push(value)
    this.#places.set(key, place)
    this.#bindings.push({ number, place, ...(read && { read }) })
    return castAs(`$${place}`, type)
  }

  /** Writes the values into a text, for the clauses in which DuckDB takes no parameters. */
  inlined(text: string): string {
    if (!hasParameter(text)) return text
    this.#handleSeen()
    return replaceParameters(text, 'duckdb', (place) => literalOf(this.#values[Number(place) - 1]))
  }

  /** Numbers the places that the final text uses, and returns their values. */
  finish(text: string): Finished {
    const numbers = new Map<number, number>()
    const renumber = (place: string): string => {
      if (!numbers.has(Number(place))) numbers.set(Number(place), numbers.size + 1)
      return `$${numbers.get(Number(place))}`
    }
    const sql = this.#values.length === 0 ? text : replaceParameters(text, 'duckdb', renumber)
    const places = [...numbers.keys()]
    const values = places.map((place) => this.#values[place - 1] ?? null)
    const first = this.#hasSeenValue ? null : this.#client.values
    return { sql, values, rebind: first === null ? null : rebinding(first, this.#bindings, places) }
  }
}

class WatchedText implements Constant {
  readonly #text: string
  readonly #onSeen: () => void

  constructor(text: string, onSeen: () => void) {
    this.#text = text
    this.#onSeen = onSeen
  }

  get text(): string {
    this.#onSeen()
    return this.#text
  }
}

/** Writes a value as a constant that DuckDB can cast to the parameter's type. */
function literalOf(value: unknown, type = ''): string {
  if (value === null) return 'NULL'
  if (value instanceof TypedValue)
    return `CAST(${literalOf(value.value, value.type)} AS ${value.type})`
  if (value instanceof Uint8Array) return `from_hex('${Buffer.from(value).toString('hex')}')`
  if (Array.isArray(value)) return `[${value.map((item) => literalOf(item, type)).join(', ')}]`
  const text = Object.is(value, -0) ? '-0' : String(value)
  // DuckDB reads no plus sign before a year.
  return sqlString(/^(?:DATE|TIMESTAMP)/.test(type) ? text.replace(/^\+/, '') : text)
}
