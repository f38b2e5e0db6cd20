/**
 * The rule for text that holds dates, times or quantities. A column is suspected if at least half
 * of its different values are measures. It is cleared only if their text order is their order.
 */
import { isMissingMark } from '../columns/missing-marks.ts'
import { areCalendarNames, isEnglishName } from '../words/calendar.ts'
import { CURRENCY_CODES, WORD } from '../words/tokens.ts'
import { type Measure, readMeasure } from './measures.ts'
import { withoutNames } from './numbered-names.ts'
import { isSurelyBefore } from './unit-order.ts'

export interface Suspicion {
  readonly hasDates: boolean
  /** Two values that may be in the wrong order as texts; null if all are in order. */
  readonly misplaced: readonly [string, string] | null
  /** Some of the values, from the first to the last in text order. */
  readonly examples: readonly string[]
}

/** Units and months repeat. Streets and titles have more different words than this. */
const UNITS_MAX = 24
const DATE_WORDS_MAX = 80
const RANGES_MAX = 64
const EXAMPLES = 16
const HAS_YEAR = /(?<!\d)[12]\d{3}(?!\d)/
const START_OF_PERIOD = /^(?:[-/.]01(?:[ T]00:[0:.]+)?|[ T]00:[0:.]+|:00)$/

/**
 * Returns null for ordinary text.
 * @param counts the number of rows with each value
 */
export function suspect(counts: ReadonlyMap<string, number>): Suspicion | null {
  const all = [...counts.keys()].filter((text) => text.trim() !== '').sort()
  const values = all.filter((text) => !isMissingMark(text))
  const [first = '', second = ''] = values
  if (areBareNames(values)) return { hasDates: true, misplaced: [first, second], examples: [] }
  if (areCodes(values) || areGroupedCodes(values)) return null
  const measures = measuresAmong(values)
  const rows = (texts: readonly string[]): number =>
    texts.reduce((sum, text) => sum + (counts.get(text) ?? 0), 0)
  const isUsual =
    measures.size * 2 >= values.length || rows([...measures.keys()]) * 2 > rows(values)
  if (measures.size === 0 || !isUsual) return null
  const step = Math.ceil(all.length / EXAMPLES)
  return {
    hasDates: [...measures.values()].filter(({ isDate }) => isDate).length * 2 > measures.size,
    misplaced: findMisplaced(all, (text) => measures.get(text) ?? null) ?? findOtherKind(measures),
    examples: all.filter((_, at) => at % step === 0 || at === all.length - 1),
  }
}

/** Checks values that are in order against those that a query compares them with. */
export function misplacedBeside(
  values: readonly string[],
  others: readonly string[],
): Suspicion['misplaced'] {
  // A bound such as `2019` for `2019-Q3` needs no unit.
  const words = readMeasure(values[0] ?? '')?.words ?? []
  const bounds = others.filter((text) => readMeasure(text) !== null || isEnglishName(text))
  const start = bounds.find((bound) => startsPeriodLike(values.at(-1) ?? '', bound))
  if (start !== undefined) return [start.slice(0, values.at(-1)?.length), start]
  const texts = [...new Set([...values, ...bounds])]
  return findMisplaced(texts.sort(), (text) => {
    const measure = readMeasure(text)
    return measure?.words.length === 0 && (!measure.isDate || /^\d{4}/.test(values[0] ?? ''))
      ? { ...measure, words }
      : measure
  })
}

/** Finds a bound like `2019-01-01` beside months like `2019-01`, which sort before their day 1. */
function startsPeriodLike(value: string, bound: string): boolean {
  return (
    readMeasure(value)?.isDate === true &&
    shapeOf(bound).startsWith(shapeOf(value)) &&
    START_OF_PERIOD.test(bound.slice(value.length))
  )
}

/** Other languages are loaded only for a whole week or year, or for names like English ones. */
function areBareNames(values: readonly string[]): boolean {
  if (values.length > 2 && values.every(isEnglishName)) return true
  const isWhole = values.length === 7 || values.length === 12
  const mayBeMonths =
    values.length < 12 && values.filter((text) => isEnglishName(text.slice(0, 3))).length > 2
  if ((!isWhole && !mayBeMonths) || /[\d ]/.test(values.join(''))) return false
  return areCalendarNames(values.join(' ').match(WORD) ?? [], 'common')
}

/** Recognises postal codes and serial numbers by their one length, and seats such as `12A`. */
function areCodes(values: readonly string[]): boolean {
  // Dialling codes and article numbers such as `1E5` have no ordinary number among them.
  if (values.every((text) => /^(?:[0+]\d+|\d+E\d+)$/.test(text))) return true
  const numbers = values.filter((text) => /^\d+$/.test(text))
  const length = numbers[0]?.length ?? 0
  const hasFractions = values.some((text) => /^-?\d+[.,]\d+$/.test(text))
  if (!hasFractions && length >= 4 && numbers.every((text) => text.length === length))
    if (values.some((text) => /^(?:0\d{3,}|[A-Z]+-?\d{4,})$/.test(text))) return true
  // Pairs such as `12-340` are keys if there are too many of them for ranges or months.
  const pairs = values.filter((text) => /^\d+-\d+$/.test(text) && !/\b(?:0?\d|1[0-2])\b/.test(text))
  if (pairs.length > RANGES_MAX) return true
  const places = values.map((text) => /^(\d{4,}|\d{2,}-\d{3,}) (\p{Lu}\D+)$/u.exec(text) ?? [])
  const names = new Set(
    places.map(([, , name = '']) => name).filter((name) => !CURRENCY_CODES.has(name)),
  )
  const hasOneLength = new Set(places.map(([, code]) => code?.length)).size === 1
  if (hasOneLength && names.size > 2 && !values.every((text) => /^(?:19|20)\d\d /.test(text)))
    return true
  const letters = new Set(values.flatMap((text) => /^\d+([A-Fa-c])$/.exec(text)?.[1] ?? []))
  return (
    numbers.length * 2 < values.length && letters.size > 1 && (letters.has('A') || letters.has('a'))
  )
}

