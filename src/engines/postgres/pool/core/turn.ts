/**
 * Decides how long a session keeps its connection while others wait for one. Passing it on costs
 * about as much as four short statements, so a client that sends one after the other has a turn.
 */

const TRANSACTIONS_MAX = 16
/** The limit for a session that would have to save its state, or prepare its statements again. */
const LONG_TRANSACTIONS_MAX = 64
const TURN_MS_MAX = 500
/** Turns are so short that all waiters get theirs within this time. */
const ROUND_MS = 2_000
/**
 * The wait for the client's next transaction, for each connection of the pool. So waiting never
 * slows a pool down more than passing connections on would.
 */
const GRACE_MS = 0.3
const GRACE_MS_MAX = 20
/** The part of that wait after a first transaction, which is often the only one. */
const FIRST_GRACE_RATIO = 0.5

export class Turn {
  #beganMs = 0
  #transactions = 0

  begin(nowMs: number): void {
    this.#beganMs = nowMs
    this.#transactions = 0
  }

  /** A transaction has ended. Returns until when the connection waits for the next. */
  keepUntilMs(nowMs: number, connections: number, waiters: number, isLong = false): number {
    this.#transactions++
    const turnMs = Math.min(TURN_MS_MAX, (ROUND_MS * connections) / waiters)
    const transactionsMax = isLong ? LONG_TRANSACTIONS_MAX : TRANSACTIONS_MAX
    if (this.#transactions >= transactionsMax || nowMs - this.#beganMs >= turnMs) return nowMs
    const graceMs = Math.min(GRACE_MS_MAX, GRACE_MS * connections)
    return nowMs + (this.#transactions === 1 ? FIRST_GRACE_RATIO * graceMs : graceMs)
  }
}
