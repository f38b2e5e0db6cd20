/**
 * Reads the write-ahead log of a DuckDB file up to the end of its last whole commit, while it
 * grows. After a header, each entry is its length, its checksum, and a payload that begins with the
 * entry's type.
 */
import {
  ENTRY_TYPE,
  FRAME_HEAD_BYTES,
  FRAMED_START,
  hasCommitEnd,
  headerBytesOf,
  ROW_ENTRY_TYPES,
  TYPE_AT,
} from '../../../engines/duckdb/file/log-file.ts'
import { BLOCK_BYTES, type ByteRange } from '../core/blocks.ts'
import { type OpenFile, readRecent } from '../hashes.ts'
import { addToChecksum, FIRST_SUM } from '../../../engines/duckdb/file/file-format.ts'
import { loggedTable } from '../../../engines/duckdb/file/logged-table.ts'

export interface Commits {
  /** The end of the last whole commit; 0 without one. */
  readonly size: number
  readonly count: number
  /** Commits that refer to blocks of the file, as large inserts do. */
  readonly withBlocks: number
  /**
   * Why the log cannot travel before the next checkpoint has ended. `schema`: a replay of DDL may
   * fail or compute other values. `checkpoint`: one has begun, and later commits go to another log.
   * `damage`: an entry has a wrong checksum or length, and only the engine's memory has its rows.
   */
  readonly obstacle: 'schema' | 'checkpoint' | 'damage' | null
}

export const NO_COMMITS: Commits = { size: 0, count: 0, withBlocks: 0, obstacle: null }

const CHECKSUM_AT = 8

/**
 * Returns `known` with the commits that follow it in the first `size` bytes.
 * @param onTable gets each table that an entry names, or null for an unreadable name, and the end
 * of that entry
 */
export async function readCommits(
  log: OpenFile,
  size: number,
  known: Commits,
  onTable?: (table: string | null, atBytes: number) => void,
): Promise<Commits> {
  let commits = known
  let at = known.size
  let window = { offset: at, bytes: Buffer.alloc(0) as Buffer }
  let pending = { hasBlocks: false, hasSchema: false }
  while (at + TYPE_AT < size) {
    if (at + TYPE_AT >= window.offset + window.bytes.length) {
      const length = Math.min(BLOCK_BYTES, size - at)
      window = { offset: at, bytes: await readRecent(log, { offset: at, length }) }
      if (window.bytes.length < length) break
    }
    const bytes = window.bytes.subarray(at - window.offset)
    if (at === 0) {
      // A log in an older format waits for its checkpoint.
      if (!bytes.subarray(0, FRAMED_START.length).equals(FRAMED_START))
        return { ...commits, obstacle: 'schema' }
      at = headerBytesOf(bytes)
      continue
    }
    const type = bytes.readUInt8(TYPE_AT)
    const entry = { offset: at + FRAME_HEAD_BYTES, length: Number(bytes.readBigUInt64LE()) }
    at = entry.offset + entry.length
    if (type === ENTRY_TYPE.checkpoint) return { ...commits, obstacle: 'checkpoint' }
    if (at > size && hasCommitEnd(log.fd, entry.offset - FRAME_HEAD_BYTES, size))
      return { ...commits, obstacle: 'damage' }
    if (at > size) break
    const payload = bytes.subarray(FRAME_HEAD_BYTES, FRAME_HEAD_BYTES + entry.length)
    const isRead = payload.length === entry.length
    const checksum = isRead ? addToChecksum(FIRST_SUM, payload) : await checksumOf(log, entry)
    if (checksum !== bytes.readBigUInt64LE(CHECKSUM_AT)) return { ...commits, obstacle: 'damage' }
    if (type === ENTRY_TYPE.table)
      onTable?.(loggedTable(isRead ? payload : await readRecent(log, entry)), at)
    if (type === ENTRY_TYPE.blocks) pending.hasBlocks = true
    else if (type !== ENTRY_TYPE.commit) pending.hasSchema ||= !ROW_ENTRY_TYPES.has(type)
    else if (pending.hasSchema) return { ...commits, obstacle: 'schema' }
    else {
      const withBlocks = commits.withBlocks + Number(pending.hasBlocks)
      commits = { size: at, count: commits.count + 1, withBlocks, obstacle: null }
      pending = { hasBlocks: false, hasSchema: false }
    }
  }
  return commits
}

async function checksumOf(log: OpenFile, { offset, length }: ByteRange): Promise<bigint> {
  let sum = FIRST_SUM
  for (let done = 0; done < length; done += BLOCK_BYTES) {
    const range = { offset: offset + done, length: Math.min(BLOCK_BYTES, length - done) }
    sum = addToChecksum(sum, await readRecent(log, range))
  }
  return sum
}
