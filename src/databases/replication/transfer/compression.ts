/** Compresses blocks for slow links. Deflate is in every supported version of Node.js. */
import { promisify } from 'node:util'
import { deflateRaw, inflateRaw } from 'node:zlib'
import { BLOCK_BYTES } from '../core/blocks.ts'

const deflate = promisify(deflateRaw)
const inflate = promisify(inflateRaw)

const WORTH_BYTES = 512
const WORTH_SHARE = 0.9

/** Returns null if it does not pay. */
export async function packBlock(bytes: Uint8Array): Promise<Uint8Array | null> {
  if (bytes.length < WORTH_BYTES) return null
  const packed = await deflate(bytes, { level: 1, chunkSize: BLOCK_BYTES })
  return packed.length < bytes.length * WORTH_SHARE ? packed : null
}

export function unpackBlock(bytes: Uint8Array): Promise<Uint8Array> {
  return inflate(bytes, { maxOutputLength: BLOCK_BYTES, chunkSize: BLOCK_BYTES })
}
