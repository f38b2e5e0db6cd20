/** Makes one text file readable for DuckDB, and finds its columns. */
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import type { TableNotice } from '../../file-tables.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { writeCleanCopy } from './clean-copy.ts'
import type { ColumnEvidence } from '../columns/column-evidence.ts'
import { cellNames, csvSource, type CsvText } from './csv-reader.ts'
import { directText, findEmptyCells, hasAllRows, hasOddLines } from './direct-read.ts'
import type { EmptyCells } from './empty-cells.ts'
import { findEvidence, scanColumns } from '../columns/find-evidence.ts'
import type { TextLayout } from './layout.ts'
import { LineNotices } from './line-notices.ts'
import { openPlainFile } from '../plain-file.ts'
import { readLayout } from './read-layout.ts'
import { hasStrayCells } from '../columns/stray-cells.ts'
import { bytesOfFile, readChunks, type TextBytes, wholeLinesBytes } from './text-bytes.ts'
import { fingerprint } from '../fingerprint.ts'
import { surveyText, type TextSurvey } from './text-survey.ts'
import { cellFormats } from '../columns/typed-columns.ts'
import type { ReadContext, SourceFile } from '../types.ts'
import { isUndecodable, refusesDamage, undecodableError } from '../file-encoding.ts'
import { fileError, incompleteLine } from '../file-error.ts'
import { LongLineError } from './text-records.ts'

export interface TextSource {
  /** An SQL FROM item with the text columns c0, c1, …. */
  readonly sql: string
  readonly layout: TextLayout
  /** Whether the layout stays the same when the text gets longer. */
  readonly isLayoutFinal: boolean
  readonly evidence: readonly ColumnEvidence[]
  readonly emptyCells: EmptyCells
  readonly encoding: string
  readonly notices: readonly TableNotice[]
  /** Size of the file when its text was surveyed. */
  readonly fileBytes: number
  /** The position at which a later read resumes; null when the file must be read again in full. */
  readonly end: { readonly bytes: number; readonly fingerprint: string } | null
}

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
    const all = bytesOfFile(plain.handle, (await plain.handle.stat()).size)
    const wholeBytes = await wholeLinesBytes(all)
    const isCut = wholeBytes < all.size && (isGrowing || context.isLog?.(file.path) === true)
    const bytes = isCut ? { ...all, size: wholeBytes } : all
    const survey = await surveyText(bytes, file.name, settings, signal)
    const { layout, isLayoutFinal } = await readLayout(bytes, file.name, survey, settings, signal)
    const direct =
      isGrowing || isCut ? null : await directText(plain.path, bytes, survey, layout, settings)
    const { lines, canResume, ...source } =
      (direct === null ? null : await readDirectly(direct, survey, layout, context)) ??
      (await readCopy(bytes, survey, layout, context).catch(async (error: unknown) => {
        throw isUndecodable(error) ? await undecodableError(file, survey.encoding) : error
      }))
    const { encoding } = survey
    // The verdict on an odd line depends on the formats of the first rows, and counts on all rows.
    const isSettled = canResume && (isLayoutFinal || lines.isEmpty)
    const print =
      isSettled && !plain.isDecompressed
        ? await fingerprint(plain.handle, encoding, survey.bytes)
        : null
    return {
      ...source,
      encoding,
      isLayoutFinal,
      fileBytes: plain.fileBytes,
      end: print === null ? null : { bytes: survey.bytes, fingerprint: print },
      notices: [
        ...(isCut ? [incompleteLine(file.name, null, true)] : []),
        ...[new LineNotices(layout.findings), lines].flatMap((some) => some.notices(file.name)),
      ],
    }
  } catch (error) {
    if (!(error instanceof LongLineError)) throw error
    throw fileError({ file: file.name }, error.message, 'Repair or delete the line.', error)
  } finally {
    await plain.handle.close()
  }
}

function scratchPath(folder: string): string {
  return join(folder, `${randomUUID()}.csv`)
}

interface ReadSource extends Pick<TextSource, 'sql' | 'layout' | 'evidence' | 'emptyCells'> {
  readonly lines: LineNotices
  /** Whether the lines would be read in the same way if others followed. */
  readonly canResume: boolean
}

/** Returns null when DuckDB refuses the text, or finds other rows than a clean copy would have. */
async function readDirectly(
  text: CsvText,
  { census }: TextSurvey,
  layout: TextLayout,
  { connection, settings }: ReadContext,
): Promise<ReadSource | null> {
  const cells = cellNames(layout.names.length)
  try {
    const emptyCells = await findEmptyCells(connection, text, census)
    const sql = csvSource(text, emptyCells)
    const { evidence, rows } = await scanColumns(connection, sql, cells, cellFormats(settings))
    if (!hasAllRows(rows, census, layout)) return null
    if (await hasOddLines(connection, sql, census, layout)) return null
    if (await hasStrayCells(connection, sql, layout.header, evidence)) return null
    const lines = new LineNotices()
    return { sql, layout, evidence, emptyCells, lines, canResume: true }
  } catch (error) {
    // DuckDB calls it not implemented when a line is longer than its whole buffer.
    if (['Invalid Input', 'Not implemented'].includes(readFailure(error).kind)) return null
    throw error
  }
}

/**
 * Reads the rows of any text from a copy that DuckDB understands. Added columns and totals show
 * only after all rows, so the copy is written again for them.
 */
async function readCopy(
  bytes: TextBytes,
  survey: TextSurvey,
  layout: TextLayout,
  context: ReadContext,
  leftOut: readonly number[] = [],
): Promise<ReadSource> {
  const { connection, settings, signal } = context
  const isStrict = refusesDamage(settings)
  const range = { encoding: survey.encoding, start: 0, end: survey.bytes, isStrict }
  const copy = await writeCleanCopy(readChunks(bytes, range, signal), 1, layout, context, leftOut)
  const { text, emptyCells, names, lines, canResume } = copy
  const totals = leftOut.length > 0 ? leftOut : copy.totals
  if (names.length > layout.names.length || totals.length > leftOut.length)
    return readCopy(bytes, survey, { ...layout, names }, context, totals)
  const sql = csvSource(text, emptyCells)
  const cells = cellNames(names.length)
  const evidence = await findEvidence(connection, sql, cells, cellFormats(settings))
  return { sql, layout, evidence, emptyCells, lines, canResume }
}
