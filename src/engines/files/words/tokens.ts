/**
 * The words, numbers and signs of a cell. The readers of dates and numbers share them, and each has
 * its own policy: `columns` takes plain formats, and `conversion` those that people write.
 * DuckDB runs the patterns of `columns` over whole files, so those share only signs and words.
 */

const WORD = /[\p{L}\p{M}]+/gu
/** Spaces and apostrophes that separate thousands. They cannot be mistaken for a decimal sign. */
export const GAPS = " '\u2019\u00a0\u2009\u202f"
export const UNICODE_MINUS = '\u2212'
/** With its separators of thousands, its fraction and its exponent. */
const NUMBER = new RegExp(
  String.raw`(?:\d+|(?<![\p{L}\d])(?=\.\d))(?:[.,]\d+|[${GAPS}]\d{3}(?!\d))*(?:[ed][-+]?\d+$)?`,
  'giu',
)
export const CURRENCY_CODES: ReadonlySet<string> = new Set(Intl.supportedValuesOf('currency'))
/** Some currencies have an abbreviation instead of a sign. */
const CURRENCY = /\p{Sc}|^\W*(?:kr|Rs|S?Fr|Rp|RM|zł|Kč|Ft|R(?= ))[. ]*[-()]?$/u

/** Drops invisible characters, and writes spaces, wide signs and the minus sign as in ASCII. */
export function tidied(cell: string): string {
  return cell
    .replaceAll(/\p{Cf}/gu, '')
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/[\uff01-\uff5e]/g, (wide) => wide.normalize('NFKC'))
    .replaceAll(UNICODE_MINUS, '-')
    .trim()
}

/** Returns the words in one case, as the calendars have them. */
export function wordsOf(text: string): string[] {
  // Upper case drops the accents of Greek, and changes the dots of the Turkish i.
  // An abbreviation such as μ.μ. is one word.
  const folded = text
    .toUpperCase()
    .toLowerCase()
    .normalize('NFKD')
    .replace(/(?<=(?<!\p{L})\p{L})\.(?=\p{L}\.)/u, '')
  return folded.replaceAll(/(?<=\p{sc=Greek})\p{M}+|\u0307/gu, '').match(WORD) ?? []
}

export function isMoney(text: string): boolean {
  const hasCode = (part: string): boolean =>
    CURRENCY_CODES.has(/\b([A-Z]{3}) ?[-()]?$/.exec(part)?.[1] ?? '')
  return text.split(NUMBER).some((part) => CURRENCY.test(part) || hasCode(part))
}

/** Accountants put losses in brackets. Around any other word, brackets make a remark. */
export function mayBracketsNegate(text: string): boolean {
  const words = text.match(WORD) ?? []
  return words.length === 0 || (isMoney(text) && words.every(({ length }) => length <= 3))
}
