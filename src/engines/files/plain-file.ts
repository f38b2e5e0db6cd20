/** Opens a data file for reading, and decompresses it first if necessary. */
import { createWriteStream } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import zlib from 'node:zlib'
import { compressionOf, decompress } from './file-bytes.ts'
import { accessError, fileError } from './file-error.ts'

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
  const start = Buffer.alloc(4)
  await handle.read(start, 0, 4, 0)
  const compression = compressionOf(start)
  if (compression === null) return { path, handle, isDecompressed: false, fileBytes }
  await handle.close()
  if (compression === 'zstd' && typeof zlib.createZstdDecompress !== 'function')
    throw fileError(
      { file: name },
      'this version of Node cannot unpack Zstandard.',
      'Update Node to 22.15 or later, or compress the file with gzip.',
    )
  try {
    await pipeline(
      decompress(path, compression),
      createWriteStream(scratch, { flags: 'wx', mode: 0o600 }),
      { signal },
    )
  } catch (error) {
    signal.throwIfAborted()
    throw fileError(
      { file: name },
      `the file cannot be unpacked (${(error as Error).message}).`,
      'Copy it here again: part of it may be missing.',
      error,
    )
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
