/** Finds the table in a text: how its cells are separated, its header, and where its rows begin. */
import type { TableSettings } from '../../file-tables.ts'
import { columnNames } from '../columns/column-names.ts'
import { findDialect, type TextStart } from './dialect.ts'
import type { LineFinding } from './line-notices.ts'
import { findFormats, type RowFormats } from './row-formats.ts'
import { findTableStart, rowsBelow, usualWidth } from './table-start.ts'
import { type Dialect, isBlank, LINE_END, type TextRecord } from './text-records.ts'

export interface TextLayout {
  readonly dialect: Dialect
  readonly names: readonly string[]
  /** Cells of the header, with an empty one for the names of the rows; null without a header. */
  readonly header: readonly string[] | null
  /** Number of cells in a complete row. Later rows may add columns to `names`. */
  readonly width: number
  /** Number of delimiters that the rows have at their ends, unlike the header. */
  readonly trailing: number
  /** Number of lines above the first row; null while the text is blank. */
  readonly skipLines: number | null
  /** Whether each line above the first row is a record of its own. */
  readonly isRegular: boolean
  /** Whether the text is one column, in which a comma without quotes is suspect. */
  readonly isUndivided: boolean
  /** Whether one of the first rows has several lines. */
  readonly hasLongRows: boolean
  /** Whether the first line ends with a line feed. */
  readonly hasLineFeeds: boolean
  /** Whether a space follows each delimiter. */
  readonly isSpaced: boolean
  readonly formats: RowFormats
  /** The lines that were left out above the rows, and the assumptions. */
  readonly findings: readonly LineFinding[]
}

export function isTsvName(name: string): boolean {
  return /\.tsv(?:\.gz|\.zst)?$/i.test(name)
}

export function findLayout(start: TextStart, settings: TableSettings): TextLayout {
  const { dialect, records: all, skipped, isUndivided, doubts } = findDialect(start, settings)
  const filled = all.filter((record) => !isBlank(record))
  const footer = start.isWhole ? (settings.footer ?? 0) : 0
  const records = filled.slice(0, Math.max(1, filled.length - footer))
  const {
    header: top,
    first,
    findings,
  } = findTableStart(withEmptyHeader(all, records, settings), settings)
  const above = findings.findLast(({ kind }) => kind === 'line-of-units')?.lastLine ?? top?.lastLine
  const firstLine = above === undefined ? records[first]?.line : above + 1
  const below = records.filter(({ line }) => line >= (firstLine ?? Infinity))
  const rows = rowsBelow(top?.cells ?? [], below)
  const rowNames = top === null ? 'no' : findRowNames(top, below, start.text, dialect, settings)
  const header = top === null ? null : [...(rowNames === 'no' ? [] : ['']), ...top.cells]
  const usual = usualWidth(rows)
  const width = header?.length ?? usual
  const hasTrailing = rows.every(({ cells }) => cells.slice(width).join('') === '')
  const skipLines = firstLine === undefined ? null : firstLine - 1
  const skippedRecords = all.filter(({ line }) => line <= (skipLines ?? 0))
  return {
    dialect,
    names: columnNames(header, width),
    header,
    width,
    trailing: hasTrailing ? Math.max(0, usual - width) : 0,
    skipLines,
    isRegular: skipLines === skipped + skippedRecords.length,
    isUndivided,
    hasLongRows: rows.some(({ line, lastLine }) => lastLine > line),
    hasLineFeeds: all[0]?.endsWithReturn === false,
    isSpaced: isSpaced(top === null ? rows : [top, ...rows]),
    formats: findFormats(rows, width),
    findings: [
      ...doubts,
      ...findings,
      ...(top?.quotes === 'stray' ? [{ kind: 'stray-quote', line: top.line } as const] : []),
      ...(top !== null && rowNames === 'maybe'
        ? [{ kind: 'assumed-row-names', line: top.line } as const]
        : []),
    ],
  }
}

/** A first line of bare delimiters is a header without names, if the settings say so. */
function withEmptyHeader(
  [first]: readonly TextRecord[],
  filled: readonly TextRecord[],
  { header }: TableSettings,
): readonly TextRecord[] {
  const isEmptyHeader =
    header === true && first !== undefined && first.cells.length > 1 && isBlank(first)
  return isEmptyHeader ? [first, ...filled] : filled
}

/** Whether the first column holds names of the rows, for which R writes no cell in the header. */
function findRowNames(
  header: TextRecord,
  rows: readonly TextRecord[],
  text: string,
  { delimiter, quote }: Dialect,
  { rowNames }: TableSettings,
): 'yes' | 'maybe' | 'no' {
  const width = header.cells.length + 1
  if (rows.length === 0 || usualWidth(rows) !== width) return 'no'
  if (rowNames !== undefined) return rowNames ? 'yes' : 'no'
  const names = rows.map(({ cells }) => cells[0] ?? '')
  if (rows.some(({ cells }) => cells.length === width - 1)) return 'no'
  if (names.includes('') || new Set(names).size < names.length) return 'no'
  if (rows.every(({ cells }) => cells.at(-1) === '')) return 'no'
  // R numbers its rows from 1 unless they have names, but so does many a column of ids.
  const isNumbered = names.every((name, index) => name === String(index + 1))
  const [formats, ...others] = findFormats(rows, width)
  const isMatrix = formats === null && !others.includes(null)
  // R quotes the names of the rows like those of the columns, even if they are numbers.
  const firstRow = text.split(LINE_END, rows[0]?.line).at(-1) ?? ''
  const isQuoted =
    firstRow.startsWith(quote) && [header, ...rows].every(({ quotes }) => quotes === 'regular')
  const namesKey = /(?:\b|_)(?:id|no|nr|key|name)\b|#/i.test(header.cells[0] ?? '')
  // One word without quotes may as well be a title.
  if (!isQuoted && width === 2) return 'maybe'
  if (isQuoted && (isNumbered || (formats === null && !namesKey))) return 'yes'
  // Without quotes, R's tables usually have tabs. Other files may have gained a last column.
  return delimiter === '\t' && !namesKey && (isNumbered || isMatrix) ? 'yes' : 'maybe'
}

/** Whether a space follows each delimiter, in the header too. Quoted cells have lost theirs. */
function isSpaced(records: readonly TextRecord[]): boolean {
  const isSpacedCell = (cell: string): boolean => cell.startsWith(' ')
  return (
    records[0]?.cells.slice(1).some(isSpacedCell) === true &&
    !isSpacedCell(records[0].cells[0] ?? '') &&
    records.some(({ quotes }) => quotes === 'none') &&
    records.every(
      ({ cells, quotes }) =>
        quotes !== 'none' || cells.slice(1).every((cell) => cell === '' || isSpacedCell(cell)),
    )
  )
}
