/** Counts the writes and write transactions of a copy, and keeps new ones out when it has to. */
import type { MeshError } from '../../base/errors.ts'

export interface WriteGateDeps {
  /** The error for a new write; null while writes are allowed. */
  readonly refusal: () => MeshError | null
  /** Called when a write has ended, however it did, and before its client hears of it. */
  readonly onEnded: () => void
}

/** Ends a transaction or takes a session's locks, and tells its client why. */
export type Evict = (reason: string) => void

interface Entry {
  readonly evict: Evict | undefined
}

export class WriteGate {
  /** A handover keeps out sessions that want their first advisory lock, and then writes as well. */
  closedFor: 'locks' | 'writes' | null = null
  /** Set for good when the node is about to leave, and a follower to take over. */
  isRetired = false
  /** Set while the node hands over because it stops. Transactions and locks would end with it. */
  mayEvict = false
  readonly #deps: WriteGateDeps
  readonly #inside = { locks: new Set<Entry>(), writes: new Set<Entry>() }
  #ended = 0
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
    return this.#inside.writes.size
  }

  get ended(): number {
    return this.#ended
  }

  /** The number of sessions that hold advisory locks, or wait for one. */
  get locks(): number {
    return this.#inside.locks.size
  }

  /** Returns the function to call once, when the session has no lock; null if it must wait. */
  enterLocks(evict?: Evict): (() => void) | null {
    if (this.closedFor !== null || this.isRetired) return null
    const entry = { evict }
    this.#inside.locks.add(entry)
    return () => {
      this.#inside.locks.delete(entry)
    }
  }

  /** Returns the function to call once, when the write has ended. @throws MeshError */
  readonly enter = (evict?: Evict): (() => void) => {
    const refusal = this.#deps.refusal()
    if (refusal !== null) throw refusal
    const entry = { evict }
    this.#inside.writes.add(entry)
    return () => {
      this.#inside.writes.delete(entry)
      this.#ended++
      this.#deps.onEnded()
    }
  }

  /** Single statements and commits go on, since ending them would leave their outcome unknown. */
  evict(kind: 'locks' | 'writes', reason: string): void {
    for (const { evict } of this.#inside[kind]) evict?.(reason)
  }
}
