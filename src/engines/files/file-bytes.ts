/** Reads the bytes of a data file, from all members or frames if it is compressed. */
import { createReadStream, readFileSync, statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { basename } from 'node:path'
import { pipeline } from 'node:stream'
import zlib from 'node:zlib'
import { fileError } from './file-error.ts'
import { isZstdMagic, zstdFrames } from './zstd-frames.ts'

export type Compression = 'gzip' | 'zstd'

const CHUNK_BYTES = 2 ** 20
const GZIP_MAGIC = Buffer.from([0x1f, 0x8b])
const ZSTD_MAGIC = Buffer.from([0x28, 0xb5, 0x2f, 0xfd])
/** A plain file up to this size is read at once, as a stream would cost far more. */
export const SMALL_BYTES = 2 ** 16

/** Reads a file in chunks, decompressing it if its name ends in `.gz` or `.zst`. */
export async function* readBytes(path: string, start = 0): AsyncIterable<Buffer> {
  if (isCompressed(path) || statSync(path).size > SMALL_BYTES) yield* streamBytes(path, start)
  else {
    const bytes = readFileSync(path).subarray(start)
    if (bytes.length > 0) yield bytes
  }
}

function streamBytes(path: string, start: number): AsyncIterable<Buffer> {
  if (!isCompressed(path)) return createReadStream(path, { highWaterMark: CHUNK_BYTES, start })
  return decompress(path, /\.gz$/i.test(path) ? 'gzip' : 'zstd', basename(path))
}

export function isCompressed(path: string): boolean {
  return /\.(?:gz|zst)$/i.test(path)
}

/** Tells the compression of a file from its first four bytes, or fewer if it is cut short. */
export function compressionOf(start: Buffer): Compression | null {
  if (start.length >= 4 && isZstdMagic(start.readUInt32LE())) return 'zstd'
  const beginsLike = (magic: Buffer): boolean =>
    start.length > 0 && magic.every((byte, at) => byte === (start[at] ?? byte))
  if (beginsLike(GZIP_MAGIC)) return 'gzip'
  return start.length > 1 && beginsLike(ZSTD_MAGIC) ? 'zstd' : null
}

/** @throws MeshError ERR_TABLE_FILE when the file is cut short, or other data follows its end */
export async function* decompress(
  path: string,
  compression: Compression,
  name: string,
): AsyncGenerator<Buffer> {
  if (compression === 'zstd' && typeof zlib.createZstdDecompress !== 'function')
    throw fileError(
      { file: name },
      'this version of Node cannot unpack Zstandard.',
      'Update Node to 22.15 or later, or compress the file with gzip.',
    )
  try {
    yield* compression === 'gzip' ? gunzip(path) : unzstd(path)
  } catch (error) {
    throw fileError(
      { file: name },
      `the file cannot be unpacked (${(error as Error).message}).`,
      'Copy it here again: part of it may be missing.',
      error,
    )
  }
}

async function* gunzip(path: string): AsyncGenerator<Buffer> {
  const stream = zlib.createGunzip({ chunkSize: CHUNK_BYTES })
  // The iterator reports the error.
  yield* pipeline(readRange(path), stream, () => undefined) as AsyncIterable<Buffer>
  // zlib ends without an error at a zero after a member. Only more padding may follow.
  for await (const rest of readRange(path, { start: stream.bytesWritten }))
    if ((rest as Buffer).some((byte) => byte !== 0))
      throw new Error('other data follows the archive')
}

async function* unzstd(path: string): AsyncGenerator<Buffer> {
  const file = await open(path)
  try {
    for await (const frame of zstdFrames(file)) {
      const stream = zlib.createZstdDecompress({ chunkSize: CHUNK_BYTES })
      // The iterator reports the error.
      yield* pipeline(readRange(path, frame), stream, () => undefined) as AsyncIterable<Buffer>
    }
  } finally {
    await file.close()
  }
}

function readRange(
  path: string,
  range: { start?: number; end?: number } = {},
): NodeJS.ReadableStream {
  return createReadStream(path, { highWaterMark: CHUNK_BYTES, ...range })
}
