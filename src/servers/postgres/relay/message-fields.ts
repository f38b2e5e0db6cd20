/** Reads fields of messages. */
import { MESSAGE_HEAD_BYTES } from '../wire/client-messages.ts'

export function textAt(bytes: Buffer, start: number): string {
  return bytes.toString('utf8', start, bytes.indexOf(0, start))
}

/** Reads the only value of a row. */
export function valueAt(chunk: Buffer, at: number): string {
  const start = at + MESSAGE_HEAD_BYTES + 6
  return chunk.toString('latin1', start, start + chunk.readInt32BE(start - 4))
}
