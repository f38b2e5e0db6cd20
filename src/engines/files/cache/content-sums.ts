/**
 * Checks whether a file that has grown still begins with what was read. A program may also have
 * rewritten it, with another value in the middle.
 */
import { type FileHandle, open } from 'node:fs/promises'
import { crc32 } from 'node:zlib'

const BLOCK_BYTES = 2 ** 20

/** Checksums of the blocks of a file; the last block may be shorter. */
export type ContentSums = readonly number[]

/** Computes the block checksums of the first `bytes` of a file. `before` holds the known ones. */
export async function sumContent(
  path: string,
  bytes: number,
  before: ContentSums = [],
): Promise<ContentSums> {
  const sums = [...before]
  for await (const sum of sumBlocks(path, bytes, before.length)) sums.push(sum)
  return sums
}

/** Whether the first `bytes` of a file still have the given checksums. Stops at a difference. */
export async function hasContent(path: string, bytes: number, sums: ContentSums): Promise<boolean> {
  if (sums.length !== blocksIn(bytes)) return false
  let block = 0
  for await (const sum of sumBlocks(path, bytes, 0)) if (sum !== sums[block++]) return false
  return true
}

/** Returns the checksums of the whole blocks, which stay valid when the file grows. */
export function wholeBlocks(sums: ContentSums, bytes: number): ContentSums {
  return bytes % BLOCK_BYTES === 0 ? sums : sums.slice(0, -1)
}

function blocksIn(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES)
}

/** Reads each block while the checksum of the previous one is computed. */
async function* sumBlocks(path: string, bytes: number, first: number): AsyncGenerator<number> {
  const file = await open(path)
  const buffers = [Buffer.allocUnsafe(BLOCK_BYTES), Buffer.allocUnsafe(BLOCK_BYTES)] as const
  const read = (block: number): Promise<Buffer> | null =>
    block < blocksIn(bytes)
      ? readBlock(file, buffers[block % 2 === 0 ? 0 : 1], block * BLOCK_BYTES, bytes)
      : null
  let next = read(first)
  try {
    for (let block = first; next !== null; block++) {
      const content: Buffer = await next
      next = read(block + 1)
      yield crc32(content)
    }
  } finally {
    // The caller may stop while the next block is being read.
    await Promise.allSettled([next])
    await file.close()
  }
}

async function readBlock(
  file: FileHandle,
  buffer: Buffer,
  start: number,
  end: number,
): Promise<Buffer> {
  const { bytesRead } = await file.read(buffer, 0, Math.min(BLOCK_BYTES, end - start), start)
  return buffer.subarray(0, bytesRead)
}
