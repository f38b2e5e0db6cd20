/**
 * The open connections by peer. A peer counts as connected from its first connection to its last.
 *
 * Two nodes that dial each other at the same moment get two connections. Both keep the one that the
 * smaller PeerId dialled, so they agree without a message. Of connections opened at different times
 * the newer one is kept: the older may be a leftover from before a crash. A duplicate that carries
 * streams stays while the peer answers on it, because closing it would end their queries.
 */
import type { Connection } from '@libp2p/interface'
import type { Clock, Timer } from '../../../../base/time/clock.ts'
import { background } from '../../../../base/background.ts'
import type { MeshCounters } from '../counters.ts'
import { toError } from '../../../../base/errors.ts'

export interface ConnectionEvent {
  readonly peerId: string
  /** `refused`: a dial found nothing listening at any of the peer's addresses. */
  readonly kind: 'opened' | 'closed' | 'refused'
  /** False for a refusal, and for a close without a goodbye, which suggests a crash. */
  readonly clean: boolean
}

interface ConnectionAge {
  readonly dialledHere: boolean
  readonly openedMs: number
}

/** Connections opened within this time of each other count as simultaneous dials. */
const simultaneousMs = 5_000
/** Time between two attempts to close a duplicate that is in use. */
const duplicateGraceMs = 500
/** Attempts after which a duplicate in use closes, unless it has streams and still answers. */
const duplicateGracesMax = 20
/** Time after a goodbye within which a close is clean. */
const goodbyeValidMs = 10_000
const closeTimeoutMs = 1_000

/** The connection to keep, which is the same one at both ends. */
export function preferredConnection<Candidate extends ConnectionAge>(
  selfIsSmaller: boolean,
  connections: readonly Candidate[],
): Candidate | undefined {
  const newestMs = Math.max(...connections.map(({ openedMs }) => openedMs))
  const recent = connections
    .filter(({ openedMs }) => newestMs - openedMs <= simultaneousMs)
    .sort((a, b) => b.openedMs - a.openedMs)
  return recent.find(({ dialledHere }) => dialledHere === selfIsSmaller) ?? recent[0]
}

interface Entry extends ConnectionAge {
  readonly connection: Connection
}

interface Peer {
  entries: Entry[]
  /** Time of the last goodbye, from either side; null without one. */
  goodbyeMs: number | null
  usedMs: number
  duplicateTimer: Timer | null
}

export interface ConnectionTableDeps {
  readonly self: string
  readonly clock: Clock
  readonly counters: MeshCounters
  readonly onEvent: (event: ConnectionEvent) => void
  /** Called when a duplicate has closed, which ends the streams that services had opened on it. */
  readonly onDuplicateClosed: (survivor: Connection) => void
  /** Whether streams of the protocol do not count as use. */
  readonly isSystemProtocol: (protocol: string) => boolean
  /** Whether a direct stream depends on the connection. */
  readonly isCarrying: (connection: Connection) => boolean
  /** Whether the connection is being replaced for another reason. It then closes once unused. */
  readonly isRetiring: (connection: Connection) => boolean
  /** Whether the peer answers on this connection in time. Never rejects. */
  readonly isAnswering: (connection: Connection) => Promise<boolean>
}

export class ConnectionTable {
  readonly #deps: ConnectionTableDeps
  readonly #peers = new Map<string, Peer>()

  constructor(deps: ConnectionTableDeps) {
    this.#deps = deps
  }

