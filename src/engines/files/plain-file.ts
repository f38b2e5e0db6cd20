/** Opens a data file for reading, and decompresses it first if necessary. */
import { createWriteStream } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { compressionOf, decompress } from './file-bytes.ts'
import { accessError } from './file-error.ts'

export interface PlainFile {
  readonly path: string
  readonly handle: FileHandle
  readonly isDecompressed: boolean
  /** Size of the original file, before decompression. */
  readonly fileBytes: number
}

/** @param scratch a path for the decompressed file */
export async function openPlainFile(
  path: string,
  name: string,
  scratch: string,
  signal: AbortSignal,
): Promise<PlainFile> {
  const handle = await openFile(path, name)
  const { size: fileBytes } = await handle.stat()
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(4), 0, 4, 0)
  const compression = compressionOf(buffer.subarray(0, bytesRead))
  if (compression === null) return { path, handle, isDecompressed: false, fileBytes }
  await handle.close()
  try {
    const target = createWriteStream(scratch, { flags: 'wx', mode: 0o600 })
    await pipeline(decompress(path, compression, name), target, { signal })
  } catch (error) {
    signal.throwIfAborted()
    throw error
  }
  return { path: scratch, handle: await openFile(scratch, name), isDecompressed: true, fileBytes }
}

/** @throws MeshError ERR_TABLE_FILE */
export async function openFile(path: string, name: string): Promise<FileHandle> {
  try {
    return await open(path, 'r')
  } catch (error) {
    throw accessError(name, error)
  }
}
