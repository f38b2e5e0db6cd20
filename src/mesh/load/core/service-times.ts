/**
 * Tracks the typical time of each database's reads on this node, which the load report sends to
 * peers. A read is timed from its start in the engine to its first rows. Time spent waiting for
 * admission or for the client does not count.
 *
 * The typical time is the geometric mean of recent reads. Query times span five orders of
 * magnitude, and one long analytical query among a hundred look-ups must not make a node look slow.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'

/** The moving mean of read times covers about the last `ms`, and at least `readsMin` reads. */
const MEMORY = { ms: 10_000, readsMin: 32 } as const
/** Number of finished reads that a database needs before its typical read time is reported. */
const READS_MIN = 10
/** A database's typical read time is forgotten after this long without a read. */
const EXPIRY_MS = 300_000
const SERVICE_MS_MIN = 0.01
const DATABASES_MAX = 256

export class ServiceTimes {
  readonly #databases = new RecentMap<string, { reads: number; atMs: number; log: number }>(
    DATABASES_MAX,
  )

  /** Returns the typical time of a read of `database`; null after too few reads or a long pause. */
  typicalMs(nowMs: number, database: string): number | null {
    const { reads = 0, atMs = 0, log = 0 } = this.#databases.get(database) ?? {}
    return reads < READS_MIN || nowMs - atMs > EXPIRY_MS ? null : Math.exp(log)
  }

  /**
   * Returns the expected time of a new query for each database, including its wait in the queue.
   * `queueRatio` is the number of waiting queries divided by the concurrency limit.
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
    // The first reads form a plain mean. Later, a read's weight is the larger of 1/32 and a weight
    // that grows with the time since the previous read, so the mean follows changes even if reads
    // are rare.
    const weight = Math.max(
      1 / Math.min(++times.reads, MEMORY.readsMin),
      1 - Math.exp(-Math.max(0, nowMs - times.atMs) / MEMORY.ms),
    )
    times.log += weight * (Math.log(Math.max(SERVICE_MS_MIN, serviceMs)) - times.log)
    times.atMs = nowMs
  }
}
