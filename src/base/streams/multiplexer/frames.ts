/**
 * The frames of a multiplexed stream. Each has a kind in one byte, then the id of its substream and
 * a count of bytes in four each (big-endian). Only `data` has a body, of that many bytes.
 */
import type { ByteWriter } from '../../byte-writer.ts'

export const FrameKind = {
  open: 1,
  data: 2,
  /** The receiver has passed on this many bytes, so that as many more may be sent. */
  credit: 3,
  /** The sender has no more data. */
  end: 4,
  reset: 5,
} as const

/** Bytes that each side of a substream may send before it needs credit. */
export const WINDOW_BYTES = 1 << 20

const HEAD_BYTES = 9

export function writeHead(writer: ByteWriter, kind: number, id: number, bytes: number): void {
  writer.byte(kind)
  writer.int32(id)
  writer.int32(bytes)
}

export interface FrameHandler {
  /** Receives the body of a data frame, or a part of it. */
  handleData(id: number, bytes: Uint8Array): void
  handleControl(kind: number, id: number, bytes: number): void
}

/** Splits a stream into frames. Data is passed on as it arrives. */
export class FrameReader {
  readonly #handler: FrameHandler
  readonly #head = Buffer.alloc(HEAD_BYTES)
  #headBytes = 0
  /** The substream of the current data frame, and its bytes that have yet to come. */
  #id = 0
  #dataBytes = 0

  constructor(handler: FrameHandler) {
    this.#handler = handler
  }

  push(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      if (this.#dataBytes > 0) {
        const data = chunk.subarray(at, at + this.#dataBytes)
        this.#dataBytes -= data.length
        at += data.length
        this.#handler.handleData(this.#id, data)
      } else {
        this.#head[this.#headBytes++] = chunk[at++] as number
        if (this.#headBytes === HEAD_BYTES) this.#readHead()
      }
    }
  }

  #readHead(): void {
    const kind = this.#head[0] as number
    const bytes = this.#head.readUInt32BE(5)
    this.#id = this.#head.readUInt32BE(1)
    this.#headBytes = 0
    if (kind === FrameKind.data) this.#dataBytes = bytes
    else this.#handler.handleControl(kind, this.#id, bytes)
  }
}
