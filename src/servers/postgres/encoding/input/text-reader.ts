/** Reads values in PostgreSQL's text format, as results of the mesh have them. */
import type { PlainValue } from '../../../../query-protocol/core/query-value.ts'
import { SessionError } from '../../engine-session/session-error.ts'
import { intervalText, parseInterval } from '../interval.ts'
import type { TypeName } from '../types.ts'
import type { ZoneOffsets } from '../zone-offsets.ts'
import { yearText } from '../../../../query-protocol/results/calendar.ts'
import { wrongSyntax } from './input-errors.ts'
import { jsonText } from './json-reader.ts'
import { plainNumeric, readFloat, readInteger } from './number-reader.ts'

const BOOLEANS: ReadonlyArray<readonly [RegExp, boolean]> = [
  [/^(?:t|tr|tru|true|y|ye|yes|on|1)$/i, true],
  [/^(?:f|fa|fal|fals|false|n|no|of|off|0)$/i, false],
]

/** @throws SessionError 22P02, 22003, 22007, 22008 */
export function readText(name: TypeName, text: string, zone: ZoneOffsets): PlainValue {
  const trimmed = text.trim()
  switch (name) {
    case 'text':
    case 'char':
    case 'varchar':
    case 'name':
      return text
    case 'json':
      return jsonText(text)
    case 'bool': {
      const found = BOOLEANS.find(([form]) => form.test(trimmed))
      if (found === undefined) throw wrongSyntax(name, text)
      return found[1]
    }
    case 'int2':
    case 'int4':
    case 'int8':
    case 'oid':
      return readInteger(name, trimmed)
    case 'float4':
    case 'float8':
      return readFloat(name, trimmed)
    case 'numeric':
      return plainNumeric(trimmed)
    case 'bytea':
      return readBytes(text)
    case 'uuid': {
      const digits = trimmed.replaceAll(/[{}-]/g, '').toLowerCase()
      if (!/^[\da-f]{32}$/.test(digits)) throw wrongSyntax(name, text)
      return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    }
    case 'varbit':
      if (!/^[01]+$/.test(trimmed)) throw wrongSyntax(name, text)
      return trimmed
    case 'interval':
      try {
        return engineInterval(intervalText(parseInterval(trimmed)))
      } catch (error) {
        if (!(error instanceof RangeError)) throw error
        throw wrongSyntax(name, text, '22007')
      }
    default:
      return readMoment(name, trimmed, zone)
  }
}

/** Removes plus signs, which DuckDB does not accept in an interval. */
function engineInterval(text: string): string {
  return text.replaceAll('+', '')
}

/** Reads bytea: `\x` and hexadecimal digits, or the older form with octal escapes. */
function readBytes(text: string): Uint8Array {
  if (text.startsWith('\\x')) {
    const digits = text.slice(2).replaceAll(/\s/g, '')
    if (digits.length % 2 === 1 || /[^\da-f]/i.test(digits)) throw wrongSyntax('bytea', text)
    return new Uint8Array(Buffer.from(digits, 'hex'))
  }
  const parts = text.split(/(\\(?:\\|[0-3][0-7]{2}))/)
  if (parts.some((part, index) => index % 2 === 0 && part.includes('\\')))
    throw wrongSyntax('bytea', text)
  return new Uint8Array(
    Buffer.concat(
      parts.map((part, index) => {
        if (index % 2 === 0) return Buffer.from(part)
        return Buffer.of(part === '\\\\' ? 0x5c : parseInt(part.slice(1), 8))
      }),
    ),
  )
}

const MOMENT =
  /^(?:(\d{4,6})-(\d\d?)-(\d\d?))?(?:[T ]?(\d\d?):(\d\d)(?::(\d\d)(?:\.(\d+))?)?)?\s*(Z|UTC|[+-]\d\d?(?::?\d\d(?::\d\d)?)?)?( BC)?$/i

/** Reads a date, time or timestamp: `2024-06-01 10:00:00.5+02`, with `BC` for years before 1. */
function readMoment(name: TypeName, text: string, zone: ZoneOffsets): string {
  const hasDay = !name.startsWith('time') || name.startsWith('timestamp')
  if (hasDay && /^[+-]?infinity$/i.test(text)) return text.toLowerCase().replace('+', '')
  const [found, year, month, day, hour, minute = '00', second = '00', fraction, offset, era] =
    MOMENT.exec(text) ?? []
  const hasTime = name !== 'date'
  if (found === undefined || (hasDay && year === undefined) || (!hasDay && hour === undefined))
    throw wrongSyntax(name, text, '22007')
  const isoYear = era === undefined ? Number(year) : 1 - Number(year)
  const isDayValid = !hasDay || isCalendarDay(isoYear, Number(month), Number(day))
  if (!isDayValid || Number(hour ?? 0) > 24 || Number(minute) > 59 || Number(second) > 60)
    throw new SessionError('22008', `date/time field value out of range: "${text.slice(0, 200)}"`)
  const two = (part: string | undefined): string => (part ?? '0').padStart(2, '0')
  const date = hasDay ? `${yearText(isoYear)}-${two(month)}-${two(day)}` : ''
  if (!hasTime) return date
  const micros = (fraction ?? '').slice(0, 6).replace(/0+$/, '')
  const clock = `${two(hour)}:${two(minute)}:${two(second)}${micros === '' ? '' : `.${micros}`}`
  const local = hasDay ? `${date}T${clock}` : clock
  if (name === 'time' || name === 'timestamp') return local
  const isUtc = offset !== undefined && /^[ZU]/i.test(offset)
  return (
    local +
    (isUtc ? '+00' : offset === undefined ? sessionOffset(date, clock, zone) : isoOffset(offset))
  )
}

const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]

function isCalendarDay(year: number, month: number, day: number): boolean {
  const isLeapYear = year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0)
  return day >= 1 && day <= (month === 2 && isLeapYear ? 29 : (MONTH_DAYS[month - 1] ?? 0))
}

/** Normalizes an offset: `+2` becomes `+02`, and `+0230` becomes `+02:30`. */
function isoOffset(text: string): string {
  const digits = text.slice(1).replaceAll(':', '')
  const even = digits.length % 2 === 0 ? digits : `0${digits}`
  return text.slice(0, 1) + (even.match(/../g) ?? []).join(':')
}

/** Returns the offset of the session's zone at a local time. */
function sessionOffset(date: string, clock: string, zone: ZoneOffsets): string {
  const ms = Date.parse(`${date === '' ? '2000-01-01' : date}T${clock.slice(0, 8)}Z`)
  const local = Number.isNaN(ms) ? 0 : ms / 1_000
  // Offsets are looked up by UTC, so estimate the instant with a first lookup.
  const offset = zone.at(local - zone.at(local))
  const size = Math.abs(offset)
  const parts = [size / 3_600, (size / 60) % 60, size % 60].map((part) =>
    String(Math.floor(part)).padStart(2, '0'),
  )
  return `${offset < 0 ? '-' : '+'}${parts.slice(0, size % 60 === 0 ? 2 : 3).join(':')}`
}
