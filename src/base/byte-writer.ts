/** Appends values to a growing buffer, without creating a string for each. */

const ZERO = 0x30
const MINUS = 0x2d
const BILLION = 1_000_000_000

export class ByteWriter {
  bytes: Buffer<ArrayBuffer>
  at = 0
  readonly #firstBytes: number
  readonly #reusedBytesMax: number

  /** `take` does not reuse a buffer that has grown beyond `reusedBytesMax`. */
  constructor(firstBytes: number, reusedBytesMax = Infinity) {
    this.bytes = Buffer.allocUnsafe(firstBytes)
    this.#firstBytes = firstBytes
    this.#reusedBytesMax = reusedBytesMax
  }

  /** Makes room for this many more bytes. Must be called before writing to `bytes` directly. */
  room(bytes: number): void {
    const needed = this.at + bytes
    if (needed <= this.bytes.length) return
    const grown = Buffer.allocUnsafe(Math.max(needed, 2 * this.bytes.length))
    this.bytes.copy(grown, 0, 0, this.at)
    this.bytes = grown
  }

  int16(value: number): void {
    this.room(2)
    this.bytes[this.at++] = value >> 8
    this.bytes[this.at++] = value
  }

  int32(value: number): void {
    this.room(4)
    this.putInt32(value, this.at)
    this.at += 4
  }

  /** Overwrites the four bytes at `at`. */
  putInt32(value: number, at: number): void {
    const { bytes } = this
    bytes[at] = value >> 24
    bytes[at + 1] = value >> 16
    bytes[at + 2] = value >> 8
    bytes[at + 3] = value
  }

  /** `value` is a safe integer, or a bigint of 64 bits. */
  int64(value: number | bigint): void {
    if (typeof value === 'bigint') {
      this.room(8)
      this.at = this.bytes.writeBigInt64BE(value, this.at)
      return
    }
    const high = Math.floor(value / 2 ** 32)
    this.int32(high)
    this.int32(value - high * 2 ** 32)
  }

  byte(value: number): void {
    this.room(1)
    this.bytes[this.at++] = value
  }

  /** Writes a value below 2^32 as LEB128. */
  varint(value: number): void {
    this.room(5)
    let rest = value
    while (rest > 127) {
      this.bytes[this.at++] = (rest & 127) | 128
      rest >>>= 7
    }
    this.bytes[this.at++] = rest
  }

  /** Writes UTF-8 after its length, which is a varint. */
  sizedText(text: string): void {
    const length = Buffer.byteLength(text)
    this.varint(length)
    this.room(length)
    this.at += this.bytes.write(text, this.at)
  }

  text(text: string): void {
    this.room(3 * text.length)
    this.at += this.bytes.write(text, this.at)
  }

  append(source: Uint8Array): void {
    this.room(source.length)
    this.bytes.set(source, this.at)
    this.at += source.length
  }

  copy(source: Uint8Array, start: number, end: number): void {
    const length = end - start
    this.room(length)
    const { bytes } = this
    let { at } = this
    // A loop is faster than `set` for short texts.
    if (length > 48) bytes.set(source.subarray(start, end), at)
    else for (let from = start; from < end; from++) bytes[at++] = source[from] as number
    this.at += length
  }

  /** Writes a safe integer in decimal digits. */
  integer(value: number): void {
    this.room(17)
    let rest = value
    if (rest < 0) {
      this.bytes[this.at++] = MINUS
      rest = -rest
    }
    if (rest < BILLION) {
      this.digits(rest, rest < 10 ? 1 : rest < 100 ? 2 : rest < 1_000 ? 3 : digitCount(rest))
      return
    }
    const billions = Math.floor(rest / BILLION)
    this.digits(billions, digitCount(billions))
    this.digits(rest - billions * BILLION, 9)
  }

  /** Writes a value below 2^31 with leading zeros. The caller must have reserved the room. */
  digits(value: number, count: number): void {
    const { bytes } = this
    let rest = value | 0
    for (let at = this.at + count - 1; at >= this.at; at--) {
      const tens = (rest / 10) | 0
      bytes[at] = ZERO + rest - 10 * tens
      rest = tens
    }
    this.at += count
  }

  /** Returns the written bytes as a plain Uint8Array. The writer must not be used afterwards. */
  finish(): Uint8Array<ArrayBuffer> {
    const { buffer, byteOffset, length } = this.bytes
    const written = new Uint8Array(buffer, byteOffset, this.at)
    // A small Buffer is part of Node's shared pool, which a view would keep in memory.
    return length < buffer.byteLength ? written.slice() : written
  }

  /** Returns the bytes written since the last call, in memory of their own. */
  take(): Buffer {
    const written = this.bytes.subarray(0, this.at)
    this.at = 0
    if (this.bytes.length <= this.#reusedBytesMax) return Buffer.from(written)
    this.bytes = Buffer.allocUnsafe(this.#firstBytes)
    return written
  }
}

function digitCount(value: number): number {
  let count = 1
  for (let limit = 10; value >= limit; limit *= 10) count++
  return count
}
