/** Finds the messages in what a server sends, which may end anywhere. */
import { MESSAGE_HEAD_BYTES } from '../wire/client-messages.ts'
import { BackendMessage } from './message-types.ts'

/** Messages that the relay has to see as a whole. All others pass in pieces as they come. */
const NEEDED: ReadonlySet<number> = new Set([
  BackendMessage.parseComplete,
  BackendMessage.closeComplete,
  BackendMessage.commandComplete,
  BackendMessage.error,
  BackendMessage.copyIn,
  BackendMessage.emptyQuery,
  BackendMessage.portalSuspended,
  BackendMessage.notice,
  BackendMessage.parameterStatus,
  BackendMessage.ready,
])

/** Larger ones pass as well: users can make errors and notices of any size. */
const NEEDED_BYTES_MAX = 64 << 10

export class ServerBytes {
  /** Bytes of a passing message that have yet to come. */
  #passingBytes = 0
  /** Bytes at the start of the last chunk that belong to a message that passes. */
  passed = 0
  /** An unfinished message, and the bytes that it needs at least. */
  #parts: Buffer[] = []
  #partBytes = 0
  #neededBytes = 0

  reset(): void {
    this.#passingBytes = 0
    this.#parts = []
    this.#partBytes = 0
  }

  /** Returns the bytes that can be read now. */
  push(received: Buffer): Buffer {
    if (this.#partBytes === 0) {
      this.passed = Math.min(this.#passingBytes, received.length)
      this.#passingBytes -= this.passed
      return received
    }
    this.passed = 0
    this.#parts.push(received)
    this.#partBytes += received.length
    if (this.#partBytes < this.#neededBytes) {
      // The memory of `received` is the caller's.
      this.#parts[this.#parts.length - 1] = Buffer.from(received)
      return NO_BYTES
    }
    const chunk = Buffer.concat(this.#parts, this.#partBytes)
    this.#parts = []
    this.#partBytes = 0
    return chunk
  }

  /** Returns the end of the message at `at`. @throws Error on what is no message */
  endOf(chunk: Buffer, at: number): number {
    const bytes =
      ((chunk[at + 1] as number) << 24) |
      ((chunk[at + 2] as number) << 16) |
      ((chunk[at + 3] as number) << 8) |
      (chunk[at + 4] as number)
    if (bytes < 4) throw new Error('the server sent a message without an end')
    return at + 1 + bytes
  }

  /** Whether an unfinished message passes. Those that are hidden are read as a whole. */
  mayPassPart(type: number, bytes: number, isHidden: boolean): boolean {
    return !isHidden && (bytes > NEEDED_BYTES_MAX || !NEEDED.has(type))
  }

  /** `at`: end of the messages that were read, which may lie behind the chunk. */
  keep(chunk: Buffer, at: number): void {
    const rest = chunk.length - at
    if (rest === 0) return
    if (rest < 0) {
      this.#passingBytes = -rest
      return
    }
    this.#parts = [Buffer.from(chunk.subarray(at))]
    this.#partBytes = rest
    this.#neededBytes = rest < MESSAGE_HEAD_BYTES ? MESSAGE_HEAD_BYTES : this.endOf(chunk, at) - at
  }
}

const NO_BYTES = Buffer.alloc(0)
