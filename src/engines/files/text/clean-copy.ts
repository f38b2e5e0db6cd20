/**
 * Writes the rows of a text as UTF-8 and plain CSV that DuckDB reads unambiguously: commas, quotes
 * where needed, and the same number of cells in each row.
 */
import { randomUUID } from 'node:crypto'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import type { ReadContext } from '../types.ts'
import { COPY_CELLS_MIN, copyText, type CsvText } from './csv-reader.ts'
import type { EmptyCells } from './empty-cells.ts'
import type { TextLayout } from './layout.ts'
import { LineNotices } from './line-notices.ts'
import { type Row, TableRows } from './table-rows.ts'
import type { TextChunk } from './text-bytes.ts'
import { RecordSplitter } from './text-records.ts'

/** Shorter lines fit DuckDB's default limit in any case, so their bytes are not counted. */
const MEASURED_LENGTH_MIN = 2 ** 19

export interface CleanCopy {
  /** The copy, with a column for each name of the layout. */
  readonly text: CsvText
  readonly emptyCells: EmptyCells
  /** The names of the layout, and of the columns that later lines have added. */
  readonly names: readonly string[]
  readonly lines: LineNotices
  /** Whether the lines would be read in the same way if others followed. */
  readonly canResume: boolean
  /** The lines of the rows that surely are totals. */
  readonly totals: readonly number[]
  /** Whether a row may be the total of rows above the chunks. */
  readonly needsAllRows: boolean
}

/**
 * @param firstLine the number of the line with which the chunks begin
 * @param leftOut the `totals` of an earlier copy
 */
export async function writeCleanCopy(
  chunks: AsyncIterable<TextChunk>,
  firstLine: number,
  layout: TextLayout,
  { scratchDir, settings }: Pick<ReadContext, 'scratchDir' | 'settings'>,
  leftOut: readonly number[] = [],
): Promise<CleanCopy> {
  const path = join(scratchDir, `${randomUUID()}.csv`)
  const width = layout.names.length
  const cells = Math.max(width, COPY_CELLS_MIN)
  let longestBytes = 0
  const lineOf = (row: Row): string => {
    let line = ''
    for (let at = 0; at < cells; at++) line += (at === 0 ? '' : ',') + written(row[at] ?? null)
    if (line.length > MEASURED_LENGTH_MIN)
      longestBytes = Math.max(longestBytes, Buffer.byteLength(line) + 2)
    return `${line}\n`
  }
  const lines = new LineNotices()
  const table = new TableRows(layout, settings, lines, leftOut)
  const splitter = new RecordSplitter(
    layout.dialect,
    layout.width,
    firstLine,
    layout.skipLines ?? 0,
  )
  const target = await open(path, 'wx', 0o600)
  try {
    for await (const { text, isLast } of chunks)
      for (const records of splitter.batches(text, isLast))
        await target.appendFile(table.take(records, false).map(lineOf).join(''))
    await target.appendFile(table.take([], true).map(lineOf).join(''))
    const canResume = table.canResume && !splitter.hasOpenQuote
    const { names, emptyCells, needsAllRows, totals } = table
    return {
      text: copyText(path, width, longestBytes),
      names,
      emptyCells,
      lines,
      canResume,
      needsAllRows,
      totals,
    }
  } finally {
    await target.close()
  }
}

/** DuckDB would drop a byte-order mark at the start of the copy, unless it is in quotes. */
function written(cell: string | null): string {
  if (cell === null) return ''
  return cell === '' || /[",\r\n\ufeff]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell
}
