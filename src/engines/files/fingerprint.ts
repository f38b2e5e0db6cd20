import { createHash } from 'node:crypto'
import type { FileHandle } from 'node:fs/promises'
import { createDecoder } from '../../base/files/text-encoding.ts'

const HASHED_BYTES = 2 ** 12

/**
 * Hashes the first and the last bytes of a text, to check later whether a longer file begins with
 * it. Returns null when the text does not end with a line end.
 */
export async function fingerprint(
  file: FileHandle,
  encoding: string,
  bytes: number,
): Promise<string | null> {
  const hash = createHash('sha256')
  const read = async (start: number): Promise<Buffer> => {
    const length = Math.min(HASHED_BYTES, bytes - start)
    const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, start)
    hash.update(buffer.subarray(0, bytesRead))
    return buffer.subarray(0, bytesRead)
  }
  await read(0)
  const last = await read(Math.max(0, bytes - HASHED_BYTES))
  const end = last.subarray(-4)
  const isWhole = createDecoder(encoding).decode(end).endsWith('\n')
  return isWhole ? hash.digest('base64') : null
}
