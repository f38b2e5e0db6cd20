/** Reads intervals in the forms of PostgreSQL, of the SQL standard and of ISO 8601. */
import type { SessionError } from '../../../postgres-protocol/session-error.ts'
import { type Interval, intervalText } from '../interval.ts'
import { outOfRange, unsupported, wrongSyntax } from './input-errors.ts'
import { CHARACTERS_MAX } from './moment-forms.ts'
import { MICROS_PER_DAY, roundToEven } from './moment-values.ts'

/** For each unit: the field that it counts in, its size there, and its other names. */
const UNITS = {
  microsecond: ['micros', 1, 'us usec usecs usecond useconds'],
  millisecond: ['micros', 1e3, 'ms msec msecs msecond mseconds'],
  second: ['micros', 1e6, 's sec secs seconds'],
  minute: ['micros', 60e6, 'm min mins minutes'],
  hour: ['micros', 3_600e6, 'h hr hrs hours'],
  day: ['days', 1, 'd days'],
  week: ['days', 7, 'w weeks'],
  month: ['months', 1, 'mon mons months'],
  year: ['months', 12, 'y yr yrs years'],
  decade: ['months', 120, 'dec decs decades'],
  century: ['months', 1_200, 'c cent centuries'],
  millennium: ['months', 12_000, 'mil mils millennia'],
} as const
type Unit = keyof typeof UNITS

/** PostgreSQL compares only this many letters of a unit's name. */
const NAME_LETTERS = 10
const UNIT_NAMES = new Map(
  Object.entries(UNITS).flatMap(([unit, [, , names]]) =>
    [unit, ...names.split(' ')].map((name) => [name.slice(0, NAME_LETTERS), unit as Unit] as const),
  ),
)

/** A number of units. The whole part and the fraction have the same sign. */
type Amount = readonly [unit: Unit, whole: bigint, fraction: number]

const ISO_UNITS = ['year', 'month', 'week', 'day', 'hour', 'minute', 'second'] as const
const isoParts = (letters: string): string =>
  letters.replaceAll(/./g, String.raw`(?:(-?\d{1,15}(?:\.\d+)?)$&)?`)
const ISO = new RegExp(`^P(?=.)${isoParts('YMWD')}(?:T${isoParts('HMS')})?$`)
const ISO_ALTERNATIVE = /^P(\d{4})-(\d\d)-()(\d\d)(?:T(\d\d):(\d\d):(\d\d(?:\.\d+)?))?$/

const CLOCK = String.raw`(?<clock>\d+(?::\d+){1,2}(?:\.\d*)?)`
const YEAR_MONTH = String.raw`(?<years>\d+)-(?<months>\d+)`
const COUNT = String.raw`(?<count>\d*\.\d+|\d+)(?: ?(?<name>[a-z]+))?`
/** Matches one field. A blank ends it, or a digit after a unit as in `1h30m`. */
const FIELD = new RegExp(
  String.raw`(?<sign>[+-]?) ?(?:${CLOCK}|${YEAR_MONTH}|${COUNT})(?:$| |(?<=[a-z])(?=\d))`,
  'gy',
)

function readAmounts(text: string): { readonly amounts: Amount[]; readonly sign: number } {
  const words = text
    .toLowerCase()
    .replaceAll(/[\s,@]+/g, ' ')
    .trim()
  if (words.length > CHARACTERS_MAX) throw unknownForm(text)
  const amounts =
    isoAmounts(text) ?? fieldAmounts(words.replace(/ (?<=[a-z] |:[\d.]+ )ago$/, ''), text)
  return { amounts, sign: words.endsWith(' ago') ? -1 : 1 }
}

/** Whether `readInterval` rounds a valid text: years to months, or the rest to microseconds. */
export function roundsInterval(text: string): boolean {
  if (!text.includes('.')) return false
  if (/:\d+\.\d{6,}[1-9]/.test(text)) return true
  return readAmounts(text).amounts.some(([unit, whole, fraction]) => {
    const [field, size] = UNITS[unit]
    const days = unit === 'month' ? 30 : size
    const steps = unit === 'month' || field === 'days' ? days * Number(MICROS_PER_DAY) : size
    const share = fraction * steps
    const binaryError = 2 * Number.EPSILON * Math.abs(Number(whole) + fraction) * steps
    return Math.abs(share - Math.round(share)) > binaryError
  })
}

