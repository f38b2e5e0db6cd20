import { createReadStream } from 'node:fs'
import { pipeline, type Readable } from 'node:stream'
import zlib from 'node:zlib'

const CHUNK_BYTES = 2 ** 20

/** Reads a file in chunks, decompressing it if its name ends in `.gz` or `.zst`. */
export function readBytes(path: string, start = 0): AsyncIterable<Buffer> {
  const file = createReadStream(path, { highWaterMark: CHUNK_BYTES, start })
  const decompressed = decompressor(path)
  if (decompressed === null) return file
  // The iterator reports the error.
  return pipeline(file, decompressed, () => undefined)
}

export function isCompressed(path: string): boolean {
  return /\.(?:gz|zst)$/i.test(path)
}

function decompressor(path: string): (Readable & NodeJS.WritableStream) | null {
  if (/\.gz$/i.test(path)) return zlib.createGunzip({ chunkSize: CHUNK_BYTES })
  if (/\.zst$/i.test(path)) return zlib.createZstdDecompress({ chunkSize: CHUNK_BYTES })
  return null
}
