/** Reads dates, months, quarters and times of day as people write them. */
import { type Meanings, meaningsOf } from '../words/calendar.ts'
import { wordsOf } from '../words/tokens.ts'
import type { CellReading } from './cell-readings.ts'

const CLOCK =
  /(?:(?<=\d)T)?(?<![\d:])(?<hour>\d\d?)(?::(?<minute>[0-5]\d)(?::(?<second>[0-5]\d(?:\.\d{1,6})?))?|(?= ?[ap]\.? ?m\b))(?![\d:])(?: ?(?<half>[ap])\.? ?m\b\.?)?(?<zone> ?(?:GMT|UTC)?(?<offset>[-+](?:0\d|1[0-4]):?[0-5]\d)| ?(?:Z|UTC|GMT)\b(?![-+]))?/i
const YEAR = '(?<year>(?:1[89]|2[01])\\d\\d)'
const PERIODS = [
  `(?<month>\\d\\d?)(?:[-/]|\\. ?)${YEAR}`,
  `${YEAR}(?:[-/M]|[.年년] ?)(?<month>\\d\\d?)[.月월]?`,
  `Q(?<quarter>[1-4])[-/ ]?${YEAR}`,
  `${YEAR}[-/ ]?Q(?<quarter>[1-4])`,
].map((pattern) => new RegExp(`^${pattern}$`))

type Groups = Readonly<Record<string, string | undefined>>

/**
 * @param order the order of day, month and year that the settings give, such as `dmy`
 * @param among the only languages to try, if there are any
 */
export function dateReadings(cell: string, order: string, among: readonly string[]): CellReading[] {
  for (const pattern of PERIODS) {
    const period = pattern.exec(cell)?.groups
    if (period !== undefined) return periodReadings(period)
  }
  const clock = CLOCK.exec(cell)?.groups
  // 10:00-11:00 is a range, and no offset.
  if (/(?<![\d:T])\d\d?:\d\d ?(?:[ap]m ?)?-\d\d:\d\d/i.test(cell)) return []
  const rest = cell
    .replace(CLOCK, ' ')
    .replace(/(?<=\b\d\d?)(?:st|nd|rd|th|er|º)(?: of)?(?!\p{L})/iu, '')
  if (/[^-\p{L}\p{M}\d ,./'’()،׳॰]|^-/u.test(rest)) return []
  const numbers = rest.match(/\d+/g) ?? []
  if (numbers.length === 0 ? clock === undefined : !numbers.some(isYear)) return []
  const words = wordsOf(rest)
  const languages = words[0] === undefined ? [''] : [...meaningsOf(words[0]).keys()]
  return languages.flatMap((language) => {
    if (among.length > 0 && !among.includes(language)) return []
    const meanings = words.flatMap((word) => meaningsOf(word).get(language) ?? [])
    const hasHalf = clock?.half !== undefined || meanings.some(isHalfOfDay)
    if (hasHalf && clock === undefined) return []
    // Beside 4:28 PM, 5:10 may be in either half of the day.
    const style = `${language}/${hasHalf ? 12 : 24}`
    const time = clock === undefined ? '' : timeOf(clock, meanings)
    if (meanings.length < words.length || time === null) return []
    if (numbers.length === 0)
      return clock?.zone === undefined && meanings.every(({ dayPeriod }) => dayPeriod.size > 0)
        ? [{ kind: 'times', variant: style, value: time }]
        : []
    return daysOf(numbers, meanings, order).flatMap((day): CellReading[] => {
      const variant = `${style}/${day.variant}`
      if (clock === undefined) return [{ ...day, variant }]
      const offset = clock.zone === undefined ? '' : (clock.offset ?? 'Z')
      const kind = offset === '' ? 'timestamps' : 'instants'
      return day.kind === 'dates' ? [{ kind, variant, value: `${day.value} ${time}${offset}` }] : []
    })
  })
}

function isHalfOfDay({ dayPeriod, month, weekday, isFiller }: Meanings): boolean {
  return dayPeriod.size > 0 && month.size + weekday.size === 0 && !isFiller
}

function isYear(digits: string): boolean {
  return /^[12]\d{3}$/.test(digits)
}

function isoDay(year: number, month: number, day = 1): string {
  return `${year}-${String(month).padStart(2, '0')}-${String(day).padStart(2, '0')}`
}

function periodReadings({ year, month, quarter }: Groups): CellReading[] {
  const first = quarter === undefined ? Number(month) : Number(quarter) * 3 - 2
  if (first < 1 || first > 12) return []
  // 2010/11 may be a season.
  const mayBeCode = Number(month) === (Number(year) + 1) % 100
  const kind = quarter === undefined ? 'months' : 'quarters'
  return [{ kind, variant: '', value: isoDay(Number(year), first), mayBeCode }]
}

function timeOf(clock: Groups, meanings: readonly Meanings[]): string | null {
  const { minute = '00', second = '00', half } = clock
  const hour = Number(clock.hour)
  const starts = meanings.flatMap(({ dayPeriod }) => (dayPeriod.size === 1 ? [...dayPeriod] : []))
  if (half !== undefined) starts.push(half.toLowerCase() === 'p' ? 12 : 0)
  const [start] = starts
  if (start === undefined)
    return hour > 23 || meanings.some(({ dayPeriod }) => dayPeriod.size > 0)
      ? null
      : `${hour}:${minute}:${second}`
  return hour > 12 || new Set(starts).size > 1 ? null : `${(hour % 12) + start}:${minute}:${second}`
}

/** Returns the days of the calendar that agree with all numbers and words, weekdays included. */
function daysOf(
  numbers: readonly string[],
  meanings: readonly Meanings[],
  order: string,
): CellReading[] {
  const year = Number(numbers.find(isYear))
  const small = numbers.filter(({ length }) => length <= 2).map(Number)
  if (small.length !== numbers.length - 1 || small.length > 2) return []
  const [first, second] = small
  const reading = (variant: string, month: number, day?: number): CellReading[] => {
    const date = new Date(Date.UTC(year, month - 1, day ?? 1))
    const agrees = (word: Meanings): boolean =>
      word.month.has(month) ||
      (day !== undefined && word.weekday.has(date.getUTCDay())) ||
      word.isFiller ||
      word.dayPeriod.size > 0
    if (date.getUTCMonth() !== month - 1 || !meanings.every(agrees)) return []
    const kind = day === undefined ? 'months' : 'dates'
    return [{ kind, variant, value: isoDay(year, month, day) }]
  }
  const named = new Set(meanings.flatMap(({ month }) => (month.size === 1 ? [...month] : [])))
  if (first === undefined || second === undefined)
    return [...named].flatMap((month) => reading('name', month, first))
  // With a month's name, two more numbers are a range of days.
  if (meanings.some(({ month, weekday }) => month.size === 1 && weekday.size === 0)) return []
  if (isYear(numbers[0] ?? '')) return reading('ymd', first, second)
  if (isYear(numbers[1] ?? '')) return []
  return [
    ...(order === 'mdy' ? [] : reading('dmy', second, first)),
    ...(order === 'dmy' ? [] : reading('mdy', first, second)),
  ]
}
