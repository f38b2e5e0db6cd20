/** Compares measures whose units or months differ, where those have one well-known meaning. */
import { isEnglishName, MONTHS } from '../words/calendar.ts'
import type { Measure } from './measures.ts'

const DAY = 86_400
const SCALES: ReadonlyArray<Readonly<Record<string, number>>> = [
  {
    ...{ ms: 0.001, s: 1, sec: 1, second: 1, min: 60, minute: 60, h: 3600, hr: 3600, hour: 3600 },
    ...{ day: DAY, week: 7 * DAY, month: 30.5 * DAY, year: 365 * DAY },
  },
  { kB: 1, KB: 1, MB: 1e3, GB: 1e6, TB: 1e9 },
  { mm: 1, cm: 10, m: 1e3, km: 1e6 },
  { mg: 1, g: 1e3, kg: 1e6, t: 1e9 },
  { ml: 1, cl: 10, l: 1e3, L: 1e3 },
]
/** Covers the difference between 1,000 and 1,024 bytes, and between short and long months. */
const MARGIN = 1.1

/** Returns false if the order is wrong or unknown. */
export function isSurelyBefore(a: Measure, b: Measure): boolean {
  if (a.words.length !== 1 || b.words.length !== 1 || a.isDate !== b.isDate) return false
  if (a.isDate) return monthOf(a) < monthOf(b) || (halfOfDay(a) === 'AM' && halfOfDay(b) === 'PM')
  return SCALES.some(
    (scale) => Math.max(...sizesOf(a, scale)) * MARGIN < Math.min(...sizesOf(b, scale)),
  )
}

/** Names the size of a measure whatever its unit is, so that `1 h` equals `60 min`. */
export function sizeOf(measure: Measure): string | null {
  const sizes = SCALES.map((scale) => sizesOf(measure, scale)[0] ?? NaN)
  const isKnown = measure.words.length === 1 && sizes.some((size) => size > 0)
  return isKnown ? sizes.join(' ') : null
}

/** Counts months since the year 0; NaN without a full year and the English name of a month. */
function monthOf({ words: [word = ''], keys: [[year = 0]] }: Measure): number {
  const month = isEnglishName(word) ? MONTHS.indexOf(word.slice(0, 3).toLowerCase()) : -1
  return month < 0 || year < 1000 ? NaN : year * 12 + month
}

/** Returns null for a time that comes with a date. */
function halfOfDay({ words: [word = ''], keys: [numbers] }: Measure): string | null {
  return numbers.length === 2 ? word.toUpperCase() : null
}

/** Returns the size in each reading; NaN for another unit, a bound or a range. */
function sizesOf({ words: [word = ''], keys }: Measure, scale: (typeof SCALES)[number]): number[] {
  const unit = word.length > 2 ? word.toLowerCase().replace(/s$/, '') : word
  return keys.map(([number = NaN, bound, ...others]) =>
    number >= 0 && bound === 0 && others.length === 0 ? number * (scale[unit] ?? NaN) : NaN,
  )
}
