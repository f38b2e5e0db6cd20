/**
 * Finds the frames of a Zstandard file (RFC 8878). Node's decompressor ends without an error after
 * the first frame, and within a frame that is cut short.
 */
import type { FileHandle } from 'node:fs/promises'

const FRAME_MAGIC = 0xfd2fb528
/** The last four bits of this magic number are free. */
const SKIPPABLE_MAGIC = 0x184d2a50
const BLOCK_HEADER_BYTES = 3
const CHECKSUM_BYTES = 4
const RUN_LENGTH_BLOCK = 1

export function isZstdMagic(magic: number): boolean {
  return magic === FRAME_MAGIC || magic >>> 4 === SKIPPABLE_MAGIC >>> 4
}

/** Yields the first and the last byte of each frame with data. Throws if the file is damaged. */
export async function* zstdFrames(
  file: FileHandle,
): AsyncGenerator<{ readonly start: number; readonly end: number }> {
  const { size } = await file.stat()
  const buffer = Buffer.alloc(4)
  const number = async (at: number, bytes: number): Promise<number> => {
    const { bytesRead } = await file.read(buffer, 0, bytes, at)
    if (bytesRead < bytes) throw new Error('unexpected end of file')
    return buffer.readUIntLE(0, bytes)
  }
  for (let at = 0; at < size;) {
    const start = at
    const magic = await number(at, 4)
    if (!isZstdMagic(magic)) throw new Error(`no Zstandard frame at byte ${at}`)
    if (magic === FRAME_MAGIC) {
      const descriptor = await number(at + 4, 1)
      at += 5 + headerFieldBytes(descriptor)
      for (let isLast = false; !isLast;) {
        const block = await number(at, BLOCK_HEADER_BYTES)
        isLast = (block & 1) === 1
        at += BLOCK_HEADER_BYTES + (((block >> 1) & 3) === RUN_LENGTH_BLOCK ? 1 : block >> 3)
      }
      if ((descriptor & 4) !== 0) at += CHECKSUM_BYTES
    } else at += 8 + (await number(at + 4, 4))
    if (at > size) throw new Error('unexpected end of file')
    if (magic === FRAME_MAGIC) yield { start, end: at - 1 }
  }
}

/** The bytes of the window size, the dictionary id and the content size together. */
function headerFieldBytes(descriptor: number): number {
  const isSingleSegment = (descriptor & 0x20) !== 0
  const contentSize = [isSingleSegment ? 1 : 0, 2, 4, 8][descriptor >> 6] ?? 0
  return (isSingleSegment ? 0 : 1) + ([0, 1, 2, 4][descriptor & 3] ?? 0) + contentSize
}
