/** The formats of numbers. Each accepts only numbers whose digits its type keeps. */
import { sqlString } from '../../../sql/quoting.ts'
import { GAPS } from '../words/tokens.ts'
import { type CellFormat, type DecimalSign, matchesInSql, padded } from './cell-format.ts'
import { isShortestDouble, isUnsafeInteger, keepsDigits } from './number-digits.ts'

/** A DOUBLE keeps any number with so many digits. */
export const DOUBLE_DIGITS = 15
export const DECIMAL_DIGITS_MAX = 38

/** NaN and infinity as Python, R, JavaScript and PostgreSQL write them. */
export const NOT_FINITE = 'nan|NaN|[-+]?(?:inf|Inf|Infinity)'
const IS_NOT_FINITE = new RegExp(`^(?:${NOT_FINITE})$`)

const integer = (digits: number): string => `-?(?:0|[1-9][0-9]{0,${digits - 1}})`
const SAFE_INTEGER = integer(DOUBLE_DIGITS)
const asWritten = (cell: string): string => cell

/** Returns a pattern for up to 15 digits in groups of three. */
function groups(separators: string): string {
  return `-?[1-9][0-9]{0,2}(?:[${separators}][0-9]{3}){1,4}`
}

function bothSigns(...names: readonly string[]): string[] {
  return names.flatMap((name) => [`${name} .`, `${name} ,`])
}

interface DoubleStyle {
  /** Null for numbers without a fraction. */
  readonly sign: DecimalSign | null
  /** The separators of thousands. */
  readonly gaps: string
  readonly isKept: (number: string) => boolean
}

function doubleFormat(id: string, style: DoubleStyle, within: readonly string[]): CellFormat {
  const { sign, gaps, isKept } = style
  const whole = '-?(?:0|[1-9][0-9]*)'
  const fraction = sign === null ? '' : `(?:[${sign}][0-9]*)?`
  const forms = (exponent: string): string =>
    padded(
      [
        whole + fraction,
        // Without a sign or a fraction, 1E5 is more likely a code.
        `-?[0-9][eE][+-]${exponent}`,
        NOT_FINITE,
        ...(sign === null
          ? []
          : [`-?[${sign}][0-9]+`, `${whole}[${sign}][0-9]+[eE][+-]?${exponent}`]),
        ...(gaps === '' ? [] : [groups(gaps) + fraction]),
      ].join('|'),
    )
  const separators = new RegExp(`[${gaps}]`, 'g')
  const isPrinted = (cell: string): string => {
    if (sign === null) return 'false'
    const printed = `CAST(TRY_CAST(${withPoint(cell, sign)} AS DOUBLE) AS VARCHAR)`
    return `coalesce(${sign === '.' ? printed : `replace(${printed}, '.', ',')`} = ${cell}, false)`
  }
  return {
    id,
    type: 'DOUBLE',
    pattern: forms('[0-9]{1,3}'),
    test: (cell) => {
      if (cell.length <= DOUBLE_DIGITS && !/[eE][+-]?[0-9]{3}/.test(cell)) return true
      if (IS_NOT_FINITE.test(cell)) return true
      const joined = gaps === '' ? cell : cell.replaceAll(separators, '')
      const number = sign === ',' ? joined.replace(',', '.') : joined
      return !isUnsafeInteger(number) && isKept(number)
    },
    shortcut: (cell) =>
      `CASE WHEN strlen(${cell}) <= ${DOUBLE_DIGITS} THEN ${matchesInSql(cell, forms('[0-9]{1,2}'))} ELSE ${isPrinted(cell)} END`,
    value: (cell) => withPoint(gaps === '' ? cell : without(cell, gaps), sign),
    within,
    ...(sign === null ? {} : { decimal: sign }),
  }
}

function withPoint(cell: string, sign: DecimalSign | null): string {
  return sign === ',' ? `replace(${cell}, ',', '.')` : cell
}

function without(cell: string, characters: string): string {
  return `translate(${cell}, ${sqlString(characters)}, '')`
}

