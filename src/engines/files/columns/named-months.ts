/**
 * Finds dates with a month's name, such as `Sep 28, 2019`, in a column of text. They get a doubt
 * instead of a type: queries parse them as text, and nodes of earlier releases serve them so.
 */
import type { TableNotice, TableSettings } from '../../file-tables.ts'

const LOCALES = ['en', 'en-GB', 'de', 'fr', 'es', 'it', 'pt', 'nl']
const ENGLISH_MONTH =
  /(?<![\p{L}%])(?:jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:tember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?)(?!\p{L})/iu
const WEEKDAY = /\b(?:(?:mon|tues|wednes|thurs|fri|satur|sun)day|mon|tue|wed|thu|fri|sat|sun)\b/i
const DATE_IN_DIGITS = /^\d+[-./]\d+[-./]\d/
const TIME = /\b\d\d?(?::\d\d[\d:.]*|\.\d\d\.\d\d[\d.]*)/
/** A date as `shapeOf` writes it, perhaps after a foreign weekday or before a time and its zone. */
const DATE_SHAPE =
  /^(?:(?:\p{L}+ )?(?:M D Y|D M Y|M D(?= T))|M Y|Y M(?: D)?|M D D|D M D)(?: T.{0,50})?$/u

let monthNames: ReadonlySet<string> | undefined

/** Returns a doubt if most of a column's different texts are such dates. */
export function namedMonthNotices(
  column: string,
  distinct: readonly string[],
  { dateFormat }: TableSettings,
): TableNotice[] {
  const texts = distinct.filter((cell) => !DATE_IN_DIGITS.test(cell))
  const dates = texts.filter(isDate)
  // May does not show whether the names are cut short.
  const example = dates.find((cell) => !/may/i.test(cell)) ?? dates[0]
  if (example === undefined || dates.length * 2 <= texts.length) return []
  return [
    {
      kind: 'dates-as-text',
      message: `Column ${column} has dates such as "${example}", but is text, and sorts by its letters.`,
      nextStep: `${advice(column, example, dateFormat)} Or set types.${column} to VARCHAR, and convert it in your queries.`,
      isDoubt: true,
      file: null,
      line: null,
      column,
    },
  ]
}

function advice(column: string, example: string, dateFormat: string | undefined): string {
  if (dateFormat !== undefined)
    return `Not all its cells fit the table's dateFormat: set types.${column} to TIMESTAMP to find one.`
  const format = formatOf(example)
  return format === null
    ? 'Set dateFormat of the table, if the names are English and one format fits all cells.'
    : `Set dateFormat of the table to "${format}".`
}

function isDate(cell: string): boolean {
  if (!/\d/.test(cell)) return false
  const shape = shapeOf(cell)
  // Excel writes `Sep-19` and `28-Sep`. Accept only English names: `Set 10` is rarely a date.
  return shape === 'M D' || shape === 'D M' ? ENGLISH_MONTH.test(cell) : DATE_SHAPE.test(shape)
}

/** Writes M for a month's name, Y for a year, D for a short number and T for a time. */
function shapeOf(cell: string): string {
  const parts = cell
    .toLowerCase()
    .replace(WEEKDAY, '')
    .replace(TIME, ' T ')
    .match(/\d+|\p{L}+/gu)
  return (parts ?? [])
    .filter((part) => !/^(?:st|nd|rd|th|er|of|de|at|feira)$/.test(part))
    .map((part) => {
      if (/^\d/.test(part))
        return part.replace(/^(?:1[5-9]|2[01])\d\d$/, 'Y').replace(/^\d\d?$/, 'D')
      return (monthNames ??= listMonthNames()).has(part) ? 'M' : part
    })
    .join(' ')
}

function listMonthNames(): Set<string> {
  const names = new Set<string>()
  for (const locale of LOCALES)
    for (const month of ['long', 'short'] as const) {
      const format = new Intl.DateTimeFormat(locale, { month, timeZone: 'UTC' })
      for (let at = 0; at < 12; at++)
        names.add(format.format(Date.UTC(2000, at)).toLowerCase().replace('.', ''))
    }
  return names
}

/** Returns the strptime format of a date; null if it has none, or its year or zone is a guess. */
function formatOf(date: string): string | null {
  const format = date
    .replace(ENGLISH_MONTH, (name) => (name.length > 3 ? '%B' : '%b'))
    .replace(WEEKDAY, (name) => (name.length > 3 ? '%A' : '%a'))
    .replace(/\b\d\d?:\d\d/, /[ap]m\b/i.test(date) ? '%I:%M' : '%H:%M')
    .replace(/(?<=%M:)\d\d/, '%S')
    .replace(/(?<=%S\.)\d{1,6}/, '%f')
    .replace(/[ap]m\b/i, '%p')
    .replace(/(?<=%[MSfp] ?)[-+]\d\d:?\d\d/, '%z')
    .replace(/\d{4}/, '%Y')
    .replace(/\d\d?/, '%d')
  return format.includes('%Y') && /^(?:%\w| at|[-/.,: ])+$/.test(format) ? format : null
}
