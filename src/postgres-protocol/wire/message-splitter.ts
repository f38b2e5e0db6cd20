/**
 * Finds the messages of PostgreSQL's protocol in a byte stream, for both directions. A message has
 * a type in one byte, a big-endian length in four bytes that counts itself, and a body.
 *
 * The caller walks the messages by their offsets, so that it can pass many on in one piece:
 *
 *     const bytes = splitter.join(chunk)
 *     let at = splitter.passedBytes
 *     let end = splitter.endOf(bytes, at)
 *     for (; end <= bytes.length; at = end, end = splitter.endOf(bytes, at)) handle(bytes, at, end)
 *     splitter.hold(bytes, at, end)
 */

/** Type and length. */
export const MESSAGE_HEAD_BYTES = 5

/** The length of a message without a body. */
const LENGTH_MIN = 4
/** Held parts are merged until they have this size. */
const MERGED_BYTES_MAX = 32 << 10
const NO_BYTES = Buffer.alloc(0)

/** Returns the offset behind the message at `at`. Does not check its length. */
export function messageEnd(bytes: Buffer, at: number): number {
  // Faster than `readInt32BE`, which checks its argument for every row.
  const length =
    ((bytes[at + 1] as number) << 24) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 8) |
    (bytes[at + 4] as number)
  return at + 1 + length
}

export interface SplitterOptions {
  /** Creates the error for a length out of bounds. Default: an error that blames the server. */
  readonly lengthError?: (length: number) => Error
  /** True if the caller overwrites its chunks, so that held bytes have to be copied. */
  readonly isMemoryReused?: boolean
}

export class MessageSplitter {
  /** Largest length that a message may announce. The default allows any. */
  lengthMax = 2 ** 31 - 1
  readonly #lengthError: (length: number) => Error
  readonly #isMemoryReused: boolean
  /** The start of an incomplete message. */
  #parts: Buffer[] = []
  #heldBytes = 0
  /** Size that the parts must reach before they are worth joining. */
  #neededBytes = 0
  /** Bytes of a streamed message that have yet to arrive. */
  #streamingBytes = 0
  #passedBytes = 0

  constructor({ lengthError = serverLengthError, isMemoryReused = false }: SplitterOptions = {}) {
    this.#lengthError = lengthError
    this.#isMemoryReused = isMemoryReused
  }

  /** Bytes that wait for the rest of their message. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  /** Whether a streamed message is incomplete. */
  get isStreaming(): boolean {
    return this.#streamingBytes > 0
  }

  /** Bytes of a streamed message that have yet to arrive. */
  get missingBytes(): number {
    return this.#streamingBytes
  }

  get isBetweenMessages(): boolean {
    return this.#heldBytes + this.#streamingBytes === 0
  }

  /** Bytes at the start of the latest `join` that continue a streamed message. */
  get passedBytes(): number {
    return this.#passedBytes
  }

  /**
   * Returns the bytes to read next: the chunk itself if nothing is held, else the held bytes and
   * the chunk. Returns no bytes while the held message is still incomplete.
   */
  join(chunk: Buffer): Buffer {
    this.#passedBytes = Math.min(this.#streamingBytes, chunk.length)
    this.#streamingBytes -= this.#passedBytes
    if (this.#heldBytes === 0) return chunk
    this.#heldBytes += chunk.length
    if (this.#heldBytes < this.#neededBytes) {
      this.#addPart(chunk)
      return NO_BYTES
    }
    this.#parts.push(chunk)
    const bytes = Buffer.concat(this.#parts, this.#heldBytes)
    this.reset()
    return bytes
  }

  /**
   * Returns the offset behind the message at `at`, or behind its head while that is incomplete. The
   * message is complete if the offset is at most `bytes.length`.
   * @throws the error of `lengthError`; the rest of the stream is then unreadable
   */
  endOf(bytes: Buffer, at: number): number {
    if (bytes.length - at < MESSAGE_HEAD_BYTES) return at + MESSAGE_HEAD_BYTES
    const end = messageEnd(bytes, at)
    const length = end - at - 1
    if (length < LENGTH_MIN || length > this.lengthMax) throw this.#lengthError(length)
    return end
  }

  /** Holds the bytes from `at` on. `join` returns them again once they reach `end`. */
  hold(bytes: Buffer, at: number, end: number): void {
    if (at === bytes.length) return
    this.#heldBytes = bytes.length - at
    this.#neededBytes = end - at
    this.#addPart(bytes.subarray(at))
  }

  /**
   * Streams an incomplete message instead of holding it: the caller passes its start on, and
   * `passedBytes` marks its rest in the next chunks. Its head must be complete.
   */
  stream(bytes: Buffer, end: number): void {
    this.#streamingBytes = end - bytes.length
  }

  /** Forgets an incomplete message, before the first chunk of another stream. */
  reset(): void {
    this.#parts = []
    this.#heldBytes = 0
    this.#streamingBytes = 0
  }

  /** Merges small parts, so that a message sent byte by byte takes little more than its size. */
  #addPart(bytes: Buffer): void {
    let part = this.#isMemoryReused ? Buffer.from(bytes) : bytes
    for (
      let before = this.#parts.at(-1);
      before !== undefined && before.length <= part.length && part.length < MERGED_BYTES_MAX;
      before = this.#parts.at(-1)
    ) {
      this.#parts.pop()
      part = Buffer.concat([before, part])
    }
    this.#parts.push(part)
  }
}

function serverLengthError(): Error {
  return new Error('the server sent a message without an end')
}
