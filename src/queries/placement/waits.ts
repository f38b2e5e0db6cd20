/** Holds the requests that wait between two rounds, and wakes them when the node shuts down. */
import { anySignal } from '../../base/any-signal.ts'
import { type Clock, pause } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import type { Awaited } from './core/next-step.ts'

/** Waits end this long before the client's deadline, so that the error still reaches the client. */
export const ANSWER_MS = 100
/** Bounds the requests that wait for a copy. Those that wait for a primary have their own bound. */
const WAITING_MAX = 10_000

export class Waits {
  /** `waits` counts the pauses for a restarting copy, and those after a broken connection. */
  readonly counters = { waits: 0 }
  /** The longest wait of a request. It is limited so that clients can go to a different node. */
  stoppingWaitMs = Infinity
  readonly #clock: Clock
  #stopping = new AbortController()
  #waiting = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Called when the node shuts down. From then on, a request waits at most `waitMs` for a copy. */
  handleStopping(waitMs: number): void {
    this.stoppingWaitMs = waitMs
    this.#stopping.abort()
    this.#stopping = new AbortController()
  }

  /**
   * Waits until `untilMs`, or until the awaited primary is there. Returns false if too many wait.
   * @throws MeshError ERR_NO_PRIMARY if too many wait for a primary
   */
  async until(
    owner: Pick<Database, 'untilWriter'>,
    awaited: Awaited,
    untilMs: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (signal.aborted) return true
    if (awaited === 'primary') {
      await owner.untilWriter(untilMs, anySignal([signal, this.#stopping.signal]))
      return true
    }
    if (this.#waiting >= WAITING_MAX) return false
    if (awaited !== 'commits') this.counters.waits++
    this.#waiting++
    await pause(this.#clock, untilMs - this.#clock.nowMs(), signal)
    this.#waiting--
    return true
  }
}
