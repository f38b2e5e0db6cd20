/** Finds clients that no longer read what a server has sent them. */

/** A client may read nothing for this long; results on the local socket have the same limit. */
export const STALL_MS = 30_000
/** The timeout grows by STALL_MS per this many buffered bytes, so reading 8.5 kB/s is enough. */
const STALL_BYTES = 256 << 10

/** The part of a socket, TLS or not, that shows how much its client has read. */
export interface ReadSocket {
  /** All bytes written so far, those still buffered included. */
  readonly bytesWritten: number
  readonly writableLength: number
}

export class ReadProgress {
  #readBytes = 0
  /** Last time that the client read something, or that nothing was buffered. */
  #progressMs: number

  constructor(nowMs: number) {
    this.#progressMs = nowMs
  }

  silentMs(nowMs: number): number {
    return nowMs - this.#progressMs
  }

  /** Returns whether the client has stopped reading. Must be called every few seconds. */
  check({ bytesWritten, writableLength }: ReadSocket, nowMs: number): boolean {
    const readBytes = bytesWritten - writableLength
    if (writableLength === 0 || readBytes !== this.#readBytes) {
      this.#readBytes = readBytes
      this.#progressMs = nowMs
      return false
    }
    // A large write shows progress only when the client has read all of it.
    return this.silentMs(nowMs) >= STALL_MS * Math.ceil(writableLength / STALL_BYTES)
  }
}
