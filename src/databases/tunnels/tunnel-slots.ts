/**
 * Bounds the sessions of this node that use the servers of one peer. Further sessions wait for
 * their turn. A pinned session gives up its slot, so that it starves nobody.
 */
import type { Semaphore } from '../../base/semaphore.ts'
import { connectionSlots } from '../../engines/postgres/connections/connection-slots.ts'

/** Slots for sessions that ask for a connection, or have one of the peer's pool. */
export const SLOTS = 100
/** Limit for pinned sessions. */
export const PINNED_MAX = 400
const WAITING_MAX = 10_000
/** A peer counts as short of connections for this long after it has asked for one. */
const SHORT_MS = 30_000

/** One session's share. */
export interface TunnelSlot {
  /** Whether other sessions wait for a slot. */
  isWanted(): boolean
  /** Whether the peer has lately asked any session for its connection. */
  isPeerShort(nowMs: number): boolean
  handlePeerShort(nowMs: number): void
  mayPin(): boolean
  pin(): void
  release(): void
}

export class TunnelSlots {
  readonly #slots: Semaphore
  readonly #pinned = new Set<TunnelSlot>()
  #shortUntilMs = -Infinity

  /** `reclaim` runs before a session has to wait, and frees the slot of an idle one. */
  constructor(reclaim: () => void) {
    this.#slots = connectionSlots({ slots: SLOTS, waitingMax: WAITING_MAX, reclaim })
  }

  /** @throws MeshError ERR_OVERLOADED, ERR_QUERY_CANCELLED, or the error of `close` */
  async acquire(signal: AbortSignal): Promise<TunnelSlot> {
    const release = await this.#slots.acquire(signal)
    const pinned = this.#pinned
    const slot: TunnelSlot = {
      isWanted: () => this.#slots.waiting > 0,
      isPeerShort: (nowMs) => nowMs < this.#shortUntilMs,
      handlePeerShort: (nowMs) => {
        this.#shortUntilMs = nowMs + SHORT_MS
      },
      mayPin: () => pinned.size < PINNED_MAX,
      pin: () => {
        if (pinned.size < PINNED_MAX) release()
        pinned.add(slot)
      },
      release: () => {
        pinned.delete(slot)
        release()
      },
    }
    return slot
  }

  /** Rejects the waiting sessions. */
  close(error: Error): void {
    this.#slots.refuseWaiting(error)
  }
}
