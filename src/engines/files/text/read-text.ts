/**
 * Reads text files of any dialect and encoding into one table, with types from all their rows. When
 * files are added or changed, the rows of the others are kept.
 */
import { hash } from 'node:crypto'
import { statSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import type { TableNotice } from '../../file-tables.ts'
import { interruptible } from '../../duckdb/connections/interruptible.ts'
import { runStatement } from '../../duckdb/raw-database.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { isSameName } from '../columns/partition-columns.ts'
import { accessError, fileError } from '../file-error.ts'
import { arrangeRows, placeRows } from '../row-ranges.ts'
import { openBatch } from './merged-text.ts'
import { batchesOf } from './text-batches.ts'
import { findDiffering } from './text-partitions.ts'
import {
  foreignFileNotices,
  hasColumnsInOrder,
  keptSegments,
  type KeptRows,
  type Segment,
  storeSegments,
} from './text-segments.ts'
import { resumeText } from './text-resume.ts'
import type { TextSource } from './text-source.ts'
import { createTable, insertError, insertRows, planSources, type TablePlan } from './text-table.ts'
import type { ReadFiles, ReadContext, ReadTable, SourceFile, UpdateFiles } from '../types.ts'

/** Share of the time that finding the types takes. */
const FINDING_SHARE = 0.4
/** Maximum number of notices of one kind in a table. */
const NOTICES_MAX = 100

export const readTextFiles: ReadFiles = (files, context) =>
  interruptible(context.connection, context.signal, async () => {
    const batches = batchesOf(files, bytesOf)
    // Rows appended during the read could be imported in part, so retry with whole lines only.
    const table = (await read(batches, context, false)) ?? (await read(batches, context, true))
    if (table !== null) return table
    throw fileError(
      { file: files.map(({ name }) => name).join(', ') },
      'the text changes while it is read.',
      'Write a new file beside it and rename that.',
    )
  })

/** Returns null, and drops the table, when a file changed during the read. */
async function read(
  batches: ReadonlyArray<readonly SourceFile[]>,
  context: ReadContext,
  isGrowing: boolean,
): Promise<ReadTable | null> {
  const segments: Segment[] = []
  for (const [index, batch] of batches.entries()) {
    segments.push(...(await openSegments(batch, context, isGrowing)))
    context.onProgress((FINDING_SHARE * (index + 1)) / batches.length)
  }
  const plan = await planSources(segments, context)
  await createTable(plan, context)
  const placed = await insertSegments(segments, plan, 0, context, true)
  const [first] = segments
  const resume = first?.files.length === 1 && segments.length === 1 ? resumeOf(first) : null
  if (segments.every((segment) => isUnchanged(segment, isGrowing)))
    return tableOf(placed, plan, resume)
  await runStatement(context.connection, `DROP TABLE ${context.target}`)
  return null
}

export const updateTextFiles: UpdateFiles = (files, unchanged, before, context) =>
  interruptible(context.connection, context.signal, async () => {
    const segments = keptSegments(
      before.parts ?? '[]',
      files.filter(({ name }) => unchanged.has(name)),
    )
    if (segments.length === 0) return null
    const kept = new Set(segments.flatMap((segment) => segment.files))
    const others = files.filter((file) => !kept.has(file))
    for (const batch of batchesOf(others, bytesOf))
      segments.push(...(await openSegments(batch, context, false)))
    const positions = new Map(files.map((file, index) => [file, index]))
    const positionOf = ({ files: [file] }: Segment): number =>
      positions.get(file as SourceFile) ?? 0
    segments.sort((a, b) => positionOf(a) - positionOf(b))
    const plan = await planSources(segments, context)
    const isSame =
      isDeepStrictEqual(columnsOf(plan), before.columns) &&
      hasColumnsInOrder(segments, files) &&
      segments.every(({ from }, at) => 'source' in from || from.conversion === conversion(plan, at))
    if (!isSame) return null
    let placed: PlacedSegment[]
    try {
      placed = await insertSegments(segments, plan, before.rows, context, false)
    } catch (error) {
      // A type from the settings does not fit. The full read that follows reports where.
      if (readFailure(error).kind === 'Conversion') return null
      throw error
    }
    if (!segments.every((segment) => isUnchanged(segment, false))) return null
    const rowsOf = new Map(
      placed.flatMap((segment) => segment.files.map((file, at) => [file, segment.from.ranges[at]])),
    )
    const { ranges, moved } = arrangeRows(files.flatMap((file) => rowsOf.get(file) ?? []))
    const arranged = placed.map((segment) => ({
      ...segment,
      from: { ...segment.from, ranges: segment.from.ranges.map(moved) },
    }))
    return { read: tableOf(arranged, plan, null), ranges }
  })

async function openSegments(
  batch: readonly SourceFile[],
  context: ReadContext,
  isGrowing: boolean,
): Promise<Segment[]> {
  const segments: Segment[] = []
  for (const { files, source, merged } of await openBatch(batch, context, isGrowing)) {
    const { layout, evidence, encoding, notices } = source
    segments.push({
      files,
      // Formats hold functions, and only serve to find the rows.
      facts: { layout: { ...layout, formats: [] }, evidence, encoding, notices },
      differing: await findDiffering(files, source, context),
      headers: merged?.map(({ names }) => names) ?? [layout.names],
      from: merged === undefined ? { source } : { source, rows: merged.map(({ rows }) => rows) },
    })
  }
  return segments
}

type PlacedSegment = Segment & { readonly from: KeptRows }

/**
 * Adds the rows of the open sources.
 * @param explains whether to find the cell that does not convert; that fails in a transaction
 */
async function insertSegments(
  segments: readonly Segment[],
  plan: TablePlan,
  rowsBefore: number,
  context: ReadContext,
  explains: boolean,
): Promise<PlacedSegment[]> {
  const placed: PlacedSegment[] = []
  let start = rowsBefore
  for (const [index, segment] of segments.entries()) {
    const { files, from } = segment
    if (!('source' in from)) {
      placed.push({ ...segment, from })
      continue
    }
    const values = plan.values[index] ?? []
    const rows = await insertRows(from.source.sql, values, context).catch(
      async (error: unknown) => {
        throw explains ? await explain(error, files, from.source, plan, values, context) : error
      },
    )
    const ranges = placeRows(from.rows ?? [rows], start)
    placed.push({ ...segment, from: { conversion: conversion(plan, index), ranges } })
    start += rows
    context.onProgress(FINDING_SHARE + ((1 - FINDING_SHARE) * (index + 1)) / segments.length)
  }
  return placed
}

/** Finds the file and the line of a cell that does not convert. */
async function explain(
  error: unknown,
  files: readonly SourceFile[],
  source: TextSource,
  plan: TablePlan,
  values: readonly string[],
  context: ReadContext,
): Promise<unknown> {
  const [file, ...others] = files as [SourceFile]
  if (others.length === 0) return await insertError(error, file, source, plan, values, context)
  if (readFailure(error).kind !== 'Conversion') return error
  await runStatement(context.connection, `DROP TABLE ${context.target}`)
  const alone = files.map((each) => [each])
  return await read(alone, context, false).then(
    () => error,
    (located: unknown) => located,
  )
}

function tableOf(
  segments: readonly PlacedSegment[],
  plan: TablePlan,
  resume: string | null,
): ReadTable {
  return {
    columns: columnsOf(plan),
    rows: segments.flatMap(({ from }) => from.ranges).reduce((sum, { rows }) => sum + rows, 0),
    encodings: [...new Set(segments.map(({ facts }) => facts.encoding))],
    notices: [
      ...plan.notices,
      ...bounded([
        ...segments.flatMap(({ facts }) => facts.notices),
        ...foreignFileNotices(segments),
      ]),
    ],
    resume,
    // Only the table of a folder can get further files.
    ...(segments[0]?.files[0]?.name.includes('/') === true
      ? { parts: storeSegments(segments) }
      : {}),
  }
}

/** Added lines are not compared with partitions, so a file with such a column is read in full. */
function resumeOf({ files, from, facts }: Segment): string | null {
  const keys = files.flatMap(({ partitions }) => Object.keys(partitions))
  const hasTwin = keys.some((key) => facts.layout.names.some((name) => isSameName(name, key)))
  return 'source' in from && !hasTwin ? resumeText(from.source) : null
}

/** Keeps the first notices of each kind. The last one that is kept counts the others. */
function bounded(notices: readonly TableNotice[]): readonly TableNotice[] {
  if (notices.length <= NOTICES_MAX) return notices
  const kinds = Map.groupBy(notices, ({ kind, isDoubt }) => `${kind} ${isDoubt}`)
  return [...kinds.values()].flatMap((all) =>
    all.slice(0, NOTICES_MAX).map((notice, index) => {
      const more = all.length - NOTICES_MAX
      return index === NOTICES_MAX - 1 && more > 0
        ? { ...notice, message: `${notice.message} ${more} more notices of this kind follow it.` }
        : notice
    }),
  )
}

function columnsOf({ columns }: TablePlan): ReadTable['columns'] {
  return columns.map(({ name, type }) => ({ name, type }))
}

function conversion({ values }: TablePlan, index: number): string {
  return hash('sha256', JSON.stringify(values[index]), 'base64url')
}

function bytesOf({ path, name }: SourceFile): number {
  try {
    return statSync(path).size
  } catch (error) {
    throw accessError(name, error)
  }
}

/** Merged files were read at once, so a later change cannot tear their rows. */
function isUnchanged({ files: [file, other], from }: Segment, isGrowing: boolean): boolean {
  if (file === undefined || other !== undefined || !('source' in from)) return true
  return isGrowing
    ? bytesOf(file) >= from.source.fileBytes
    : bytesOf(file) === from.source.fileBytes
}
