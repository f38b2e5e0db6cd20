/**
 * Writes the framing that PostgreSQL's messages share in both directions: a type, a length that
 * counts itself, then numbers, strings and values. Collects several messages for one write.
 */

const FIRST_BYTES = 1_024
/** A buffer that has grown beyond this size is not reused. */
const REUSED_BYTES_MAX = 256 << 10

export class MessageBuffer {
  #buffer = Buffer.allocUnsafe(FIRST_BYTES)
  #length = 0

  get length(): number {
    return this.#length
  }

  /** Returns the messages written since the last call, in memory of their own. */
  take(): Buffer {
    const written = this.#buffer.subarray(0, this.#length)
    this.#length = 0
    if (this.#buffer.length <= REUSED_BYTES_MAX) return Buffer.from(written)
    this.#buffer = Buffer.allocUnsafe(FIRST_BYTES)
    return written
  }

  /** Begins a message. Returns the offset of its length, which `end` fills in. */
  protected begin(type: string): number {
    this.int8(type.charCodeAt(0))
    const start = this.#length
    this.int32(0)
    return start
  }

  protected end(start: number): this {
    this.#buffer.writeInt32BE(this.#length - start, start)
    return this
  }

  protected int8(value: number): void {
    this.#reserve(1)
    this.#buffer[this.#length++] = value
  }

  protected int16(value: number): void {
    this.#reserve(2)
    this.#length = this.#buffer.writeUInt16BE(value & 0xffff, this.#length)
  }

  protected int32(value: number): void {
    this.#reserve(4)
    this.#length = this.#buffer.writeInt32BE(value | 0, this.#length)
  }

  protected bytes(bytes: Buffer): void {
    this.#reserve(bytes.length)
    this.#length += bytes.copy(this.#buffer, this.#length)
  }

  /** Writes a string that ends in a zero byte. */
  protected text(text: string): void {
    this.#reserve(3 * text.length + 1)
    this.#length += this.#buffer.write(text, this.#length)
    this.#buffer[this.#length++] = 0
  }

  /** Writes a value after its length; the length -1 means null. */
  protected value(value: string | Buffer | null): void {
    if (value === null) {
      this.int32(-1)
      return
    }
    const start = this.#length
    this.int32(0)
    if (typeof value === 'string') {
      this.#reserve(3 * value.length)
      this.#length += this.#buffer.write(value, this.#length)
    } else this.bytes(value)
    this.#buffer.writeInt32BE(this.#length - start - 4, start)
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes
    if (needed <= this.#buffer.length) return
    const grown = Buffer.allocUnsafe(Math.max(needed, 2 * this.#buffer.length))
    this.#buffer.copy(grown, 0, 0, this.#length)
    this.#buffer = grown
  }
}
