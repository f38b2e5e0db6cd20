import { createReadStream } from 'node:fs'
import { pipeline, type Readable } from 'node:stream'
import zlib from 'node:zlib'

const PIECE_BYTES = 2 ** 20

/** Reads a file in chunks, decompressing it if its name ends in `.gz` or `.zst`. */
export function readBytes(path: string, start = 0): AsyncIterable<Buffer> {
  const file = createReadStream(path, { highWaterMark: PIECE_BYTES, start })
  const unpacked = unpacker(path)
  if (unpacked === null) return file
  // The iterator reports the error.
  return pipeline(file, unpacked, () => undefined)
}

export function isPacked(path: string): boolean {
  return /\.(?:gz|zst)$/i.test(path)
}

function unpacker(path: string): (Readable & NodeJS.WritableStream) | null {
  if (/\.gz$/i.test(path)) return zlib.createGunzip({ chunkSize: PIECE_BYTES })
  if (/\.zst$/i.test(path)) return zlib.createZstdDecompress({ chunkSize: PIECE_BYTES })
  return null
}
