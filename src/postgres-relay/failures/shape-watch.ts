/**
 * Watches a session's batches: to find long reads at a replica, and to check at the primary what a
 * replica has suggested about a shape.
 */
import type { Clock } from '../../base/time/clock.ts'
import { LONG_READ_MS, type ShapeRecords } from '../../engines/postgres/shape-records.ts'
import { opensPortal, valuesIn } from '../client-batches.ts'
import type { Request } from '../request.ts'
import type { BatchOutcome } from '../statement-runs.ts'

export class ShapeWatch {
  readonly #clock: Clock
  readonly #records: ShapeRecords
  readonly #onOverdue: () => void
  #sentMs = 0
  #isAtReplica = false
  /** One timer serves many batches, since one for each would cost more than relaying it. */
  #hasTimer = false
  /** A read that the primary runs because it may be long, and the size of its answer so far. */
  #long: { texts: readonly string[]; values: number; hasCursor: boolean } | null = null
  bytes = 0
  /** Texts that a replica has refused. They are recorded only if the primary then runs them. */
  refused: readonly string[] | null = null

  constructor(clock: Clock, records: ShapeRecords, onOverdue: () => void) {
    this.#clock = clock
    this.#records = records
    this.#onOverdue = onOverdue
  }

  get elapsedMs(): number {
    return this.#clock.nowMs() - this.#sentMs
  }

  handleSentToReplica(nowMs: number): void {
    this.#sentMs = nowMs
    this.#isAtReplica = true
    this.#long = this.refused = null
    if (!this.#hasTimer) this.#checkAfter(LONG_READ_MS)
  }

  handleSentToPrimary({ messages, texts }: Request): void {
    this.#sentMs = this.#clock.nowMs()
    this.#isAtReplica = false
    const [values, hasCursor] = [valuesIn(messages), opensPortal(messages)]
    this.#long = { texts: texts.run ?? [], values, hasCursor }
    this.bytes = 0
  }

  handleAnswered(outcome: BatchOutcome): void {
    const long = this.#long
    const refused = this.refused
    this.#isAtReplica = false
    this.#long = this.refused = null
    if (outcome === 'failed') return
    if (refused !== null) for (const sql of refused) this.#records.handleRefused(sql)
    if (long === null) return
    // A read that leaves a cursor open is too large for a replica, however few rows it has sent.
    const bytes = outcome === 'suspended' && long.hasCursor ? Infinity : this.bytes
    for (const sql of long.texts)
      this.#records.handleRunAtPrimary(sql, long.values, this.elapsedMs, bytes)
  }

  #checkAfter(delayMs: number): void {
    this.#hasTimer = true
    this.#clock.setTimer(delayMs, () => {
      this.#hasTimer = false
      if (!this.#isAtReplica) return
      const leftMs = LONG_READ_MS - this.elapsedMs
      if (leftMs > 0) this.#checkAfter(leftMs)
      else this.#onOverdue()
    })
  }
}
