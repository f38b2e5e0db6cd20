/**
 * Groups the small files of a table, because each source costs several queries of DuckDB. A batch
 * ends where the hash of a name says so: a new or deleted file leaves the other batches as they are.
 */
import { crc32 } from 'node:zlib'

/** Tables of up to this many files read each file alone. */
const FEW_FILES = 16
export const SMALL_BYTES_MAX = 128 * 2 ** 10
const USUAL_FILES = 64
const FILES_MAX = 256
const BYTES_MAX = 2 ** 20

/** Returns the files in their order, a large one in a batch of its own. */
export function batchesOf<T extends { readonly name: string }>(
  files: readonly T[],
  bytesOf: (file: T) => number,
): T[][] {
  if (files.length <= FEW_FILES) return files.map((file) => [file])
  const batches: T[][] = []
  let batch: T[] = []
  let batchBytes = 0
  const end = (): void => {
    if (batch.length > 0) batches.push(batch)
    batch = []
    batchBytes = 0
  }
  for (const file of files) {
    const bytes = bytesOf(file)
    const isLarge = bytes > SMALL_BYTES_MAX
    if (isLarge) end()
    batch.push(file)
    batchBytes += bytes
    const isFull = batchBytes >= BYTES_MAX || batch.length === FILES_MAX
    if (isLarge || isFull || crc32(file.name) % USUAL_FILES === 0) end()
  }
  end()
  return batches
}
