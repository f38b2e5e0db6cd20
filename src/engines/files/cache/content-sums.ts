/**
 * Checks whether a file that has grown still begins with what was read. A program may also have
 * rewritten it, with another value in the middle.
 */
import { type FileHandle, open } from 'node:fs/promises'
import { crc32 } from 'node:zlib'

const BLOCK_BYTES = 2 ** 20
/** Blocks that a quick check compares while a query waits. Longer files get a random sample. */
const QUICK_BLOCKS_MAX = 8

/** Checksums of the blocks of a file; the last block may be shorter. */
export type ContentSums = readonly number[]

/** Computes the block checksums of the first `bytes` of a file. `before` holds the known ones. */
export async function sumContent(
  path: string,
  bytes: number,
  before: ContentSums = [],
): Promise<ContentSums> {
  const blocks = range(before.length, blocksIn(bytes))
  return [...before, ...(await sumBlocks(path, bytes, blocks))]
}

/**
 * Whether the first `bytes` of a file still have the given checksums. For a long file, a quick
 * check compares only a sample of the blocks.
 */
export async function hasContent(
  path: string,
  bytes: number,
  sums: ContentSums,
  extent: 'quick' | 'whole',
): Promise<boolean> {
  const count = blocksIn(bytes)
  if (sums.length !== count) return false
  const blocks =
    extent === 'whole' || count <= QUICK_BLOCKS_MAX ? range(0, count) : someBlocks(count)
  const found = await sumBlocks(path, bytes, blocks)
  return found.every((sum, index) => sum === sums[blocks[index] ?? 0])
}

/** Picks one random block from each equal section of the file. */
function someBlocks(count: number): number[] {
  const stretch = count / QUICK_BLOCKS_MAX
  return range(0, QUICK_BLOCKS_MAX).map((index) => Math.floor((index + Math.random()) * stretch))
}

/** Returns the checksums of the whole blocks, which stay valid when the file grows. */
export function wholeBlocks(sums: ContentSums, bytes: number): ContentSums {
  return bytes % BLOCK_BYTES === 0 ? sums : sums.slice(0, -1)
}

function blocksIn(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES)
}

function range(from: number, to: number): number[] {
  return Array.from({ length: Math.max(0, to - from) }, (_, index) => from + index)
}

/** Reads each block while the checksum of the previous one is computed. */
async function sumBlocks(
  path: string,
  bytes: number,
  blocks: readonly number[],
): Promise<number[]> {
  const file = await open(path)
  try {
    const buffers = [Buffer.allocUnsafe(BLOCK_BYTES), Buffer.allocUnsafe(BLOCK_BYTES)] as const
    const read = (index: number): Promise<Buffer> | null => {
      const block = blocks[index]
      return block === undefined
        ? null
        : readBlock(file, buffers[index % 2 === 0 ? 0 : 1], block * BLOCK_BYTES, bytes)
    }
    const sums: number[] = []
    for (let next = read(0); next !== null;) {
      const block: Buffer = await next
      next = read(sums.length + 1)
      sums.push(crc32(block))
    }
    return sums
  } finally {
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
