/** The rule for dates and quantities that are equal in value, but may differ as texts. */
import { isEnglishName } from '../words/calendar.ts'
import { isMoney, NUMBER, withAsciiDigits, WORD } from '../words/tokens.ts'
import { type Measure, readMeasure } from './measures.ts'
import { sizeOf } from './unit-order.ts'

export type Pair = readonly [string, string]

/** Two texts that answer one question differently have different spellings. */
type Habit = readonly [question: string, answer: string]

/** A bound or a range names a class of values. */
export const CLASS =
  /[<>≤≥]|\d\p{L}? ?\+|\d\p{L}? ?(?:[-\u2013]|to) ?\p{Sc}?\d|\b(?:or|and|than|over|under|above|below|to)\b/iu
const DECIMALS_MAX = 4

/** Returns two of a column's values that are written in different ways; null if none are. */
export function twoSpellings(all: readonly string[], hasDates: boolean): Pair | null {
  const values = withoutHouseNumbers(all, all)
  const seen = new Map<string, { readonly answer: string; readonly text: string }>()
  for (const text of values)
    for (const [question, answer] of habitsOf(text, hasDates)) {
      const first = seen.get(question) ?? { answer, text }
      if (first.answer !== answer) return [first.text, text]
      seen.set(question, first)
    }
  return hasDates ? (twoDateForms(values) ?? twoNames(values)) : null
}

/** Returns a value of the column and one of the others that the column would write differently. */
export function foreignSpelling(
  values: readonly string[],
  others: readonly string[],
  hasDates: boolean,
): Pair | null {
  const formOf = hasDates ? dateForm : quantityForm
  const forms = new Set(values.map(formOf))
  const known = new Set(values)
  const measures = withoutHouseNumbers(others, values).filter(
    (text) => !known.has(text) && readMeasure(text) !== null,
  )
  const foreign = measures.find((text) => !forms.has(formOf(text)))
  if (foreign !== undefined) return [values[0] ?? '', foreign]
  return measures.length === 0 ? null : twoSpellings([...values, ...measures], hasDates)
}

/** Drops house numbers such as `14b`, whose letter is no unit, if the column has one like `12a`. */
function withoutHouseNumbers(
  texts: readonly string[],
  column: readonly string[],
): readonly string[] {
  const isLettered = column.some((text) => /^\d+a$/i.test(text))
  return isLettered ? texts.filter((text) => !/^\d+[a-f]$/i.test(text)) : texts
}

/** Whether a pattern of LIKE could match a value that is written like one of these. */
export function fitsPattern(
  values: readonly string[],
  pattern: string,
  hasDates: boolean,
): boolean {
  const lacks = (test: RegExp): boolean => test.test(pattern) && !values.some((v) => test.test(v))
  const all = values.join(' ').toLowerCase()
  const isLongerName = (word: string): boolean =>
    !all.includes(word) && all.includes(word.slice(0, 3))
  if (pattern.toLowerCase().match(WORD)?.some(isLongerName) === true) return false
  if (!/\d/.test(pattern)) return true
  const hasHalfDays = values.every((text) => /\d ?[ap]\.?m\b/i.test(text))
  if (hasHalfDays && /(?<![\d:])(?:00|1[3-9]|2\d):/.test(pattern.replace(/%\d\d:/g, '')))
    return false
  const pieces = pattern.split(/[%_]+/)
  // One side pads a day or a month with a zero, and the other never does.
  const hasSingleDigits = values.some((text) => /(?<![\d:.])\d(?![\d:])/.test(text))
  if (hasDates && hasSingleDigits && lacks(/[-/., ]0|^0/)) return false
  const mask = (text = ''): string => dateForm(text).replaceAll('Y', 'n')
  const hasYear = (text = ''): boolean => hasDates && /^\d{3}/.test(text)
  const [first, last] = [mask(pieces[0]), mask(pieces.at(-1))]
  return values.some((value) => {
    const form = mask(value)
    const startsAlike = first === '' || !hasYear(pieces[0]) || hasYear(value)
    const hasPieces = pieces.every((piece) => form.includes(mask(piece)))
    return startsAlike && hasPieces && form.startsWith(first) && form.endsWith(last)
  })
}

