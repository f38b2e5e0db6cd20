/** Compresses blocks for slow links. Deflate is in every supported version of Node.js. */
import { promisify } from 'node:util'
import { deflateRaw, deflateRawSync, inflateRaw } from 'node:zlib'
import { BLOCK_BYTES } from '../core/blocks.ts'

const deflate = promisify(deflateRaw)
const inflate = promisify(inflateRaw)

const WORTH_BYTES = 512
const WORTH_SHARE = 0.9
const SAMPLES = 8
const SAMPLE_BYTES = 1_024

/** Returns null if it does not pay. */
export async function packBlock(bytes: Uint8Array): Promise<Uint8Array | null> {
  if (bytes.length < WORTH_BYTES || looksRandom(bytes)) return null
  const packed = await deflate(bytes, { level: 1, chunkSize: BLOCK_BYTES })
  return packed.length < bytes.length * WORTH_SHARE ? packed : null
}

/** Deflate is slowest on what is compressed already, as Parquet and many of DuckDB's blocks are. */
function looksRandom(bytes: Uint8Array): boolean {
  const step = Math.floor(bytes.length / SAMPLES)
  if (step < 4 * SAMPLE_BYTES) return false
  const samples = Array.from({ length: SAMPLES }, (_, index) =>
    bytes.subarray((index + 1) * step - SAMPLE_BYTES, (index + 1) * step),
  )
  const packed = deflateRawSync(Buffer.concat(samples), { level: 1 })
  return packed.length >= SAMPLES * SAMPLE_BYTES * (1 + WORTH_SHARE) * 0.5
}

export function unpackBlock(bytes: Uint8Array): Promise<Uint8Array> {
  return inflate(bytes, { maxOutputLength: BLOCK_BYTES, chunkSize: BLOCK_BYTES })
}
