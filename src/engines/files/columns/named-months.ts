/**
 * Finds dates with a month's name, such as `Sep 28, 2019`, in a column of text. They get a doubt
 * instead of a type: queries parse them as text, and nodes of earlier releases serve them so.
 */
import type { TableNotice } from '../../file-tables.ts'

const LOCALES = ['en', 'en-GB', 'de', 'fr', 'es', 'it', 'pt', 'nl']
/** A date as `shapeOf` writes it, with an optional weekday before and a time behind. */
const DATE_SHAPE =
  /^(?:(?:\p{L}+ )?(?:M D Y|D M Y|M D(?= \d\d?:))|M Y|Y M(?: D)?|M D D|D M D)(?: (?:at )?\d\d?:\d\d.{0,30})?$/u

let monthNames: ReadonlySet<string> | undefined

/** Returns a doubt if most of the cells are such dates. */
export function namedMonthNotices(
  column: string,
  cells: readonly string[],
  nextStep: (format: string) => string,
): TableNotice[] {
  const dates = cells.filter((cell) => /\d\d/.test(cell) && DATE_SHAPE.test(shapeOf(cell)))
  // May does not show whether the names are cut short.
  const example = dates.find((cell) => !/may/i.test(cell)) ?? dates[0]
  if (example === undefined || dates.length * 2 <= cells.length) return []
  return [
    {
      kind: 'dates-as-text',
      message: `Column ${column} has dates such as "${example}", but is text, and sorts by its letters.`,
      nextStep: nextStep(formatOf(example)),
      isDoubt: true,
      file: null,
      line: null,
      column,
    },
  ]
}

/** Writes M for a month's name, Y for a year and D for a short number, and drops punctuation. */
function shapeOf(cell: string): string {
  const parts = cell.toLowerCase().match(/\d\d?:[\d:]+|\d+|\p{L}+/gu) ?? []
  return parts
    .filter((part) => !/^(?:st|nd|rd|th|er|of|de)$/.test(part))
    .map((part) => {
      if (/^\d/.test(part)) return part.replace(/^[12]\d{3}$/, 'Y').replace(/^\d\d?$/, 'D')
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

/** The strftime format of a plain date; for others an example. */
function formatOf(date: string): string {
  const format = date
    .replace(/\p{L}+/u, (name) => (name.length > 3 ? '%B' : '%b'))
    .replace(/\d{4}/, '%Y')
    .replace(/\d\d?/, '%d')
    .replace(/\d\d/, '%y')
  return /^(?:%\w|[-/., ])+$/.test(format) ? format : '%b %d, %Y'
}
