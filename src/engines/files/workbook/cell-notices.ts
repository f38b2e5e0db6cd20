/** Notices about the cells of one column of a sheet. */
import type { TableNotice } from '../../file-tables.ts'
import { cellReference } from './cells.ts'
import { type Finding, hasValue, type Tally } from './column-tally.ts'
import type { SheetColumn } from './sheet-survey.ts'

/**
 * @param type the type of the column in the table
 * @param isTypeSet whether the settings chose it
 */
export function cellNotices(
  file: string,
  { name, column, tally }: SheetColumn,
  type: string,
  isTypeSet: boolean,
): TableNotice[] {
  const notices: TableNotice[] = []
  const report = (
    finding: Finding,
    kind: string,
    describe: (cells: string, first: Tally) => readonly [message: string, nextStep: string],
  ): void => {
    const first = tally.get(finding)
    if (first === undefined) return
    const { line, count } = first
    const cells = cellReference(line, column) + (count > 1 ? ` and ${count - 1} more` : '')
    const [message, nextStep] = describe(cells, first)
    notices.push({
      kind,
      message,
      nextStep,
      file,
      line,
      column: name,
      ...(kind === 'stray-text' && { isDoubt: false }),
    })
  }
  const setType = `types.${name} of the table`

  report('error', 'error-cells', (cells) => [
    `Cells with an error are null in column ${name}: ${cells}.`,
    'Correct them in Excel and save the workbook.',
  ])
  report('formula', 'formulas-without-results', (cells) => [
    `Formulas whose results were not saved are null in column ${name}: ${cells}.`,
    'Open the workbook in Excel or LibreOffice, and save it.',
  ])
  report('rounded', 'cut-times', (cells) => [
    `Times are rounded to milliseconds, as Excel shows them, in column ${name}: ${cells}.`,
    'To keep all digits, store the times as texts.',
  ])
  if (isTypeSet) return notices
  if (type === 'BIGINT')
    report('cut', 'cut-numbers', (cells) => [
      `Excel keeps 15 digits of a number, so that those in ${cells} may have lost some.`,
      `Format the column as text in Excel and enter the numbers again, or set ${setType} to BIGINT.`,
    ])
  if (type === 'VARCHAR')
    report('padded', 'leading-zeros', (cells, { text }) => [
      `Column ${name} is text, to keep the leading zeros that the workbook shows, such as ${text} in ${cells}.`,
      `For numbers, set ${setType} to BIGINT or DOUBLE.`,
    ])
  else {
    const marks = [...(tally.get('mark')?.distinct ?? [])]
    report('mark', 'missing-marks', (cells, { text }) => [
      `Marks such as "${marks.join('" and "') || text}" are null in column ${name}: ${cells}.`,
      `To keep them, set ${setType} to VARCHAR.`,
    ])
    return notices
  }

  const kinds = [...tally].filter(([finding]) => hasValue(finding))
  const [rarest, second] = kinds.sort(([, a], [, b]) => a.count - b.count)
  if (rarest === undefined) return notices
  const [finding, { text }] = rarest
  if (second !== undefined || finding === 'digits')
    report(finding, 'stray-text', (cells) => [
      `Column ${name} is text, because no other type holds all its cells, such as "${text.slice(0, 80)}" in ${cells}.`,
      `Correct these cells, or set ${setType}.`,
    ])
  return notices
}
