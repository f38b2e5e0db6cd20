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

/** A copy's first answers pay for connections and empty caches, and do not count. */
export const COLD_ANSWERS = 2
/**
 * A copy that is passed over is measured again after some half-lives: by under 1 % of the reads.
 */
const HALF_LIFE = { reads: 256, ms: 30_000 }
/** Without any measurement, a copy is taken to run one statement at a time. */
const ONE_AT_A_TIME: Pace = { alone: 1, perStatement: 1 }
const COPIES_MAX = 1_024

export class Paces {
  readonly #copies = new RecentMap<string, { fit: PaceFit; answers: number }>(COPIES_MAX)
  readonly #all = new PaceFit()
  #reads = 0

  /** The half-lives that have passed. */
  ageAt(nowMs: number): number {
    return this.#reads / HALF_LIFE.reads + nowMs / HALF_LIFE.ms
  }

  /** Returns the average pace for a copy without recent answers of its own. */
  at(age: number, peerId: string): Pace {
    const average = this.#all.pace(age, ONE_AT_A_TIME)
    return this.#copies.get(peerId)?.fit.pace(age, average) ?? average
  }

  /** Whether a copy's pace rests on recent answers of its own. */
  isKnown(age: number, peerId: string): boolean {
    return this.#copies.get(peerId)?.fit.isKnown(age) === true
  }

  /** Counts an answer of a copy. Returns whether it is one of the copy's first. */
  handleAnswer(peerId: string): boolean {
    let copy = this.#copies.get(peerId)
    if (copy === undefined) this.#copies.set(peerId, (copy = { fit: new PaceFit(), answers: 0 }))
    this.#reads++
    return copy.answers++ < COLD_ANSWERS
  }

  /** `time` is a multiple of the statement's usual time. */
  add(age: number, peerId: string, others: number, time: number): void {
    this.#copies.get(peerId)?.fit.add(age, others, time)
    this.#all.add(age, others, time)
  }

  /** A copy that has recovered counts as average again. */
  forget(peerId: string): void {
    this.#copies.delete(peerId)
  }
}
