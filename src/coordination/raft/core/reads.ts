/**
 * Reads without an entry in the log (thesis 6.4): a round of heartbeats proves that this leader
 * still led after the reads had arrived. Reads that arrive during a round, or shortly after its
 * start, share the next one: a thousand reads a second cost few more messages than a hundred.
 */
/** Time between the starts of two rounds, unless the first read comes later. */
export const ROUND_INTERVAL_MS = 4

interface Round {
  readonly number: number
  /** Number of the last read that the round confirms. */
  readonly read: number
  /** Commit index at the start of the round. */
  readonly index: number
}

export class Reads {
  #waiting: number | null = null
  #round: Round | null = null
  #latest = 0
  #beganMs = -Infinity

  /** Number of the latest round, for heartbeats. */
  get latestRound(): number {
    return this.#latest
  }

  get isEmpty(): boolean {
    return this.#waiting === null && this.#round === null
  }

  /** Start of the next round; Infinity if no read waits for it. */
  get nextDeadlineMs(): number {
    const mayBegin = this.#waiting !== null && this.#round === null
    return mayBegin ? this.#beganMs + ROUND_INTERVAL_MS : Infinity
  }

  add(read: number): void {
    this.#waiting = Math.max(this.#waiting ?? 0, read)
  }

  /** Begins a round if one is due, and returns whether it did. */
  begin(nowMs: number, commitIndex: number): boolean {
    if (this.#waiting === null || nowMs < this.nextDeadlineMs) return false
    this.#beganMs = nowMs
    this.#round = { number: ++this.#latest, read: this.#waiting, index: commitIndex }
    this.#waiting = null
    return true
  }

  /** Ends the round under way if a majority has answered it, and returns it. */
  finish(answeredByMajority: number): Round | null {
    const round = this.#round
    if (round === null || answeredByMajority < round.number) return null
    this.#round = null
    return round
  }
}
