/** Words the doubts about dates and quantities that are kept as text. */
import type { TableNotice } from '../../file-tables.ts'
import type { TableRecord } from '../cache/table-record.ts'
import { ColumnConversion } from '../conversion/column-conversion.ts'
import type { Pair } from '../order/spellings.ts'
import type { Cells } from './column-cells.ts'
import { causeOf } from './column-texts.ts'

export interface TextPlace {
  readonly record: TableRecord
  readonly column: string
  readonly label: string
  readonly hasDates: boolean
}

/** The kinds that releases gave these doubts. Accepting one of them accepts all. */
export const TEXT_KINDS: readonly string[] = ['stray-text', 'dates-as-text', 'stored-as-text']
const CELLS_NAMED_MAX = 3

const quoted = (texts: readonly string[]): string =>
  `"${texts.slice(0, CELLS_NAMED_MAX).join('", "')}"`

export const misplaced = (pair: Pair): string => `sorts as text: "${pair.join('" comes before "')}"`
export const misspelt = (pair: Pair): string =>
  `is compared as text, and "${pair.join('" is written differently from "')}"`

/** @param finding what the text does to answers */
export function textNotice(place: TextPlace, finding: string): TableNotice {
  const { record, column, label, hasDates } = place
  const cause = causeOf(label, record)
  return {
    kind: hasDates ? 'dates-as-text' : 'stray-text',
    message: `${holds(place)}, but ${finding}.${cause === undefined ? '' : ` ${cause.message}`}`,
    nextStep: `${setting(place)}, correct the cells, or cast the column in the query. To keep the text, set types.${column} to ${label === column ? 'VARCHAR' : 'JSON'}.`,
    isDoubt: true,
    file: cause?.file ?? null,
    line: cause?.line ?? null,
    column,
  }
}

/** Warns of cells such as `#DIV/0!`. It does not advise `convertText`, which fails on them. */
export function strayCellNotice(place: TextPlace, { strays }: Cells): TableNotice {
  const { column, label } = place
  const cells = quoted([...strays.keys()])
  return {
    ...textNotice(place, `is text, and has cells such as ${cells}, which are not null`),
    nextStep: `Correct or empty those cells. Or skip them in queries, as with TRY_CAST or nullif, and set types.${column} to ${label === column ? 'VARCHAR' : 'JSON'}.`,
  }
}

export function strayRowNotice(words: readonly string[]): TableNotice {
  return {
    kind: 'stray-text',
    message: `A row has ${quoted(words)} where others have numbers or dates. It may be a line of units, or the header of a second table.`,
    nextStep: 'Delete such a line, and give a second table a file of its own.',
    isDoubt: true,
    file: null,
    line: null,
    column: null,
  }
}

/** The next step after a query has failed, because it took the column for numbers or dates. */
export function textRemedy(place: TextPlace, cells: Cells): string {
  const conversion = new ColumnConversion(place.record.settings)
  for (const text of [...cells.values, ...cells.strays.keys()]) conversion.narrow(text)
  const example = `${holds(place)}, but is text, such as ${quoted(cells.values.slice(0, 1))}.`
  const isConverting = place.record.settings.convertText === true
  const obstacle =
    conversion.refusal ??
    (isConverting ? (causeOf(place.label, place.record)?.message ?? '') : null)
  return obstacle === null
    ? `${example} ${setting(place)}.`
    : `${example} convertText cannot read it: ${obstacle.replace(/\.$/, '') || 'it is nested'}. Correct the cells, or ${cells.strays.size > 0 ? 'skip them in the query with TRY_CAST or nullif' : 'take them apart in the query with regexp_extract or strptime'}.`
}

function holds({ label, hasDates }: TextPlace): string {
  return `Column ${label} seems to hold ${hasDates ? 'dates or times' : 'quantities'}`
}

function setting({ record, column, hasDates }: TextPlace): string {
  return record.settings.convertText === true
    ? `Set ${hasDates ? 'dateFormat or ' : ''}types.${column} of the table`
    : 'Set convertText: true for the database or the table'
}
