/** Writes rows in the binary form of COPY, whose tuples look like those of DataRow messages. */
import type { EncodedRows, RowEncoder } from '../row-encoder.ts'

const COPY_DATA = 0x64
const HEAD_BYTES = 5
/** Signature, no flags, no extension. */
const HEADER = Buffer.from('PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0', 'latin1')
const TRAILER = Buffer.of(0xff, 0xff)

export class TupleWriter {
  readonly #encoder: RowEncoder
  #hasBegun = false

  constructor(encoder: RowEncoder) {
    this.#encoder = encoder
  }

  /** Sent in the message of the first row, where clients expect it. */
  header(): null {
    return null
  }

  encode(batch: Uint8Array): EncodedRows {
    const { messages, rows } = this.#encoder.encode(batch)
    if (rows === 0) return { messages, rows }
    for (let at = 0; at < messages.length; at += 1 + messages.readInt32BE(at + 1))
      messages[at] = COPY_DATA
    if (this.#hasBegun) return { messages, rows }
    const firstBytes = 1 + messages.readInt32BE(1)
    const first = this.#message(messages.subarray(HEAD_BYTES, firstBytes))
    return { messages: Buffer.concat([first, messages.subarray(firstBytes)]), rows }
  }

  trailer(): Buffer {
    return this.#message(TRAILER)
  }

  #message(body: Buffer): Buffer {
    const bodies = this.#hasBegun ? [body] : [HEADER, body]
    this.#hasBegun = true
    const head = Buffer.of(COPY_DATA, 0, 0, 0, 0)
    const message = Buffer.concat([head, ...bodies])
    message.writeInt32BE(message.length - 1, 1)
    return message
  }
}
