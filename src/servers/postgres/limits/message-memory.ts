/**
 * Bounds the memory of incomplete messages. A client announces the length of a message first, and
 * may then send it as slowly as it likes. When all clients together hold too much, the client that
 * holds the most is disconnected.
 */

const MESSAGE_MEMORY_BYTES = 256 << 20
/** Smaller amounts are not worth counting. */
const COUNTED_BYTES = 64 << 10

export interface MessageHolder {
  dropMessages(): void
}

export class MessageMemory {
  readonly #bytesMax: number
  readonly #holders = new Map<MessageHolder, number>()
  #bytes = 0

  constructor(bytesMax = MESSAGE_MEMORY_BYTES) {
    this.#bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Records how many bytes of an incomplete message the holder now has. */
  hold(holder: MessageHolder, bytes: number): void {
    const counted = bytes < COUNTED_BYTES ? 0 : bytes
    const before = this.#bytes === 0 ? 0 : (this.#holders.get(holder) ?? 0)
    if (before === counted) return
    this.#bytes += counted - before
    if (counted === 0) this.#holders.delete(holder)
    else this.#holders.set(holder, counted)
    if (this.#bytes > this.#bytesMax) this.#dropLargest()
  }

  #dropLargest(): void {
    const [[largest] = []] = [...this.#holders].sort(([, one], [, other]) => other - one)
    if (largest === undefined) return
    this.hold(largest, 0)
    largest.dropMessages()
  }
}
