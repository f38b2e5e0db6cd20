/**
 * Replaces connections that were made with a removed key. It dials a new connection for one peer at
 * a time, and tells the users of the old streams to open new ones. The old connection closes when
 * only the mesh's own protocols use it.
 *
 * The new connection proves that the peer has a current key, so running work needs no deadline. A
 * peer that cannot prove this in time is cut off, because the key may have been removed for it.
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
/** Time for a peer to connect with a current key, before its old connections are closed. */
export const REKEY_DEADLINE_MS = 600_000

export class Rekeying {
  readonly #deps: RekeyingDeps
  /** Earliest time of the next dial, by peer. */
  readonly #dialAtMs = new Map<string, number>()
  readonly #replacements = new Map<string, AbortController>()
  /** The old connections whose streams have been told. */
  readonly #replaced = new WeakSet<Connection>()
  /** The deadline of each old connection. Removing another key does not extend it. */
  readonly #deadlinesMs = new WeakMap<Connection, number>()
  /** The deadline for connections of the key that was removed last. */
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

  /** Returns `ByteStream.replaced` for a stream that opens now. */
  signalFor(peerId: string): AbortSignal {
    const replacement = this.#replacements.get(peerId) ?? new AbortController()
    this.#replacements.set(peerId, replacement)
    return replacement.signal
  }

  /** The peer's last connection has closed. */
  handleClosed(peerId: string): void {
    this.#replacements.delete(peerId)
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
        const deadlineMs = Math.max(...stale.map((connection) => this.#deadlineOf(connection)))
        if (stale.length < all.length) this.#retire(peerId, stale)
        else this.#renew(peerId, stale, deadlineMs)
      }
      if (!isDone) this.#arm()
    })
  }

  #retire(peerId: string, stale: readonly Connection[]): void {
    if (stale.some((connection) => !this.#replaced.has(connection))) {
      const replacement = this.#replacements.get(peerId)
      this.#replacements.delete(peerId)
      replacement?.abort()
    }
    for (const connection of stale) {
      this.#replaced.add(connection)
      if (!this.#deps.connections.isUsed(connection)) background(closeConnection(connection))
    }
  }

  #deadlineOf(connection: Connection): number {
    const deadlineMs = this.#deadlinesMs.get(connection) ?? this.#deadlineMs
    this.#deadlinesMs.set(connection, deadlineMs)
    return deadlineMs
  }

  #renew(peerId: string, stale: readonly Connection[], deadlineMs: number): void {
    // If a replacement has broken, new streams open on the old connections, and must be told too.
    for (const connection of stale) this.#replaced.delete(connection)
    const { clock, self, hangUp } = this.#deps
    const nowMs = clock.nowMs()
    if (nowMs >= deadlineMs) return hangUp(peerId)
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