  get peers(): string[] {
    return [...this.#peers.keys()]
  }

  /** The connection on which to open streams, or null. */
  best(peerId: string): Connection | null {
    return this.#preferred(peerId)?.connection ?? null
  }

  all(peerId: string): Connection[] {
    return this.#peers.get(peerId)?.entries.map(({ connection }) => connection) ?? []
  }

  handleOpened(connection: Connection): void {
    if (connection.status !== 'open') return
    const { clock, counters, onEvent } = this.#deps
    const peerId = connection.remotePeer.toString()
    const openedMs = clock.nowMs()
    counters.connections += 1
    counters.connectionsOpened += 1
    let peer = this.#peers.get(peerId)
    if (peer === undefined) {
      peer = { entries: [], goodbyeMs: null, usedMs: openedMs, duplicateTimer: null }
      this.#peers.set(peerId, peer)
    }
    peer.entries.push({ connection, dialledHere: connection.direction === 'outbound', openedMs })
    if (peer.entries.length === 1) onEvent({ peerId, kind: 'opened', clean: true })
    else this.#watchDuplicates(peerId, peer, 0)
  }

  handleClosed(connection: Connection): void {
    const { clock, counters, onEvent, onDuplicateClosed } = this.#deps
    const peerId = connection.remotePeer.toString()
    const peer = this.#peers.get(peerId)
    const index = peer?.entries.findIndex((entry) => entry.connection === connection) ?? -1
    if (peer === undefined || index < 0) return
    peer.entries.splice(index, 1)
    counters.connections -= 1
    counters.connectionsClosed += 1
    if (peer.entries.length > 0) {
      const survivor = this.best(peerId)
      if (survivor !== null) onDuplicateClosed(survivor)
      return
    }
    peer.duplicateTimer?.cancel()
    this.#peers.delete(peerId)
    const clean = peer.goodbyeMs !== null && clock.nowMs() - peer.goodbyeMs <= goodbyeValidMs
    if (!clean) counters.connectionsBroken += 1
    onEvent({ peerId, kind: 'closed', clean })
  }

  /** Records that either side has announced its close. */
  handleGoodbye(peerId: string): void {
    const peer = this.#peers.get(peerId)
    if (peer !== undefined) peer.goodbyeMs = this.#deps.clock.nowMs()
  }

  /** Peers whose connections have been unused for `idleMs`. Looks at every connection. */
  idlePeers(idleMs: number): string[] {
    const nowMs = this.#deps.clock.nowMs()
    return [...this.#peers].flatMap(([peerId, peer]) => {
      if (peer.entries.some(({ connection }) => this.isUsed(connection))) peer.usedMs = nowMs
      return nowMs - peer.usedMs >= idleMs ? [peerId] : []
    })
  }

  async close(peerId: string): Promise<void> {
    await Promise.all(this.all(peerId).map(closeConnection))
  }

  stop(): void {
    for (const peer of this.#peers.values()) peer.duplicateTimer?.cancel()
  }

  isUsed(connection: Connection): boolean {
    return this.#deps.isCarrying(connection) || this.#hasStreams(connection)
  }

  /** Whether closing would end streams in use. Direct streams move to the other connection. */
  #hasStreams({ streams }: Connection): boolean {
    return streams.some(({ protocol }) => protocol !== '' && !this.#deps.isSystemProtocol(protocol))
  }

  /** Prefers connections that are not being replaced. */
  #preferred(peerId: string): Entry | undefined {
    const open = this.#open(peerId)
    const staying = open.filter(({ connection }) => !this.#deps.isRetiring(connection))
    const candidates = staying.length > 0 ? staying : open
    return preferredConnection(this.#deps.self < peerId, candidates)
  }

  #open(peerId: string): Entry[] {
    const entries = this.#peers.get(peerId)?.entries ?? []
    return entries.filter(({ connection }) => connection.status === 'open')
  }

  #watchDuplicates(peerId: string, peer: Peer, graces: number): void {
    peer.duplicateTimer?.cancel()
    peer.duplicateTimer = this.#deps.clock.setTimer(duplicateGraceMs, () => {
      const keep = this.#preferred(peerId)
      const duplicates = this.#open(peerId).filter((entry) => entry !== keep)
      const isDue = graces === duplicateGracesMax
      for (const { connection } of duplicates)
        background(this.#closeUnlessNeeded(connection, isDue))
      if (this.#open(peerId).length > 1) this.#watchDuplicates(peerId, peer, isDue ? 0 : graces + 1)
    })
  }

  async #closeUnlessNeeded(duplicate: Connection, isDue: boolean): Promise<void> {
    const { isRetiring, isAnswering } = this.#deps
    if (this.isUsed(duplicate) && (!isDue || isRetiring(duplicate))) return
    if (this.#hasStreams(duplicate) && (await isAnswering(duplicate))) return
    await closeConnection(duplicate)
  }
}

export async function closeConnection(connection: Connection): Promise<void> {
  try {
    await connection.close({ signal: AbortSignal.timeout(closeTimeoutMs) })
  } catch (reason) {
    connection.abort(toError(reason))
  }
}