/** Recognises codes such as `12-345` and `40-47-84`, which look like ranges and dates. */
function areGroupedCodes(values: readonly string[]): boolean {
  // Other countries' postal codes and words for a missing one may stand among them.
  const grouped = values.filter((text) => /\d/.test(text) && !/^\d{4,6}$/.test(text))
  const are = (form: RegExp): boolean => grouped.every((text) => form.test(text))
  const areMost = (form: RegExp): boolean =>
    grouped.filter((text) => form.test(text)).length * 2 >= grouped.length
  if (grouped.length < 2) return false
  const hasOneShape = new Set(grouped.map((text) => shapeOf(text).replace(/[A-Z]/, 'A'))).size === 1
  if (are(/^\d+([-./])\d\d\1\d\d$/))
    return hasOneShape && grouped.length === values.length && !areMost(/\b(?:0\d|1[0-2])\b/)
  if (are(/^\d+-[A-Z]\d\d+$/)) return hasOneShape && !are(/-[MPW]/)
  if (!are(/^\d+-\d+$/) || areMost(/\b(?:1[3-9]|2[01])\d\d\b/)) return false
  // Ranges have no zeros before their ends, and those that gain a digit have round ends.
  if (grouped.some((text) => /-0\d\d$/.test(text))) return true
  const [low = '', high = ''] = grouped[0]?.split('-') ?? []
  return hasOneShape && high.length > 2 && low.length !== high.length && !are(/^[1-9].*[059]$/)
}

function measuresAmong(values: readonly string[]): Map<string, Measure> {
  const read = values.flatMap((text): Array<[string, Measure]> => {
    const measure = readMeasure(text)
    return measure === null ? [] : [[text, measure]]
  })
  const groups = Map.groupBy(read, ([, { words, isDate, needsMonth }]) =>
    words.length === 0 ? 'bare' : needsMonth === true ? 'months' : isDate ? 'dates' : 'units',
  )
  return new Map(
    [...groups].flatMap(([group, entries]) => {
      const words = [...new Set(entries.flatMap(([, measure]) => measure.words))]
      const unknown = words.filter((word) => !CURRENCY_CODES.has(word))
      if (unknown.length > (group === 'units' ? UNITS_MAX : DATE_WORDS_MAX)) return []
      if (group === 'units') return withoutNames(entries)
      if (group !== 'months') return entries
      const hasYears = entries.every(([text]) => /\p{Nd}{4}/u.test(text))
      const mayBeMonths =
        (words.length > 1 || hasYears) &&
        words.some(({ length }) => length > 2) &&
        entries.length * 4 > values.length
      const among = hasYears || words.length > 5 ? 'all' : 'common'
      return mayBeMonths && areCalendarNames(words, among) ? entries : []
    }),
  )
}

function findMisplaced(
  sorted: readonly string[],
  read: (text: string) => Measure | null,
): Suspicion['misplaced'] {
  const measures = sorted.map(read)
  for (let at = 1; at < sorted.length; at++) {
    const [a = null, b = null] = [measures[at - 1], measures[at]]
    const pair = [sorted[at - 1] ?? '', sorted[at] ?? ''] as const
    // A code such as `099` is in order beside a number of the same shape.
    const isRight =
      a === null || b === null ? a === b || shapeOf(pair[0]) === shapeOf(pair[1]) : isInOrder(a, b)
    if (!isRight) return pair
  }
  return null
}

/**
 * Finds a date beside a quantity, such as a spreadsheet's day number. The two have no order, even
 * if their numbers rise. A year counts as either kind, and so does a word that may be no month.
 */
function findOtherKind(measures: ReadonlyMap<string, Measure>): Suspicion['misplaced'] {
  const entries = [...measures]
  const [date] = entries.find(([, { isDate, needsMonth }]) => isDate && needsMonth !== true) ?? []
  const [quantity] = entries.find(([text, { isDate }]) => !isDate && !HAS_YEAR.test(text)) ?? []
  if (date === undefined || quantity === undefined) return null
  return date < quantity ? [date, quantity] : [quantity, date]
}

function shapeOf(text: string): string {
  return text.replace(/\d/g, '0')
}

function isInOrder(a: Measure, b: Measure): boolean {
  // A plural is the same unit, and the letters of ISO 8601 are none.
  const unit = ({ words, isDate }: Measure): string =>
    words
      .filter((word) => !isDate || !/^[TZ]$/.test(word))
      .map((word) => word.replace(/(?<=..)s$|^(?:st|nd|rd|th)$/, ''))
      .join(' ')
  if (unit(a) !== unit(b)) return isSurelyBefore(a, b)
  return a.keys.every((key, reading) => {
    const steps = key.map((number, at) => (b.keys[reading]?.[at] ?? number) - number)
    return (steps.find((step) => step !== 0) ?? 0) >= 0
  })
}
