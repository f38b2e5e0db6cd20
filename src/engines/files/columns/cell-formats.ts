/**
 * The formats in which text cells write numbers, dates, times and booleans. A column converts only
 * when all its cells fit one format, so that no value changes its meaning and no identifier loses
 * digits.
 */
import { sqlString } from '../../../sql/quoting.ts'

export interface CellFormat {
  readonly id: string
  /** The DuckDB type of a column whose cells all fit. */
  readonly type: string
  /** A regular expression for a whole cell, the same in RE2 and JavaScript. */
  readonly pattern: string
  /** A further SQL condition that a cell must meet, beyond the pattern. */
  readonly check?: (cell: string) => string
  /** Converts a cell that fits into SQL that casts to `type`. */
  readonly value: (cell: string) => string
  /** Ids of the wider formats, which every cell of this format also fits. */
  readonly within: readonly string[]
  /** The decimal sign that a column reveals when it fits this format and none of the other sign. */
  readonly decimal?: DecimalSign
}

export type DecimalSign = '.' | ','

/** Whether a cell is the NULL of a database's export, in SQL. */
export function isMissing(cell: string): string {
  return `lower(trim(${cell})) IN ('null', '\\n')`
}

/** DOUBLE keeps any 15 digits. */
const SAFE_INTEGER = '-?(?:0|[1-9][0-9]{0,14})'
/** Spaces and apostrophes that separate thousands. They cannot be mistaken for a decimal sign. */
const GAPS = " '\u2019\u00a0\u202f"

const padded = (pattern: string): string => ` *(?:${pattern}) *`

/**
 * Returns an SQL condition: the number keeps its digits as a DOUBLE. A DOUBLE keeps any 15 digits;
 * longer numbers are compared with the shortest text of the value. A number with an exponent
 * passes, because programs write those only for values that were a DOUBLE already.
 */
function keepsDigits(number: string): string {
  const digits = (text: string): string =>
    `trim(regexp_replace(${text}, 'e.*|[-. ]', '', 'g'), '0')`
  const printed = `CAST(TRY_CAST(${number} AS DOUBLE) AS VARCHAR)`
  return `CASE WHEN strlen(${number}) <= 15 THEN true WHEN regexp_matches(${number}, '[eE]') THEN true ELSE ${digits(number)} = ${digits(printed)} END`
}

/** Returns a pattern for up to 15 digits in groups of three. */
function groups(separators: string): string {
  return `-?[1-9][0-9]{0,2}(?:[${separators}][0-9]{3}){1,4}`
}

function bothSigns(...names: readonly string[]): string[] {
  return names.flatMap((name) => [`${name} .`, `${name} ,`])
}

function decimalFormats(sign: DecimalSign): CellFormat[] {
  const comma = sign === '.' ? ',' : '.'
  const fraction = `(?:[${sign}][0-9]*)?`
  const whole = '-?(?:0|[1-9][0-9]{0,15})'
  const exponents = '-?(?:[0-9][.][0-9]+[eE][+-]?|[1-9][eE][+-])[0-9]{1,3}|nan|NaN'
  const real = (name: string, pattern: string, gaps: string): CellFormat => {
    const number = (cell: string): string => {
      const joined = gaps === '' ? cell : `translate(${cell}, ${sqlString(gaps)}, '')`
      return sign === '.' ? joined : `replace(${joined}, ',', '.')`
    }
    return {
      id: `${name} ${sign}`,
      type: 'DOUBLE',
      pattern: padded(`${whole}${fraction}|-?[${sign}][0-9]+|${pattern}`),
      check: (cell) => keepsDigits(number(cell)),
      value: number,
      within: name === 'decimal' ? [`grouped decimal ${sign}`, `spaced decimal ${sign}`] : [],
      decimal: sign,
    }
  }
  return [
    real('decimal', sign === '.' ? exponents : whole, ''),
    {
      id: `grouped integer ${sign}`,
      type: 'BIGINT',
      pattern: padded(`${SAFE_INTEGER}|${groups(comma)}`),
      value: (cell) => `replace(${cell}, '${comma}', '')`,
      within: [`grouped decimal ${sign}`],
      decimal: sign,
    },
    real('grouped decimal', groups(comma) + fraction, comma),
    real('spaced decimal', groups(GAPS) + fraction, GAPS),
  ]
}

const NUMBERS: readonly CellFormat[] = [
  {
    id: 'integer',
    type: 'BIGINT',
    pattern: padded(SAFE_INTEGER),
    value: (cell) => cell,
    within: ['long integer', 'spaced integer', ...bothSigns('decimal', 'grouped integer')],
  },
  {
    // These numbers do not fit a DOUBLE, so one decimal among them leaves the column text.
    id: 'long integer',
    type: 'BIGINT',
    pattern: padded('-?(?:0|[1-9][0-9]{0,18})'),
    check: (cell) => `TRY_CAST(${cell} AS BIGINT) IS NOT NULL`,
    value: (cell) => cell,
    within: [],
  },
  {
    id: 'spaced integer',
    type: 'BIGINT',
    pattern: padded(`${SAFE_INTEGER}|${groups(GAPS)}`),
    value: (cell) => `translate(${cell}, ${sqlString(GAPS)}, '')`,
    within: bothSigns('spaced decimal'),
  },
  ...decimalFormats('.'),
  ...decimalFormats(','),
]

/** Spells each word in lower case, in upper case, and capitalised. */
const spellings = (...words: readonly string[]): string[] =>
  words.flatMap((word) => [
    word,
    word.toUpperCase(),
    word.slice(0, 1).toUpperCase() + word.slice(1),
  ])

