/**
 * Counts batches. A batch is the messages up to one that the server answers with ReadyForQuery. The
 * relay inserts its own batches between the client's, and hides their responses.
 */
import type { StatementShape } from '../../engines/postgres/links/server-link.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'

export interface LostBatches {
  /** Complete batches for which the client has not received ReadyForQuery. */
  readonly ended: number
  /** Whether the client has begun another batch. */
  readonly isOpen: boolean
}

export interface OwnBatch {
  readonly batch: number
  /** Whether the client's messages wait for its end; `when-last`: once it is the only one left. */
  readonly isAwaited: boolean | 'when-last'
  hasResponse: boolean
  /** The last value that the batch returned. */
  value: string | null
  error: ReportFields | null
  /** The statement that the batch has described. */
  readonly shape: StatementShape
  readonly finish: (batch: OwnBatch) => void
  /** Takes each DataRow message, in place of `value`. */
  readonly handleRow: ((row: Buffer) => void) | undefined
}

const EARLY_COPIES_MAX = 10_000

export class Batches {
  #sent = 0
  #ended = 0
  /** The batch of the latest statement, and the Sync messages that the client has sent since. */
  #statementBatch = 0
  #syncs = 0
  /** Data for COPY that the client has ended before the server asked for it. */
  readonly #earlyCopies: Array<{ readonly batch: number; readonly syncs: number }> = []
  /** Whether the server is receiving COPY data, during which it ignores Sync. */
  #isCopying = false
  /** The latest batch with an error. */
  #failed = -1
  #own: OwnBatch[] = []
  #ownAdded = 0
  /** Statements that the server has completed before a Sync that it ignored. */
  #beforeIgnoredSync = 0
  /** The relay's own batch that the server is answering; null while it answers the client. */
  hidden: OwnBatch | null = null
  /** Whether the client has begun a batch and not ended it. */
  isOpen = false
  /** Statements in the batch that the client is sending. */
  statements = 0
  /** Statements that have succeeded in the batch being answered, and in the client's last one. */
  #completing = 0
  completed = 0

  /** Number of the batch that the next message belongs to. */
  get current(): number {
    return this.#sent
  }

  /** Number of the batch that the server is answering. */
  get answered(): number {
    return this.#ended
  }

  /** `current` and `answered` without the relay's own batches, which may yet be put before. */
  get currentOfClient(): number {
    return this.#sent - this.#ownAdded
  }

  get answeredOfClient(): number {
    return this.#ended - (this.#ownAdded - this.#own.length)
  }

  /** The place of the statement that the server is running, counted like `statements`. */
  get running(): number {
    return this.#completing + 1 - this.#beforeIgnoredSync
  }

  /** Whether the server skips the rest of the batch that the client is sending. */
  get isSkipping(): boolean {
    return this.#failed === this.#sent
  }

  /** Whether the server has answered everything and waits for the client. */
  get isQuiet(): boolean {
    return this.#sent === this.#ended && !this.isOpen
  }

  get isCopying(): boolean {
    return this.#isCopying
  }

  /** Whether the client's messages have to wait. */
  get isAwaited(): boolean {
    if (this.#own.length === 0) return false
    const isLast = this.#sent === this.#ended + 1 && !this.isOpen
    return this.#own.some(({ isAwaited }) => (isAwaited === 'when-last' ? isLast : isAwaited))
  }

  /** Handles a Sync message. Returns false if the server ignores it. */
  handleSync(): boolean {
    if (this.#isCopying) return false
    this.#syncs++
    this.end()
    return true
  }

  /** Handles a Query or an Execute message. */
  handleStatement(): void {
    this.statements++
    this.#statementBatch = this.#sent
    this.#syncs = 0
  }

  end(): void {
    this.isOpen = false
    this.statements = 0
    this.#sent++
  }

  /** Ends the client's open batch, which the server has answered, with a Sync of the relay. */
  endOwn(): void {
    this.isOpen = false
    this.addOwn(true, () => undefined)
    if (this.hidden !== null) this.hidden.hasResponse = true
  }

  handleCompleted(): void {
    this.#completing++
  }

  /** Inserts a whole batch of the relay's own before the client's current one. */
  addOwn(
    isAwaited: OwnBatch['isAwaited'],
    finish: OwnBatch['finish'],
    handleRow?: OwnBatch['handleRow'],
  ): void {
    const batch = this.#sent++
    this.#ownAdded++
    const shape = { parameters: null, columns: null }
    this.#own.push({
      batch,
      isAwaited,
      hasResponse: false,
      value: null,
      error: null,
      shape,
      finish,
      handleRow,
    })
    this.#findHidden()
  }

  #findHidden(): void {
    const [next] = this.#own
    this.hidden = next?.batch === this.#ended ? next : null
  }

  /** Handles CopyDone or CopyFail of the client. */
  handleCopyEnd(): void {
    if (!this.#isCopying && !this.isQuiet && this.#earlyCopies.length < EARLY_COPIES_MAX)
      this.#earlyCopies.push({ batch: this.#statementBatch, syncs: this.#syncs })
    this.#isCopying = false
    this.#syncs = 0
  }

  /** Handles CopyInResponse. Returns how many of the Sync messages so far the server ignores. */
  handleCopyIn(): number {
    const early = this.#earlyCopies[0]?.batch === this.#ended ? this.#earlyCopies.shift() : null
    const ignored = early?.syncs ?? this.#syncs
    if (early === null) this.#syncs = 0
    this.#isCopying = early === null
    this.#ended += ignored
    if (ignored > 0) this.#beforeIgnoredSync = this.#completing + 1
    this.isOpen ||= this.#sent === this.#ended
    return ignored
  }

  /** After an error the server drops the rest of a COPY, and answers the next Sync. */
  handleError(): void {
    this.#failed = this.#ended
    this.#isCopying = false
  }

  /**
   * Whether a ReadyForQuery answers a Sync that was counted as ignored. That happens if a COPY
   * fails before it reads its first message.
   */
  get expectsNoReady(): boolean {
    return this.#sent === this.#ended || this.hidden?.hasResponse === false
  }

  /** Returns the number of the batch that has ended. */
  handleReady(): number {
    const batch = this.#ended++
    if (this.hidden === null) this.completed = this.#completing
    this.#completing = this.#beforeIgnoredSync = 0
    while ((this.#earlyCopies[0]?.batch ?? Infinity) <= batch) this.#earlyCopies.shift()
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
    this.#failed = -1
    this.#own = []
    this.hidden = null
    this.isOpen = false
    this.#isCopying = false
    this.#earlyCopies.length = 0
    this.statements = 0
    this.#completing = this.#beforeIgnoredSync = 0
    return { ended, isOpen }
  }
}
