/**
 * Keeps related queries on one node. The reads of a session go to the node that served the last
 * one. After a write, the session remembers its position, and each copy can tell whether it has the
 * write (own-writes.ts). Databases without positions, such as a DuckDB file that nobody follows,
 * leave only a time window: for a while after the write, the session reads at the node that took
 * it.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import { ClientRecord } from '../../databases/copies/client-record.ts'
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

/** Maximum number of remembered writers, and of readers. The oldest is forgotten first. */
const SESSIONS_MAX = 10_000

export class Sessions {
  readonly #deps: SessionsDeps
  readonly #writers = new RecentMap<string, ClientRecord>(SESSIONS_MAX)
  /** Kept apart, so that no number of readers makes the node forget a write. */
  readonly #readers = new RecentMap<string, ClientRecord>(SESSIONS_MAX)
  /** Databases whose engines report positions. */
  readonly #positioned = new Set<string>()

  constructor(deps: SessionsDeps) {
    this.#deps = deps
  }

  recordOf(database: string, session: string): ClientRecord {
    const key = keyOf(database, session)
    return this.#writers.get(key) ?? this.#renew(this.#readers, key)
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
    const write = this.#recentWrite(key)
    if (write !== null) {
      // Without its position the write is under way, or its answer was lost. In a failover its node
      // may be gone, and the session must go on elsewhere.
      return this.#positioned.has(database)
        ? { why: 'session', peerId: write.peerId, forMs: null }
        : write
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
    const { affinity, clock } = this.#deps
    const nowMs = clock.nowMs()
    const key = keyOf(database, session)
    if (access !== 'read') this.#renew(this.#writers, key).pending = { peerId, atMs: nowMs }
    // A read that had to follow its write binds nothing, or writers would stay with the primary.
    else if (this.#recentWrite(key) === null) affinity.bind(nowMs, key, peerId)
  }

  /** Null if the session wrote nothing, or its engine has no positions. */
  positionOf(database: string, session: string): string | null {
    const position = this.#writers.get(keyOf(database, session))?.position ?? ''
    return position === '' ? null : position
  }

  /** Records where the session's last write is. From now on it may read on any copy. */
  handlePosition(database: string, session: string, position: string): void {
    this.#positioned.add(database)
    this.#renew(this.#writers, keyOf(database, session)).handlePosition(position)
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

  #renew(records: Map<string, ClientRecord>, key: string): ClientRecord {
    const record = records.get(key) ?? this.#readers.get(key) ?? new ClientRecord()
    records.set(key, record)
    return record
  }

  /** The node of a write that has no position, for as long as reads must follow it there. */
  #recentWrite(key: string): SessionTarget | null {
    const { readYourWritesMs, clock } = this.#deps
    const write = this.#writers.get(key)?.pending ?? null
    if (write === null) return null
    const forMs = write.atMs + readYourWritesMs - clock.nowMs()
    return forMs > 0 ? { why: 'written', peerId: write.peerId, forMs } : null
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
