/** The words of dates and times in each language, as Intl writes them. */
import { wordsOf } from './tokens.ts'

export const MONTHS: readonly string[] = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(
  ' ',
)
/** These locales count years as the Gregorian calendar does. Thai and Persian do not. */
const GREGORIAN = `en en-GB af ar az be bg bn bs ca cs cy da de de-AT el es es-MX es-PE et eu fi fil
  fr fr-CA ga gl he hi hr hu hy id is it ja ka kk ko lt lv mk ms nb nl pl pt ro ru sk sl sq sr
  sr-Latn sv sw ta tr uk ur uz vi zh zh-TW`.split(/\s+/)

/** Many languages inflect a month's name beside a day. */
const STYLES: readonly Intl.DateTimeFormatOptions[] = [
  { dateStyle: 'full' },
  { dateStyle: 'full', timeStyle: 'short', hour12: true },
  { year: 'numeric', month: 'short', day: 'numeric', weekday: 'short' },
  { year: 'numeric', month: 'long' },
  { month: 'short' },
]

/** The meanings of a word in one language. */
export interface Meanings {
  readonly month: Set<number>
  /** Sunday is 0. */
  readonly weekday: Set<number>
  /** The hour at which the half of the day begins. */
  readonly dayPeriod: Set<number>
  /** Whether the word joins the parts of a date, like `de` or `at`. */
  isFiller: boolean
}

let vocabulary: Map<string, Map<string, Meanings>> | undefined

/** Returns the meanings of a word in each language with the Gregorian calendar. */
export function meaningsOf(word: string): ReadonlyMap<string, Meanings> {
  if (vocabulary === undefined) {
    vocabulary = new Map()
    const locales = Intl.DateTimeFormat.supportedLocalesOf(GREGORIAN)
    for (const language of new Set(locales.map(languageOf)))
      for (const [name, meanings] of calendarOf(language))
        vocabulary.set(name, (vocabulary.get(name) ?? new Map()).set(language, meanings))
  }
  return vocabulary.get(word) ?? new Map()
}

function languageOf(locale: string): string {
  return locale.replace(/-.*/, '')
}

function calendarOf(language: string): ReadonlyMap<string, Meanings> {
  const words = new Map<string, Meanings>()
  const regions = GREGORIAN.filter((locale) => languageOf(locale) === language)
  for (const locale of new Set([language, ...regions]))
    for (const style of STYLES)
      addWords(words, new Intl.DateTimeFormat(locale, { ...style, timeZone: 'UTC' }))
  return words
}

function addWords(words: Map<string, Meanings>, format: Intl.DateTimeFormat): void {
  // The first days of a year's months fall on all seven weekdays.
  for (let month = 1; month <= 12; month++) {
    const dayPeriod = (month % 2) * 12
    const date = new Date(Date.UTC(2019, month - 1, 1, dayPeriod + 4))
    const facts = { month, weekday: date.getUTCDay(), dayPeriod }
    let before = ''
    for (const { type, value } of format.formatToParts(date)) {
      // Hebrew and Japanese write some names without a space after the filler.
      const joined = /^\p{L}/u.test(value) ? wordsOf(before + value) : []
      for (const word of [...wordsOf(value), ...joined]) {
        const meanings = words.get(word) ?? {
          month: new Set(),
          weekday: new Set(),
          dayPeriod: new Set(),
          isFiller: false,
        }
        words.set(word, meanings)
        if (type === 'month' || type === 'weekday' || type === 'dayPeriod')
          meanings[type].add(facts[type])
        else meanings.isFiller = true
      }
      before = type === 'literal' ? (/(?<!\p{L})\p{L}+$/u.exec(value)?.[0] ?? '') : ''
    }
  }
}
