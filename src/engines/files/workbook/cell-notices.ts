/** Notices about the cells of one column of a sheet. */
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import { namedMonthNotices } from '../columns/named-months.ts'
import { areCategories } from '../columns/categories.ts'
import { cellReference } from './cells.ts'
import { type Finding, hasValue, type Tally } from './column-tally.ts'
import type { SheetColumn } from './sheet-survey.ts'

/** A column with a greater share of texts is one of texts, in which numbers are no surprise. */
const STRAY_SHARE = 1 / 3
const NUMBER_OR_DATE = /^ *-?(?:0|[1-9]\d*)(?:[-.,/]\d+)* *$/

/**
 * @param type the type of the column in the table
 * @param isTypeSet whether the settings chose it
 */
export function cellNotices(
  file: string,
  { name, column, tally }: SheetColumn,
  type: string,
  isTypeSet: boolean,
  settings: TableSettings,
): TableNotice[] {
  const notices: TableNotice[] = []
  const report = (
    finding: Finding,
    kind: string,
    isDoubt: boolean,
    describe: (cells: string, first: Tally) => readonly [message: string, nextStep: string],
  ): void => {
    const first = tally.get(finding)
    if (first === undefined) return
    const { line, count } = first
    const cells = cellReference(line, column) + (count > 1 ? ` and ${count - 1} more` : '')
    const [message, nextStep] = describe(cells, first)
    notices.push({ kind, message, nextStep, file, line, column: name, isDoubt })
  }
  const setType = `types.${name} of the table`

  report('error', 'error-cells', true, (cells) => [
    `Cells with an error are null in column ${name}: ${cells}.`,
    'Correct them in Excel and save the workbook.',
  ])
  report('formula', 'formulas-without-results', true, (cells) => [
    `Formulas whose results were not saved are null in column ${name}: ${cells}.`,
    'Open the workbook in Excel or LibreOffice, and save it.',
  ])
  report('rounded', 'cut-times', false, (cells) => [
    `Times are rounded to milliseconds, as Excel shows them, in column ${name}: ${cells}.`,
    'To keep all digits, store the times as texts.',
  ])
  if (type === 'BIGINT')
    report('cut', 'cut-numbers', !isTypeSet, (cells) => [
      `Excel keeps 15 digits of a number, so that those in ${cells} may have lost some.`,
      `Format the column as text in Excel and enter the numbers again, or set ${setType} to BIGINT.`,
    ])
  if (isTypeSet) return notices
  if (type !== 'VARCHAR') {
    report('padded', 'leading-zeros', true, (cells, { text }) => [
      `Column ${name} has numbers without the leading zeros that the workbook shows, such as ${text} in ${cells}.`,
      `Set ${setType} to VARCHAR to keep the zeros, or to ${type}.`,
    ])
    const marks = [...(tally.get('mark')?.distinct ?? [])]
    report('mark', 'missing-marks', marks.length > 1, (cells, { text }) => [
      `Marks such as "${marks.join('" and "') || text}" are null in column ${name}: ${cells}.`,
      `To keep them, set ${setType} to VARCHAR.`,
    ])
    return notices
  }

  const kinds = [...tally].filter(([finding]) => hasValue(finding))
  const total = kinds.reduce((sum, [, { count }]) => sum + count, 0)
  const [rarest, second] = kinds.sort(([, a], [, b]) => a.count - b.count)
  if (rarest === undefined) return notices
  const [finding, { count, text }] = rarest
  const texts = tally.get('text')
  const hasCategories = areCategories(
    kinds.flatMap(([, { distinct }]) => [...distinct]),
    total,
  )
  const hasOnlyFigures = texts?.figures === texts?.count
  const hasMeasures = hasOnlyFigures && (texts?.measures ?? 0) > 0
  if (second !== undefined || finding === 'digits') {
    const isStray = count <= Math.max(1, total * STRAY_SHARE) && kinds.at(-1)?.[0] !== 'text'
    // Numbers that are partly stored as texts would sort and compare as texts.
    const hasNoWords =
      second !== undefined && (hasOnlyFigures || NUMBER_OR_DATE.test(texts?.text ?? ''))
    report(finding, 'stray-text', (isStray && !hasCategories) || hasNoWords, (cells) => [
      `Column ${name} is text, because no other type holds all its cells, such as "${text.slice(0, 80)}" in ${cells}.`,
      `Correct these cells, or set ${setType}.`,
    ])
  } else if (finding === 'text' && (hasMeasures || NUMBER_OR_DATE.test(text)))
    report('text', 'stored-as-text', hasMeasures, () => [
      `Column ${name} is text, because the workbook stores "${text.slice(0, 80)}" and its other cells so.`,
      `Set ${setType}: to a type of numbers or dates, or to VARCHAR.`,
    ])
  const hasDoubt = notices.some(({ kind, isDoubt }) => isDoubt === true && kind.endsWith('-text'))
  const dates = hasDoubt ? [] : namedMonthNotices(name, [...(texts?.distinct ?? [])], settings)
  return dates.length === 0
    ? notices
    : [...notices.filter(({ kind }) => kind !== 'stray-text'), ...dates]
}
