/**
 * Reads a text as a measure: a date, a time or a quantity. It goes by where the numbers stand among
 * the words, and so needs to know neither the format nor the unit.
 */
import { isEnglishName } from '../words/calendar.ts'
import { isMoney, mayBracketsNegate, NUMBER, withAsciiDigits, WORD } from '../words/tokens.ts'

export interface Measure {
  readonly isDate: boolean
  /** The words beside the numbers. Measures with different words have no known order. */
  readonly words: readonly string[]
  /** The numbers, most significant first, in two readings: `1,250` and `02/03/2024` have two. */
  readonly keys: readonly [readonly number[], readonly number[]]
  /** The text is a date only if its words name a month: `Okt 19`, but not `Gate 19`. */
  readonly needsMonth?: boolean
}

/** Hashes, phone numbers, network addresses and other identifiers. */
const CODE =
  /^(?:(?=[\d:-]*[a-f]\D*\d)[\da-f:-]{8,}|0\d\d[-\d /]*|\+\d[-\d ()]{7,}|(?:1[- ])?\(?\d{3}[-.) ]+\d{3}[-. ]\d{4}.*|(?!\d+(?:\.\d{3})+$)(?:\d+\.){3}\d+|(?=.*\d{3})\d+(?:-\d+){3,}|\d{39,})$|@|:\/\//i
/** A numbered label such as `2-HIGH` or `3. Won`, or the name of a file. */
const LABEL = /^\d+(?: ?[-:)_] ?|\. ?)\p{L}{3}\D*$/u
/** These words make a quantity of what would pass for a label or an address. */
export const UNIT = /\b(?:year|quarter|month|week|day|hour|minute|euro|dollar|ft|feet)s?\b/i
const YEAR = /^(?:1[3-9]|2[015])\d\d$/
const CLOCK = /\d:\d\d(?!\d)|\d \d\d?\.\d\d\.\d\d/
const DATE_IN_DIGITS = /^\d\d?([-./]) ?\d\d?\1 ?\d\d(?!\d)|^\d\d?\/\d\d?$/
const PART_OF_YEAR =
  /^(?:[QH]\d\W+|\d[QH]\W*|(?:spring|summer|autumn|fall|winter) \d\d)(?:FY)?\d\d$/i

/** Returns null for a name, an address, an identifier or a sentence. */
export function readMeasure(cell: string): Measure | null {
  const text = withAsciiDigits(cell)
  const digits = text.match(/\d+/g)
  if (digits === null) return null
  const words = text.match(WORD) ?? []
  if (CODE.test(text) && !words.some(isEnglishName)) return null
  const date = readDate(text, digits, words)
  if (date !== null && date.needsMonth !== true) return date
  return readQuantity(text) ?? date
}

function readDate(text: string, digits: string[], words: readonly string[]): Measure | null {
  const hasClock = CLOCK.test(text)
  const yearAt = digits.findIndex((number) => YEAR.test(number))
  const areShort = digits.every((number, at) => at === yearAt || number.length <= 2)
  if (words.length > (hasClock && yearAt >= 0 ? 8 : 5) || !(hasClock || areShort)) return null
  if (/\p{Sc}|%|^-|^\d{4}[.,]\d+\D*$/u.test(text)) return null
  const numbers = (
    text.replace(/\b12(?=[\d:.]* ?[ap]\.?m\b)(?<![:.]12)/i, '0').match(/(?<=:)\d\d\.\d+|\d+/g) ?? []
  ).map(Number)
  const isInDigits = DATE_IN_DIGITS.test(text)
  const isPartOfYear = PART_OF_YEAR.test(text)
  const last = yearAt < 0 && (isInDigits || isPartOfYear) ? Math.min(2, digits.length - 1) : yearAt
  const before = numbers.slice(0, Math.max(0, last))
  const key = (middle: readonly number[]): number[] =>
    last <= 0 ? numbers : [numbers[last] ?? 0, ...middle, ...numbers.slice(last + 1)]
  // A clock of `59:10` is shorter than one of `1:02:03`.
  const keys =
    /^[\d:.]+$/.test(text) && hasClock
      ? ([numbers, [numbers.length, ...numbers]] as const)
      : ([key(before), key(before.toReversed())] as const)
  const date = { isDate: true, words, keys }
  // A year stands last or first in a date, but in the middle of `INV-2019-7`.
  const hasYear = yearAt >= 0 && digits.length > 1 && (yearAt > 0 || /^\d/.test(text))
  if (hasClock || isInDigits || hasYear || isPartOfYear) return date
  if (words.length === 0 || digits.length > 2) return null
  return {
    ...date,
    needsMonth: !words.every((word) => isEnglishName(word) || /^(?:st|nd|rd|th)$/.test(word)),
  }
}

function readQuantity(text: string): Measure | null {
  const numbers = text.match(NUMBER) ?? []
  const [prefix = '', ...units] = text.split(NUMBER)
  const words = [prefix, ...units].join(' ').match(WORD) ?? []
  const signs = text.match(/[%‰]/g) ?? []
  if (numbers.length > 4 || words.length > numbers.length + 3) return null
  if (!isMoney(text) && !UNIT.test(text)) {
    if (LABEL.test(text)) return null
    // A word before a whole number makes a label, such as `Room 12`. `PT5M` is a duration.
    const isQualified =
      /^\D+ \d+[.,]\d+(?: \D+)?$|^[\p{Ll}. ]+(?: \d+ \p{L}+|\. \d+)$|^PT?\d+[YMWDHS]/u.test(text)
    if (/[\p{L}#]/u.test(prefix) && !isQualified) return null
    // Several words with a proper name among them make an address.
    if (units.some((unit) => /\p{L}[.,]? \p{L}/u.test(unit) && /\p{Lu}\p{Ll}/u.test(unit)))
      return null
  }
  const isLoss = prefix.includes('(') && mayBracketsNegate(text)
  const sign = isLoss || prefix.includes('-') || units.at(-1) === '-' ? -1 : 1
  const bound = /[<≤]/.test(prefix) ? -1 : Number(/[>≥]/.test(prefix))
  const key = (decimal: string): number[] => {
    const [first = 0, ...others] = numbers.map((number) => valueOf(number, decimal))
    const divisor = /^\d+\/\d+(?: ?\p{L}+|")$/u.test(text) ? (others[0] ?? 1) : 1
    return [(sign * first) / divisor, bound, ...others]
  }
  // The words of an open class, such as `65 and over`, are no unit.
  const isOpenClass = /^\d+ (?:or|and) \p{L}+$/u.test(text)
  return {
    isDate: false,
    words: isOpenClass ? [] : [...words, ...signs],
    keys: [key('.'), key(',')],
  }
}

/** @param usual the decimal sign of a number that does not show its own */
function valueOf(number: string, usual: string): number {
  const [digits = '', exponent = '0'] = number.split(/[ed]/i)
  const [, whole = digits, sign = '', fraction = ''] = /^(.*)([.,])(\d+)$/.exec(digits) ?? []
  const isOpen = fraction.length === 3 && /^[1-9]\d{0,2}$/.test(whole)
  const point = (isOpen ? sign === usual : !whole.includes(sign)) ? '.' : ''
  return Number(`${whole.replace(/\D/g, '')}${point}${fraction}e${exponent}`)
}
