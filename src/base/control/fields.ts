/** Readers for the fields of control requests. `what` names the field in the error message. */
import { MeshError } from '../errors.ts'

/** The unchecked fields of a JSON object. */
export type Fields = Readonly<Record<string, unknown>>

/**
 * Checks one field. The second argument is the whole request.
 * @throws MeshError ERR_OPTION_INVALID
 */
export type FieldReader<Value> = (value: unknown, request: Fields) => Value

/** Reads a flag, which is false unless the caller sends true. */
export function flag(value: unknown): boolean {
  return value === true
}

/** Reads a missing field as null. */
export function nullable<Value>(read: FieldReader<Value>): FieldReader<Value | null> {
  return (value, request) => (value === null || value === undefined ? null : read(value, request))
}

export function oneOf<const Value extends string>(
  known: readonly Value[],
  what: string,
): (value: unknown) => Value {
  return (value) => {
    const found = known.find((candidate) => candidate === value)
    if (found === undefined) throw invalid(`${what} must be ${known.join(', ')}`)
    return found
  }
}

export function within(min: number, max: number, what: string): (value: unknown) => number {
  return (value) => {
    if (typeof value === 'number' && value >= min && value <= max) return value
    throw invalid(`${what} must be from ${min} to ${max}`)
  }
}

export function nameOf(what: string, charactersMax: number): (value: unknown) => string {
  return (value) => {
    if (typeof value !== 'string' || value === '') throw invalid(`no ${what} is named`)
    if (value.length <= charactersMax) return value
    throw invalid(`the name of a ${what} has at most ${charactersMax} characters`)
  }
}

/** Reads a text. Only the maximum size of a request line limits its length. */
export function text(what: string): (value: unknown) => string {
  return (value) => {
    if (typeof value === 'string') return value
    throw invalid(`${what} must be a text`)
  }
}

export function invalid(message: string, nextStep?: string): MeshError {
  return new MeshError('ERR_OPTION_INVALID', message, nextStep === undefined ? {} : { nextStep })
}
