/**
 * Writes protobuf into a reused buffer. The generated codecs first build a list of operations for
 * each message, which costs more than encrypting a small query; they still write rare messages.
 * Callers leave out fields with their default value, as proto3 requires.
 */
import { Buffer } from 'node:buffer'

const poolBytes = 64 << 10
/** Largest message that is returned as a view of the pool. Larger ones are copied. */
const pooledBytesMax = 4 << 10
const retainedBytesMax = 256 << 10
const varintBytesMax = 5
/** Maximum bytes for tag and length of a field with a number below 16. */
const headBytesMax = 1 + varintBytesMax

export class ProtobufWriter {
  /** Holds finished messages one after the other, so that small ones need no copy. */
  #buffer = Buffer.allocUnsafeSlow(poolBytes)
  /** Start of the current message. */
  #start = 0
  #at = 0

  /**
   * Starts a message that becomes a field of an outer one; then call `finishAs` with the number of
   * that field. Discards the rest of a message that failed halfway.
   */
  start(): void {
    this.reset()
    this.#reserve(headBytesMax)
    this.#at += headBytesMax
  }

  /** Returns the message with the tag and length of its field in front. */
  finishAs(field: number): Uint8Array {
    const end = this.#at
    const length = end - this.#start - headBytesMax
    this.#at = end - length - varintBytes(length) - 1
    this.#start = this.#at
    this.#varint((field << 3) | 2)
    this.#varint(length)
    this.#at = end
    return this.finish()
  }

  /** Returns the message, which must not be modified, and starts anew. */
  finish(): Uint8Array {
    const bytes = this.#buffer.subarray(this.#start, this.#at)
    if (bytes.length <= pooledBytesMax) {
      this.#start = this.#at
      return bytes
    }
    this.reset()
    return Buffer.from(bytes)
  }

  reset(): void {
    this.#at = this.#start
    if (this.#buffer.length <= retainedBytesMax) return
    // A large statement must not keep its memory.
    this.#buffer = Buffer.allocUnsafeSlow(poolBytes)
    this.#start = this.#at = 0
  }

  /** A field of wire type 0. */
  uint32(field: number, value: number): void {
    this.#reserve(10)
    this.#varint(field << 3)
    this.#varint(value >>> 0)
  }

  /** A field of wire type 1. */
  double(field: number, value: number): void {
    this.#reserve(13)
    this.#varint((field << 3) | 1)
    this.#at = this.#buffer.writeDoubleLE(value, this.#at)
  }

  bytes(field: number, value: Uint8Array): void {
    this.#reserve(10 + value.length)
    this.#varint((field << 3) | 2)
    this.#varint(value.length)
    this.#buffer.set(value, this.#at)
    this.#at += value.length
  }

  /** Writes tag and length of a field whose content the caller sends separately. */
  announce(field: number, contentBytes: number): void {
    this.#reserve(10)
    this.#varint((field << 3) | 2)
    this.#varint(contentBytes)
  }

  string(field: number, value: string): void {
    // A UTF-16 unit takes at most three bytes of UTF-8.
    this.#reserve(10 + 3 * value.length)
    this.#varint((field << 3) | 2)
    // The number of characters is the exact number of bytes for ASCII.
    this.#at += varintBytes(value.length)
    this.#endContent(this.#at, this.#buffer.write(value, this.#at), varintBytes(value.length))
  }

  /** Starts a nested message. Pass the result to `end`. */
  begin(field: number): number {
    this.#reserve(6)
    this.#varint((field << 3) | 2)
    return ++this.#at - this.#start
  }

  end(begunAt: number): void {
    this.#reserve(varintBytesMax)
    const contentAt = this.#start + begunAt
    this.#endContent(contentAt, this.#at - contentAt, 1)
  }

  /**
   * Writes the length in front of its content. Moves the content if too few bytes were left free.
   */
  #endContent(contentAt: number, length: number, freeBytes: number): void {
    const lengthBytes = varintBytes(length)
    const movedBy = lengthBytes - freeBytes
    if (movedBy > 0) this.#buffer.copyWithin(contentAt + movedBy, contentAt, contentAt + length)
    this.#at = contentAt - freeBytes
    this.#varint(length)
    this.#at += length
  }

  #varint(value: number): void {
    while (value > 127) {
      this.#buffer[this.#at++] = (value & 127) | 128
      value >>>= 7
    }
    this.#buffer[this.#at++] = value
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#buffer.length) return
    const written = this.#at - this.#start
    const grown = Buffer.allocUnsafeSlow(Math.max(poolBytes, 2 * written, written + bytes))
    this.#buffer.copy(grown, 0, this.#start, this.#at)
    this.#start = 0
    this.#at = written
    this.#buffer = grown
  }
}

function varintBytes(value: number): number {
  return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x20_0000 ? 3 : value < 0x1000_0000 ? 4 : 5
}
