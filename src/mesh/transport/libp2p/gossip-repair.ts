/**
 * Reopens lost gossip streams. gossipsub opens one outbound stream to a peer when it first learns
 * of the peer, and never opens a second while the connection lasts. If that stream is reset, for
 * example because the peer read too slowly, the peer silently receives no more gossip. The repair
 * first announces the peer to gossipsub again. If that fails, it reconnects to the peer.
 */
import type { Connection } from '@libp2p/interface'
import type { Clock } from '../../../base/time/clock.ts'
import { GOSSIP_PROTOCOL_PREFIX } from './gossip.ts'

/**
 * Time between the first two attempts to repair a peer's gossip stream. It doubles after each
 * attempt, because some members may never gossip.
 */
const repairBaseMs = 30_000
const repairMaxMs = 3_600_000

export interface GossipRepairDeps {
  readonly clock: Clock
  readonly connections: (peerId: string) => readonly Connection[]
  readonly announce: (peerId: string) => void
  readonly reconnect: (peerId: string) => void
}

export class GossipRepair {
  readonly #deps: GossipRepairDeps
  readonly #repairs = new Map<string, { readonly attempts: number; readonly nextMs: number }>()

  constructor(deps: GossipRepairDeps) {
    this.#deps = deps
  }

  /**
   * Starts a repair for each connected member that has no gossip stream, and forgets peers that are
   * no longer members. Call it every few seconds.
   */
  check(connected: readonly string[], isMember: (peerId: string) => boolean): void {
    for (const peerId of this.#repairs.keys()) if (!isMember(peerId)) this.#repairs.delete(peerId)
    for (const peerId of connected) if (isMember(peerId)) this.#checkPeer(peerId)
  }

  #checkPeer(peerId: string): void {
    const { clock, connections, announce, reconnect } = this.#deps
    const nowMs = clock.nowMs()
    if (connections(peerId).some(hasGossipStream)) {
      this.#repairs.delete(peerId)
      return
    }
    const { attempts, nextMs } = this.#repairs.get(peerId) ?? { attempts: 0, nextMs: nowMs }
    if (nowMs < nextMs) return
    this.#repairs.set(peerId, {
      attempts: attempts + 1,
      nextMs: nowMs + Math.min(repairMaxMs, repairBaseMs * 2 ** Math.min(30, attempts)),
    })
    if (attempts === 0) announce(peerId)
    else reconnect(peerId)
  }
}

function hasGossipStream({ streams }: Connection): boolean {
  return streams.some(
    ({ direction, status, protocol }) =>
      direction === 'outbound' && status === 'open' && protocol.startsWith(GOSSIP_PROTOCOL_PREFIX),
  )
}
