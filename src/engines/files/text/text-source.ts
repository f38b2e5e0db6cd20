/** Makes one text file readable for DuckDB, and finds its columns. */
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import type { TableNotice } from '../../file-tables.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { writeCleanCopy } from './clean-copy.ts'
import type { ColumnEvidence } from '../columns/column-evidence.ts'
import { columnNames } from '../columns/column-names.ts'
import { cellNames, copySource, csvSource } from './csv-reader.ts'
import { findEvidence, scanColumns } from '../columns/find-evidence.ts'
import { findLayout, type TextLayout } from './layout.ts'
import { LineNotices, NAMED_LINES_MAX } from './line-notices.ts'
import { openPlainFile, type PlainFile } from '../plain-file.ts'
import { findStrayCells, type StrayCells } from '../columns/stray-cells.ts'
import { TableRows } from './table-rows.ts'
import { readHead, readTail, type TextTail, withWholeLines } from './text-ends.ts'
import { RecordSplitter, type TextRecord } from './text-records.ts'
import { fingerprint } from '../fingerprint.ts'
import { encodingNotices, surveyText, type TextSurvey, type LineCensus } from './text-survey.ts'
import { looksLikeTotal } from './total-row.ts'
import { cellFormats } from '../columns/typed-columns.ts'
import type { ReadContext, SourceFile } from '../types.ts'

export interface TextSource {
  /** An SQL FROM item with the text columns c0, c1, …. */
  readonly sql: string
  readonly layout: TextLayout
  /** Whether the layout stays the same when the text gets longer. */
  readonly isLayoutFinal: boolean
  readonly evidence: readonly ColumnEvidence[]
  readonly encoding: string
  readonly notices: readonly TableNotice[]
  /** Size of the file when its text was surveyed. */
  readonly fileBytes: number
  /** The position at which a later read resumes; null when the file must be read again in full. */
  readonly end: { readonly bytes: number; readonly fingerprint: string } | null
}

/** If a greater share of rows is too long, the table has more columns than its first rows show. */
const LONGER_SHARE = 0.01
const TAIL_STARTS_MAX = 8

/**
 * @param isGrowing whether a program is writing to the file, so that its last line may be partial
 */
export async function openTextSource(
  file: SourceFile,
  context: ReadContext,
  isGrowing: boolean,
): Promise<TextSource> {
  const { scratchDir, signal, settings } = context
  const plain = await openPlainFile(file.path, file.name, scratchPath(scratchDir), signal)
  try {
    const found = await surveyText(plain.handle, file.name, settings.encoding, signal)
    const survey = isGrowing ? await withWholeLines(plain.handle, found) : found
    const head = await readHead(plain.handle, survey)
    const layout = findLayout(head.text, settings)
    const { lines, columnNotices, isFinal, ...source } =
      (isGrowing ? null : await readDirectly(plain, survey, layout, context)) ??
      (await readCopy(plain, survey, layout, context))
    const { encoding, bytes } = survey
    const print =
      isFinal || plain.isDecompressed ? null : await fingerprint(plain.handle, encoding, bytes)
    const above = new LineNotices()
    for (const line of layout.passedOver) above.add('above', line)
    return {
      ...source,
      encoding,
      isLayoutFinal: head.isFinal,
      fileBytes: plain.fileBytes,
      end: print === null ? null : { bytes, fingerprint: print },
      notices: [
        ...encodingNotices(file.name, survey),
        ...[above, lines].flatMap((found) => found.notices(file.name)),
        ...columnNotices.map((notice) => ({ ...notice, file: file.name })),
      ],
    }
  } finally {
    await plain.handle.close()
  }
}

function scratchPath(folder: string): string {
  return join(folder, `${randomUUID()}.csv`)
}

interface ReadSource extends Pick<TextSource, 'sql' | 'layout' | 'evidence'> {
  readonly lines: LineNotices
  readonly columnNotices: StrayCells['notices']
  /** Whether the last lines would be read differently if others followed. */
  readonly isFinal: boolean
}

