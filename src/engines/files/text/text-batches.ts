/** Groups the small files of a table, because each source costs several queries of DuckDB. */

/** Up to this many files are read one by one. */
const FEW_FILES = 16
export const SMALL_BYTES_MAX = 128 * 2 ** 10
/** A batch is read again when one of its files is changed or deleted. */
const FILES_MAX = 128
const BYTES_MAX = 2 ** 20

/** Returns the files in their order, a large one in a batch of its own. */
export function batchesOf<T>(files: readonly T[], bytesOf: (file: T) => number): T[][] {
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
    if (isLarge || isFull) end()
  }
  end()
  return batches
}
