// The frames of queries with the code that protons generates.
import { decodeLimits } from '../../../dist/query-protocol/wire/decoders.js'
import { Frame } from '../../../dist/query-protocol/wire/generated/query.js'
import { framesOf } from './frames.mjs'

export const decodeFrame = (bytes) => Frame.decode(bytes, decodeLimits)
export const { encodeRequest, encodeResponse, encodeBatch } = framesOf((frame) =>
  Frame.encode(frame),
)
