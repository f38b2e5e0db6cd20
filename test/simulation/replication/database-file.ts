/**
 * A database file and its log in DuckDB's layout, as far as replication reads them. The whole
 * content of a database is the number of its last commit, and each commit names the one before.
 */
import { DUCKDB_HEAD_BYTES } from '../../../src/databases/replication/core/blocks.ts'
import { addToChecksum, FIRST_SUM } from '../../../src/engines/duckdb/file/file-format.ts'

export const HEADER_BYTES = DUCKDB_HEAD_BYTES / 3
const BLOCK_BYTES = 1_024
/** Checkpoints use the first two blocks by turns. Bulk commits use the others. */
export const CHECKPOINT_BLOCKS = 2
const LOG_START = Buffer.from('640062650002', 'hex')
const LOG_HEADER_BYTES = LOG_START.length + 10
const FRAME_BYTES = 16
const ENTRY_BYTES = FRAME_BYTES + 16

export const ENTRY_TYPES = { schema: 1, rows: 26, bulk: 29, checkpoint: 99, commit: 100 } as const

export interface Content {
  readonly checkpoints: number
  readonly commit: number
  /** The number of blocks in use. */
  readonly blocks: number
  /** Whether the log is absent, or holds only whole commits of rows. */
  readonly isClean: boolean
}

export class CorruptionError extends Error {}

export function newFile(): Buffer {
  const main = sealed(HEADER_BYTES, (bytes) => bytes.write('DUCK', 8, 'latin1'))
  return Buffer.concat([main, headerOf(0), headerOf(0), blockOf(0), blockOf(0)])
}

export function headerOf(checkpoints: number): Buffer {
  return sealed(HEADER_BYTES, (bytes) => {
    bytes.writeUInt32LE(checkpoints, 8)
    bytes.fill(0xff, 24, 32)
    bytes.writeUInt32LE(CHECKPOINT_BLOCKS, 32)
    bytes.writeUInt32LE(BLOCK_BYTES, 40)
  })
}

export function headerOffsetOf(checkpoints: number): number {
  return HEADER_BYTES * (1 + (checkpoints % 2))
}

export function blockOf(commit: number): Buffer {
  return sealed(BLOCK_BYTES, (bytes) => bytes.writeUInt32LE(commit, 8))
}

export function blockOffsetOf(block: number): number {
  return DUCKDB_HEAD_BYTES + block * BLOCK_BYTES
}

export function logHeaderOf(checkpoints: number): Buffer {
  const number = Buffer.from(String(checkpoints).padStart(8, '0'))
  return Buffer.concat([LOG_START, number, Buffer.of(0xff, 0xff)])
}

export function entryOf(type: keyof typeof ENTRY_TYPES, commit = 0, parent = 0): Buffer {
  const entry = Buffer.alloc(ENTRY_BYTES)
  entry.writeUInt32LE(ENTRY_BYTES - FRAME_BYTES)
  entry.writeUInt8(ENTRY_TYPES[type], FRAME_BYTES + 2)
  entry.writeUInt32LE(commit, FRAME_BYTES + 4)
  entry.writeUInt32LE(parent, FRAME_BYTES + 8)
  entry.writeBigUInt64LE(addToChecksum(FIRST_SUM, entry.subarray(FRAME_BYTES)), 8)
  return entry
}

/** Replays the log. One of another checkpoint is ignored. @throws CorruptionError */
export function contentOf(file: Buffer, log: Buffer | undefined): Content {
  const commitIn = (block: number): number => {
    const bytes = file.subarray(blockOffsetOf(block), blockOffsetOf(block + 1))
    const commit = bytes.length === BLOCK_BYTES ? bytes.readUInt32LE(8) : 0
    if (!bytes.equals(blockOf(commit))) throw new CorruptionError(`block ${block} is damaged`)
    return commit
  }
  if (file.length < DUCKDB_HEAD_BYTES) throw new CorruptionError('the headers are missing')
  const checkpoints = Math.max(...[0, 1].map((at) => file.readUInt32LE(headerOffsetOf(at) + 8)))
  let commit = commitIn(checkpoints % 2)
  let blocks = CHECKPOINT_BLOCKS
  if (log?.subarray(0, LOG_HEADER_BYTES).equals(logHeaderOf(checkpoints)) !== true)
    return { checkpoints, commit, blocks, isClean: log === undefined }
  let hasSchema = false
  let at = LOG_HEADER_BYTES
  for (; at + 2 * ENTRY_BYTES <= log.length; at += 2 * ENTRY_BYTES) {
    const type = log[at + FRAME_BYTES + 2]
    if (type === ENTRY_TYPES.checkpoint) break
    if (log.readUInt32LE(at + FRAME_BYTES + 8) !== commit)
      throw new CorruptionError(`the log does not continue commit ${commit}`)
    commit = log.readUInt32LE(at + FRAME_BYTES + 4)
    hasSchema ||= type === ENTRY_TYPES.schema
    if (type === ENTRY_TYPES.bulk && commitIn(blocks++) !== commit)
      throw new CorruptionError(`the block of commit ${commit} is missing`)
  }
  return { checkpoints, commit, blocks, isClean: !hasSchema && at === log.length }
}

/** Returns a block with DuckDB's checksum. */
function sealed(length: number, fill: (bytes: Buffer) => unknown): Buffer {
  const bytes = Buffer.alloc(length)
  fill(bytes)
  bytes.writeBigUInt64LE(addToChecksum(FIRST_SUM, bytes.subarray(8)))
  return bytes
}
