/**
 * Counts batches. A batch is the messages up to one that the server answers with ReadyForQuery. The
 * relay inserts its own batches between the client's, and hides their responses.
 */
import type { ReportFields } from '../wire/server-messages.ts'

export interface LostBatches {
  /** Complete batches for which the client has not received ReadyForQuery. */
  readonly ended: number
  /** Whether the client has begun another batch. */
  readonly isOpen: boolean
}

export interface OwnBatch {
  readonly batch: number
  /** Whether the client's messages must wait until this batch ends. */
  readonly isAwaited: boolean
  /** The last value that the batch returned. */
  value: string | null
  error: ReportFields | null
  readonly finish: (batch: OwnBatch) => void
}

export class Batches {
  #sent = 0
  #ended = 0
  /** The latest batch that is a simple query. */
  #query = -1
  #own: OwnBatch[] = []
  /** The relay's own batch that the server is answering; null while it answers the client. */
  hidden: OwnBatch | null = null
  /** Whether the client has begun a batch and not ended it. */
  isOpen = false
  /** Whether the server is receiving COPY data, during which it ignores Sync. */
  isCopying = false

  /** Number of the batch that the next message belongs to. */
  get current(): number {
    return this.#sent
  }

  /** Number of batches that the server has answered. */
  get ended(): number {
    return this.#ended
  }

  /** Whether the server has answered everything and waits for the client. */
  get isQuiet(): boolean {
    return this.#sent === this.#ended && !this.isOpen
  }

  /** Whether the client's messages have to wait. */
  get isAwaited(): boolean {
    return this.#own.length > 0 && this.#own.some(({ isAwaited }) => isAwaited)
  }

  end(): void {
    this.isOpen = false
    this.#sent++
  }

  endQuery(): void {
    this.#query = this.#sent++
  }

  /** Inserts a whole batch of the relay's own before the client's current one. */
  addOwn(isAwaited: boolean, finish: OwnBatch['finish']): void {
    this.#own.push({ batch: this.#sent++, isAwaited, value: null, error: null, finish })
    this.#findHidden()
  }

  #findHidden(): void {
    const [next] = this.#own
    this.hidden = next?.batch === this.#ended ? next : null
  }

  handleCopyIn(): void {
    this.isCopying = true
    if (this.#query === this.#ended) return
    // The server ignores the Sync that the client has already sent.
    this.#sent = this.#ended
    this.isOpen = true
  }

  /** Returns the number of the batch that has ended. */
  handleReady(): number {
    this.isCopying = false
    const batch = this.#ended++
    if (this.#own.length > 0) {
      const { hidden } = this
      if (hidden !== null) this.#own.shift()
      this.#findHidden()
      hidden?.finish(hidden)
    }
    return batch
  }

  /** Resets after a lost connection. Returns the batches that the client still waits for. */
  handleLost(): LostBatches {
    const { isOpen } = this
    const ended = this.#sent - this.#ended - this.#own.length
    this.#ended = this.#sent
    this.#own = []
    this.hidden = null
    this.isOpen = false
    this.isCopying = false
    return { ended, isOpen }
  }
}
