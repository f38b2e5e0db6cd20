import { cutStartToWidth, cutToWidth, displayWidth } from '../output/display-width.ts'

const columnsMax = 100
const columnsBeforeCaretMax = 60
/** Characters read on either side of the position, because a line may be megabytes long. */
const charactersMax = 4 * columnsMax

/**
 * The line of the SQL around a position, with a caret below it. Empty if the position is outside.
 * @param position offset in UTF-16 code units
 */
export function sqlExcerpt(sql: string, position: number): string {
  if (!Number.isInteger(position) || position < 0 || position > sql.length) return ''
  const start = sql.lastIndexOf('\n', position - 1) + 1
  const nextBreak = sql.indexOf('\n', start)
  const line = sql.slice(start, nextBreak < 0 ? undefined : nextBreak).trimEnd()
  const label = `line ${sql.slice(0, start).split('\n').length}: `
  const at = position - start
  // Tabs become spaces, so that the caret stays below its character.
  const before = fitted(
    line.slice(Math.max(0, at - charactersMax), at).replaceAll('\t', ' '),
    columnsBeforeCaretMax,
    cutStartToWidth,
  )
  const width = displayWidth(before)
  const after = fitted(
    line.slice(at, at + charactersMax).replaceAll('\t', ' '),
    columnsMax - width,
    cutToWidth,
  )
  return `${label}${before}${after}\n${' '.repeat(label.length + width)}^\n`
}

function fitted(
  text: string,
  columns: number,
  cut: (text: string, columns: number) => string,
): string {
  return displayWidth(text) > columns ? cut(text, columns) : text
}
