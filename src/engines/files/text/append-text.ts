/** Appends to a table the lines that were added to its text file since it was read. */
import type { FileHandle } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import type { TableSettings } from '../../file-tables.ts'
import { interruptible } from '../../duckdb/connections/interruptible.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { writeCleanCopy } from './clean-copy.ts'
import { mergeEvidence } from '../columns/column-evidence.ts'
import { cellNames, csvSource } from './csv-reader.ts'
import { DIRECT_BYTES_MIN } from './direct-read.ts'
import { addEmptyCells } from './empty-cells.ts'
import { findEvidence } from '../columns/find-evidence.ts'
import { isUndecodable } from '../file-encoding.ts'
import { incompleteLine } from '../file-error.ts'
import { fingerprint } from '../fingerprint.ts'
import type { TextLayout } from './layout.ts'
import { openFile } from '../plain-file.ts'
import { type FoundLayout, readLayout } from './read-layout.ts'
import {
  bytesOfFile,
  readChunks,
  type TextBytes,
  type TextChunk,
  wholeLinesBytes,
} from './text-bytes.ts'
import { isSameLayout, resumeText, storedLayout, type TextResume } from './text-resume.ts'
import type { TextSource } from './text-source.ts'
import { insertRows, planTable } from './text-table.ts'
import { STEM } from './total-row.ts'
import { cellFormats } from '../columns/typed-columns.ts'
import type { AppendFile, ReadContext, ReadTable, SourceFile } from '../types.ts'

export const appendTextFile: AppendFile = (file, before, context) =>
  interruptible(context.connection, context.signal, async () => {
    if (before.resume === null) return null
    const handle = await openFile(file.path, file.name)
    try {
      return await append(file, handle, before, JSON.parse(before.resume) as TextResume, context)
    } finally {
      await handle.close()
    }
  })

async function append(
  file: SourceFile,
  handle: FileHandle,
  before: ReadTable,
  state: TextResume,
  context: ReadContext,
): Promise<ReadTable | null> {
  const { encoding } = state
  const all = bytesOfFile(handle, (await handle.stat()).size)
  const wholeBytes = await wholeLinesBytes(all)
  const isCut = wholeBytes < all.size && context.isLog?.(file.path) === true
  const size = isCut ? wholeBytes : all.size
  if (size < state.bytes) return null
  if ((await fingerprint(handle, encoding, state.bytes)) !== state.fingerprint) return null
  const bytes = { ...all, size }
  const found = await layoutOf(bytes, file.name, state, context)
  if (found === null) return null
  const { layout, isLayoutFinal } = found
  const added = await readLines(bytes, state, layout, context)
  if (added === null) return null
  const evidence = state.evidence.map((old, index) =>
    mergeEvidence(old, added.evidence[index] ?? null),
  )
  const old = await planTable([file], [{ layout, evidence: state.evidence }], context)
  const plan = await planTable([file], [{ layout, evidence }], context)
  const isSame =
    isDeepStrictEqual(plan.values, old.values) && isDeepStrictEqual(plan.notices, old.notices)
  if (!isSame) return null
  let rows: number
  try {
    rows = await insertRows(added.sql, plan.values[0] ?? [], context)
  } catch (error) {
    // A type from the settings does not fit. The full read that follows reports where.
    if (readFailure(error).kind === 'Conversion') return null
    throw error
  }
  const print = await fingerprint(handle, encoding, size)
  const end = print === null ? null : { bytes: size, fingerprint: print }
  return {
    ...before,
    rows: before.rows + rows,
    notices: [
      ...(isCut ? [incompleteLine(file.name, null, true)] : []),
      ...before.notices.filter(({ kind }) => kind !== 'incomplete-line'),
    ],
    resume: resumeText({
      encoding,
      end,
      evidence,
      emptyCells: added.emptyCells,
      layout,
      isLayoutFinal,
    }),
  }
}

/** Returns null when the new lines change the layout of a text that was short. */
async function layoutOf(
  bytes: TextBytes,
  name: string,
  { encoding, layout, isLayoutFinal }: TextResume,
  { settings, signal }: ReadContext,
): Promise<FoundLayout | null> {
  if (isLayoutFinal) return { layout: storedLayout(layout, cellFormats(settings)), isLayoutFinal }
  const found = await readLayout(bytes, name, { encoding, bytes: bytes.size }, settings, signal)
  return isSameLayout(found.layout, layout) ? found : null
}

/** Returns null when only a full read can interpret the new lines. */
async function readLines(
  bytes: TextBytes,
  state: TextResume,
  layout: TextLayout,
  context: ReadContext,
): Promise<Pick<TextSource, 'sql' | 'evidence' | 'emptyCells'> | null> {
  const { connection, settings, signal } = context
  const range = { encoding: state.encoding, start: state.bytes, end: bytes.size, isStrict: true }
  const refused = state.isLayoutFinal ? quotingSigns(layout, settings) : null
  let needsAllRows = false as boolean
  async function* chunks(): AsyncGenerator<TextChunk> {
    for await (const chunk of readChunks(bytes, range, signal)) {
      needsAllRows ||= refused?.test(chunk.text) === true
      // A follower reads a short text whole, and finds totals with any label. So must this node.
      needsAllRows ||= bytes.size < DIRECT_BYTES_MIN && STEM.test(chunk.text)
      yield chunk
    }
  }
  try {
    const firstLine = (layout.skipLines ?? 0) + 1
    const copy = await writeCleanCopy(chunks(), firstLine, layout, context)
    const { text, lines, canResume } = copy
    if (needsAllRows || copy.needsAllRows) return null
    const emptyCells = addEmptyCells(state.emptyCells, copy.emptyCells)
    if (!canResume || !lines.isEmpty || emptyCells === null) return null
    const sql = csvSource(text, emptyCells)
    const cells = cellNames(layout.width)
    return {
      sql,
      emptyCells,
      evidence: await findEvidence(connection, sql, cells, cellFormats(settings)),
    }
  } catch (error) {
    if (isUndecodable(error)) return null
    throw error
  }
}

/** The characters by which new lines can change how a text with tabs is quoted as a whole. */
function quotingSigns({ dialect }: TextLayout, { quote, escape }: TableSettings): RegExp | null {
  if (dialect.delimiter !== '\t' || (quote !== undefined && escape !== undefined)) return null
  return dialect.escape === '\\' ? /["\r]|\\[^N]/ : /["\\]/
}