const BOOLEANS: readonly CellFormat[] = [
  ['true', 'false'],
  ['yes', 'no'],
  ['t', 'f'],
].map(([yes = '', no = '']) => ({
  id: `${yes}/${no}`,
  type: 'BOOLEAN',
  pattern: padded(spellings(yes, no).join('|')),
  value: (cell) => `(lower(trim(${cell})) = '${yes}')`,
  within: [],
}))

/** A column with only one of the two answers stays text: `NO` may mean Norway. */
const ONE_ANSWER: readonly CellFormat[] = ['yes', 'no', 't', 'f'].map((word) => ({
  id: `only ${word}`,
  type: 'VARCHAR',
  pattern: padded(spellings(word).join('|')),
  value: (cell) => cell,
  within: [word.length === 1 ? 't/f' : 'yes/no'],
}))

const CLOCK = '[0-9]{1,2}:[0-9]{2}(?::[0-9]{2}(?:[.][0-9]{1,9})?)?'

const TIMES: readonly CellFormat[] = [
  {
    id: 'time',
    type: 'TIME',
    pattern: padded(CLOCK),
    check: (cell) => `TRY_CAST(${cell} AS TIME) IS NOT NULL`,
    value: (cell) => cell,
    within: [],
  },
  {
    id: 'instant',
    type: 'TIMESTAMP WITH TIME ZONE',
    pattern: padded(
      '[0-9]{4}-[0-9]{2}-[0-9]{2}[ T][0-9]{2}:[0-9]{2}:[0-9]{2}(?:[.][0-9]{1,9})?(?:Z|[+-][0-9]{2}(?::?[0-9]{2})?)',
    ),
    check: (cell) => `TRY_CAST(trim(${cell}) AS TIMESTAMPTZ) IS NOT NULL`,
    value: (cell) => `trim(${cell})`,
    within: [],
  },
  {
    id: 'timestamp %Y-%m-%d',
    type: 'TIMESTAMP',
    pattern: padded(`[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}[ T]${CLOCK}(?: UTC)?`),
    check: (cell) => `TRY_CAST(trim(${cell}) AS TIMESTAMP) IS NOT NULL`,
    value: (cell) => `trim(${cell})`,
    within: [],
  },
  {
    id: 'date %Y-%m-%d',
    type: 'DATE',
    pattern: padded('[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}'),
    check: (cell) => `TRY_CAST(${cell} AS DATE) IS NOT NULL`,
    value: (cell) => cell,
    within: [],
  },
]

const CLOCK_FORMATS = ['%H:%M:%S', '%H:%M', '%H:%M:%S.%f', '%I:%M:%S %p', '%I:%M %p']

/** Returns the cell formats for a strftime format: the date, and the date with a time of day. */
export function formatsOfDate(format: string, date = '.+'): readonly CellFormat[] {
  const read = (cell: string, formats: readonly string[]): string =>
    `strptime(trim(${cell}), [${formats.map(sqlString).join(', ')}])`
  if (/%[HIMSfp]/.test(format))
    return [
      {
        id: `timestamp ${format}`,
        type: 'TIMESTAMP',
        pattern: '.+',
        check: (cell) => `try_${read(cell, [format])} IS NOT NULL`,
        value: (cell) => read(cell, [format]),
        within: [],
      },
    ]
  const withClock = [' ', 'T'].flatMap((gap) =>
    CLOCK_FORMATS.map((clock) => `${format}${gap}${clock}`),
  )
  return [
    {
      id: `date ${format}`,
      type: 'DATE',
      pattern: padded(date),
      check: (cell) => `try_${read(cell, [format])} IS NOT NULL`,
      value: (cell) => `${read(cell, [format])}`,
      within: [],
    },
    {
      id: `timestamp ${format}`,
      type: 'TIMESTAMP',
      pattern: padded(`(?:${date})[ T]${CLOCK}(?: [AaPp][Mm])?`),
      check: (cell) => `try_${read(cell, withClock)} IS NOT NULL`,
      value: (cell) => read(cell, withClock),
      within: [],
    },
  ]
}

/**
 * Date formats of the Unicode locales. All locales that use dots put the day first; 12.31.2024 is
 * still read, because it has only one meaning.
 */
const DATES: readonly CellFormat[] = [
  '%Y/%m/%d',
  '%Y.%m.%d',
  '%d.%m.%Y',
  '%m.%d.%Y',
  '%d/%m/%Y',
  '%m/%d/%Y',
  '%d-%m-%Y',
  '%m-%d-%Y',
  '%d.%m.%y',
  '%d/%m/%y',
  '%m/%d/%y',
  '%d-%m-%y',
  '%m-%d-%y',
  '%y-%m-%d',
  '%d %b %Y',
  '%d-%b-%Y',
  '%d-%b-%y',
].flatMap((format) => {
  // Versions such as 1.12.3 are not dates.
  const part = format === '%d.%m.%y' ? '[0-9]{2}' : '[0-9]{1,2}'
  const pattern = format
    .replace('%b', '[A-Za-z]{3}')
    .replace('%Y', '[0-9]{4}')
    .replace('%y', '[0-9]{2}')
    .replaceAll(/%[dm]/g, part)
    .replaceAll('.', '[.]')
  return formatsOfDate(format, pattern)
})

/** All formats, in order of preference. */
export const CELL_FORMATS: readonly CellFormat[] = [
  ...NUMBERS,
  ...ONE_ANSWER,
  ...BOOLEANS,
  ...TIMES,
  ...DATES,
]
