/**
 * Scores this node's own health (Lifeguard, arXiv 1707.00788 §IV-A, the Local Health Multiplier). A
 * node that misses what it should have seen may itself be the slow one, so it waits longer before
 * it accuses others. The score runs from 0 (healthy) to `localHealthMax`; timeouts are multiplied
 * by score + 1.
 *
 * | what happens                                              | score                       |
 * |-----------------------------------------------------------|-----------------------------|
 * | a direct ack, or a probe saved by a helper or the stream  | − 1                         |
 * | a probe without any ack, with helpers                     | + helpers that sent no nack |
 * | a probe without any ack, without helpers                  | + 1                         |
 * | this node refutes a claim about itself                    | + 1                         |
 * | this node's timers ran late                               | + 1                         |
 * | Extension: event-loop delay d, while it lasts             | + ⌊d / `ackTimeoutFloorMs`⌋ |
 *
 * The last row counts at once: a process that was not scheduled knows it before its first probe
 * fails. It leaves the probe interval alone: a busy node should wait longer for answers, but not
 * probe less often.
 */
export class LocalHealth {
  readonly #scoreMax: number
  readonly #delayStepMs: number
  #score = 0
  #delaySteps = 0

  /** `delayStepMs`: event-loop delay that weighs as much as one failed probe. */
  constructor({
    scoreMax,
    delayStepMs,
  }: {
    readonly scoreMax: number
    readonly delayStepMs: number
  }) {
    this.#scoreMax = scoreMax
    this.#delayStepMs = delayStepMs
  }

  /** 0 (healthy) to `scoreMax`. */
  get score(): number {
    return Math.min(this.#scoreMax, this.#score + this.#delaySteps)
  }

  /** Factor of timeouts, 1 to scoreMax + 1. */
  get multiplier(): number {
    return 1 + this.score
  }

  /** Factor of the probe interval: the score without the event-loop delay. */
  get intervalMultiplier(): number {
    return 1 + this.#score
  }

  add(delta: number): void {
    this.#score = Math.min(this.#scoreMax, Math.max(0, this.#score + delta))
  }

  setLoopDelay(delayMs: number): void {
    this.#delaySteps = Math.floor(delayMs / this.#delayStepMs)
  }
}

/** Periods without a message from any member after which a node counts as cut off. */
export const ISOLATION_PERIODS = 5
/** Pings that the node must have sent during ISOLATION_PERIODS to count as cut off. */
export const ISOLATION_PINGS = 3

/**
 * Detects that this node hears no member at all (extension). A node that is cut off notices the
 * silence of everybody long before its suspicions of all the others expire, and blames nobody while
 * it lasts. Time in which the node itself stood still is no silence of the others.
 */
export class IsolationDetector {
  readonly #isolationMs: number
  readonly #graceMs: number
  #heardMs = 0
  /** Time for which this node has stood still since `heardMs`. */
  #stalledMs = 0
  #graceUntilMs = -Infinity
  #pingsWhenHeard = 0

  constructor({ probeIntervalMs }: { readonly probeIntervalMs: number }) {
    this.#isolationMs = ISOLATION_PERIODS * probeIntervalMs
    this.#graceMs = probeIntervalMs
  }

  /** Time of the last message from any member. */
  get heardMs(): number {
    return this.#heardMs
  }

  /** `pingsSent`: the node's total so far. */
  note(nowMs: number, pingsSent: number): void {
    this.#heardMs = nowMs
    this.#stalledMs = 0
    this.#pingsWhenHeard = pingsSent
  }

  /** A node that was not cut off before its stall gets a period to read its socket. */
  handleStall(nowMs: number, stalledMs: number, pingsSent: number): void {
    this.#stalledMs += stalledMs
    if (!this.#isSilenceLong(nowMs, pingsSent)) this.#graceUntilMs = nowMs + this.#graceMs
  }

  isSilent(nowMs: number, pingsSent: number): boolean {
    return nowMs >= this.#graceUntilMs && this.#isSilenceLong(nowMs, pingsSent)
  }

  #isSilenceLong(nowMs: number, pingsSent: number): boolean {
    return (
      nowMs - this.#heardMs - this.#stalledMs >= this.#isolationMs &&
      pingsSent - this.#pingsWhenHeard >= ISOLATION_PINGS
    )
  }
}
