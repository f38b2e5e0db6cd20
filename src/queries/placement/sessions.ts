/**
 * Keeps related queries on one node. The reads of a session go to the node that served the last
 * one. After a write, the session remembers its position, and each copy can tell whether it has the
 * write (own-writes.ts). Databases without positions, such as a DuckDB file that nobody follows,
 * leave only a time window: for a while after the write, the session reads at the node that took
 * it.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'
import { affinityKeyOf, type SessionAffinity, sessionKeyOf } from '../routing/core/affinity.ts'
import type { PeerView } from '../routing/core/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { WarmPeers } from '../routing/core/feedback/warm-peers.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'

export interface SessionsDeps {
  readonly affinity: SessionAffinity
  /** Time after a write during which the session reads from the node that took it. */
  readonly readYourWritesMs: number
  /** Whether forwarded reads of one table go to one peer, which then has the table in memory. */
  readonly isTableAffine?: boolean
  /** Remembers which peers have read which tables for this node. */
  readonly warmPeers?: WarmPeers
  readonly clock: Clock
}

/** The node that a query's session or tables prefer. */
export interface SessionTarget {
  /**
   * `written`: the query must run on that node until the session's write is old. `session`: it runs
   * there while the node is healthy. `tables`: that node comes first if the query is forwarded.
   */
  readonly why: 'written' | 'session' | 'tables'
  readonly peerId: string
  /** Time until the preference ends; null if it has no time limit. */
  readonly forMs: number | null
}

/** Maximum number of remembered sessions that wrote. The oldest is forgotten first. */
const WRITERS_MAX = 10_000

export class Sessions {
  readonly #deps: SessionsDeps
  /** The last write of each session, oldest first. */
  readonly #writes = new Map<string, { readonly peerId: string; readonly untilMs: number }>()

  /** Position of the last write of each session, the latest used last. */
  readonly #positions = new RecentMap<string, string>(WRITERS_MAX)
  /** Databases whose engines report positions. */
  readonly #positioned = new Set<string>()

  constructor(deps: SessionsDeps) {
    this.#deps = deps
  }

  get writers(): number {
    return this.#writes.size
  }

  /** Returns the target of a query, or null if it may run anywhere. Changes nothing. */
  targetOf(
    database: string,
    session: string | null,
    tables: readonly string[],
  ): SessionTarget | null {
    const { affinity, isTableAffine, clock } = this.#deps
    const nowMs = clock.nowMs()
    if (session === null) {
      if (isTableAffine !== true || tables.length === 0) return null
      const peerId = affinity.peerOf(nowMs, tablesKeyOf(database, tables))
      return peerId === null ? null : { why: 'tables', peerId, forMs: null }
    }
    const key = keyOf(database, session)
    const write = this.#writes.get(key)
    if (write !== undefined && write.untilMs > nowMs) {
      const { peerId, untilMs } = write
      // Without its position the write is under way, or its answer was lost. In a failover its node
      // may be gone, and the session must go on elsewhere.
      return this.#positioned.has(database)
        ? { why: 'session', peerId, forMs: null }
        : { why: 'written', peerId, forMs: untilMs - nowMs }
    }
    const peerId = affinity.peerOf(nowMs, key)
    return peerId === null ? null : { why: 'session', peerId, forMs: null }
  }

  /** Records that a node ran, or may have run, a query. An unknown access counts as a write. */
  handleQuery(
    { database, access }: Pick<QueryRequest, 'database' | 'access'>,
    session: string | null,
    peerId: string,
  ): void {
    if (session === null) return
    const { affinity, readYourWritesMs, clock } = this.#deps
    const nowMs = clock.nowMs()
    const key = keyOf(database, session)
    if (access === 'read') {
      // A read that had to follow its write binds nothing, or writers would stay with the primary.
      if ((this.#writes.get(key)?.untilMs ?? 0) <= nowMs) affinity.bind(nowMs, key, peerId)
      return
    }
    this.#writes.delete(key)
    this.#writes.set(key, { peerId, untilMs: nowMs + readYourWritesMs })
    for (const [oldest, { untilMs }] of this.#writes) {
      if (untilMs > nowMs && this.#writes.size <= WRITERS_MAX) break
      this.#writes.delete(oldest)
    }
  }

  /** Null if the session wrote nothing, or its engine has no positions. */
  positionOf(database: string, session: string): string | null {
    return this.#positions.get(keyOf(database, session)) ?? null
  }

  /** Records where the session's last write is. From now on it may read on any copy. */
  handlePosition(database: string, session: string, position: string): void {
    const key = keyOf(database, session)
    this.#positioned.add(database)
    this.#writes.delete(key)
    const known = this.#positions.get(key)
    this.#positions.set(key, known === undefined ? position : laterPosition(known, position))
  }

  /** Records that a peer answered a read of those tables. */
  handleTables(
    database: string,
    tables: readonly string[],
    peerId: string,
    session: string | null = null,
  ): void {
    const { affinity, isTableAffine, warmPeers, clock } = this.#deps
    const nowMs = clock.nowMs()
    warmPeers?.handleRead(nowMs, database, tables, peerId)
    if (session === null && isTableAffine === true && tables.length > 0)
      affinity.bind(nowMs, tablesKeyOf(database, tables), peerId)
  }

  /** Adds to each peer how much of those tables it has read recently. */
  warmed(
    peers: readonly PeerView[],
    database: string,
    tables: readonly string[],
  ): readonly PeerView[] {
    const { warmPeers, clock } = this.#deps
    const warmth =
      tables.length === 0 ? null : (warmPeers?.warmth(clock.nowMs(), database, tables) ?? null)
    return warmth === null
      ? peers
      : peers.map((peer) => ({ ...peer, warmTables: warmth.get(peer.peerId) ?? 0 }))
  }
}

export function withTarget(
  hints: RouteHints,
  target: Pick<SessionTarget, 'why' | 'peerId'> | null,
): RouteHints {
  if (target === null) return hints
  const hint = { written: 'pinnedTo', session: 'stickTo', tables: 'warmAt' } as const
  return { ...hints, [hint[target.why]]: target.peerId }
}

function keyOf(database: string, session: string): string {
  return sessionKeyOf(`${database}/${session}`)
}

/** The order of the tables in a statement does not matter. */
function tablesKeyOf(database: string, tables: readonly string[]): string {
  return affinityKeyOf(database, tables.toSorted().join('\n'))
}
