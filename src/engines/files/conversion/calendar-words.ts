/** The words of dates and times in many languages, as Intl writes them. */

/** These locales count years as the Gregorian calendar does. Thai and Persian do not. */
const LOCALES = `en en-GB af ar az be bg bn bs ca cs cy da de de-AT el es es-MX es-PE et eu fi fil
  fr fr-CA ga gl he hi hr hu hy id is it ja ka kk ko lt lv mk ms nb nl pl pt ro ru sk sl sq sr
  sr-Latn sv sw ta tr uk ur uz vi zh zh-TW`.split(/\s+/)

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

export function wordsOf(text: string): string[] {
  // Upper case drops the accents of Greek, and changes the dots of the Turkish i.
  // An abbreviation such as μ.μ. is one word.
  const folded = text
    .toUpperCase()
    .toLowerCase()
    .normalize('NFD')
    .replace(/(?<=(?<!\p{L})\p{L})\.(?=\p{L}\.)/u, '')
  return folded.replaceAll(/(?<=\p{sc=Greek})\p{M}+|\u0307/gu, '').match(/[\p{L}\p{M}]+/gu) ?? []
}

/** Returns the meanings of a word by language. */
export function meaningsOf(word: string): ReadonlyMap<string, Meanings> {
  vocabulary ??= collectWords()
  return vocabulary.get(word) ?? new Map()
}

function collectWords(): Map<string, Map<string, Meanings>> {
  const words = new Map<string, Map<string, Meanings>>()
  const entry = (word: string, language: string): Meanings => {
    const languages = words.get(word) ?? new Map<string, Meanings>()
    const meanings = languages.get(language) ?? {
      month: new Set(),
      weekday: new Set(),
      dayPeriod: new Set(),
      isFiller: false,
    }
    words.set(word, languages.set(language, meanings))
    return meanings
  }
  for (const locale of Intl.DateTimeFormat.supportedLocalesOf(LOCALES))
    for (const style of STYLES) {
      const format = new Intl.DateTimeFormat(locale, { ...style, timeZone: 'UTC' })
      // The first days of a year's months fall on all seven weekdays.
      for (let month = 1; month <= 12; month++) {
        const dayPeriod = (month % 2) * 12
        const date = new Date(Date.UTC(2019, month - 1, 1, dayPeriod + 4))
        const facts = { month, weekday: date.getUTCDay(), dayPeriod }
        let before = ''
        for (const { type, value } of format.formatToParts(date)) {
          // Hebrew and Japanese write some names without a space after the filler.
          for (const word of [
            ...wordsOf(value),
            ...(/^\p{L}/u.test(value) ? wordsOf(before + value) : []),
          ]) {
            const meanings = entry(word, locale.replace(/-.*/, ''))
            if (type === 'month' || type === 'weekday' || type === 'dayPeriod')
              meanings[type].add(facts[type])
            else meanings.isFiller = true
          }
          before = type === 'literal' ? (/\p{L}+$/u.exec(value)?.[0] ?? '') : ''
        }
      }
    }
  return words
}
