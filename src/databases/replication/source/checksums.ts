/**
 * DuckDB's own checksums. Each header and each block begins with one. A free block may hold
 * anything, so only a block that the newest checkpoint uses can be damaged.
 */
import { fstatSync } from 'node:fs'
import { type Checkpoint, FreeList, hasChecksum } from '../../../engines/duckdb/file/file-format.ts'
import { type ByteRange, DUCKDB_HEAD_BYTES } from '../core/blocks.ts'
import { type OpenFile, readRange } from '../hashes.ts'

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
  const free = new FreeList(checkpoint)
  for (let page = free.nextPage; page !== null && suspects.size > 0; page = free.nextPage) {
    if (unsound.includes(page.block)) return page.block
    const bytes = await readRange(file, page)
    if (bytes.length < page.length) return page.block
    for (const block of free.parse(bytes)) suspects.delete(block)
  }
  return suspects.values().next().value ?? null
}

/**
 * Whether the checkpoint or the log may use a block in this range. DuckDB turns free blocks into
 * zeros without a write, by cutting the file and letting it grow again.
 * @param hasLoggedBlocks whether the log refers to blocks, which the checkpoint counts as free
 */
export async function mayHoldData(
  file: OpenFile,
  checkpoint: Checkpoint,
  range: ByteRange,
  hasLoggedBlocks: boolean,
): Promise<boolean> {
  const { blockBytes } = checkpoint
  const bytes = await readRange(file, range)
  const zeros = Buffer.alloc(blockBytes)
  const blocks: number[] = []
  for (let at = 0; at < range.length; at += blockBytes) {
    if (bytes.length < range.length || bytes.subarray(at, at + blockBytes).equals(zeros))
      return false
    blocks.push((range.offset + at - DUCKDB_HEAD_BYTES) / blockBytes)
  }
  return hasLoggedBlocks || (await findDamaged(file, checkpoint, blocks)) !== null
}
