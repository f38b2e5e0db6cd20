/** The formats of dates and times. Each accepts only values that its type keeps whole. */
import { sqlString } from '../../../sql/quoting.ts'
import { MONTHS } from '../words/calendar.ts'
import { type CellFormat, fits, padded } from './cell-format.ts'

const HOUR = '(?:[01]?[0-9]|2[0-3])'
const SIXTY = '[0-5][0-9]'
const clock = (fraction: string, hour = HOUR): string =>
  `${hour}:${SIXTY}(?::${SIXTY}(?:[.]${fraction})?)?`
const MICROSECONDS = '[0-9]{1,6}0{0,3}'
const ANY_DIGITS = '[0-9]+'
const ZONE = `(?:Z| UTC| ?[+-](?:0[0-9]|1[0-5])(?:${SIXTY}|(?::${SIXTY}){1,2})?)`
const ISO_DATE = '[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}'
/** These years are within the range of TIMESTAMP_NS. */
const MODERN_DATE = '(?:1[7-9]|2[01])[0-9]{2}-[0-9]{1,2}-[0-9]{1,2}'

const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]

/** The letters d, m and y in the order in which a strftime format has day, month and year. */
export function dateOrder(format: string): string {
  const parts = format.match(/%-?[dmbBYy]/g) ?? []
  return parts.map((part) => part.slice(-1).toLowerCase().replace('b', 'm')).join('')
}

/** Returns a test whether the calendar has the day with which a cell begins. */
function dayTest(format: string): (cell: string) => boolean {
  const order = dateOrder(format)
  const [day, month, year] = ['d', 'm', 'y'].map((part) => order.indexOf(part) + 1)
  return (cell) => {
    const parts = /^([0-9]+).([0-9]+|[A-Za-z]{3}).([0-9]+)/.exec(cell) ?? []
    const name = parts[month ?? 0] ?? ''
    const m = name.length === 3 ? MONTHS.indexOf(name.toLowerCase()) + 1 : Number(name)
    const d = Number(parts[day ?? 0])
    const y = Number(parts[year ?? 0])
    const isLeapDay = m === 2 && d === 29 && y % 4 === 0 && (y % 100 !== 0 || y % 400 === 0)
    return isLeapDay || (d >= 1 && d <= (MONTH_DAYS[m - 1] ?? 0))
  }
}

function iso(id: string, type: string, pattern: string, ...within: string[]): CellFormat {
  // DuckDB's cast to DATE passes over a time of day, and is faster than the others.
  return {
    id,
    type,
    pattern: padded(pattern),
    test: dayTest('%Y-%m-%d'),
    check: (cell) => `TRY_CAST(${cell} AS DATE) IS NOT NULL`,
    value: (cell) => cell,
    within,
  }
}

function time(id: string, type: string, pattern: string, ...within: string[]): CellFormat {
  return { id, type, pattern: padded(pattern), value: (cell) => cell, within }
}

export const INSTANT: CellFormat = {
  ...iso(
    'instant',
    'TIMESTAMP WITH TIME ZONE',
    `${ISO_DATE}[ T]${clock(MICROSECONDS)}${ZONE}`,
    'long instant',
  ),
  value: (cell) => `replace(replace(replace(trim(${cell}), ' UTC', 'Z'), ' +', '+'), ' -', '-')`,
}

const ISO_FORMATS: readonly CellFormat[] = [
  time('time', 'TIME', `${clock(MICROSECONDS)}|24:00(?::00)?`, 'long time'),
  INSTANT,
  ...[
    iso(
      'modern timestamp',
      'TIMESTAMP',
      `${MODERN_DATE}[ T]${clock(MICROSECONDS)}`,
      'timestamp',
      'nanoseconds',
    ),
    iso('timestamp', 'TIMESTAMP', `${ISO_DATE}[ T]${clock(MICROSECONDS)}`, 'long timestamp'),
    iso(
      'nanoseconds',
      'TIMESTAMP_NS',
      `${MODERN_DATE}[ T]${clock('[0-9]{1,9}')}`,
      'long timestamp',
    ),
  ].map((format) => ({ ...format, value: (cell: string) => `trim(${cell})` })),
  iso('date', 'DATE', ISO_DATE),
]

