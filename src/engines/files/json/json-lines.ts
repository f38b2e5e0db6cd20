/** Appends to a table the lines that were added to its JSON file since it was read. */
import { createReadStream, createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { isDeepStrictEqual } from 'node:util'
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../../base/errors.ts'
import { runStatement, strings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import type { TableSettings } from '../../file-tables.ts'
import { mergeEvidence } from '../columns/column-evidence.ts'
import { incompleteLine } from '../file-error.ts'
import { type LeafEvidence, typeLeaf } from './json-columns.ts'
import { readJsonFiles, type JsonResume, resumeJson } from './json-files.ts'
import { columnShapes, type Leaf, leavesOf } from './json-types.ts'
import type { AppendFile, ReadContext, ReadTable, SourceFile } from '../types.ts'
import { twinRenamer } from './json-twin-keys.ts'

/** A temporary table for the added lines. No table of a user has a dot in its name. */
const ADDED = 'main."added.lines"'

export const appendJsonFile: AppendFile = async (file, before, context) => {
  if (before.resume === null) return null
  const old = JSON.parse(before.resume) as JsonResume
  if ((await resumeJson(file, old)) !== before.resume) return null
  const path = join(context.scratchDir, 'added.jsonl')
  await pipeline(createReadStream(file.path, { start: old.bytes }), createWriteStream(path))
  const { connection, target } = context
  await runStatement(connection, `DROP TABLE IF EXISTS ${ADDED}`)
  const added = await readAdded([{ ...file, path }], { ...context, target: ADDED })
  if (added === null || added.resume === null) return null
  const { bytes, lines, leaves: addedLeaves } = JSON.parse(added.resume) as JsonResume
  const leaves = mergeLeaves(old.leaves, addedLeaves, context.settings)
  const hasNews = added.notices.some(
    (notice) =>
      notice.kind !== 'incomplete-line' &&
      !before.notices.some((known) => isDeepStrictEqual(known, notice)),
  )
  if (leaves === null || hasNews || !(await fitsTable(connection, target, ADDED))) return null
  await runStatement(connection, `INSERT INTO ${target} BY NAME FROM ${ADDED}`)
  await runStatement(connection, `DROP TABLE ${ADDED}`)
  return {
    ...before,
    rows: before.rows + added.rows,
    notices: [
      ...added.notices
        .filter(({ kind }) => kind === 'incomplete-line')
        .map(() => incompleteLine(file.name, old.lines + lines + 1, true)),
      ...before.notices.filter(({ kind }) => kind !== 'incomplete-line'),
    ],
    resume: await resumeJson(file, { bytes: old.bytes + bytes, lines: old.lines + lines, leaves }),
  }
}

/** Returns null unless the old lines, the added ones and both together are read in one way. */
export function mergeLeaves(
  old: readonly LeafEvidence[],
  added: readonly LeafEvidence[],
  settings: TableSettings,
): LeafEvidence[] | null {
  const others = new Map(added.map(({ path, evidence }) => [path, evidence]))
  const merged: LeafEvidence[] = []
  for (const leaf of old) {
    const own = others.get(leaf.path) ?? null
    others.delete(leaf.path)
    const evidence = mergeEvidence(leaf.evidence, own)
    const before = typeLeaf(leaf, settings)
    const after = typeLeaf({ ...leaf, evidence }, settings)
    const marked = own === null ? evidence : { ...own, marks: evidence?.marks ?? [] }
    const alone = typeLeaf({ ...leaf, evidence: marked }, settings)
    const isSame = [before, alone].every(({ value }) => value('v') === after.value('v'))
    if (!isSame || !isDeepStrictEqual(before.notices, after.notices)) return null
    merged.push({ ...leaf, evidence })
  }
  return [...others.values()].every((evidence) => evidence === null) ? merged : null
}

/** Returns null for faulty lines: only a full read can report their position in the file. */
export async function readAdded(
  files: readonly SourceFile[],
  context: ReadContext,
): Promise<ReadTable | null> {
  try {
    return await readJsonFiles(files, context)
  } catch (error) {
    if (error instanceof MeshError && error.code === 'ERR_TABLE_FILE') return null
    throw error
  }
}

/** Whether a full read would give the table the types that it has. */
export async function fitsTable(
  connection: duckdb.Connection,
  target: string,
  added: string,
): Promise<boolean> {
  const leaves = async (table: string): Promise<Leaf[]> =>
    (await columnShapes(connection, table)).flatMap((shape) => leavesOf(shape, table))
  const [old, fresh] = [await leaves(target), await leaves(added)]
  // The names of keys that differ in case depend on their order in the whole file.
  if ([old, fresh].some((some) => twinRenamer(some.map(({ column }) => column)) !== null))
    return false
  const types = new Map(old.map(({ path, type }) => [path, type]))
  for (const { path, type, source, name } of fresh) {
    const expected = types.get(path)
    if (expected === undefined) return false
    if (expected === type) continue
    const cell = sqlIdentifier(name)
    const misfits =
      expected === 'DOUBLE' && type === 'BIGINT'
        ? `abs(${cell}) > ${Number.MAX_SAFE_INTEGER}`
        : `${cell} IS NOT NULL`
    const [[count] = []] = await strings(
      await duckdb.query(connection, `SELECT count(*) FROM ${source} WHERE ${misfits}`),
    )
    if (count !== '0') return false
  }
  return true
}
