/**
 * Decides how long a session keeps its connection while others wait for one. Passing it on costs
 * about as much as five short statements, so a client that sends one after the other has a turn.
 */

const TRANSACTIONS_MAX = 64
const TURN_MS = 250
/** Nobody waits for a client whose last two pauses were this long. */
const LONG_PAUSE_MS = 200

export class Turn {
  #beganMs = 0
  #transactions = 0
  #pausedMs = Infinity
  #longPauses = 0

  /** The session has got a connection. */
  begin(nowMs: number): void {
    this.#beganMs = nowMs
    this.#transactions = 0
  }

  /** A transaction has ended. Returns whether the connection waits a moment for the next. */
  pause(nowMs: number): boolean {
    this.#pausedMs = nowMs
    const isOver = ++this.#transactions >= TRANSACTIONS_MAX || nowMs - this.#beganMs >= TURN_MS
    return !isOver && this.#longPauses < 2
  }

  /** The client begins its next transaction. */
  resume(nowMs: number): void {
    this.#longPauses = nowMs - this.#pausedMs >= LONG_PAUSE_MS ? this.#longPauses + 1 : 0
  }
}