/** Keeps the order of the parts and the signs between them: `w n, Y` for `Sep 28, 2019`. */
function dateForm(cell: string): string {
  return withAsciiDigits(cell)
    .replace(/(?<=\d)(?:er|º)\b|[-+](?<=:\d\d(?:\.\d+)? ?(?:GMT|UTC)?[-+])\d\d:?\d\d\b.*/g, '')
    .replace(/[\p{L}\p{M}]+\.?(?:[-, '’]*[\p{L}\p{M}]+\.?)*/gu, 'w')
    .replace(/\d+/g, (digits) => (/^[12]\d{3}$/.test(digits) ? 'Y' : 'n'))
}

/** Keeps the unit without its inflection, and the spaces: `n kil` for `-2.5 kilometres`. */
function quantityForm(cell: string): string {
  return withAsciiDigits(cell)
    .replace(NUMBER, '\0')
    .replace(/^(\p{Sc}?)[-+(]|[-)]$/gu, '$1')
    .replace(WORD, (word) => (/^(?:st|nd|rd|th)$/.test(word) ? 'th' : stemOf(word)))
    .replaceAll('\0', 'n')
}

function stemOf(word: string): string {
  return word.replace(/(?<=..)s$/, '').slice(0, 3)
}

/** A form that only goes on, as with a time after the date, is just more exact. */
function twoDateForms(values: readonly string[]): Pair | null {
  const forms = [...new Map(values.map((text) => [dateForm(text), text]))]
  forms.sort(([a], [b]) => b.length - a.length)
  const [longest = '', text = ''] = forms[0] ?? []
  const other = forms.find(([form]) => !longest.startsWith(form))
  return other === undefined ? null : [text, other[1]]
}

/** Finds `Sep` beside `September` or `SEP`, at the same place of two dates. */
function twoNames(values: readonly string[]): Pair | null {
  const named = values.flatMap((text) =>
    (text.match(/[\p{L}\p{M}]{3,}\.?/gu) ?? []).map((word, at) => [`${at} ${word}`, text] as const),
  )
  const names = [...new Map(named)]
  for (const [short, text] of names) {
    const isAbbreviation = short.length <= 5 || short.endsWith('.') || isEnglishName(short.slice(2))
    const same = (long: string): boolean =>
      isAbbreviation
        ? long.toLowerCase().startsWith(short.toLowerCase().replace(/\.$/, ''))
        : long.toLowerCase() === short.toLowerCase()
    const other = names.find(([long]) => long !== short && same(long))
    if (other !== undefined) return [text, other[1]]
  }
  return null
}

function habitsOf(cell: string, isDate: boolean): Habit[] {
  const text = withAsciiDigits(cell)
  const padding: Habit = [`padding of ${cell.trim()}`, cell]
  if (isDate) {
    const form = dateForm(text)
    const zeros = (text.match(/(?<!\d|:\d\d\.)\d+/g) ?? []).flatMap((digits, at): Habit[] =>
      /^0?\d$/.test(digits) ? [[`zero ${at} of ${form}`, String(digits.length)]] : [],
    )
    return [padding, ...zeros]
  }
  const measure = readMeasure(text)
  return measure === null || CLASS.test(text) ? [padding] : quantityHabits(cell, text, measure)
}

function quantityHabits(cell: string, text: string, measure: Measure): Habit[] {
  const form = quantityForm(text)
  const unit = form.replace(/^n|n$|\s/g, '').toLowerCase()
  const [number = '', ...others] = text.match(NUMBER) ?? []
  const habits: Habit[] = [
    [`value ${sizeOf(measure) ?? `${measure.keys.join(' ')} ${unit}`}`, cell],
    [`form of ${unit}`, form],
  ]
  // A zero needs no unit.
  if (/[1-9]/.test(number)) habits.push(['has a unit', String(unit !== '')])
  if (isMoney(text)) habits.push(['has a sign of money', String(/\p{Sc}/u.test(text))])
  const [, whole = number, sign, fraction = ''] = /^(.*)([.,])(\d+)$/.exec(number) ?? []
  // Three digits after a sign may be a fraction or a group.
  const hasGroup = fraction.length === 3
  const digits = (hasGroup ? number : whole).replace(/\D/g, '').length
  if (others.length > 0 || /[ed]/i.test(number)) return habits
  if (digits > 3 && !(hasGroup && /^\d{4}|^0/.test(whole)))
    habits.push([`groups of ${digits} ${unit}`, String(hasGroup || /\D/.test(whole))])
  if (hasGroup) return habits
  if (sign !== undefined) habits.push(['decimal sign', sign])
  for (let place = 0; place < DECIMALS_MAX; place++)
    if (/^0*$/.test(fraction.slice(place)))
      habits.push([`zeros from ${place} ${unit}`, String(place < fraction.length)])
  return habits
}
