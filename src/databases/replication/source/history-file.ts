/** The history of a source, and where its DuckDB file stands. */
import { closeSync, existsSync, fstatSync, openSync, statSync } from 'node:fs'
import { mkdir, realpath, rm, stat } from 'node:fs/promises'
import * as z from 'zod'
import { MeshError } from '../../../base/errors.ts'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { readJsonFile, writeJsonFile } from '../../../base/files/json-file.ts'
import type { Log } from '../../../base/log.ts'
import { hasForeignCheckpoint } from '../../../engines/duckdb/file/checkpoint-record.ts'
import { DUCKDB_HEAD_BYTES } from '../core/blocks.ts'
import type { History, Origin } from '../core/lineage.ts'
import { exportTagOf } from '../export-tag.ts'
import { hashOf, readRange, readRecent, withFile, withOpen } from '../hashes.ts'
import { checkpointRecordPathOf, historyPathOf } from '../paths.ts'
import { walPositionSchema, versionSchema } from '../wire/messages.ts'
import { checkpointOf } from '../../../engines/duckdb/file/file-format.ts'

const { identity, epoch, run, sequence, mark } = versionSchema.shape

export const historySchema = z.object({
  identity,
  epoch,
  run,
  reserved: sequence,
  ended: z.array(z.object({ run, sequence, mark })).readonly(),
  origin: z
    .object({
      inode: z.string(),
      databaseId: z.string().optional(),
      head: z.string(),
      mark: walPositionSchema,
    })
    .nullable(),
  isAgreed: z.boolean().optional(),
  completeAt: z.object({ run, sequence }).optional(),
})

const HISTORY_BYTES_MAX = 2 ** 20
/** A checkpoint writes its number into one of two headers, by turns. */
const CHECKPOINT_NUMBER_OFFSETS = [4096 + 8, 2 * 4096 + 8]
const DATABASE_ID = { start: 124, end: 140 } as const

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export function readHistory(folder: string): Promise<History | null> {
  return readJsonFile(historyPathOf(folder), {
    bytesMax: HISTORY_BYTES_MAX,
    read: (fields) => historySchema.safeParse(fields).data ?? null,
    nextStep: 'Delete it, then run rdb db:follow --reset at the followers of this database.',
  })
}

/**
 * Deletes a damaged history, so that the database is served as one that nobody has followed.
 * Returns whether a history is left. @throws MeshError ERR_DATA_DIR_UNUSABLE if it cannot be read
 */
export async function checkHistory(database: string, folder: string, log: Log): Promise<boolean> {
  try {
    return (await readHistory(folder)) !== null
  } catch (error) {
    // With a cause the file could not be read, and may be sound.
    if (!(error instanceof MeshError) || error.cause !== undefined) throw error
    await rm(historyPathOf(folder), { force: true })
    log.warn(
      { database },
      `${error.message} ${database} is served, but its followers now take it for another database. Run rdb db:follow ${database} --reset at each of them.`,
    )
    return false
  }
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function writeHistory(folder: string, history: History): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 })
  await writeJsonFile(historyPathOf(folder), history)
}

/** Lets the engine open whichever file it finds next. */
export async function removeCheckpointRecord(folder: string): Promise<void> {
  const record = checkpointRecordPathOf(folder)
  if (existsSync(record)) await rm(record, { force: true })
}

/**
 * Returns a test for a checkpoint that another program has made in a DuckDB file. It reads a file
 * that has passed only after a change, so that each commit can afford it.
 */
export function foreignCheckpointTest(path: string, folder: string): () => boolean {
  const record = checkpointRecordPathOf(folder)
  let passed = ''
  return () => {
    if (!existsSync(record)) return false
    const { ino, ctimeNs } = statSync(path, { bigint: true })
    const status = `${ino} ${ctimeNs}`
    if (status === passed) return false
    const file = openSync(path, 'r')
    try {
      if (!hasForeignCheckpoint(file, record)) passed = status
      return status !== passed
    } finally {
      closeSync(file)
    }
  }
}

/** @param head the three headers of a DuckDB file */
export function originOf(inode: bigint, head: Buffer, logBytes: number): Origin {
  const numbers = CHECKPOINT_NUMBER_OFFSETS.map((offset) =>
    head.length < DUCKDB_HEAD_BYTES ? 0 : Number(BigInt.asUintN(52, head.readBigUInt64LE(offset))),
  )
  const mark = { checkpoints: Math.max(...numbers), logBytes }
  const tag = exportTagOf(head)
  const databaseId = head.toString('hex', DATABASE_ID.start, DATABASE_ID.end)
  return {
    inode: tag === '' ? String(inode) : `${inode} ${tag}`,
    ...(/[^0]/.test(databaseId) && { databaseId }),
    head: hashOf(head),
    mark,
  }
}

/** Reads where a DuckDB file stands while no engine writes it. */
export function readOrigin(path: string): Promise<Origin> {
  return withFile(path, 'r', async (file) => {
    const head = await readRange(file, { offset: 0, length: DUCKDB_HEAD_BYTES })
    const log = await stat(`${await realpath(path)}.wal`).catch(ignoreMissing)
    return originOf((await file.stat({ bigint: true })).ino, head, log?.size ?? 0)
  })
}

/** Like `readOrigin` without the log. It is cheap, and an engine may write the file meanwhile. */
export function readHeaders(path: string): Promise<Origin> {
  return withOpen(path, async (file) => {
    const head = await readRecent(file, { offset: 0, length: DUCKDB_HEAD_BYTES })
    if (checkpointOf(head) === null) throw new Error('a header is damaged, or is being written')
    return originOf(fstatSync(file.fd, { bigint: true }).ino, head, 0)
  })
}
