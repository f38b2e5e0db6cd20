/** Adds new JSON files to the table of their folder, without reading its other files. */
import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { runStatement } from '../../duckdb/raw-database.ts'
import { partitionColumns } from '../columns/partition-types.ts'
import { arrangeRows, type RowRange } from '../row-ranges.ts'
import type { ReadContext, SourceFile, UpdateFiles } from '../types.ts'
import type { JsonParts } from './json-files.ts'
import { fitsTable, mergeLeaves, readAdded } from './json-lines.ts'
import { columnShapes, leavesOf } from './json-types.ts'

/** Returns null also when a file was changed or deleted: the types of the rest are not known. */
export const updateJsonFiles: UpdateFiles = async (files, unchanged, before, context) => {
  const { connection, target, settings } = context
  if (before.parts === undefined) return null
  const old = JSON.parse(before.parts) as JsonParts
  const others = files.filter(({ name }) => !unchanged.has(name))
  if (old.names.length !== unchanged.size || others.length === 0) return null
  // The new files alone may agree with their partitions, and then lack the renamed column.
  if (before.notices.some(({ kind }) => kind === 'partition-differs')) return null
  // No table of a user has a dot in its name. A rollback removes this one.
  const staged = `main."added.${randomUUID()}"`
  const added = await readAdded(others, { ...context, target: staged })
  if (added?.parts === undefined) return null
  const own = JSON.parse(added.parts) as JsonParts
  const leaves = mergeLeaves(old.leaves, own.leaves, settings)
  const isKnown = added.notices.every((notice) =>
    before.notices.some((known) => isDeepStrictEqual(known, notice)),
  )
  if (leaves === null || !isKnown || !(await fitsTable(connection, target, staged))) return null
  const rowsOf = new Map<string | undefined, RowRange>([
    ...(old.ranges ?? []).map((range, at) => [old.names[at], range] as const),
    ...(own.ranges ?? []).map(
      ({ start, rows }, at) => [own.names[at], { start: before.rows + start, rows }] as const,
    ),
  ])
  const wanted = files.flatMap(({ name }) => rowsOf.get(name) ?? [])
  const isPlaced = wanted.length === files.length
  const comeLast = files.slice(0, unchanged.size).every(({ name }) => unchanged.has(name))
  if (!comeLast && !(isPlaced && (await keepsColumnOrder(files, unchanged, staged, context))))
    return null
  await runStatement(connection, `INSERT INTO ${target} BY NAME FROM ${staged}`)
  await runStatement(connection, `DROP TABLE ${staged}`)
  const rows = before.rows + added.rows
  const { ranges, moved } = arrangeRows(isPlaced ? wanted : [{ start: 0, rows }])
  const names = files.map(({ name }) => name)
  const parts: JsonParts = { names, leaves, ranges: isPlaced ? wanted.map(moved) : null }
  const encodings = [...new Set([...before.encodings, ...added.encodings])]
  const read = { ...before, rows, encodings, resume: null, parts: JSON.stringify(parts) }
  return { read, ranges }
}

/** Whether the new files name keys in the table's order, so that they may stand before old ones. */
async function keepsColumnOrder(
  files: readonly SourceFile[],
  unchanged: ReadonlySet<string>,
  staged: string,
  { connection, target }: ReadContext,
): Promise<boolean> {
  const keysOf = (some: readonly SourceFile[]): string[] =>
    partitionColumns(some).map(({ name }) => name)
  const keys = keysOf(files)
  const pathsOf = async (table: string): Promise<string[]> =>
    (await columnShapes(connection, table))
      .filter(({ name }) => !keys.includes(name))
      .flatMap((shape) => leavesOf(shape, table).map(({ path }) => path))
  const paths = await pathsOf(target)
  return (
    isDeepStrictEqual(keys, keysOf(files.filter(({ name }) => unchanged.has(name)))) &&
    (await pathsOf(staged)).every((path, index) => path === paths[index])
  )
}
