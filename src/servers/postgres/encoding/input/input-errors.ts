/**
 * Errors of the readers. Class 22 is for a text that PostgreSQL surely refuses too. 0A000 is for a
 * text that PostgreSQL may accept, but that is not read here or that DuckDB cannot hold.
 */
import { SessionError } from '../../engine-session/session-error.ts'
import type { TypeName } from '../types.ts'

/** Type names in error messages, where they differ from the internal ones. */
const SHOWN: Readonly<Partial<Record<TypeName, string>>> = {
  bool: 'boolean',
  int2: 'smallint',
  int4: 'integer',
  int8: 'bigint',
  float4: 'real',
  float8: 'double precision',
  timestamptz: 'timestamp with time zone',
  timetz: 'time with time zone',
  varbit: 'bit varying',
}

export function shownValue(text: string): string {
  return `"${text.length > 200 ? `${text.slice(0, 200)}…` : text}"`
}

export function wrongSyntax(name: TypeName, text: string, code = '22P02'): SessionError {
  const message = `invalid input syntax for type ${SHOWN[name] ?? name}: ${shownValue(text)}`
  return new SessionError(code, message)
}

export function outOfRange(name: TypeName, text: string, code = '22003'): SessionError {
  const message = `value ${shownValue(text)} is out of range for type ${SHOWN[name] ?? name}`
  return new SessionError(code, message)
}

export function unsupported(name: TypeName, text: string, hint: string): SessionError {
  const message = `value ${shownValue(text)} is not supported for type ${SHOWN[name] ?? name}`
  return new SessionError('0A000', message, { hint })
}
