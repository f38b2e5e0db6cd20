/** Tells names that begin with a number, such as `7 Up`, from quantities such as `7 Seasons`. */
import { areCalendarNames } from '../words/calendar.ts'
import { CURRENCY_CODES } from '../words/tokens.ts'
import { type Measure, UNIT } from './measures.ts'

type Entry = [text: string, measure: Measure]

/** A fraction, a currency, or a number at the end as in `28-Mai-19` rules a name out. */
const NUMBER_FIRST = /^\d+[- ]?\p{L}\P{Sc}*(?<!\d)$/u
const SYMBOL =
  /^(?:[KMGT]?(?:Hz|Wh|Pa|bps|bit)|[KMGT](?:iB|W|V|J)|Mins|Mio|Mrd|[BMT]r?illion|Thousand)$/

let unitStems: ReadonlySet<string> | undefined

/** A word with a capital is a unit only if it is a known one, or follows different numbers. */
export function withoutNames(entries: readonly Entry[]): Entry[] {
  const uses = Map.groupBy(
    entries.flatMap(([, { words, keys }]) => words.map((word) => ({ word, number: keys[0][0] }))),
    ({ word }) => stemOf(word),
  )
  const isRepeated = (word: string): boolean =>
    uses.get(stemOf(word))?.some(({ number }, _, [first]) => number !== first?.number) === true
  const isName = (word: string): boolean =>
    /^(?:\p{L}{3,})?\p{Lu}/u.test(word) && !isRepeated(word) && !isKnownUnit(word)
  const names = entries.filter(([text, { words }]) => NUMBER_FIRST.test(text) && words.some(isName))
  const words = names.flatMap(([, measure]) => measure.words)
  const areDays = names.length > 1 && areCalendarNames(words, 'common')
  return entries.filter((entry) => areDays || !names.includes(entry))
}

/** A plural is the same word, and so are single letters, as in `5K` and `3M`. */
function stemOf(word: string): string {
  return word.length === 1 ? '' : word.toLowerCase().replace(/(?<=..)(?:e?[ns]|e)$/, '')
}

function isKnownUnit(word: string): boolean {
  if (UNIT.test(word) || SYMBOL.test(word) || CURRENCY_CODES.has(word)) return true
  return word.length > 1 && (unitStems ??= listUnitStems()).has(stemOf(word))
}

/** English titles and German nouns give units a capital. */
function listUnitStems(): Set<string> {
  const texts: string[] = []
  for (const unit of Intl.supportedValuesOf('unit'))
    for (const locale of ['en', 'de'])
      for (const unitDisplay of ['long', 'short'] as const)
        texts.push(new Intl.NumberFormat(locale, { style: 'unit', unit, unitDisplay }).format(2))
  return new Set(
    texts
      .join(' ')
      .match(/\p{L}+/gu)
      ?.map(stemOf),
  )
}