/** @throws SessionError */
export function readInterval(text: string): Interval {
  const { amounts, sign } = readAmounts(text)
  const sum = { months: 0n, days: 0n, micros: 0n }
  for (const [unit, whole, fraction] of amounts) {
    const [field, size] = UNITS[unit]
    const share = sign * size * fraction
    sum[field] += BigInt(sign * size) * whole
    if (field === 'micros') sum.micros += wholeMicros(share)
    else if (field === 'months' && unit !== 'month') sum.months += BigInt(roundToEven(share))
    else {
      const days = unit === 'month' ? 30 * share : share
      sum.days += BigInt(Math.trunc(days))
      sum.micros += wholeMicros((days % 1) * Number(MICROS_PER_DAY))
    }
  }
  const { months, days, micros } = sum
  const fits = (value: bigint, bits: number): boolean => BigInt.asIntN(bits, value) === value
  if (!fits(months, 32) || !fits(days, 32) || !fits(micros, 64))
    throw outOfRange('interval', text, '22015')
  return { months: Number(months), days: Number(days), micros }
}

/** Returns the text that DuckDB reads, which has no plus signs. @throws SessionError */
export function intervalValue(interval: Interval): string {
  const text = intervalText(interval)
  if (interval.micros === -(2n ** 63n)) throw unsupported('interval', text, 'Use fewer hours.')
  return text.replaceAll('+', '')
}

/** Rounds halves towards zero. */
function wholeMicros(micros: number): bigint {
  return BigInt(Math.abs(micros % 1) > 0.5 ? Math.round(micros) : Math.trunc(micros))
}

function isoAmounts(text: string): Amount[] | null {
  const found = ISO.exec(text) ?? ISO_ALTERNATIVE.exec(text)
  if (found === null) return null
  return ISO_UNITS.map((unit, index) => {
    const count = Number(found[index + 1] ?? 0)
    return [unit, BigInt(Math.trunc(count)), count % 1]
  })
}

function fieldAmounts(words: string, text: string): Amount[] {
  const fields = [...words.matchAll(FIELD)]
  if (words === '' || fields.map(([field]) => field).join('') !== words) throw unknownForm(text)
  const amounts: Amount[] = []
  // Read from the right, because a number without a unit depends on what follows it.
  for (const { groups = {} } of fields.reverse()) {
    const { sign = '', clock, years, months = '', count = '', name } = groups
    if (clock !== undefined) {
      // PostgreSQL drops some of the fractions that follow a time of day.
      if (amounts.some(([, , fraction]) => fraction !== 0)) throw unknownForm(text)
      amounts.unshift(...clockAmounts(sign, clock, text))
    } else if (years !== undefined) {
      if (Number(months) > 11) throw outOfRange('interval', text, '22015')
      amounts.unshift(['month', 12n * BigInt(sign + years) + BigInt(sign + months), 0])
    } else {
      const [whole = '', fraction = ''] = count.split('.')
      const unit = unitOf(name, amounts[0]?.[0], text)
      amounts.unshift([unit, BigInt(`${sign}0${whole}`), Number(`${sign}0.${fraction}`)])
    }
  }
  const hasRepeatedUnit = new Set(amounts.map(([unit]) => unit)).size < amounts.length
  if (hasRepeatedUnit) throw wrongSyntax('interval', text, '22007')
  return amounts
}

function unitOf(name: string | undefined, next: Unit | undefined, text: string): Unit {
  if (name === undefined) return next === 'hour' ? 'day' : (next ?? 'second')
  const unit = UNIT_NAMES.get(name.slice(0, NAME_LETTERS))
  if (unit === undefined) throw wrongSyntax('interval', text, '22007')
  return unit
}

function clockAmounts(sign: string, clock: string, text: string): Amount[] {
  const [whole = '', fraction] = clock.split('.')
  const parts = whole.split(':')
  // `1:02.5` has minutes and seconds.
  if (fraction !== undefined && parts.length === 2) parts.unshift('0')
  const [hours = '', minutes = '', seconds = '0'] = parts
  if (Number(minutes) > 59 || Number(seconds) > 60) throw outOfRange('interval', text, '22015')
  return [
    ['hour', BigInt(sign + hours), 0],
    ['minute', BigInt(sign + minutes), 0],
    ['second', BigInt(sign + seconds), 0],
    ['microsecond', BigInt(roundToEven(1e6 * Number(`${sign}0.${fraction ?? ''}`))), 0],
  ]
}

function unknownForm(text: string): SessionError {
  if (!/[\d.]|infinity|^PT/i.test(text)) return wrongSyntax('interval', text, '22007')
  return unsupported('interval', text, 'Write it as in 1 year 2 months 3 days 04:05:06.')
}