function signedFormats(sign: DecimalSign): CellFormat[] {
  const other = sign === '.' ? ',' : '.'
  const shortest = { sign, gaps: '', isKept: isShortestDouble }
  const isKept = (number: string): boolean => isShortestDouble(number) || keepsDigits(number)
  return [
    doubleFormat(`decimal ${sign}`, shortest, [
      `printed decimal ${sign}`,
      `grouped decimal ${sign}`,
      `spaced decimal ${sign}`,
    ]),
    {
      // The evidence has the digits that decide the precision of the type.
      id: `exact decimal ${sign}`,
      type: 'DECIMAL',
      pattern: padded(`${integer(DECIMAL_DIGITS_MAX)}(?:[${sign}][0-9]*)?|-?[${sign}][0-9]+`),
      value: (cell) => withPoint(cell, sign),
      within: ['any number'],
      decimal: sign,
    },
    // C and NumPy print more digits of a DOUBLE than it needs.
    doubleFormat(`printed decimal ${sign}`, { ...shortest, isKept }, ['any number']),
    {
      id: `grouped integer ${sign}`,
      type: 'BIGINT',
      pattern: padded(`${SAFE_INTEGER}|${groups(other)}`),
      value: (cell) => without(cell, other),
      within: [`grouped decimal ${sign}`],
      decimal: sign,
    },
    doubleFormat(`grouped decimal ${sign}`, { ...shortest, gaps: other }, ['any number']),
    doubleFormat(`spaced decimal ${sign}`, { ...shortest, gaps: GAPS }, ['any number']),
  ]
}

/** In order of preference. */
export const NUMBER_FORMATS: readonly CellFormat[] = [
  {
    id: 'integer',
    type: 'BIGINT',
    pattern: padded(SAFE_INTEGER),
    value: asWritten,
    within: ['long integer', 'spaced integer', 'whole double', ...bothSigns('grouped integer')],
  },
  {
    id: 'long integer',
    type: 'BIGINT',
    pattern: padded(integer(19)),
    test: (cell) => cell.length < 19 || BigInt.asIntN(64, BigInt(cell)) === BigInt(cell),
    check: (cell) => `TRY_CAST(${cell} AS BIGINT) IS NOT NULL`,
    value: asWritten,
    within: ['huge integer'],
  },
  {
    id: 'huge integer',
    type: 'HUGEINT',
    pattern: padded(integer(DECIMAL_DIGITS_MAX)),
    value: asWritten,
    within: bothSigns('exact decimal'),
  },
  {
    id: 'spaced integer',
    type: 'BIGINT',
    pattern: padded(`${SAFE_INTEGER}|${groups(GAPS)}`),
    value: (cell) => without(cell, GAPS),
    within: bothSigns('spaced decimal'),
  },
  doubleFormat(
    'whole double',
    { sign: null, gaps: '', isKept: isShortestDouble },
    bothSigns('decimal'),
  ),
  ...signedFormats('.'),
  ...signedFormats(','),
]

const OCTET = '(?:25[0-5]|2[0-4][0-9]|1?[0-9]{1,2})'

/** Cells that look like numbers, and may be something else or lose digits in any type. */
export const TEXTS_LIKE_NUMBERS: readonly CellFormat[] = Object.entries({
  // Phone numbers and postal codes fit the groups of thousands when all groups are full.
  'spaced code': '[0-9]{3}(?: [0-9]{3})+',
  'three decimals': '-?[1-9][0-9]{0,2}[.,][0-9]{3}',
  'year and month': '(?:19|20)[0-9]{2}[.](?:0?[1-9]|1[0-2])',
  'network address': `${OCTET}(?:[.]${OCTET}){3}`,
  'any number': `[-+]?(?:[0-9]+(?:[.,${GAPS}][0-9]{3})*(?:[.,][0-9]*)?|[.,][0-9]+)(?:[eE][-+]?[0-9]+)?|${NOT_FINITE}`,
}).map(([id, pattern]) => ({
  id,
  type: 'VARCHAR',
  pattern: padded(pattern),
  value: asWritten,
  within: [],
}))
