/**
 * Remembers what each shape of read has shown at replicas, and forgets it again. A read that is
 * sent to a replica in vain runs twice and costs a connection, while one that is kept from it
 * loads the primary.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { type Shape, shapeOf } from '../../sql/postgres-shape.ts'

/** A read leaves a replica that may cancel it at these limits. Until then, its answer is held. */
export const LONG_READ_MS = 1_000
export const LONG_READ_BYTES = 1 << 20
/** A replica is tried again after so many long runs, and each further time after twice as many. */
const LONG_RUNS = { first: 16, max: 256 }
/** Each new long value multiplies the quick runs that a shape needs to return to the replicas. */
const QUICK_RUNS = { ratio: 4, max: 256 }
const LONG_VALUES_MAX = 256
/** A refusal holds for this long, and each further one for twice as long. */
const REFUSED_MS = { first: 2_000, max: 60_000 }
/** Evidence of this age no longer adds to new evidence. */
const FORGOTTEN_MS = 600_000
/** A tie counts as unused after so many blocks in a row, and after more once it has been used. */
const UNUSED_TIES = { first: 2, afterUse: 64 }

/** A digest of the values that a read was run with. */
export type Values = number

interface ShapeRecord {
  refusedAtMs: number
  refusedForMs: number
  /** The values with which it is long, and their runs at the primary until the next try. */
  readonly long: RecentMap<Values, { left: number; runs: number }>
  longAtMs: number
  /** Any other values start at the primary, too, until these quick runs have followed in a row. */
  quickRunsLeft: number
  quickRuns: number
  /** The runs with new long values until the next try. */
  longRunsLeft: number
  unusedTiesLeft: number
}

export class ShapeRecords {
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #records = new WeakMap<Shape, ShapeRecord>()
  /** These save the search for a shape until there is such evidence. */
  #hasLong = false
  hasRefusals = false

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock
  }

  isRefused(shape: Shape): boolean {
    const record = this.#records.get(shape)
    return record !== undefined && this.#clock.nowMs() < record.refusedAtMs + record.refusedForMs
  }

  /** A replica has refused a read that the primary may run. */
  handleRefused(sql: string): void {
    if (this.isRefused(shapeOf(sql))) return
    const [record, nowMs] = [this.#of(sql), this.#clock.nowMs()]
    const lastMs = nowMs - record.refusedAtMs < FORGOTTEN_MS ? record.refusedForMs : 0
    record.refusedForMs = Math.min(REFUSED_MS.max, Math.max(REFUSED_MS.first, 2 * lastMs))
    record.refusedAtMs = nowMs
    this.hasRefusals = true
  }

  /** Whether `isLong` needs to be asked. */
  wasLong(sql: string): boolean {
    return this.#hasLong && (this.#records.get(shapeOf(sql))?.quickRuns ?? 0) > 0
  }

  isLong(sql: string, values: Values): boolean {
    const record = this.#records.get(shapeOf(sql))
    return (record?.long.get(values)?.left ?? record?.quickRunsLeft ?? 0) > 0
  }

  /** A read has left its replica, because it was long or large. */
  handleLong(sql: string, values: Values): void {
    const [record, nowMs] = [this.#of(sql), this.#clock.nowMs()]
    const known = record.long.get(values)
    const runs = Math.min(LONG_RUNS.max, known === undefined ? LONG_RUNS.first : 2 * known.runs)
    record.long.set(values, { left: runs, runs })
    this.#hasLong = true
    if (known !== undefined) return
    const last = nowMs - record.longAtMs < FORGOTTEN_MS ? record.quickRuns : 0
    record.quickRuns = Math.min(QUICK_RUNS.max, Math.max(1, QUICK_RUNS.ratio * last))
    record.quickRunsLeft = record.quickRuns
    record.longRunsLeft = LONG_RUNS.first
    record.longAtMs = nowMs
  }

  /** A run well within the limits shows that the cause was the replica, or an unusual value. */
  handleRunAtPrimary(sql: string, values: Values, durationMs: number, bytes: number): void {
    const record = this.#records.get(shapeOf(sql))
    if (record === undefined) return
    const known = record.long.get(values)
    if (durationMs <= LONG_READ_MS / 2 && bytes <= LONG_READ_BYTES / 2) {
      record.long.delete(values)
      record.quickRunsLeft = Math.max(0, record.quickRunsLeft - 1)
    } else if (known !== undefined) known.left--
    else if (record.quickRunsLeft > 0) {
      record.long.set(values, { left: LONG_RUNS.first, runs: LONG_RUNS.first })
      record.quickRunsLeft = --record.longRunsLeft > 0 ? record.quickRuns : 0
    }
  }

  /** Whether blocks go on without what the read leaves at its server (blocks/block-ties.ts). */
  isTieUnused(sql: string): boolean {
    return this.#records.get(shapeOf(sql))?.unusedTiesLeft === 0
  }

  /** Whether a recent block has used what the read left at its server, such as a portal. */
  wasTieUsed(sql: string): boolean {
    return (this.#records.get(shapeOf(sql))?.unusedTiesLeft ?? 0) > UNUSED_TIES.first
  }

  handleTie(sql: string, wasUsed: boolean): void {
    const record = this.#of(sql)
    record.unusedTiesLeft = wasUsed ? UNUSED_TIES.afterUse : Math.max(0, record.unusedTiesLeft - 1)
  }

  #of(sql: string): ShapeRecord {
    const shape = shapeOf(sql)
    let record = this.#records.get(shape)
    if (record !== undefined) return record
    record = {
      refusedAtMs: -Infinity,
      refusedForMs: 0,
      long: new RecentMap(LONG_VALUES_MAX),
      longAtMs: -Infinity,
      quickRunsLeft: 0,
      quickRuns: 0,
      longRunsLeft: 0,
      unusedTiesLeft: UNUSED_TIES.first,
    }
    this.#records.set(shape, record)
    return record
  }
}
