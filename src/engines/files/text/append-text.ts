/** Appends to a table the lines that were added to its text file since it was read. */
import { randomUUID } from 'node:crypto'
import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { TableSettings } from '../../file-tables.ts'
import { interruptible } from '../../duckdb/connections/interruptible.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { writeCleanCopy } from './clean-copy.ts'
import { mergeEvidence } from '../columns/column-evidence.ts'
import { cellNames, copySource } from './csv-reader.ts'
import { findEvidence } from '../columns/find-evidence.ts'
import { fingerprint } from '../fingerprint.ts'
import { findLayout, type TextLayout } from './layout.ts'
import { openFile } from '../plain-file.ts'
import { LineNotices } from './line-notices.ts'
import { TableRows } from './table-rows.ts'
import { readHead } from './text-ends.ts'
import { RecordSplitter } from './text-records.ts'
import { isSameLayout, resumeText, storedLayout, type TextResume } from './text-resume.ts'
import type { TextSource } from './text-source.ts'
import { insertRows, planTable } from './text-table.ts'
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
  const { size } = await handle.stat()
  if (size < state.bytes) return null
  if ((await fingerprint(handle, encoding, state.bytes)) !== state.fingerprint) return null
  const found = await layoutOf(handle, state, size, context.settings)
  if (found === null) return null
  const { layout, isLayoutFinal } = found
  const added = await readLines(handle, state, size, layout, context)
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
  const end = print === null || added.isFinal ? null : { bytes: size, fingerprint: print }
  return {
    ...before,
    rows: before.rows + rows,
    resume: resumeText({ encoding, end, evidence, layout, isLayoutFinal }),
  }
}

/** Returns null when the new lines change the layout of a text that was short. */
async function layoutOf(
  handle: FileHandle,
  { encoding, layout, isLayoutFinal }: TextResume,
  size: number,
  settings: TableSettings,
): Promise<Pick<TextSource, 'layout' | 'isLayoutFinal'> | null> {
  if (isLayoutFinal) return { layout: storedLayout(layout, cellFormats(settings)), isLayoutFinal }
  const head = await readHead(handle, { encoding, bytes: size })
  const found = findLayout(head.text, settings)
  return isSameLayout(found, layout) ? { layout: found, isLayoutFinal: head.isFinal } : null
}

/** Returns null when only a full read can interpret the new lines. */
async function readLines(
  handle: FileHandle,
  { encoding, bytes }: TextResume,
  end: number,
  layout: TextLayout,
  { connection, scratchDir, settings, signal }: ReadContext,
): Promise<(Pick<TextSource, 'sql' | 'evidence'> & { readonly isFinal: boolean }) | null> {
  const path = join(scratchDir, `${randomUUID()}.csv`)
  const { dialect, names, skipLines } = layout
  const width = names.length
  const lines = new LineNotices()
  const table = new TableRows(layout, lines)
  const splitter = new RecordSplitter(dialect, width, (skipLines ?? 0) + 1)
  const range = { encoding, start: bytes, end, isStrict: true }
  try {
    await writeCleanCopy(handle, range, splitter, table, path, signal)
  } catch (error) {
    if (error instanceof TypeError) return null
    throw error
  }
  if (table.isHoldingBack || splitter.hasOpenQuote || !lines.isEmpty) return null
  const sql = copySource(path, layout, table.longestBytes)
  const evidence = await findEvidence(connection, sql, cellNames(width), cellFormats(settings))
  return { sql, evidence, isFinal: table.isFinal }
}
