// The frames of queries with protobufjs, which compiles its codecs at the start.
import protobuf from 'protobufjs'
import { framesOf } from './frames.mjs'

/** `buildVariant` puts query.proto here, because a node runs from a copy without the sources. */
const PROTO_TEXT = ''
const root = protobuf.parse(PROTO_TEXT).root.resolveAll()
// The node expects undefined for an absent optional field, where protobufjs gives null.
for (const type of root.nestedArray)
  for (const { name, options } of type.fieldsArray)
    if (options?.proto3_optional) type.ctor.prototype[name] = undefined
const Frame = root.lookupType('Frame')

export const decodeFrame = (bytes) => Frame.decode(bytes)
export const { encodeRequest, encodeResponse, encodeBatch } = framesOf((frame) =>
  Frame.encode(frame).finish(),
)
