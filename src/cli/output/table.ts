/** Small tables and lists of fields. query/table-writer.ts streams the results of queries. */
import { stripVTControlCharacters } from 'node:util'
import type { TextOutput } from '../context.ts'
import { displayWidth } from './display-width.ts'
import { escapeControls } from './terminal-text.ts'

export interface TableColumn {
  readonly title: string
  readonly align?: 'left' | 'right'
  /**
   * On a terminal that is too narrow, the column with the lowest priority is hidden first. A column
   * without a priority always stays.
   */
  readonly priority?: number
}

type Rows = ReadonlyArray<readonly string[]>

export function drawTable(
  columns: readonly TableColumn[],
  rows: Rows,
  output: Pick<TextOutput, 'isTerminal' | 'columns' | 'style'>,
): string {
  const head = columns.map(({ title }) => output.style('bold', title))
  const widths = widthsOf([head, ...rows])
  const priorityOf = (index: number): number => columns[index]?.priority ?? Infinity
  const byPriority = [...columns.keys()].sort((left, right) => priorityOf(left) - priorityOf(right))
  const shown = new Set(columns.keys())
  for (const index of byPriority) {
    const isFitting = tableWidth([...shown].map((column) => widths[column] ?? 0)) <= roomOf(output)
    if (isFitting || priorityOf(index) === Infinity) break
    shown.delete(index)
  }
  const rule = (left: string, middle: string, right: string): string =>
    `${left}${[...shown].map((index) => '─'.repeat((widths[index] ?? 0) + 2)).join(middle)}${right}\n`
  const line = (cells: readonly string[]): string => {
    const padded = [...shown].map((index) => {
      const cell = oneLine(cells[index] ?? '')
      const padding = ' '.repeat((widths[index] ?? 0) - widthOf(cell))
      return columns[index]?.align === 'right' ? padding + cell : cell + padding
    })
    return `│ ${padded.join(' │ ')} │\n`
  }
  const hidden = columns.filter((_, index) => !shown.has(index)).map(({ title }) => title)
  return [
    rule('┌', '┬', '┐'),
    line(head),
    ...(rows.length === 0 ? [] : [rule('├', '┼', '┤'), ...rows.map(line)]),
    rule('└', '┴', '┘'),
    hidden.length === 0 ? '' : `${output.style('dim', `Too narrow for: ${hidden.join(', ')}`)}\n`,
  ].join('')
}

/** Whether the terminal has room for every column. */
export function isFitting(
  columns: readonly TableColumn[],
  rows: Rows,
  output: Pick<TextOutput, 'isTerminal' | 'columns'>,
): boolean {
  const titles = columns.map(({ title }) => title)
  return tableWidth(widthsOf([titles, ...rows])) <= roomOf(output)
}

/** Draws one line per field, with the values aligned. */
export function drawFields(
  fields: ReadonlyArray<readonly [title: string, value: string]>,
  { style }: Pick<TextOutput, 'style'>,
): string {
  const width = Math.max(...fields.map(([title]) => title.length)) + 2
  return fields
    .map(([title, value]) => {
      const lines = value.replaceAll('\n', `\n${' '.repeat(width)}`)
      return `${style('bold', `${title}:`.padEnd(width))}${lines}\n`
    })
    .join('')
}

function tableWidth(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + width + 3, 1)
}

function roomOf({ isTerminal, columns }: Pick<TextOutput, 'isTerminal' | 'columns'>): number {
  return isTerminal ? columns() : Infinity
}

function widthsOf(rows: Rows): number[] {
  return (rows[0] ?? []).map((_, column) =>
    rows.reduce((width, row) => Math.max(width, widthOf(oneLine(row[column] ?? ''))), 0),
  )
}

function widthOf(text: string): number {
  return displayWidth(stripVTControlCharacters(text))
}

function oneLine(text: string): string {
  return escapeControls(text).replaceAll('\n', ' ')
}
