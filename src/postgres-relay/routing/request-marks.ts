/** Finds cheaply the messages that may hold a hint, a `reedbase.…` setting or a signal. */
import { MESH_SPELLING } from '../../postgres-protocol/settings/mesh-names.ts'
import { MESH_PREFIX } from '../../postgres-protocol/settings/mesh-settings.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../postgres-protocol/wire/message-splitter.ts'
import { FrontendMessage } from '../../postgres-protocol/wire/message-types.ts'

export const MARKS = new RegExp(
  String.raw`/\*\+|${MESH_SPELLING.source}|pg_(?:cancel|terminate)_backend`,
  'i',
)
/** Texts that matter once a setting or a hint is in force. */
export const MAY_MATTER = new RegExp(
  String.raw`/\*\+|${MESH_SPELLING.source}|_backend\b|\b(?:reset|discard|commit|end|rollback|abort)\b`,
  'i',
)
/** Longer data is searched as bytes, which needs no copy. */
const DECODED_BYTES_MAX = 16 << 10

export function hasMarks(messages: Buffer): boolean {
  if (messages.length <= DECODED_BYTES_MAX) return MARKS.test(messages.toString('latin1'))
  if (messages.includes('/*+') || messages.includes(MESH_PREFIX)) return true
  // Other spellings can be in any statement, and in the parameters of a call, which are short.
  for (let at = 0; at + MESSAGE_HEAD_BYTES <= messages.length; at = messageEnd(messages, at)) {
    const [type, end] = [messages[at], messageEnd(messages, at)]
    const isText = type === FrontendMessage.query || type === FrontendMessage.parse
    const mayName = isText || (type === FrontendMessage.bind && end - at <= DECODED_BYTES_MAX)
    if (mayName && MESH_SPELLING.test(messages.toString('latin1', at, end))) return true
  }
  return false
}