const CLOCK_FORMATS = ['%H:%M:%S', '%H:%M', '%H:%M:%S.%f', '%I:%M:%S %p', '%I:%M %p']
const LOCAL_CLOCK = `(?:${clock('[0-9]{1,6}')}|(?:0?[1-9]|1[0-2])(?::${SIXTY}){1,2} [AaPp][Mm])`

function parsed(date: string, type: string, pattern: string, forms: string[]): CellFormat {
  const read = (cell: string): string =>
    `strptime(trim(${cell}), [${forms.map(sqlString).join(', ')}])`
  return {
    id: `${type.toLowerCase()} ${date}`,
    type,
    pattern: padded(pattern),
    check: (cell) => `try_${read(cell)} IS NOT NULL`,
    value: read,
    within: [],
    date,
  }
}

/** Returns the cell formats for a strftime format: the date, and the date with a time of day. */
function formatsOfDate(date: string, pattern: string): CellFormat[] {
  const withClock = [' ', 'T'].flatMap((gap) => CLOCK_FORMATS.map((form) => date + gap + form))
  return [
    parsed(date, 'DATE', pattern, [date]),
    parsed(date, 'TIMESTAMP', `${pattern}[ T]${LOCAL_CLOCK}`, withClock),
  ]
}

/**
 * Date formats of the Unicode locales. All locales that use dots put the day first; 12.31.2024 is
 * still read, because it has only one meaning.
 */
const LOCAL_FORMATS: readonly CellFormat[] = [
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
].flatMap((date) => {
  // Versions such as 1.12.3 are not dates.
  const part = date === '%d.%m.%y' ? '[0-9]{2}' : '[0-9]{1,2}'
  const pattern = date
    .replace('%b', '[A-Za-z]{3}')
    .replace('%Y', '[0-9]{4}')
    .replace('%y', '[0-9]{2}')
    .replaceAll(/%[dm]/g, part)
    .replaceAll('.', '[.]')
  const test = dayTest(date)
  return formatsOfDate(date, pattern).map((format) => ({ ...format, test, within: ['any date'] }))
})

/** In order of preference. */
export const DATE_FORMATS: readonly CellFormat[] = [...ISO_FORMATS, ...LOCAL_FORMATS]

/** Cells that look like dates or times, and that no type can hold without a guess or a loss. */
export const TEXTS_LIKE_DATES: readonly CellFormat[] = [
  time('long time', 'VARCHAR', `(?:${clock(ANY_DIGITS)}|24:00(?::00)?)${ZONE}?`),
  iso('long instant', 'VARCHAR', `${ISO_DATE}[ T]${clock(ANY_DIGITS)}${ZONE}`, 'any zone'),
  iso('long timestamp', 'VARCHAR', `${ISO_DATE}[ T]${clock(ANY_DIGITS)}`, 'any zone'),
  iso('any zone', 'VARCHAR', `${ISO_DATE}[ T]${clock(ANY_DIGITS)}${ZONE}?`),
  {
    ...time('any date', 'VARCHAR', '[0-9].*'),
    test: (cell) => LOCAL_FORMATS.some((format) => fits(format, cell)),
  },
]

/** Returns the formats for a `dateFormat` that is not built in. Only DuckDB can check them. */
export function formatsOfSetting(date: string | undefined): readonly CellFormat[] {
  if (date === undefined || LOCAL_FORMATS.some((format) => format.date === date)) return []
  const pattern = date.replaceAll(/%-?.|[^%]/gu, (part) => {
    // DuckDB's %Y would read 24 as the year 24.
    if (part === '%Y') return '[0-9]{4}'
    if (/^%-?[dmyHIMSfgnj]$/.test(part)) return '[0-9]+'
    return part.startsWith('%') || !/^[-/:,\w]$/.test(part) ? '.+' : part
  })
  const type = /%[zZ]/.test(date)
    ? INSTANT.type
    : date.includes('%n')
      ? 'TIMESTAMP_NS'
      : 'TIMESTAMP'
  const formats = /%-?[HIMSfgnpcXT]/.test(date)
    ? [parsed(date, type, pattern, [date])]
    : formatsOfDate(date, pattern)
  return formats.map((format) => ({ ...format, mayBeWord: true }))
}
