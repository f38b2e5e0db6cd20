/**
 * Reads text files of any dialect and encoding into one table, with types from all their rows. When
 * some of the files change, only their batches are read again.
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
import { ORDERED_ROWS_MAX, type RowRange } from '../row-ranges.ts'
import { openBatch } from './merged-text.ts'
import { batchesOf } from './text-batches.ts'
import { findDiffering } from './text-partitions.ts'
import { resumeText } from './text-resume.ts'
import type { TextSource } from './text-source.ts'
import {
  createTable,
  insertError,
  insertRows,
  type PlannedSource,
  planSources,
  type TablePlan,
} from './text-table.ts'
import type { ReadFiles, ReadContext, ReadTable, SourceFile, UpdateFiles } from '../types.ts'

/** Share of the time that finding the types takes. */
const FINDING_SHARE = 0.4
/** Maximum number of notices of one kind in a table. */
const NOTICES_MAX = 100

/** What a table remembers of a source, to plan the table again without reading the source. */
interface StoredPart {
  /** A hash of the names of the files in the source's batch. */
  readonly batch: string
  /** The number of files. */
  readonly count: number
  readonly facts: PlannedSource & Pick<TextSource, 'encoding' | 'notices'>
  readonly differing: readonly string[]
  /** A hash of the SQL that converted the cells. */
  readonly conversion: string
  readonly range: RowRange
}

interface Part extends Pick<StoredPart, 'batch' | 'facts' | 'differing'> {
  readonly files: readonly SourceFile[]
  /** The source to read, or the rows that the table has of it already. */
  readonly from: TextSource | StoredPart
}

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
  const parts: Part[] = []
  for (const [index, batch] of batches.entries()) {
    parts.push(...(await openParts(batch, context, isGrowing)))
    context.onProgress((FINDING_SHARE * (index + 1)) / batches.length)
  }
  const plan = await planSources(parts, context)
  await createTable(plan, context)
  const ranges = await insertParts(parts, plan, 0, context)
  if (parts.every((part) => isUnchanged(part, isGrowing))) return tableOf(parts, plan, ranges)
  await runStatement(context.connection, `DROP TABLE ${context.target}`)
  return null
}

export const updateTextFiles: UpdateFiles = (files, unchanged, before, context) =>
  interruptible(context.connection, context.signal, async () => {
    if (before.parts === undefined) return null
    const known = Map.groupBy(JSON.parse(before.parts) as StoredPart[], ({ batch }) => batch)
    const batches = batchesOf(files, bytesOf).map((batch) => ({
      batch,
      stored: batch.every(({ name }) => unchanged.has(name)) ? known.get(keyOf(batch)) : undefined,
    }))
    if (batches.every(({ stored }) => stored === undefined)) return null
    const parts: Part[] = []
    for (const { batch, stored } of batches) {
      let end = 0
      parts.push(
        ...(stored?.map((from) => ({
          ...from,
          from,
          files: batch.slice(end, (end += from.count)),
        })) ?? (await openParts(batch, context, false))),
      )
    }
    const plan = await planSources(parts, context)
    const isSame =
      isDeepStrictEqual(columnsOf(plan), before.columns) &&
      parts.every(({ from }, index) => 'sql' in from || from.conversion === conversion(plan, index))
    if (!isSame) return null
    let ranges: RowRange[]
    try {
      ranges = await insertParts(parts, plan, before.rows, context, false)
    } catch (error) {
      // A type from the settings does not fit. The full read that follows reports where.
      if (readFailure(error).kind === 'Conversion') return null
      throw error
    }
    if (!parts.every((part) => isUnchanged(part, false))) return null
    const order =
      before.rows <= ORDERED_ROWS_MAX ? ranges : ranges.toSorted((a, b) => a.start - b.start)
    let end = 0
    const moved = new Map(order.map((range) => [range, (end += range.rows) - range.rows]))
    const placed = ranges.map((range) => ({ start: moved.get(range) ?? 0, rows: range.rows }))
    return { read: { ...tableOf(parts, plan, placed), resume: null }, ranges: order }
  })

