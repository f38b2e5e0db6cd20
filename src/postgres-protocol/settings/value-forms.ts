/** Checks values of settings, and returns them in the form that SHOW prints. */
import { fixedOffset, offsetText } from './zone-offsets.ts'
import { invalidValue, SettingError } from './setting-error.ts'

/** @throws SettingError */
export type ValueForm = (value: string, name: string) => string

const YES = ['on', 'true', 'yes', '1']
const NO = ['off', 'false', 'no', '0']

/** Checks a Boolean. Accepts prefixes of the words too, except the ambiguous `o`. */
export const flag: ValueForm = (value, name) => {
  const word = value.trim().toLowerCase()
  const begins = (whole: string): boolean => word !== '' && word !== 'o' && whole.startsWith(word)
  if (YES.some(begins)) return 'on'
  if (NO.some(begins)) return 'off'
  throw new SettingError('22023', `parameter "${name}" requires a Boolean value`)
}

export const anyText: ValueForm = (value) => value

export function oneOf(...words: readonly string[]): ValueForm {
  return (value, name) => {
    const word = value.trim().toLowerCase()
    if (words.includes(word)) return word
    throw invalidValue(name, value, `Available values: ${words.join(', ')}.`)
  }
}

/** Checks a setting for which engines support only one value. */
export function only(wanted: string): ValueForm {
  return (value, name) => {
    const given = wanted === 'on' || wanted === 'off' ? flag(value, name) : value.trim()
    if (given.toLowerCase() === wanted.toLowerCase()) return wanted
    throw new SettingError('0A000', `parameter "${name}" can only be ${wanted} here`)
  }
}

export const intervalStyle: ValueForm = (value, name) => {
  const style = oneOf('postgres', 'postgres_verbose', 'sql_standard', 'iso_8601')(value, name)
  if (style === 'postgres' || style === 'iso_8601') return style
  throw new SettingError(
    '0A000',
    `IntervalStyle ${style} is not supported`,
    'Set IntervalStyle to postgres or iso_8601.',
  )
}

export const fixed: ValueForm = (_value, name) => {
  throw new SettingError('55P02', `parameter "${name}" cannot be changed`)
}

export function wholeNumber(min: number, max: number): ValueForm {
  return (value, name) => {
    const number = /^\s*[+-]?\d{1,15}\s*$/.test(value) ? Number(value) : Number.NaN
    if (Number.isNaN(number)) throw invalidValue(name, value)
    if (number >= min && number <= max) return String(number)
    throw new SettingError(
      '22023',
      `${number} is outside the valid range for parameter "${name}" (${min} .. ${max})`,
    )
  }
}

const UNITS_MS = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000, ms: 1, us: 0.001 } as const
const LONGEST_MS = 2 ** 31 - 1

/** A number without a unit means milliseconds. */
export const duration: ValueForm = (value, name) => {
  const ms = readMs(value)
  if (ms === null)
    throw invalidValue(name, value, 'Valid units are "us", "ms", "s", "min", "h", and "d".')
  if (ms < 0 || ms > LONGEST_MS)
    throw new SettingError(
      '22023',
      `${ms} ms is outside the valid range for parameter "${name}" (0 ms .. ${LONGEST_MS} ms)`,
    )
  if (ms === 0) return '0'
  const [unit, unitMs] = Object.entries(UNITS_MS).find(([, each]) => ms % each === 0) ?? ['ms', 1]
  return `${ms / unitMs}${unit}`
}

/** Parses a duration; returns null for any other text. */
export function readMs(value: string): number | null {
  const found = /^\s*([+-]?\d{1,15}(?:\.\d+)?)\s*(?:(us|ms|s|min|h|d)\s*)?$/.exec(value)
  if (found === null) return null
  return Math.round(Number(found[1]) * UNITS_MS[(found[2] ?? 'ms') as keyof typeof UNITS_MS])
}

/** Floats are always written with the fewest exact digits, which any value above 0 asks for. */
export const extraFloatDigits: ValueForm = (value, name) => {
  const digits = wholeNumber(-15, 3)(value, name)
  if (Number(digits) > 0) return digits
  throw new SettingError('0A000', `${name} = ${digits} is not supported`, 'Set it to 1, 2 or 3.')
}

/** Times with a zone have offsets of less than 16 hours. */
const OFFSET_SECONDS_END = 16 * 3_600

/** Accepts names of the time zone database, hours east of UTC, and POSIX's offsets west of it. */
export const timeZone: ValueForm = (value, name) => {
  const given = value.trim().replace(/^"(.*)"$/, '$1')
  const zone = /^[+-]?\d+(?:\.\d*)?$/.test(given) ? offsetZone(3_600 * Number(given)) : given
  const offset = /\d/.test(zone) ? fixedOffset(zone) : null
  if (offset !== null && Math.abs(offset) < OFFSET_SECONDS_END) return zone.toUpperCase()
  const found = /^[a-z]/i.test(zone) ? knownZone(zone) : null
  if (found !== null) return found
  if (!/\d/.test(zone)) throw invalidValue(name, value)
  throw new SettingError(
    '0A000',
    `time zone "${value}" is not supported`,
    'Use a name such as Europe/Berlin, or an offset of whole minutes below 16 hours.',
  )
}

function knownZone(zone: string): string | null {
  try {
    const found = new Intl.DateTimeFormat('en', { timeZone: zone }).resolvedOptions().timeZone
    return found.toLowerCase() === zone.toLowerCase() ? found : zone
  } catch (error) {
    if (error instanceof RangeError) return null
    throw error
  }
}

/** Returns the name that PostgreSQL prints for a zone this many seconds east of UTC. */
export function offsetZone(seconds: number): string {
  const east = offsetText(Math.trunc(seconds))
  return `<${east}>${east.startsWith('+') ? '-' : '+'}${east.slice(1)}`
}

const ORDERS: Readonly<Record<string, string>> = {
  mdy: 'MDY',
  us: 'MDY',
  noneuropean: 'MDY',
  dmy: 'DMY',
  euro: 'DMY',
  european: 'DMY',
  ymd: 'YMD',
}

/** Checks DateStyle. Output is always ISO, and input that depends on the order is refused. */
export function dateStyle(current: string): ValueForm {
  return (value, name) => {
    let order = current.slice(current.indexOf(',') + 2)
    for (const part of value.split(',')) {
      const word = part.trim().toLowerCase()
      const named = ORDERS[word]
      if (named !== undefined) order = named
      else if (['postgres', 'sql', 'german'].includes(word))
        throw new SettingError(
          '0A000',
          `DateStyle ${part.trim()} is not supported: dates are written as ISO does`,
          'Set DateStyle to ISO.',
        )
      else if (word !== 'iso' && word !== 'default') throw invalidValue(name, value)
    }
    return `ISO, ${order}`
  }
}

const ENCODINGS: ReadonlySet<string> = new Set(['utf8', 'unicode', 'default'])

export const encoding: ValueForm = (value) => {
  const name = value.toLowerCase().replaceAll(/[^a-z\d]/g, '')
  if (ENCODINGS.has(name)) return 'UTF8'
  throw new SettingError(
    '0A000',
    `client_encoding ${value} is not supported: text is sent as UTF-8`,
    'Set client_encoding to UTF8, or PGCLIENTENCODING=UTF8 in the environment of the client.',
  )
}

const NAME_CHARACTERS_MAX = 63

/** Keeps control characters out of logs. */
export const applicationName: ValueForm = (value) =>
  value.replaceAll(/\p{Cc}/gu, '?').slice(0, NAME_CHARACTERS_MAX)
