/**
 * Replaces connections that were made with a removed key. It dials a new connection for one peer at
 * a time; new streams open on that one, and the old one closes when only the mesh's own protocols
 * use it. At the deadline it closes in any case, because the key may have been removed for a
 * reason.
 */
import type { Connection } from '@libp2p/interface'
import type { Clock, Timer } from '../../../../base/time/clock.ts'
import { background } from '../../../../base/background.ts'
import type { Log } from '../../../../base/log.ts'
import { closeConnection, type ConnectionTable } from './connection-table.ts'

export interface RekeyingDeps {
  readonly self: string
  readonly clock: Clock
  readonly log: Log
  readonly connections: ConnectionTable
  /** Whether the connection was made with a key that is still in the ring. */
  readonly isCurrent: (connection: Connection) => boolean
  /** Opens another connection beside the existing ones. */
  readonly dial: (peerId: string) => Promise<void>
  /** Closes all connections to the peer after a goodbye. */
  readonly hangUp: (peerId: string) => void
}

/** Time between two checks of the remaining old connections. */
export const REKEY_STEP_MS = 250
/** Time between two dials, and time for which the larger PeerId lets the smaller one dial. */
export const REKEY_WAIT_MS = 10_000
/** Time for queries on an old connection to end. */
export const REKEY_DEADLINE_MS = 600_000

export class Rekeying {
  readonly #deps: RekeyingDeps
  /** Earliest time of the next dial, by peer. */
  readonly #dialAtMs = new Map<string, number>()
  #deadlineMs = 0
  #timer: Timer | null = null
  #dialling = false
  #stopped = false

  constructor(deps: RekeyingDeps) {
    this.#deps = deps
  }

  /** Call it when a key has been removed. */
  start(): void {
    this.#deadlineMs = this.#deps.clock.nowMs() + REKEY_DEADLINE_MS
    this.#dialAtMs.clear()
    this.#timer?.cancel()
    this.#arm()
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
  }

  #arm(): void {
    if (this.#stopped) return
    this.#timer = this.#deps.clock.setTimer(REKEY_STEP_MS, () => {
      const { connections, isCurrent } = this.#deps
      let isDone = true
      for (const peerId of connections.peers) {
        const all = connections.all(peerId)
        const stale = all.filter((connection) => !isCurrent(connection))
        if (stale.length === 0) continue
        isDone = false
        this.#renew(peerId, stale, stale.length < all.length)
      }
      if (!isDone) this.#arm()
    })
  }

  #renew(peerId: string, stale: readonly Connection[], isReplaced: boolean): void {
    const { clock, self, connections, hangUp } = this.#deps
    const nowMs = clock.nowMs()
    const isLate = nowMs >= this.#deadlineMs
    if (isReplaced) {
      for (const connection of stale)
        if (isLate || !connections.isUsed(connection)) background(closeConnection(connection))
      return
    }
    if (isLate) {
      hangUp(peerId)
      return
    }
    const dialAtMs = this.#dialAtMs.get(peerId) ?? (self < peerId ? nowMs : nowMs + REKEY_WAIT_MS)
    this.#dialAtMs.set(peerId, dialAtMs)
    if (nowMs >= dialAtMs && !this.#dialling) background(this.#dial(peerId))
  }

  async #dial(peerId: string): Promise<void> {
    const { clock, log, dial } = this.#deps
    this.#dialling = true
    this.#dialAtMs.set(peerId, clock.nowMs() + REKEY_WAIT_MS)
    try {
      await dial(peerId)
    } catch (error) {
      log.debug(
        { peerId, error: String(error) },
        'A connection made with a removed key could not be replaced yet.',
      )
    }
    this.#dialling = false
  }
}
