/**
 * An export ends with a checkpoint of its own. Put in the place of its source, it would look like
 * the source after its next checkpoint, and followers would drop the writes in between. So it gets
 * a random tag in the unused end of the file's first header, which DuckDB keeps and does not read.
 * The tag is one word written twice: in the header's checksum, an XOR, the two cancel out.
 * Its first half names the exported state, so that an archive recognises a restore of its newest.
 */
import { randomBytes } from 'node:crypto'
import { readRange, withFile } from './hashes.ts'

const WORD_BYTES = 8
const TAG = { offset: 4096 - 2 * WORD_BYTES, length: 2 * WORD_BYTES }

/** Call it while no engine has the file open. A header that uses the place is left alone. */
export function tagExport(path: string, digest = ''): Promise<void> {
  return withFile(path, 'r+', async (file) => {
    const found = await readRange(file, TAG)
    if (!found.subarray(0, WORD_BYTES).equals(found.subarray(WORD_BYTES))) return
    const word = randomBytes(WORD_BYTES)
    word.write(tagStartOf(digest), 'hex')
    await file.write(Buffer.concat([word, word]), 0, TAG.length, TAG.offset)
  })
}

export function tagStartOf(digest: string): string {
  return Buffer.from(digest, 'base64').toString('hex', 0, WORD_BYTES / 2)
}

/** Returns the tag in the headers of a DuckDB file; empty if it has none. */
export function exportTagOf(head: Buffer): string {
  const word = head.subarray(TAG.offset, TAG.offset + WORD_BYTES)
  return word.some((byte) => byte !== 0) ? word.toString('hex') : ''
}
