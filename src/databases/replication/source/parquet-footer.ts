/** Tells a whole Parquet file from one that is being written: a writer adds the footer last. */
import { hashOf, readRange, withFile } from '../hashes.ts'

/** A file begins with one of these, and ends with it after its footer and the footer's length. */
const MAGICS = ['PAR1', 'PARE']
const MAGIC_BYTES = 4
const TRAILER_BYTES = 8
const HASHED_BYTES_MAX = 64 * 1024

/** Returns a hash of the end of the footer, or null if the file has none. */
export function footerOf(path: string, size: number): Promise<string | null> {
  return withFile(path, 'r', async (file) => {
    const length = Math.min(size, HASHED_BYTES_MAX)
    const head = await readRange(file, { offset: 0, length: MAGIC_BYTES })
    const tail = await readRange(file, { offset: size - length, length })
    if (!MAGICS.includes(head.toString('latin1')) || tail.length < TRAILER_BYTES) return null
    const endBytes = tail.readUInt32LE(tail.length - TRAILER_BYTES) + TRAILER_BYTES
    const isWhole = tail.subarray(-MAGIC_BYTES).equals(head) && MAGIC_BYTES + endBytes <= size
    return isWhole ? hashOf(tail.subarray(-endBytes)) : null
  })
}
