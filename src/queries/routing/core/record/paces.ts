/**
 * Learns how quickly each copy of a database answers:
 *
 *     time at the copy = the statement's usual time × (alone + perStatement × statements ahead)
 *
 * A copy counts as average as far as its own answers leave that possible (pace-fit.ts), so neither
 * noise nor a single stall moves reads.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import { PaceFit, type Pace } from './pace-fit.ts'

/**
 * The number of first reads at a copy that do not count towards its speed, because they include
 * opening connections and filling caches.
 */
export const COLD_ANSWERS = 2
/**
 * Measurements lose half their weight after this many reads, and also after this time. So a copy
 * that was avoided as slow is tried again after a few half-lives, by under 1 % of the reads.
 */
const HALF_LIFE = { reads: 256, ms: 30_000 }
/** Without any measurement, a copy is taken to run one statement at a time. */
const ONE_AT_A_TIME: Pace = { alone: 1, perStatement: 1 }
const COPIES_MAX = 1_024

export class Paces {
  readonly #copies = new RecentMap<string, { fit: PaceFit; answers: number }>(COPIES_MAX)
  readonly #all = new PaceFit()
  #reads = 0

  /**
   * Returns the clock by which measurements fade, in half-lives. Reads and time both advance it.
   */
  ageAt(nowMs: number): number {
    return this.#reads / HALF_LIFE.reads + nowMs / HALF_LIFE.ms
  }

  /** Returns a copy's speed, or the average of all copies if it has answered few reads recently. */
  at(age: number, peerId: string): Pace {
    const average = this.#all.pace(age, ONE_AT_A_TIME)
    return this.#copies.get(peerId)?.fit.pace(age, average) ?? average
  }

  /** Whether a copy has recently answered enough reads for its own speed to be known. */
  isKnown(age: number, peerId: string): boolean {
    return this.#copies.get(peerId)?.fit.isKnown(age) === true
  }

  /** Counts a read that a copy answered. Returns true for the copy's first reads (cold caches). */
  handleAnswer(peerId: string): boolean {
    let copy = this.#copies.get(peerId)
    if (copy === undefined) this.#copies.set(peerId, (copy = { fit: new PaceFit(), answers: 0 }))
    this.#reads++
    return copy.answers++ < COLD_ANSWERS
  }

  /**
   * Records a read that ran concurrently with `others` statements. `time` is its duration as a
   * multiple of the statement's usual time.
   * @param isTypical false if the read's time says nothing about other copies
   */
  add(age: number, peerId: string, others: number, time: number, isTypical = true): void {
    this.#copies.get(peerId)?.fit.add(age, others, time)
    if (isTypical) this.#all.add(age, others, time)
  }

  /** Drops a copy's measurements, so that a copy that has recovered counts as average again. */
  forget(peerId: string): void {
    this.#copies.delete(peerId)
  }
}
