/**
 * The open connections by peer. A peer counts as connected from its first connection to its last.
 *
 * Two nodes that dial each other at the same moment get two connections. Both keep the one that the
 * smaller PeerId dialled, so they agree without a message. Of connections opened at different times
 * the newer one is kept: the older may be a leftover from before a crash. A duplicate that carries
 * streams stays while the peer answers on it, because closing it would end their queries.
 */
import type { Connection } from '@libp2p/interface'
import type { Clock, Timer } from '../../../../base/clock.ts'
import type { MeshCounters } from '../counters.ts'
import { toError } from '../../../../base/errors.ts'

export interface ConnectionEvent {
  readonly peerId: string
  /** `refused`: a dial found nothing listening at any of the peer's addresses. */
  readonly kind: 'opened' | 'closed' | 'refused'
  /**
   * False for a connection that closed without a goodbye, which suggests a crash, and a refusal.
   */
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

interface Held extends ConnectionAge {
  readonly connection: Connection
}

interface Peer {
  held: Held[]
  /** Time of the last goodbye, from either side; null without one. */
  goodbyeMs: number | null
  usedMs: number
  duplicateTimer: Timer | null
}

export interface ConnectionTableInit {
  readonly self: string
  readonly clock: Clock
  readonly counters: MeshCounters
  readonly onEvent: (event: ConnectionEvent) => void
  /** Called when a duplicate has closed, with all that services had opened on it. */
  readonly onDuplicateClosed: (survivor: Connection) => void
  /** Whether streams of the protocol do not count as use. */
  readonly isSystemProtocol: (protocol: string) => boolean
  /** Whether a direct stream depends on the connection. */
  readonly isCarrying: (connection: Connection) => boolean
  /** Whether the connection is being replaced for another reason. Such a one closes when unused. */
  readonly isRetiring: (connection: Connection) => boolean
  /** Whether the peer answers on this connection in time. Never rejects. */
  readonly isAnswering: (connection: Connection) => Promise<boolean>
}

export class ConnectionTable {
  readonly #init: ConnectionTableInit
  readonly #peers = new Map<string, Peer>()

  constructor(init: ConnectionTableInit) {
    this.#init = init
  }

  get peers(): string[] {
    return [...this.#peers.keys()]
  }

  /** The connection on which to open streams, or null. */
  best(peerId: string): Connection | null {
    return this.#preferred(peerId)?.connection ?? null
  }

  all(peerId: string): Connection[] {
    return this.#peers.get(peerId)?.held.map(({ connection }) => connection) ?? []
  }

  handleOpened(connection: Connection): void {
    if (connection.status !== 'open') return
    const { clock, counters, onEvent } = this.#init
    const peerId = connection.remotePeer.toString()
    const openedMs = clock.nowMs()
    counters.connections += 1
    counters.connectionsOpened += 1
    let peer = this.#peers.get(peerId)
    if (peer === undefined) {
      peer = { held: [], goodbyeMs: null, usedMs: openedMs, duplicateTimer: null }
      this.#peers.set(peerId, peer)
    }
    peer.held.push({ connection, dialledHere: connection.direction === 'outbound', openedMs })
    if (peer.held.length === 1) onEvent({ peerId, kind: 'opened', clean: true })
    else this.#watchDuplicates(peerId, peer, 0)
  }

  handleClosed(connection: Connection): void {
    const { clock, counters, onEvent, onDuplicateClosed } = this.#init
    const peerId = connection.remotePeer.toString()
    const peer = this.#peers.get(peerId)
    const index = peer?.held.findIndex((held) => held.connection === connection) ?? -1
    if (peer === undefined || index < 0) return
    peer.held.splice(index, 1)
    counters.connections -= 1
    counters.connectionsClosed += 1
    if (peer.held.length > 0) {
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
    if (peer !== undefined) peer.goodbyeMs = this.#init.clock.nowMs()
  }

  /** Peers whose connections have been unused for `idleMs`. Looks at every connection. */
  idlePeers(idleMs: number): string[] {
    const nowMs = this.#init.clock.nowMs()
    return [...this.#peers].flatMap(([peerId, peer]) => {
      if (peer.held.some(({ connection }) => this.isUsed(connection))) peer.usedMs = nowMs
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
    return this.#init.isCarrying(connection) || this.#hasStreams(connection)
  }

  /** Whether closing would end streams in use. Direct streams move to the other connection. */
  #hasStreams({ streams }: Connection): boolean {
    return streams.some(({ protocol }) => protocol !== '' && !this.#init.isSystemProtocol(protocol))
  }

  /** Prefers connections that are not being replaced. */
  #preferred(peerId: string): Held | undefined {
    const open = this.#open(peerId)
    const staying = open.filter(({ connection }) => !this.#init.isRetiring(connection))
    const candidates = staying.length > 0 ? staying : open
    return preferredConnection(this.#init.self < peerId, candidates)
  }

  #open(peerId: string): Held[] {
    const held = this.#peers.get(peerId)?.held ?? []
    return held.filter(({ connection }) => connection.status === 'open')
  }

  #watchDuplicates(peerId: string, peer: Peer, graces: number): void {
    peer.duplicateTimer?.cancel()
    peer.duplicateTimer = this.#init.clock.setTimer(duplicateGraceMs, () => {
      const keep = this.#preferred(peerId)
      const duplicates = this.#open(peerId).filter((held) => held !== keep)
      const isDue = graces === duplicateGracesMax
      for (const { connection } of duplicates) void this.#closeUnlessNeeded(connection, isDue)
      if (this.#open(peerId).length > 1) this.#watchDuplicates(peerId, peer, isDue ? 0 : graces + 1)
    })
  }

  async #closeUnlessNeeded(duplicate: Connection, isDue: boolean): Promise<void> {
    const { isRetiring, isAnswering } = this.#init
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
