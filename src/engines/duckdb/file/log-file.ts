/**
 * The write-ahead log beside a DuckDB file. Unless the file has the format of DuckDB 2.0, nothing
 * in a log says which file it belongs to, and DuckDB replays it on any. It also passes over a log
 * that it cannot parse. This module closes both gaps.
 */
import { existsSync, fstatSync, readFileSync, readSync, statSync } from 'node:fs'
import { constants, copyFile, open, rename, rm } from 'node:fs/promises'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { parseFields } from '../../../base/json-fields.ts'

/** DuckDB has the further logs during a checkpoint and during a recovery. */
export const LOG_ENDINGS = ['.wal', '.wal.checkpoint', '.wal.recovery']
/** Each log begins with the first field of an entry. */
const ENTRY_START = Buffer.from('6400', 'hex')
/** The header of a log whose entries each have a length and a checksum. */
export const FRAMED_START = Buffer.from('640062650002', 'hex')
const HEADER_END = Buffer.from('ffff', 'hex')
/** With the format of DuckDB 2.0, the header has the 16 bytes of the file's identity here. */
const IDENTITY_FIELD = Buffer.from('660010', 'hex')
const HEADER_BYTES_MAX = 128
/** The length and the checksum of an entry. */
export const FRAME_HEAD_BYTES = 16
/** A payload begins with the number of a field, then the entry's type. */
export const TYPE_AT = FRAME_HEAD_BYTES + 2
export const ENTRY_TYPE = {
  sequence: 10,
  table: 25,
  insert: 26,
  blocks: 29,
  checkpoint: 99,
  commit: 100,
} as const
/** The value of a sequence, the choice of a table, and inserted, deleted and updated rows. */
export const ROW_ENTRY_TYPES: ReadonlySet<number> = new Set([10, 25, 26, 27, 28])
/** The checksum and the payload of the entry that ends each commit. */
const COMMIT_END = Buffer.from('e7fe7d722fed3d5e640064ffff', 'hex')
const SEARCH_BYTES = 256 << 10

/** Names a file across renames and restarts. */
export interface FileId {
  readonly inode: string
  /** Tells files with a reused inode apart. Null if the file system may not record it. */
  readonly birth: string | null
}

/** Says that a log was written for a file. */
export interface LogOwner {
  /** Null if the file has been overwritten since. */
  readonly file: FileId | null
  readonly log: FileId
  /** Size and modification time of the log, once no more is written to it. */
  readonly logStamp?: string
}

export const logPathOf = (path: string): string => `${path}.wal`
export const ownerPathOf = (path: string): string => `${path}.wal.owner`

/** Returns the DuckDB file that a log or its owner's record belongs to; any other path as it is. */
export function databaseOf(path: string): string {
  return path.replace(/\.wal(?:\.checkpoint|\.recovery|\.owner)?$/, '')
}

/**
 * Returns the file that keeps a new one from being made at a path; null if there is none. DuckDB
 * would replay the log of an earlier database into it, or take it for the log of another.
 */
export function fileInTheWay(path: string): string | null {
  const paths = [path, databaseOf(path), ...LOG_ENDINGS.map((ending) => path + ending)]
  return paths.find((one) => existsSync(one)) ?? null
}

export function isSameFile(a: FileId | null, b: FileId | null): boolean {
  if (a === null || b === null) return a === b
  return a.inode === b.inode && (a.birth === null || b.birth === null || a.birth === b.birth)
}

/** Returns null without a record, and for one that a kill has cut off. */
export function readLogOwner(path: string): LogOwner | null {
  if (statSync(ownerPathOf(path), { throwIfNoEntry: false }) === undefined) return null
  const { file, log, logStamp } = parseFields(readFileSync(ownerPathOf(path)))
  if (!isFileId(log) || !(file === null || isFileId(file))) return null
  return { file, log, ...(typeof logStamp === 'string' && { logStamp }) }
}

function isFileId(value: unknown): value is FileId {
  const { inode, birth } = (value ?? {}) as Partial<FileId>
  return typeof inode === 'string' && (birth === null || typeof birth === 'string')
}

