/**
 * Lets DuckDB read a long text in place, which is several times faster than a clean copy. That is
 * right only where DuckDB either refuses the text or finds the same rows as `TableRows` would.
 */
import duckdb from '@duckdb/node-bindings'
import { strings } from '../../duckdb/raw-database.ts'
import type { TableSettings } from '../../file-tables.ts'
import { cellNames, csvSource, type CsvText } from './csv-reader.ts'
import type { EmptyCells } from './empty-cells.ts'
import type { TextLayout } from './layout.ts'
import { LineNotices } from './line-notices.ts'
import { TableRows } from './table-rows.ts'
import { readTail, type TextBytes } from './text-bytes.ts'
import { RecordSplitter } from './text-records.ts'
import { countTotalCells } from './total-row.ts'
import type { LineCensus, TextSurvey } from './text-survey.ts'

/** A shorter text is always copied, which takes a few milliseconds. */
export const DIRECT_BYTES_MIN = 2 ** 19
const TAIL_STARTS_MAX = 8

/** Returns null if the text needs a copy. */
export async function directText(
  path: string,
  bytes: TextBytes,
  survey: TextSurvey,
  layout: TextLayout,
  settings: TableSettings,
): Promise<CsvText | null> {
  const { skipLines, isRegular, isSpaced, isUndivided, width, trailing } = layout
  const { delimiter, quote, escape } = layout.dialect
  const isStandard = escape === quote && trailing === 0
  if (survey.bytes < DIRECT_BYTES_MIN || !survey.isPlain || !isStandard) return null
  if (survey.census.totalCells > countTotalCells(Buffer.from(`,${layout.header?.join(',,')},`)))
    return null
  if (skipLines === null || !isRegular || !endsPlainly(await readTail(bytes), layout, settings))
    return null
  // DuckDB then refuses the commas that need a notice.
  const dialect = { delimiter: isUndivided ? ',' : delimiter, quote, escape }
  return { path, dialect, width, skipLines, isCopy: false, isSpaced }
}

/** Scans the text once more, unless it can have no empty text. */
export async function findEmptyCells(
  connection: duckdb.Connection,
  text: CsvText,
  census: LineCensus,
): Promise<EmptyCells> {
  const { quote } = text.dialect
  if (text.isSpaced || quote === '' || (quote === '"' && !census.mayHaveQuotePairs))
    return { texts: [], nulls: null }
  const cells = cellNames(text.width)
  const columns = [...cells.keys()]
  const source = csvSource(text, { texts: columns, nulls: columns })
  const tests = cells.map((cell) => `bool_or(${cell} = ''), bool_or(${cell} IS NULL)`)
  const sql = `SELECT ${tests.join(', ')} FROM ${source}`
  const [found = []] = await strings(await duckdb.query(connection, sql))
  return {
    texts: columns.filter((at) => found[2 * at] === 'true'),
    nulls: columns.filter((at) => found[2 * at + 1] === 'true'),
  }
}

/** Whether the last lines are ordinary rows, when read from a line outside of quotes. */
function endsPlainly(tail: string, layout: TextLayout, settings: TableSettings): boolean {
  for (let start = 0, tries = 0; tries < TAIL_STARTS_MAX; tries++) {
    const records = new RecordSplitter(layout.dialect, layout.width).push(tail.slice(start), true)
    const lines = new LineNotices()
    const table = new TableRows(layout, settings, lines)
    if (table.take(records, true).length > 0 && lines.isEmpty)
      return table.canResume && !table.needsAllRows
    start = tail.indexOf('\n', start) + 1
    if (start === 0 || !layout.hasLongRows) break
  }
  return false
}

/**
 * Whether DuckDB has found a row in each line. It silently skips blank lines, below which another
 * table may begin, and some lines with unusual ends. And it joins those between two stray quotes.
 */
export function hasAllRows(rows: number, census: LineCensus, layout: TextLayout): boolean {
  const lines = census.lines - (layout.skipLines ?? 0)
  return layout.hasLongRows ? rows > 0 && rows < lines : rows === lines
}

/**
 * Whether a line has only delimiters, or one cell too many, which DuckDB drops in silence if it is
 * empty. More lines then end with a delimiter than rows end with a null.
 */
export async function hasOddLines(
  connection: duckdb.Connection,
  source: string,
  { lastBytes }: LineCensus,
  { dialect, width }: TextLayout,
): Promise<boolean> {
  const lines = lastBytes[dialect.delimiter.charCodeAt(0)] ?? 0
  if (lines === 0) return false
  const sql = `SELECT count(*), count(*) FILTER (concat(*COLUMNS(*)) = '')
    FROM ${source} WHERE c${width - 1} IS NULL`
  const [[rows, empty] = []] = await strings(await duckdb.query(connection, sql))
  return Number(rows) < lines || empty !== '0'
}
