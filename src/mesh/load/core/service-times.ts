/**
 * The typical time of each database's reads on this node, which the load report tells its peers. It
 * runs from the start in the engine to the first rows, without waiting for a slot or for the
 * reader.
 *
 * It is the geometric mean of recent reads: SQL times span five orders of magnitude, and one report
 * among a hundred look-ups must not make a node look slow.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'

/** The mean covers this time, and at least this many reads. */
const MEMORY = { ms: 10_000, readsMin: 32 } as const
/** Reads that must have ended before a typical time is known. */
const READS_MIN = 10
/** After this time without a read, the typical time is unknown. */
const EXPIRY_MS = 300_000
const SERVICE_MS_MIN = 0.01
const DATABASES_MAX = 256

export class ServiceTimes {
  readonly #databases = new RecentMap<string, { reads: number; atMs: number; log: number }>(
    DATABASES_MAX,
  )

  /** Returns null if the time is unknown. */
  typicalMs(nowMs: number, database: string): number | null {
    const { reads = 0, atMs = 0, log = 0 } = this.#databases.get(database) ?? {}
    return reads < READS_MIN || nowMs - atMs > EXPIRY_MS ? null : Math.exp(log)
  }

  /**
   * Returns the expected time of a new query, by database. `queueRatio`: waiting queries per slot.
   */
  expected(nowMs: number, queueRatio: number): Readonly<Record<string, number>> {
    const expected: Record<string, number> = {}
    for (const database of this.#databases.keys()) {
      const ms = this.typicalMs(nowMs, database)
      if (ms !== null) expected[database] = ms * (1 + queueRatio)
    }
    return expected
  }

  handleRead(nowMs: number, database: string, serviceMs: number): void {
    let times = this.#databases.get(database)
    if (times === undefined) this.#databases.set(database, (times = { reads: 0, atMs: 0, log: 0 }))
    // A plain mean at first; then weighted by time, so that a busy second does not fill the whole
    // memory, or by count if reads are rare.
    const weight = Math.max(
      1 / Math.min(++times.reads, MEMORY.readsMin),
      1 - Math.exp(-Math.max(0, nowMs - times.atMs) / MEMORY.ms),
    )
    times.log += weight * (Math.log(Math.max(SERVICE_MS_MIN, serviceMs)) - times.log)
    times.atMs = nowMs
  }
}
