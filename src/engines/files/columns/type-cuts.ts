/** Describes the cells that a type from the settings would round or cut. */
import { UNICODE_MINUS } from '../words/tokens.ts'
import type { CellFormat, DecimalSign } from './cell-format.ts'
import { keepsDigits, significantDigits } from './number-digits.ts'

export type TypeFamily = 'text' | 'number' | 'date' | 'other'

const INTEGERS = /^(?:U?(?:TINY|SMALL|BIG|HUGE)INT|U?INTEGER|U?INT[0-9]*|LONG|SHORT|SIGNED|BIGNUM)$/
const DECIMALS = /^(?:DECIMAL|NUMERIC|DEC) ?(?:\(([0-9 ]+)(?:,([0-9 ]+))?\))?$/
const FLOATS = /^(?:FLOAT4?|REAL)$/
const DOUBLES = /^(?:DOUBLE(?: PRECISION)?|FLOAT8)$/
/** DuckDB's DECIMAL without parameters has so many decimals. */
const DEFAULT_SCALE = 3

/** Finds a number that may have three decimals or be thousands, also where no format fits all. */
export const OPEN_NUMBER: CellFormat = {
  ...cut('open number', ''),
  pattern: ` *[-+(${UNICODE_MINUS}]?[1-9][0-9]{0,2}[.,][0-9]{3}[)]? *`,
}

/** DuckDB gives these abbreviations the meanings of old Java, which people do not use. */
export const MISREAD_ZONE: CellFormat = cut(
  'zone',
  '(?:^|[^A-Za-z])(?:A[CRS]T|[BNS]ST|ECT|MIT|[abns]st)\\b',
)

export function typeFamily(type: string): TypeFamily {
  const name = type.toUpperCase()
  if (/^(?:VARCHAR|TEXT|STRING|CHAR|BPCHAR)(?: ?\(.*\))?$/.test(name)) return 'text'
  if ([INTEGERS, DECIMALS, FLOATS, DOUBLES].some((form) => form.test(name))) return 'number'
  return /^(?:DATE|TIMESTAMP)[^[]*$/.test(name) ? 'date' : 'other'
}

export function isFloating(type: string): boolean {
  return FLOATS.test(type.toUpperCase()) || DOUBLES.test(type.toUpperCase())
}

/** Returns a format for each decimal sign if the type is one of numbers, and else at most one. */
export function cutsOfType(type: string): readonly CellFormat[] {
  const name = type.toUpperCase()
  if (typeFamily(name) === 'number') return [numberCut(name, '.'), numberCut(name, ',')]
  const pattern = timeCut(name)
  return pattern === null ? [] : [cut(name, pattern)]
}

function cut(name: string, part: string): CellFormat {
  const pattern = `.*(?:${part}).*`
  return { id: `cut ${name}`, type: name, pattern, value: (cell) => cell, within: [], isCut: true }
}

function numberCut(name: string, sign: DecimalSign): CellFormat {
  const [part, isCut] = roundedNumbers(name, sign)
  const others = new RegExp(`[^-+0-9eE${sign}]`, 'g')
  return {
    ...cut(`${name} ${sign}`, part),
    test: (cell) => {
      const number = cell.replaceAll(others, '').replace(',', '.')
      return !Number.isNaN(Number(number)) && isCut(number)
    },
    decimal: sign,
  }
}

/** Returns a pattern for the numbers that a type may round, and the exact test. */
function roundedNumbers(name: string, sign: DecimalSign): [string, (number: string) => boolean] {
  const beyond = (digits: number): string => `[1-9](?:[^0-9]?[0-9]){${digits}}|[eE][-+]?[0-9]{2}`
  // The evidence of the column tells whether a DOUBLE keeps numbers of 16 and 17 digits.
  if (DOUBLES.test(name))
    return [`${beyond(17)}|^ *[-+]?[0-9]{16}`, (number) => !keepsDigits(number)]
  if (FLOATS.test(name))
    return [
      beyond(6),
      (number) => {
        const digits = Math.min(100, significantDigits(number).length || 1)
        return Number(Math.fround(Number(number)).toPrecision(digits)) !== Number(number)
      },
    ]
  const [isDecimal, precision, written = '0'] = DECIMALS.exec(name) ?? []
  const scale = isDecimal !== undefined && precision === undefined ? DEFAULT_SCALE : Number(written)
  return [`[${sign}][0-9]{${scale},}[1-9]|[0-9][eE]`, (number) => decimalsOf(number) > scale]
}

function decimalsOf(number: string): number {
  const [mantissa = '', exponent = '0'] = number.toLowerCase().split('e')
  const [whole = '', fraction = ''] = mantissa.split('.')
  const last = Array.from(whole + fraction).findLastIndex((digit) => digit >= '1')
  return last === -1 ? 0 : last + 1 - whole.length - Number(exponent)
}

function timeCut(name: string): string | null {
  const beyond = (digits: number): string => `:[0-9]{2}[.][0-9]{${digits},}[1-9]`
  if (name === 'DATE') return '[1-9]0?:|:0?[1-9]|:00[.]0*[1-9]'
  if (!/^(?:TIME|DATETIME|INTERVAL)[^[]*$/.test(name)) return null
  const precision = Number(/\(([0-9])\)/.exec(name)?.[1] ?? 6)
  const digits = { S: 0, MS: 3, NS: 9 }[/_(S|MS|NS)$/.exec(name)?.[1] ?? ''] ?? precision
  const day = '[0-9][ T]+[0-9]+:'
  const offset = ':[0-9.]+ ?[-+][0:]*[1-9]'
  return /^TIME(?:_NS)?$/.test(name) ? `${beyond(digits)}|${offset}|${day}` : beyond(digits)
}