async function openParts(
  batch: readonly SourceFile[],
  context: ReadContext,
  isGrowing: boolean,
): Promise<Part[]> {
  const key = keyOf(batch)
  const parts: Part[] = []
  for (const { files, source } of await openBatch(batch, context, isGrowing)) {
    const { layout, evidence, encoding, notices } = source
    // Formats hold functions, and only serve to find the rows.
    const facts = { layout: { ...layout, formats: [] }, evidence, encoding, notices }
    const differing = await findDiffering(files, source, context)
    parts.push({ batch: key, files, facts, differing, from: source })
  }
  return parts
}

/**
 * Adds the rows of the open sources, and returns where the rows of each part are.
 * @param explains whether to find the cell that does not convert; that fails in a transaction
 */
async function insertParts(
  parts: readonly Part[],
  plan: TablePlan,
  rowsBefore: number,
  context: ReadContext,
  explains = true,
): Promise<RowRange[]> {
  const ranges: RowRange[] = []
  let start = rowsBefore
  for (const [index, { files, from }] of parts.entries()) {
    const values = plan.values[index] ?? []
    if ('sql' in from)
      try {
        const rows = await insertRows(from.sql, values, context)
        ranges.push({ start, rows })
        start += rows
      } catch (error) {
        throw explains ? await explain(error, files, from, plan, values, context) : error
      }
    else ranges.push(from.range)
    context.onProgress(FINDING_SHARE + ((1 - FINDING_SHARE) * (index + 1)) / parts.length)
  }
  return ranges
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

function tableOf(parts: readonly Part[], plan: TablePlan, ranges: readonly RowRange[]): ReadTable {
  const files = parts.flatMap((part) => part.files)
  const stored = parts.map(({ batch, files: own, facts, differing }, index): StoredPart => {
    const range = ranges[index] as RowRange
    return {
      batch,
      count: own.length,
      facts,
      differing,
      conversion: conversion(plan, index),
      range,
    }
  })
  return {
    columns: columnsOf(plan),
    rows: ranges.reduce((sum, { rows }) => sum + rows, 0),
    encodings: [...new Set(parts.map(({ facts }) => facts.encoding))],
    notices: [...plan.notices, ...bounded(parts.flatMap(({ facts }) => facts.notices))],
    resume: files.length === 1 ? resumeOf(parts[0] as Part) : null,
    // Only the table of a folder can get further files.
    ...(files[0]?.name.includes('/') === true ? { parts: JSON.stringify(stored) } : {}),
  }
}

/** Added lines are not compared with partitions, so a file with such a column is read in full. */
function resumeOf({ files, from, facts }: Part): string | null {
  const keys = files.flatMap(({ partitions }) => Object.keys(partitions))
  const hasTwin = keys.some((key) => facts.layout.names.some((name) => isSameName(name, key)))
  return 'sql' in from && !hasTwin ? resumeText(from) : null
}

/** Keeps the first notices of each kind. The last one that is kept counts the others. */
function bounded(notices: readonly TableNotice[]): readonly TableNotice[] {
  if (notices.length <= NOTICES_MAX) return notices
  const kinds = Map.groupBy(notices, ({ kind, isDoubt = false }) => `${kind} ${isDoubt}`)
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

function keyOf(batch: readonly SourceFile[]): string {
  return hash('sha256', JSON.stringify(batch.map(({ name }) => name)), 'base64url')
}

function bytesOf({ path, name }: SourceFile): number {
  try {
    return statSync(path).size
  } catch (error) {
    throw accessError(name, error)
  }
}

/** Merged files were read at once, so a later change cannot tear their rows. */
function isUnchanged({ files: [file, other], from }: Part, isGrowing: boolean): boolean {
  if (file === undefined || other !== undefined || !('sql' in from)) return true
  return isGrowing ? bytesOf(file) >= from.fileBytes : bytesOf(file) === from.fileBytes
}
