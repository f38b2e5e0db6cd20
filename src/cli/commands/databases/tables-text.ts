/** Formats the tables of a database as text. */
import type { TableNotice, TableReport } from '../../../engines/file-tables.ts'
import type { TextOutput } from '../../context.ts'
import { cutToWidth, displayWidth, visible } from '../../output/display-width.ts'
import { counted, formatCount, formatPercent, listed } from '../../output/format.ts'
import { drawFields, drawTable } from '../../output/table.ts'

const filesShown = 10
const noticesShown = 20
const tablesLeftShown = 10
const columnsWidthMin = 20
/** Width limit for pipes and files: one table with hundreds of columns would widen every row. */
const columnsWidthMax = 200

/** Formats all tables, one per row, followed by their errors and notices. */
export function tablesText(reports: readonly TableReport[], output: TextOutput): string {
  if (reports.length === 0) return 'No tables.\n'
  const rows = reports.map((report) => [
    visible(report.name),
    rowsText(report),
    visible(listed(report.files, 1)),
    report.encodings.join(', '),
    columnsText(report),
  ])
  // The list of columns gets the rest of the line.
  const others = rows.map((cells) => cells.slice(0, -1))
  const used = others.reduce<number[]>(
    (widths, cells) =>
      widths.map((width, index) => Math.max(width, displayWidth(cells[index] ?? ''))),
    ['Table', 'Rows', 'File', 'Encoding'].map((title) => title.length),
  )
  const room = output.isTerminal
    ? Math.max(columnsWidthMin, output.columns() - used.reduce((sum, width) => sum + width + 3, 4))
    : columnsWidthMax
  const table = drawTable(
    [
      { title: 'Table' },
      { title: 'Rows', align: 'right' },
      { title: 'File', priority: 2 },
      { title: 'Encoding', priority: 1 },
      { title: 'Columns', priority: 3 },
    ],
    rows.map((cells) =>
      cells.map((cell) => (displayWidth(cell) > room ? cutToWidth(cell, room) : cell)),
    ),
    output,
  )
  const passedOver = reports
    .flatMap((report) => report.passedOver ?? [])
    .map(({ message }) => `${visible(message)}\n`)
  return `${table}${noticesText(reports, output)}${passedOver.join('')}`
}

/** Formats one table with its columns, its files and its notices. */
export function tableText(report: TableReport, output: TextOutput): string {
  const { name, files, encodings, columns } = report
  const fields = drawFields(
    [
      ['Table', visible(name)],
      ['Rows', rowsText(report)],
      ...(files.length === 0
        ? []
        : [['Files', visible(listed(files, filesShown)).replaceAll(', ', '\n')] as const]),
      ...(encodings.length === 0 ? [] : [['Encoding', encodings.join(', ')] as const]),
    ],
    output,
  )
  const table =
    columns.length === 0
      ? ''
      : drawTable(
          [{ title: 'Column' }, { title: 'Type' }],
          columns.map((column) => [visible(column.name), visible(column.type)]),
          output,
        )
  return `${fields}${table}${noticesText([report], output, { isWhole: true })}`
}

function rowsText({ state, rows, progress }: TableReport): string {
  if (state === 'reading')
    return progress === 0 ? 'reading' : `reading, ${formatPercent(progress * 100)}`
  if (state === 'failed') return 'failed'
  return rows === null ? '–' : formatCount(rows)
}

function columnsText({ columns }: TableReport): string {
  return columns.map(({ name, type }) => visible(`${name} ${type}`)).join(', ')
}

/** Without `isWhole`, errors have one line and only the first notices are shown. */
function noticesText(
  reports: readonly TableReport[],
  { style }: TextOutput,
  { isWhole } = { isWhole: false },
): string {
  const errors = reports.flatMap(({ name, error }) => {
    if (error === null) return []
    const lines = error.message.trimEnd().split('\n').map(visible)
    const message = (isWhole ? lines : lines.slice(0, 1)).join('\n')
    return [`${style('red', visible(name))}: ${message}\n  next: ${visible(error.nextStep)}\n`]
  })
  const notices = reports.flatMap(({ name, notices: own }) =>
    own.map((notice) => ({
      name: visible(name),
      isDoubt: notice.isDoubt === true,
      text: `${notice.isDoubt === true ? `${style('yellow', 'doubt:')} ` : ''}${style('yellow', visible(name))}: ${noticeText(notice)}\n`,
    })),
  )
  // Doubts come first, so that other notices cannot push them off the list.
  notices.sort((a, b) => Number(b.isDoubt) - Number(a.isDoubt))
  const shown = isWhole ? notices : notices.slice(0, noticesShown)
  const left = notices.slice(shown.length)
  const names = listed([...new Set(left.map(({ name }) => name))], tablesLeftShown)
  const more =
    left.length === 0
      ? []
      : [`${counted(left.length, 'more notice')}, about ${names}: name a table to see its own.\n`]
  return [...errors, ...shown.map(({ text }) => text), ...more].join('')
}

function noticeText({ file, message, nextStep }: TableNotice): string {
  const prefix = file === null ? '' : `${visible(file)}: `
  return `${prefix}${visible(message)}${nextStep === null ? '' : `\n  next: ${visible(nextStep)}`}`
}
