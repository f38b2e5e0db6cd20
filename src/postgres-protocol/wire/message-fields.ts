/** Reads fields of messages in place, without checking their bounds. */
import { MESSAGE_HEAD_BYTES, messageEnd } from './message-splitter.ts'
import { BackendMessage } from './message-types.ts'

const READY_BYTES = 6

/** Whether the last bytes are a ReadyForQuery, which ends the server's response. */
export function endsWithReady(chunk: Buffer): boolean {
  const at = chunk.length - READY_BYTES
  return at >= 0 && chunk[at] === BackendMessage.ready && messageEnd(chunk, at) === chunk.length
}

/** Reads a string that ends in a zero byte. */
export function textAt(bytes: Buffer, start: number): string {
  return bytes[start] === 0 ? '' : bytes.toString('utf8', start, bytes.indexOf(0, start))
}

/** Reads the name of a prepared statement, with a character for each byte of any encoding. */
export function statementAt(bytes: Buffer, start: number): string {
  return bytes[start] === 0 ? '' : bytes.toString('latin1', start, bytes.indexOf(0, start))
}

/** Returns the offset after a name, which is mostly empty. */
export function afterName(bytes: Buffer, start: number): number {
  return (bytes[start] === 0 ? start : bytes.indexOf(0, start)) + 1
}

/** Does what `statementAt` does, but decodes nothing if the name is the `likely` one. */
export function likelyStatementAt(bytes: Buffer, start: number, likely: string): string {
  for (let at = 0; at < likely.length; at++)
    if (likely.charCodeAt(at) !== bytes[start + at]) return statementAt(bytes, start)
  return bytes[start + likely.length] === 0 ? likely : statementAt(bytes, start)
}

/** Returns a parameter of a Bind message; null if it is null or missing. */
export function parameterAt(
  bind: Buffer,
  index: number,
): { readonly bytes: Buffer; readonly isBinary: boolean } | null {
  const formatsAt = afterName(bind, afterName(bind, MESSAGE_HEAD_BYTES))
  if (formatsAt + 2 > bind.length) return null
  const formats = bind.readUInt16BE(formatsAt)
  const isBinary = formats > 0 && bind[formatsAt + 3 + 2 * Math.min(index, formats - 1)] === 1
  for (let [at, left] = [formatsAt + 4 + 2 * formats, index]; at + 4 <= bind.length; left--) {
    const length = bind.readInt32BE(at)
    at += 4 + Math.max(0, length)
    if (left === 0) return length < 0 ? null : { bytes: bind.subarray(at - length, at), isBinary }
  }
  return null
}

/** Reads the only value of a row. */
export function valueAt(chunk: Buffer, at: number): string {
  const start = at + MESSAGE_HEAD_BYTES + 6
  return chunk.toString('latin1', start, start + chunk.readInt32BE(start - 4))
}

/** Reads the values of a row. They share its memory. */
export function valuesAt(chunk: Buffer, at: number): Array<Buffer | null> {
  let end = at + MESSAGE_HEAD_BYTES + 2
  return Array.from({ length: chunk.readUInt16BE(end - 2) }, () => {
    const length = chunk.readInt32BE(end)
    end += 4 + Math.max(0, length)
    return length < 0 ? null : chunk.subarray(end - length, end)
  })
}

/** Reads the fields of an ErrorResponse or NoticeResponse, by their letter. */
export function reportFieldsAt(bytes: Buffer, bodyStart: number): Record<string, string> {
  const fields: Record<string, string> = {}
  for (let at = bodyStart; bytes[at] !== 0;) {
    const end = bytes.indexOf(0, at)
    if (end < 0) break
    fields[String.fromCharCode(bytes[at] as number)] = bytes.toString('utf8', at + 1, end)
    at = end + 1
  }
  return fields
}