/**
 * Whether a commit ends between two offsets of a log. After an entry that does not end, that shows
 * a damaged length: a kill leaves nothing behind the entry that it interrupts.
 */
export function hasCommitEnd(descriptor: number, from: number, to: number): boolean {
  const bytes = Buffer.allocUnsafe(Math.min(SEARCH_BYTES, to - from))
  // The pieces overlap, so that no entry falls between two of them.
  for (let at = from; at < to; at += SEARCH_BYTES - COMMIT_END.length) {
    const length = readSync(descriptor, bytes, 0, Math.min(bytes.length, to - at), at)
    if (bytes.subarray(0, length).includes(COMMIT_END)) return true
  }
  return false
}

/** Returns Infinity for a header that is not whole yet. */
export function headerBytesOf(bytes: Buffer): number {
  let at = FRAMED_START.length
  const skipNumber = (): void => {
    while ((bytes[at++] ?? 0) >= 0x80);
  }
  // The bytes of these numbers may look like the end of the header.
  if (bytes.subarray(at, at + IDENTITY_FIELD.length).equals(IDENTITY_FIELD)) {
    at += IDENTITY_FIELD.length
    for (let count = 0; count < 16; count++) skipNumber()
    at += 2
    skipNumber()
  }
  const end = bytes.indexOf(HEADER_END, at)
  return end === -1 ? Infinity : end + HEADER_END.length
}

/**
 * `cut`: the last entry is incomplete, as after a kill during a commit. `garbled`: the log has
 * bytes that begin no entry.
 */
export async function inspectLog(
  path: string,
): Promise<'whole' | 'cut' | 'garbled' | 'damaged' | 'junk'> {
  // A log that never opens must not block the other databases of the process.
  const file = await open(logPathOf(path))
  const descriptor = file.fd
  try {
    const { size } = fstatSync(descriptor)
    const bytes = Buffer.alloc(HEADER_BYTES_MAX)
    const start = bytes.subarray(0, readSync(descriptor, bytes, 0, bytes.length, 0))
    const beginsWith = (mark: Buffer): boolean =>
      start.subarray(0, mark.length).equals(mark.subarray(0, start.length))
    if (!beginsWith(ENTRY_START)) return 'junk'
    if (size === 0 || !beginsWith(FRAMED_START)) return 'whole'
    let at = headerBytesOf(start)
    if (at === Infinity) return 'cut'
    let lastEntry = at
    let isGarbled = false
    while (at + FRAME_HEAD_BYTES <= size) {
      lastEntry = at
      const read = readSync(descriptor, bytes, 0, FRAME_HEAD_BYTES + ENTRY_START.length, at)
      const entry = bytes.subarray(FRAME_HEAD_BYTES, read)
      isGarbled ||= !entry.equals(ENTRY_START.subarray(0, entry.length))
      at += FRAME_HEAD_BYTES + Number(bytes.readBigUInt64LE())
    }
    if (at > size && hasCommitEnd(descriptor, lastEntry, size)) return 'damaged'
    if (isGarbled) return 'garbled'
    return at === size ? 'whole' : 'cut'
  } finally {
    await file.close()
  }
}

/** Renames the logs so that DuckDB does not find them. Returns the new path of the main log. */
export async function setLogAside(path: string): Promise<string> {
  const mark = `.replaced-${new Date().toISOString().replace(/[-:.]/g, '')}`
  // The main log goes last: while it is there, the next start repeats this.
  for (const ending of LOG_ENDINGS.toReversed())
    await rename(path + ending, path + ending + mark).catch(ignoreMissing)
  await rm(ownerPathOf(path), { force: true })
  return logPathOf(path) + mark
}

/** Copies the log before a recovery that may shorten it. Returns the path of the copy. */
export async function keepLogCopy(path: string): Promise<string> {
  const log = logPathOf(path)
  // The name is the same for each attempt on one log, so that retries do not fill the disk.
  const copy = `${log}.kept-${statSync(log).mtime.toISOString().replace(/[-:.]/g, '')}`
  if (statSync(copy, { throwIfNoEntry: false })?.size !== statSync(log).size)
    await copyFile(log, copy, constants.COPYFILE_FICLONE)
  return copy
}
