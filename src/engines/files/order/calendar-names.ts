/** Recognises the names of months and weekdays, in each language that the platform knows. */

const ENGLISH =
  /^(?:jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:t|tember)?|oct(?:ober)?|(?:nov|dec)(?:ember)?|(?:mon|tues?|wed(?:nes)?|thu(?:rs)?|fri|sat(?:ur)?|sun)(?:day)?)$/i
/** These come first, because each language takes about a millisecond to load. */
const COMMON = ['de', 'fr', 'es', 'it', 'pt', 'nl', 'pl', 'ru', 'tr', 'sv', 'ja', 'zh']
/** Many languages inflect a month's name beside a day. */
const STYLES = (['long', 'short'] as const).flatMap((length): Intl.DateTimeFormatOptions[] => [
  { month: length, year: 'numeric' },
  { month: length, day: 'numeric', weekday: length },
])
export const WORD = /[\p{L}\p{M}]+/gu

const namesByLanguage = new Map<string, ReadonlySet<string>>()

export function isEnglishName(word: string): boolean {
  return ENGLISH.test(word)
}

/** Whether one language other than English has most of the words in its calendar. */
export function areCalendarNames(words: readonly string[], among: 'common' | 'all'): boolean {
  const hasMost = (language: string): boolean =>
    words.filter((word) => namesOf(language).has(word.toLowerCase())).length * 3 > words.length * 2
  return COMMON.some(hasMost) || (among === 'all' && allLanguages().some(hasMost))
}

function allLanguages(): string[] {
  const letters = Array.from({ length: 26 }, (_, at) => String.fromCharCode(97 + at))
  return Intl.DateTimeFormat.supportedLocalesOf(letters.flatMap((a) => letters.map((b) => a + b)))
}

function namesOf(language: string): ReadonlySet<string> {
  const known = namesByLanguage.get(language)
  if (known !== undefined) return known
  const dates = STYLES.flatMap((style) => {
    const format = new Intl.DateTimeFormat(language, { ...style, timeZone: 'UTC' })
    return Array.from({ length: 12 }, (_, month) => format.format(Date.UTC(2000, month)))
  })
  const words = dates.join(' ').normalize('NFKC').toLowerCase().match(WORD) ?? []
  const names = new Set(words.flatMap((word) => [word, word.slice(0, 3)]))
  namesByLanguage.set(language, names)
  return names
}
