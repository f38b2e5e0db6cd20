/** Reads numbers with a unit, a currency, or the apostrophe that spreadsheets put before a sign. */
import type { DecimalSign } from '../columns/cell-format.ts'
import { meaningsOf } from '../words/calendar.ts'
import { CURRENCY_CODES, isMoney, mayBracketsNegate, wordsOf } from '../words/tokens.ts'
import type { CellReading } from './cell-readings.ts'

const CURRENCY = `[A-Z]{0,3}\\p{Sc}[A-Z]{0,2}`
const PREFIX = `(?:${CURRENCY}|%) ?|(?:${[...CURRENCY_CODES].join('|')}|kr\\.?|Rs\\.?|Rp)(?: |(?=-.*\\.))`
const QUANTITY = new RegExp(
  `^([-+]?) ?(${PREFIX})?([-+]?)([.,]?\\d(?:[\\d.,'’ ]*\\d)?)( ?)(${CURRENCY}|[%‰]|°[CF]?|\\p{L}[\\p{L}\\p{M}/²³]*\\.?)?$`,
  'u',
)
/** Other letters that touch a number make it a code, such as 12A or 4th. */
const ATTACHED_UNITS = new Set(
  Intl.supportedValuesOf('unit').flatMap((unit) =>
    (['short', 'narrow'] as const).map((unitDisplay) =>
      (1).toLocaleString('en', { style: 'unit', unit, unitDisplay }).replace(/^1\s?/, ''),
    ),
  ),
)
/** Without these words, a number would have another size or sign. */
const FACTOR =
  /^(?:[kKMBS]|[BbMmTt]l?n|[Mm](?:io|rd|il)|Tsd|[Tt]housands?|(?:[MmBb]|[Tt]r)illi(?:on|ard)\w*|[Ll]akhs?|[Cc]rores?|тыс|мл(?:н|рд)|[千万萬億亿만억].*|[CDcd][Rr]|BCE?)\.?$/
/** Phone numbers, network addresses and footnotes look like numbers. */
const CODE = /^'?(?:\+[\d ]+|\d{3}(?: \d{3})+|\d+(?:\.\d+){3}|\(.*\))$/

/** Groups have three digits, or two before the last one as in India. */
const digitsWith = (sign: DecimalSign, gaps: string): RegExp =>
  new RegExp(
    `^(?<whole>0?|[1-9]\\d*|[1-9]\\d{0,2}([${gaps}])\\d{3}(?:\\2\\d{3})*|[1-9]\\d?(?:,\\d\\d)+,\\d{3})(?:[${sign}](?<fraction>\\d+))?$`,
  )
const DIGITS = { '.': digitsWith('.', ",'’ "), ',': digitsWith(',', ".'’ ") }

export function numberReadings(cell: string, decimal?: DecimalSign): CellReading[] {
  if (cell.includes('(') && !mayBracketsNegate(cell)) return []
  const signed = cell
    .replace(/^'(?!\d\d$)/, '')
    .replace(/^([^\d(]*)\((.*)\)$/, '-$1$2')
    .replace(/^(.*[.,]\d+)-$/, '-$1')
  const [, before = '', prefix = '', after = '', digits, gap, suffix = ''] =
    QUANTITY.exec(signed) ?? []
  if (digits === undefined || (before !== '' && after !== '')) return []
  if (/^'?\+[\d ]{7,}$|^(?:19|20)\d0s$/.test(cell) || !isUnit(suffix, gap === '')) return []
  // `10.30 Uhr` is half past ten.
  if (suffix === 'Uhr' && /\D/.test(digits)) return []
  // A word after an amount of money may be a factor in any language, unless it names the currency.
  if (prefix !== '' && /^\p{L}/u.test(suffix) && !CURRENCY_CODES.has(suffix)) return []
  const unit = `${prefix.trim()} ${suffix}`.trim()
  const minus = before + after === '-' ? '-' : ''
  // The comma of $1,200 separates thousands, whereas that of 1,659 € may be a decimal sign.
  const known = decimal ?? (/^[$£¥￥₹₩][1-9]\d*,\d{3}$/.test(prefix + digits) ? '.' : undefined)
  return (known === undefined ? (['.', ','] as const) : [known]).flatMap((variant) => {
    const { whole, fraction } = DIGITS[variant].exec(digits)?.groups ?? {}
    if (whole === undefined || whole.includes(variant)) return []
    const value =
      minus + (whole.replaceAll(/\D/g, '') || '0') + (fraction === undefined ? '' : `.${fraction}`)
    return [{ kind: 'numbers', unit, variant, value, mayBeCode: CODE.test(cell) && !isMoney(cell) }]
  })
}

function isUnit(suffix: string, isAttached: boolean): boolean {
  if (!/^\p{L}\P{Sc}*$/u.test(suffix)) return true
  if (FACTOR.test(suffix) || /^[ap]m$/i.test(suffix)) return false
  if (ATTACHED_UNITS.has(suffix.replace(/(?<=..)s$|[²³]$|\/[hs]$/, '')) && !/^[bcd]$/.test(suffix))
    return true
  if (isAttached) return /^(?:\p{Lo}+|[kKMGT]i?(?:B|Wh?|Hz|bps)|ml|mg|px)$/u.test(suffix)
  const meanings = suffix.length < 3 ? [] : [...meaningsOf(wordsOf(suffix).join('')).values()]
  return !meanings.some(({ month }) => month.size === 1)
}