/**
 * Returns null when DuckDB refuses the text, or would mistake the lines below the table for rows.
 */
async function readDirectly(
  { path, handle }: PlainFile,
  survey: TextSurvey,
  layout: TextLayout,
  { connection, settings }: ReadContext,
): Promise<ReadSource | null> {
  const { skipLines, isRegular, hasNotes, isSpaced, dialect, names } = layout
  if (!survey.isPlain || skipLines === null || !isRegular || hasNotes) return null
  const table = new TableRows(layout, new LineNotices())
  table.write(lastRecords(await readTail(handle, survey), layout))
  if (table.isHoldingBack) return null
  const sql = csvSource({ path, dialect, width: names.length, skipLines, isCopy: false, isSpaced })
  const cells = cellNames(names.length)
  const lines = new LineNotices()
  if (table.last !== null && looksLikeTotal(table.last)) lines.add('total', table.last.line)
  try {
    const { evidence, rows } = await scanColumns(connection, sql, cells, cellFormats(settings))
    if (!isPlausible(rows, survey.census, skipLines)) return null
    const strays = await findStrayCells(connection, sql, layout, evidence)
    const { isFinal } = table
    const { notices: columnNotices } = strays
    return strays.isCurable ? null : { sql, layout, evidence, lines, columnNotices, isFinal }
  } catch (error) {
    if (readFailure(error).kind === 'Invalid Input') return null
    throw error
  }
}

/** Splits the end of a text into records, from a line that most likely begins outside of quotes. */
function lastRecords({ text, firstLine }: TextTail, layout: TextLayout): readonly TextRecord[] {
  const width = layout.names.length
  let best: readonly TextRecord[] = []
  let bestShare = -1
  let start = 0
  for (let line = firstLine; line < firstLine + TAIL_STARTS_MAX && bestShare < 1; line++) {
    const records = new RecordSplitter(layout.dialect, width, line).push(text.slice(start), true)
    const whole = records.filter(({ cells }) => cells.length === width)
    const share = records.length === 0 ? 0 : whole.length / records.length
    if (share > bestShare) [best, bestShare] = [records, share]
    start = text.indexOf('\n', start) + 1
    if (start === 0 || firstLine === 1) break
  }
  return best
}

/**
 * Whether DuckDB can have read all rows: with some line ends, it silently skips some. Where no
 * quote hides a line end, each line is a row or blank.
 */
function isPlausible(rows: number, census: LineCensus, skipLines: number): boolean {
  const lines = census.lines - skipLines
  return rows > 0 && (census.hasQuotes || (rows <= lines && rows >= lines - census.blankLines))
}

/** Reads the rows of any text from a copy that DuckDB understands. */
async function readCopy(
  plain: PlainFile,
  survey: TextSurvey,
  layout: TextLayout,
  context: ReadContext,
): Promise<ReadSource> {
  const { connection, scratchDir, settings, signal } = context
  const path = scratchPath(scratchDir)
  const { dialect, names } = layout
  const lines = new LineNotices()
  const table = new TableRows(layout, lines)
  const splitter = new RecordSplitter(dialect, names.length)
  const range = { encoding: survey.encoding, start: 0, end: survey.bytes, isStrict: false }
  await writeCleanCopy(plain.handle, range, splitter, table, path, signal)
  if (lines.count('too-long') > Math.max(NAMED_LINES_MAX, table.rows * LONGER_SHARE)) {
    const wider = { ...layout, names: columnNames(layout.header, table.widest) }
    return readCopy(plain, survey, wider, context)
  }
  if (table.last !== null && looksLikeTotal(table.last)) lines.add('total', table.last.line)
  const sql = copySource(path, layout, table.longestBytes)
  const cells = cellNames(names.length)
  const evidence = await findEvidence(connection, sql, cells, cellFormats(settings))
  const { notices: columnNotices } = await findStrayCells(connection, sql, layout, evidence)
  const isFinal = table.isFinal || splitter.hasOpenQuote
  return { sql, layout, evidence, lines, columnNotices, isFinal }
}
