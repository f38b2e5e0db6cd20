/** Counts the writes and write transactions of a copy, and keeps new ones out when it has to. */
import type { MeshError } from '../../base/errors.ts'

export interface WriteGateDeps {
  /** The error for a new write; null while writes are allowed. */
  readonly refusal: () => MeshError | null
  /** Called when a write has ended, however it did, and before its client hears of it. */
  readonly onEnded: () => void
}

export class WriteGate {
  /** A handover keeps out sessions that want their first advisory lock, and then writes as well. */
  closedFor: 'locks' | 'writes' | null = null
  /** Set for good when the node is about to leave, and a follower to take over. */
  isRetired = false
  readonly #deps: WriteGateDeps
  #running = 0
  #ended = 0
  #locks = 0
  /** Writes that may have committed, and wait for their follower or lease. */
  unconfirmed = 0
  /**
   * Set while the file may have an unconfirmed commit that no write waits for: from an earlier run,
   * or from a write whose outcome is unknown. Each such write sets a new value.
   */
  doubt: symbol | null = Symbol()

  constructor(deps: WriteGateDeps) {
    this.#deps = deps
  }

  get running(): number {
    return this.#running
  }

  get ended(): number {
    return this.#ended
  }

  /** The number of sessions that hold advisory locks, or wait for one. */
  get locks(): number {
    return this.#locks
  }

  /** Returns the function to call once, when the session has no lock; null if it must wait. */
  enterLocks(): (() => void) | null {
    if (this.closedFor !== null || this.isRetired) return null
    this.#locks++
    return () => {
      this.#locks--
    }
  }

  /** Returns the function to call once, when the write has ended. @throws MeshError */
  readonly enter = (): (() => void) => {
    const refusal = this.#deps.refusal()
    if (refusal !== null) throw refusal
    this.#running++
    return () => {
      this.#running--
      this.#ended++
      this.#deps.onEnded()
    }
  }
}
