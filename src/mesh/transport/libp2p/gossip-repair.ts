/**
 * Restores gossip streams that members have lost. gossipsub opens one outbound stream when a peer
 * is announced, and no other while the peer stays connected. A stream that a slow reader had reset
 * leaves the peer out of gossip, without an error. So this announces such a peer again, and then
 * reconnects to it.
 */
import type { Connection } from '@libp2p/interface'
import type { Clock } from '../../../base/time/clock.ts'
import { GOSSIP_PROTOCOL_PREFIX } from './gossip.ts'

/** Time between the first two attempts. It doubles with each, as a member may never gossip. */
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
   * Checks connected members and forgets the attempts for all others. Call it every few seconds.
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
