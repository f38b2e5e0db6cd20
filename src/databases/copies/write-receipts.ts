/**
 * A PostgreSQL client's write brings no position. Its session gets a receipt instead, which is
 * filled a moment later, so that the session can be told if a failover loses that write. All writes
 * of that moment share one.
 */
import { background } from '../../base/background.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { readPosition, writePosition } from '../../query-protocol/core/position.ts'

/** By then the node has asked for the position anyway (read-positions.ts). */
const FILL_AFTER_MS = 20
/** A busy primary gets few further questions. */
const FILL_EVERY_MS = 100
/** Statements that a shutdown has cut off get their receipts within this time. */
const CUT_OFF_MS = 5_000

/**
 * A primary that shuts down in order tells no more positions, but sends its whole log to each
 * replica that is still connected, and at least the checkpoint of the shutdown. So a successor has
 * all writes if it has received anything beyond the last position that the primary has told.
 */
interface Shutdown {
  readonly atMs: number
  /** The first byte beyond that last position. */
  readonly proof: string
}

/** The time for which a primary runs without a shutdown. */
interface Run {
  /** Null unless the primary has ended the run in order. */
  shutdown: Shutdown | null
}

export interface Receipt {
  /**
   * `SYSTEM/TIMELINE` of the primary that took the writes. Null while it may still become known.
   */
  history: string | null
  /** Covers the writes. Null until it is known, and for good if that primary has not told it. */
  position: string | null
  run: Readonly<Run>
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
  #run: Run = { shutdown: null }
  /** The position of the last receipt that was filled. */
  #lastPosition = ''

  constructor(deps: WriteReceiptsDeps) {
    this.#deps = deps
  }

  /** Returns the receipt for a write that has just been reported to the database's owner. */
  issue(): Receipt {
    if (this.#next !== null) return this.#next
    const { history, clock } = this.#deps
    const { shutdown } = this.#run
    if (shutdown !== null && !this.#isShuttingDown(shutdown)) this.#run = { shutdown: null }
    const receipt: Receipt = { history: history() || null, position: null, run: this.#run }
    const earlier = this.#run.shutdown
    this.#next = receipt
    const delayMs = Math.max(FILL_AFTER_MS, this.#askedMs + FILL_EVERY_MS - clock.nowMs())
    this.#timer = clock.setTimer(delayMs, () => background(this.#fill(receipt, earlier)))
    return receipt
  }

  /**
   * The primary has ended a connection as it does when it shuts down in order. It does the same for
   * `pg_terminate_backend`, so this asks at once whether it still answers.
   */
  handleShutdown(): void {
    const { history, clock } = this.#deps
    const last = readPosition(this.#lastPosition)
    if (last === null || historyOf(this.#lastPosition) !== history()) return
    const proof = writePosition({ ...last, lsn: last.lsn + 1n })
    this.#run.shutdown = { atMs: clock.nowMs(), proof }
    if (this.#next === null) return
    this.#timer?.cancel()
    background(this.#fill(this.#next, this.#run.shutdown))
  }

  /** The primary has ended a connection as it does in a crash, so it may not send its whole log. */
  handleCrash(): void {
    this.#run.shutdown = null
    this.#run = { shutdown: null }
  }

  #isShuttingDown({ atMs, proof }: Shutdown): boolean {
    const { history, clock } = this.#deps
    const now = history()
    return clock.nowMs() - atMs <= CUT_OFF_MS && (now === '' || now === historyOf(proof))
  }

  /** Later writes may go to another primary. */
  handleEpoch(): void {
    this.#next = null
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** `earlier` is the shutdown that was announced before this question. */
  async #fill(receipt: Receipt, earlier: Shutdown | null): Promise<void> {
    if (this.#next === receipt) this.#next = null
    this.#askedMs = this.#deps.clock.nowMs()
    const position = await this.#deps.ask()
    const history = historyOf(position ?? '')
    if ((receipt.history ??= history) !== history || position === null) return
    this.#lastPosition = receipt.position = position
    // The primary is back, or an administrator has only terminated one session.
    if (earlier === null || earlier !== this.#run.shutdown) return
    this.#run = { shutdown: null }
    if (this.#next !== null) this.#next.run = this.#run
  }
}

function historyOf(position: string): string {
  return position.split('/', 2).join('/')
}
