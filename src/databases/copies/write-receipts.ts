/**
 * A PostgreSQL client's write brings no position. Its session gets a receipt instead, which is
 * filled a moment later, so that the session can be told if a failover loses that write. All writes
 * of that moment share one.
 */
import { background } from '../../base/background.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'

/** By then the node has asked for the position anyway (read-positions.ts). */
const FILL_AFTER_MS = 20
/** A busy primary gets few further questions. */
const FILL_EVERY_MS = 100

export interface Receipt {
  /**
   * `SYSTEM/TIMELINE` of the primary that took the writes. Null while it may still become known.
   */
  history: string | null
  /** Covers the writes. Null until it is known, and for good if that primary has not told it. */
  position: string | null
}

export interface WriteReceiptsDeps {
  readonly history: () => string
  /** Returns a position that covers all writes so far, or null. Never rejects. */
  readonly ask: () => Promise<string | null>
  readonly clock: Clock
}

export class WriteReceipts {
  readonly #deps: WriteReceiptsDeps
  #next: Receipt | null = null
  #timer: Timer | null = null
  #askedMs = -Infinity

  constructor(deps: WriteReceiptsDeps) {
    this.#deps = deps
  }

  /** Returns the receipt for a write that has just been reported to the database's owner. */
  issue(): Receipt {
    if (this.#next !== null) return this.#next
    const { history, clock } = this.#deps
    const receipt: Receipt = (this.#next = { history: history() || null, position: null })
    const delayMs = Math.max(FILL_AFTER_MS, this.#askedMs + FILL_EVERY_MS - clock.nowMs())
    this.#timer = clock.setTimer(delayMs, () => background(this.#fill(receipt)))
    return receipt
  }

  /** Later writes may go to another primary. */
  handleEpoch(): void {
    this.#next = null
  }

  stop(): void {
    this.#timer?.cancel()
  }

  async #fill(receipt: Receipt): Promise<void> {
    if (this.#next === receipt) this.#next = null
    this.#askedMs = this.#deps.clock.nowMs()
    const position = await this.#deps.ask()
    const history = position?.split('/', 2).join('/') ?? ''
    if ((receipt.history ??= history) === history) receipt.position = position
  }
}
