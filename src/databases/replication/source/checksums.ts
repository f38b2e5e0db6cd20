/**
 * DuckDB's own checksums. Each header and each block begins with one. A free block may hold
 * anything, so only a block that the newest checkpoint uses can be damaged.
 */
import { fstatSync } from 'node:fs'
import { DUCKDB_HEAD_BYTES } from '../core/blocks.ts'
import { type OpenFile, readRange } from '../hashes.ts'

export const FIRST_SUM = 5381n
const WORD_BYTES = 8
const HEADER_BYTES = DUCKDB_HEAD_BYTES / 3
/** Offsets in the two headers that checkpoints write by turns. */
const HEADER = { checkpoints: 8, freeList: 24, blockCount: 32, blockBytes: 40 } as const
/** Files from before the choice of a block size have 0 in its place. */
const DEFAULT_BLOCK_BYTES = 256 * 1024
/** A block of metadata has this many pages. Each begins with the address of the next. */
const PAGES = 64
const NO_PAGE = 0xffff_ffff_ffff_ffffn

/** The newest checkpoint of a file. */
export interface Checkpoint {
  readonly blockBytes: number
  readonly blockCount: number
  readonly freeList: bigint
}

export function hasChecksum(block: Buffer): boolean {
  if (block.length < WORD_BYTES || block.length % WORD_BYTES !== 0) return false
  return addToChecksum(FIRST_SUM, block.subarray(WORD_BYTES)) === block.readBigUInt64LE()
}

/** Continues a checksum. Only the last piece may end within a word. */
export function addToChecksum(before: bigint, piece: Buffer): bigint {
  const aligned = piece.byteOffset % WORD_BYTES === 0 ? piece : Uint8Array.from(piece)
  const count = Math.floor(piece.length / WORD_BYTES)
  const words = new BigUint64Array(aligned.buffer, aligned.byteOffset, count)
  const sum = BigUint64Array.of(before)
  // The array cuts each result to 64 bits, which lets the compiler use machine words.
  for (let at = 0; at < count; at++)
    sum[0] = (sum[0] as bigint) ^ BigInt.asUintN(64, (words[at] as bigint) * 0xbf58476d1ce4e5b9n)
  const rest = piece.subarray(count * WORD_BYTES)
  return rest.length === 0 ? (sum[0] as bigint) : (sum[0] as bigint) ^ murmurOf(rest)
}

/** MurmurHash64A of less than a word, with DuckDB's seed. */
function murmurOf(rest: Buffer): bigint {
  const scaled = (value: bigint): bigint => BigInt.asUintN(64, value * 0xc6a4a7935bd1e995n)
  const mixed = (value: bigint): bigint => value ^ (value >> 47n)
  const word = Buffer.concat([rest], WORD_BYTES).readBigUInt64LE()
  return mixed(scaled(mixed(scaled(0xe17a1465n ^ scaled(BigInt(rest.length)) ^ word))))
}

/** Returns null if a header is damaged. */
export function checkpointOf(head: Buffer): Checkpoint | null {
  const [main, one, other] = [0, 1, 2].map((at) =>
    head.subarray(at * HEADER_BYTES, (at + 1) * HEADER_BYTES),
  ) as [Buffer, Buffer, Buffer]
  if (![main, one, other].every(hasChecksum)) return null
  const numberOf = (header: Buffer): bigint => header.readBigUInt64LE(HEADER.checkpoints)
  const header = numberOf(one) > numberOf(other) ? one : other
  return {
    blockBytes: Number(header.readBigUInt64LE(HEADER.blockBytes)) || DEFAULT_BLOCK_BYTES,
    blockCount: Number(header.readBigUInt64LE(HEADER.blockCount)),
    freeList: header.readBigUInt64LE(HEADER.freeList),
  }
}

/** Returns the numbers of the blocks with a wrong checksum, in bytes from that offset of a file. */
export function unsoundIn({ blockBytes }: Checkpoint, offset: number, bytes: Buffer): number[] {
  const unsound: number[] = []
  for (let at = 0; at < bytes.length; at += blockBytes)
    if (!hasChecksum(bytes.subarray(at, at + blockBytes)))
      unsound.push((offset + at - DUCKDB_HEAD_BYTES) / blockBytes)
  return unsound
}

/** Returns a block that the checkpoint uses, and that is unsound or missing; otherwise null. */
export async function findDamaged(
  file: OpenFile,
  checkpoint: Checkpoint,
  unsound: readonly number[],
): Promise<number | null> {
  const suspects = new Set(unsound.filter((block) => block < checkpoint.blockCount))
  const { blockBytes, blockCount } = checkpoint
  // A file that was cut short lacks its last blocks.
  const wholeBlocks = Math.floor((fstatSync(file.fd).size - DUCKDB_HEAD_BYTES) / blockBytes)
  for (let block = wholeBlocks; block < blockCount; block++) suspects.add(block)
  const pageBytes = Math.floor((blockBytes - WORD_BYTES) / PAGES / WORD_BYTES) * WORD_BYTES
  /** The list is its length, followed by the numbers of the free blocks. */
  let left: number | null = null
  for (let page = checkpoint.freeList; page !== NO_PAGE && left !== 0 && suspects.size > 0;) {
    const block = Number(BigInt.asUintN(56, page))
    if (unsound.includes(block)) return block
    const start = DUCKDB_HEAD_BYTES + block * blockBytes + WORD_BYTES
    const offset = start + Number(page >> 56n) * pageBytes
    const bytes = await readRange(file, { offset, length: pageBytes })
    if (bytes.length < pageBytes) return block
    for (let at = WORD_BYTES; at < pageBytes && left !== 0; at += WORD_BYTES) {
      const word = Number(bytes.readBigUInt64LE(at))
      if (left !== null) suspects.delete(word)
      left = left === null ? Math.min(word, checkpoint.blockCount) : left - 1
    }
    page = bytes.readBigUInt64LE(0)
  }
  return suspects.values().next().value ?? null
}
