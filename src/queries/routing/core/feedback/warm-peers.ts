/**
 * Remembers which peers recently read which tables for this node, so that strategy adaptive can
 * prefer peers that have the data cached. Unlike the affinity of tables (affinity.ts), which keeps
 * a table at one peer, this yields the share of a query's tables that each peer has.
 *
 * Only queries sent from here count. Reporting what peers read for others would cost more than it
 * gains.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import { affinityKeyOf, affinityKeyLengthMax } from '../affinity.ts'

const warmMs = 600_000
const tablesMax = 1_000
const peersMax = 16

export class WarmPeers {
  /** Last read by table and peer; least recently used tables and peers first. */
  readonly #readAtMs = new RecentMap<string, RecentMap<string, number>>(tablesMax)

  /** Share, 0–1, of `tables` that each peer read recently; null if no peer read any of them. */
  warmth(
    nowMs: number,
    database: string,
    tables: readonly string[],
  ): ReadonlyMap<string, number> | null {
    let warmth: Map<string, number> | null = null
    for (const table of tables) {
      for (const [peerId, atMs] of this.#readAtMs.get(affinityKeyOf(database, table)) ?? []) {
        if (nowMs - atMs > warmMs) continue
        warmth ??= new Map()
        warmth.set(peerId, (warmth.get(peerId) ?? 0) + 1 / tables.length)
      }
    }
    return warmth
  }

  /** The peer answered a read of these tables. */
  handleRead(nowMs: number, database: string, tables: readonly string[], peerId: string): void {
    for (const table of tables) {
      const key = affinityKeyOf(database, table)
      if (key.length > affinityKeyLengthMax) continue
      const peers = this.#readAtMs.get(key) ?? new RecentMap<string, number>(peersMax)
      this.#readAtMs.set(key, peers.set(peerId, nowMs))
    }
  }

  /** The peer failed or left; its caches are cold when it returns. O(tables). */
  handlePeerDown(_nowMs: number, peerId: string): void {
    for (const peers of this.#readAtMs.values()) peers.delete(peerId)
  }
}
