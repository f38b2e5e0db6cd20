/** Streams to the PostgreSQL servers of peers. Idle streams are pooled for the next session. */
import { RecentMap } from '../../base/core/recent-map.ts'
import { CodeReading } from '../../engines/postgres/links/code-reading.ts'
import type { LinkReceiver, ServerLink } from '../../engines/postgres/links/server-link.ts'
import { MeshError, notStarted } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { TakeBody } from './tunnel-frames.ts'
import { Tunnel } from './tunnel.ts'
import { PINNED_MAX, SLOTS, TunnelSlots } from './tunnel-slots.ts'
import { TunnelStreams, type TunnelStreamsDeps } from './tunnel-streams.ts'
import { useOf, WaitingSessions } from './waiting-sessions.ts'

/** Limit for the streams to one peer. Some wait for a connection that no session needs any more. */
export const TUNNELS_MAX = 2 * SLOTS + PINNED_MAX
const IDLE_MS = 60_000
const READINGS_MAX = 1_000

interface Peer {
  readonly open: Set<Tunnel>
  /** Idle tunnels, the most recently used last. */
  readonly idle: Tunnel[]
  readonly waiting: WaitingSessions<Tunnel>
  readonly slots: TunnelSlots
  readonly streams: TunnelStreams
  /** Number of streams that are being opened. */
  opening: number
  timer: Timer | null
}

function takeIdle({ idle }: Peer): Tunnel | undefined {
  // Tunnels of a new stream come to lie above the old ones.
  while (idle[0]?.isReplaced === true || idle.at(-1)?.isReplaced === true)
    (idle[0]?.isReplaced === true ? idle.shift() : idle.pop())?.abort(
      new Error('another connection has replaced that of the stream'),
    )
  return idle.pop()
}

export class Tunnels {
  readonly #deps: TunnelStreamsDeps
  readonly #peers = new Map<string, Peer>()
  /** By peer and database. */
  readonly #readings = new RecentMap<string, CodeReading>(READINGS_MAX)
  readonly counters = { opened: 0, taken: 0 }

  constructor(deps: TunnelStreamsDeps) {
    this.#deps = deps
  }

  /**
   * @throws MeshError ERR_NOT_SERVING, ERR_PEER_UNREACHABLE, ERR_OVERLOADED, or the error of the
   * peer's engine
   */
  async take(
    peerId: string,
    body: Omit<TakeBody, 'id'>,
    receiver: LinkReceiver,
    signal: AbortSignal,
  ): Promise<ServerLink> {
    const peer = this.#peer(peerId)
    const server = `${peerId} ${body.database}`
    const code = this.#readings.get(server) ?? new CodeReading()
    this.#readings.set(server, code)
    const slot = await peer.slots.acquire(signal)
    try {
      const tunnel =
        peer.waiting.takeLeft(useOf(body)) ??
        takeIdle(peer) ??
        (await this.#open(peerId, peer, signal))
      const link = await tunnel.take(body, { receiver, slot, code }, signal)
      this.counters.taken++
      return link
    } catch (error) {
      slot.release()
      throw error
    }
  }

  /** Ends the sessions' use of a failed peer. */
  handlePeerDown(peerId: string): void {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return
    this.#peers.delete(peerId)
    peer.timer?.cancel()
    const message = `${this.#deps.nameOf(peerId)} failed`
    peer.slots.close(notStarted('ERR_PEER_UNREACHABLE', message))
    const error = new MeshError('ERR_PEER_UNREACHABLE', message, {
      details: { started: 'unknown' },
    })
    for (const tunnel of [...peer.open]) tunnel.abort(error)
  }

  stop(): void {
    for (const peerId of [...this.#peers.keys()]) this.handlePeerDown(peerId)
  }

  #peer(peerId: string): Peer {
    let peer = this.#peers.get(peerId)
    if (peer === undefined) {
      const waiting = new WaitingSessions<Tunnel>()
      const open = new Set<Tunnel>()
      const slots = new TunnelSlots(() => {
        for (const tunnel of open) if (tunnel.reclaim()) return
      })
      const streams = new TunnelStreams(this.#deps, peerId)
      peer = { open, idle: [], waiting, slots, streams, opening: 0, timer: null }
      this.#peers.set(peerId, peer)
    }
    return peer
  }

  async #open(peerId: string, peer: Peer, signal: AbortSignal): Promise<Tunnel> {
    const { clock, nameOf } = this.#deps
    if (peer.open.size + peer.opening >= TUNNELS_MAX)
      throw notStarted(
        'ERR_OVERLOADED',
        `${TUNNELS_MAX} streams lead to the servers of ${nameOf(peerId)}, which is the limit`,
      )
    peer.opening++
    try {
      const stream = await peer.streams.open(signal)
      this.counters.opened++
      const others = peer.waiting
      const tunnel: Tunnel = new Tunnel(stream, { clock, others }, () =>
        this.#handleIdle(peer, tunnel),
      )
      peer.open.add(tunnel)
      return tunnel
    } finally {
      peer.opening--
    }
  }

  #handleIdle(peer: Peer, tunnel: Tunnel): void {
    if (tunnel.isClosed) {
      peer.open.delete(tunnel)
      const at = peer.idle.indexOf(tunnel)
      if (at >= 0) peer.idle.splice(at, 1)
      return
    }
    peer.idle.push(tunnel)
    peer.timer?.cancel()
    peer.timer = this.#deps.clock.setTimer(IDLE_MS, () => {
      for (const idle of peer.idle.splice(0)) idle.abort(new Error('no session needs the stream'))
    })
  }
}
