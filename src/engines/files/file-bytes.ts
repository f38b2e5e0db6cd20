/** Reads the bytes of a data file, from all members or frames if it is compressed. */
import { createReadStream } from 'node:fs'
import { open } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import zlib from 'node:zlib'
import { isZstdMagic, zstdFrames } from './zstd-frames.ts'

export type Compression = 'gzip' | 'zstd'

const CHUNK_BYTES = 2 ** 20
const GZIP_MAGIC = 0x1f8b

/** Reads a file in chunks, decompressing it if its name ends in `.gz` or `.zst`. */
export function readBytes(path: string, start = 0): AsyncIterable<Buffer> {
  if (!isCompressed(path)) return createReadStream(path, { highWaterMark: CHUNK_BYTES, start })
  return decompress(path, /\.gz$/i.test(path) ? 'gzip' : 'zstd')
}

export function isCompressed(path: string): boolean {
  return /\.(?:gz|zst)$/i.test(path)
}

/** Tells the compression of a file from its first bytes. */
export function compressionOf(start: Buffer): Compression | null {
  if (start.length >= 2 && start.readUInt16BE() === GZIP_MAGIC) return 'gzip'
  return start.length >= 4 && isZstdMagic(start.readUInt32LE()) ? 'zstd' : null
}

/** Throws when the file is cut short, or has other data after the compressed. */
export function decompress(path: string, compression: Compression): AsyncIterable<Buffer> {
  return compression === 'gzip' ? gunzip(path) : unzstd(path)
}

async function* gunzip(path: string): AsyncGenerator<Buffer> {
  const stream = zlib.createGunzip({ chunkSize: CHUNK_BYTES })
  // The iterator reports the error.
  yield* pipeline(readRange(path), stream, () => undefined) as AsyncIterable<Buffer>
  // zlib ends without an error at a zero after a member. Tapes pad files so, but nothing may follow.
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
