/**
 * Gives a translated statement other values. That is right if they are of the same kinds, and if
 * the translation has seen nothing of the first values but the types that their readers found.
 */
import { type QueryValue, TypedValue } from '../../../query-protocol/core/query-value.ts'
import type { SqlType } from './types.ts'

export interface Reading {
  /** The text in the form in which PostgreSQL would print it. */
  readonly text: string
  /** The value's type. For a `numeric`, it has the value's own digits. */
  readonly type: SqlType
  readonly value: QueryValue
}

/** Reads the text of a parameter. Returns null if it stands for no fixed value. */
export type TextReader = (text: string) => Reading | null

/**
 * One use of the client's parameter with this number. Without a reader, the value goes as it is.
 */
export interface Binding {
  readonly number: number
  readonly place: number
  readonly read?: { readonly reader: TextReader; readonly type: SqlType }
}

/** Returns the values for the engine; null if these need a translation of their own. */
export type Rebind = (values: readonly QueryValue[]) => QueryValue[] | null

/** @param places the place behind each parameter of the translated statement */
export function rebinding(
  first: readonly QueryValue[],
  bindings: readonly Binding[],
  places: readonly number[],
): Rebind {
  const kinds = first.map(kindOf)
  return (values) => {
    if (values.length !== kinds.length || values.some((value, at) => kindOf(value) !== kinds[at]))
      return null
    const placed: QueryValue[] = []
    for (const { number, place, read } of bindings) {
      const given = values[number - 1] as QueryValue
      const reading = read && tryReading(read.reader, given as string)
      if (reading === null || !hasDigitsOf(reading?.type, read?.type)) return null
      placed[place] ??= reading === undefined ? given : reading.value
    }
    return places.map((place) => placed[place] as QueryValue)
  }
}

/** Returns null for a text that is not valid, whose error is for the translation to report. */
export function tryReading(reader: TextReader, text: string): Reading | null {
  try {
    const reading = reader(text)
    return reading?.value === null ? null : reading
  } catch {
    return null
  }
}

function hasDigitsOf(one: SqlType | undefined, other: SqlType | undefined): boolean {
  return (
    one?.engine === other?.engine &&
    one?.digits?.whole === other?.digits?.whole &&
    one?.digits?.scale === other?.digits?.scale
  )
}

function kindOf(value: QueryValue): string {
  if (value instanceof TypedValue) return `${value.type} ${typeof value.value}`
  return value === null ? 'null' : typeof value
}
