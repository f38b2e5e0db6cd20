/**
 * Values as text. Blobs are `\x` and hexadecimal digits, as in PostgreSQL. In JSON, NaN and
 * Infinity are strings.
 */
import { ExactNumber, type ResultValue } from './types.ts'

/** Lossless JSON: integers keep all digits. */
export function toJson(value: ResultValue): string {
  if (value === null) return 'null'
  switch (typeof value) {
    case 'number':
      return Number.isFinite(value) ? numberText(value) : `"${value}"`
    case 'bigint':
    case 'boolean':
      return String(value)
    case 'string':
      return JSON.stringify(value)
    default:
  }
  if (value instanceof ExactNumber) return value.digits
  if (value instanceof Uint8Array) return `"\\\\x${toHex(value)}"`
  if (Array.isArray(value)) return `[${value.map((item: ResultValue) => toJson(item)).join(',')}]`
  return `{${Object.entries(value)
    .map(([field, inner]: [string, ResultValue]) => `${JSON.stringify(field)}:${toJson(inner)}`)
    .join(',')}}`
}

/** Text for CSV and tables. The caller decides how to show null. */
export function toText(value: Exclude<ResultValue, null>): string {
  if (typeof value === 'number') return numberText(value)
  if (typeof value !== 'object') return String(value)
  return value instanceof Uint8Array ? `\\x${toHex(value)}` : toJson(value)
}

/**
 * A line of CSV (RFC 4180) that ends in LF, as Unix tools expect. Null is empty and an empty text
 * is `""`.
 */
export function csvLine(fields: ReadonlyArray<string | null>): string {
  return `${fields.map((field) => (field === null ? '' : quoted(field))).join(',')}\n`
}

/**
 * Keeps spreadsheets from running a text as a formula, by OWASP's rule: an apostrophe before texts
 * that begin with =, +, -, @, a tab or a line break, also in their full-width forms. Numbers stay.
 */
export function escapeFormula(field: string): string {
  return /^[=+\-@\t\r\n＝＋－＠]/.test(field) && !numberForm.test(field) ? `'${field}` : field
}

const numberForm = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i

function quoted(field: string): string {
  return field === '' || /[",\r\n]/.test(field) ? `"${field.replaceAll('"', '""')}"` : field
}

/** Keeps the sign of -0, which JavaScript would write as 0. */
function numberText(value: number): string {
  return Object.is(value, -0) ? '-0' : String(value)
}

function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex')
}
