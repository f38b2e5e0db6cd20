/**
 * Reads protobuf messages from one buffer. One reader serves all messages; the generated decoders
 * create a reader, an options object and a view for each message and string.
 *
 * It does not throw on cut or overstated lengths. Instead it sets `isBroken` and reports no more
 * fields, so the caller checks `isBroken` once, at the end.
 */
import { Buffer } from 'node:buffer'
import { RepeatedTexts } from './repeated-texts.ts'

const texts = new RepeatedTexts()
const nothing = Buffer.alloc(0)
const varintBytesMax = 10
const shortVarintBytesMax = 5

export class ProtobufReader {
  #buffer = nothing
  #at = 0
  /** End of the innermost message that was entered. */
  #end = 0
  #isBroken = false

  begin(bytes: Uint8Array): void {
    this.#buffer = Buffer.isBuffer(bytes)
      ? (bytes as Buffer<ArrayBuffer>)
      : Buffer.from(bytes.buffer as ArrayBuffer, bytes.byteOffset, bytes.length)
    this.#at = 0
    this.#end = bytes.length
    this.#isBroken = false
  }

  /** Releases the buffer. */
  finish(): void {
    this.#buffer = nothing
  }

  get isBroken(): boolean {
    return this.#isBroken
  }

  /** Whether the current message has another field. */
  get hasMore(): boolean {
    return this.#at < this.#end
  }

  /** Enters a nested message. Pass the result to `leave`. */
  enter(): number {
    const outerEnd = this.#end
    const length = this.uint32()
    if (length > outerEnd - this.#at) this.refuse()
    else this.#end = this.#at + length
    return outerEnd
  }

  /** Whether the current message ends with its parent. */
  isLast(outerEnd: number): boolean {
    return this.#isBroken || this.#end === outerEnd
  }

  leave(outerEnd: number): void {
    if (!this.#isBroken) this.#end = outerEnd
  }

  /**
   * Reads up to five bytes, or the ten that some writers use for negative numbers. Drops bits above
   * 32.
   */
  uint32(): number {
    const buffer = this.#buffer
    const end = this.#end
    let at = this.#at
    let value = 0
    for (let shift = 0; shift < 7 * shortVarintBytesMax && at < end; shift += 7) {
      const byte = buffer[at++] as number
      value |= (byte & 127) << shift
      if (byte < 128) {
        this.#at = at
        return value >>> 0
      }
    }
    if (this.#isSignExtension(at)) return value >>> 0
    this.refuse()
    return 0
  }

  /** Reads the second half of a varint of ten bytes. */
  #isSignExtension(from: number): boolean {
    this.#at = from + varintBytesMax - shortVarintBytesMax
    if (this.#at > this.#end) return false
    for (let at = from; at < this.#at; at++) {
      if ((this.#buffer[at] as number) < 128 !== (at === this.#at - 1)) return false
    }
    return true
  }

  bool(): boolean {
    return this.uint32() !== 0
  }

  double(): number {
    if (!this.#take(8)) return 0
    return this.#buffer.readDoubleLE(this.#at - 8)
  }

  /** Returns a view of the buffer. */
  bytes(): Uint8Array<ArrayBuffer> {
    const length = this.uint32()
    return this.#take(length) ? this.#buffer.subarray(this.#at - length, this.#at) : nothing
  }

  /** Replaces invalid UTF-8 with U+FFFD. */
  string(): string {
    const length = this.uint32()
    return this.#take(length) ? texts.read(this.#buffer, this.#at - length, this.#at) : ''
  }

  /** Skips an unknown field. */
  skip(tag: number): void {
    switch (tag & 7) {
      case 0:
        for (let skipped = 0; skipped < varintBytesMax; skipped++) {
          if (!this.#take(1) || (this.#buffer[this.#at - 1] as number) < 128) return
        }
        this.refuse()
        return
      case 1:
        this.#take(8)
        return
      case 2:
        this.#take(this.uint32())
        return
      case 5:
        this.#take(4)
        return
      case 3:
        this.#skipGroup()
        return
      // An unexpected end of a group, or an unknown wire type.
      default:
        this.refuse()
    }
  }

  /**
   * Skips a group without recursion, because a frame could nest groups deeper than the call stack.
   * Like the generated decoders, it accepts any end tag.
   */
  #skipGroup(): void {
    for (let depth = 1; depth > 0 && !this.#isBroken;) {
      const tag = this.uint32()
      const type = tag & 7
      if (type === 3) depth++
      else if (type === 4) depth--
      else this.skip(tag)
    }
  }

  /** Marks the reader as broken. Callers also use it when they find an invalid value. */
  refuse(): void {
    this.#isBroken = true
    this.#at = 0
    this.#end = 0
  }

  #take(length: number): boolean {
    if (length > this.#end - this.#at) {
      this.refuse()
      return false
    }
    this.#at += length
    return true
  }
}
