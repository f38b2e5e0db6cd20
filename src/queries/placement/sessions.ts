/**
 * Keeps the queries of a named session on one node: each read goes to the node that served the
 * previous one. After a write, the session stores the write's log position, so that any copy can
 * check whether it has the write (own-writes.ts). Some databases have no positions, such as a
 * DuckDB file without followers. There, the session reads from the node that took its write for a
 * fixed time.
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
  /** How long after a write the session must read from the node that ran the write. */
  readonly readYourWritesMs: number
  /**
   * Whether forwarded reads of a table all go to the same peer, so that only that peer caches it.
   */
  readonly isTableAffine?: boolean
  /** Remembers which peers have read which tables for this node. */
  readonly warmPeers?: WarmPeers
  readonly clock: Clock
}

/** The node that a query should go to because of its session or its tables. */
export interface SessionTarget {
  /**
   * Why that node is preferred. `written`: the session just wrote there, so the query must run
   * there. `session`: the query runs there while the node is healthy. `tables`: the node has the
   * tables in memory, so it comes first if the query is forwarded.
   */
  readonly why: 'written' | 'session' | 'tables'
  readonly peerId: string
  /** Time until the session stops preferring this node; null if there is no time limit. */
  readonly forMs: number | null
}

/** Maximum number of remembered sessions that wrote. The oldest is forgotten first. */
const SESSIONS_MAX = 10_000

export class Sessions {
  readonly #deps: SessionsDeps
  readonly #writers = new RecentMap<string, ClientRecord>(SESSIONS_MAX)
  /** Names of the databases whose engines report log positions. */
  readonly #positioned = new Set<string>()

  constructor(deps: SessionsDeps) {
    this.#deps = deps
  }

  /** Returns the node that a query's session or tables prefer, or null. Has no side effects. */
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
      // The write's position is unknown: it is still running, or its response was lost. If the
      // database has positions, only prefer the write's node, because that node may be gone after a
      // failover.
      return this.#positioned.has(database)
        ? { why: 'session', peerId: write.peerId, forMs: null }
        : write
    }
    const peerId = affinity.peerOf(nowMs, key)
    return peerId === null ? null : { why: 'session', peerId, forMs: null }
  }

  /**
   * Records that a node ran, or may have run, a session's query. Unclassified queries count as
   * writes.
   */
  handleQuery(
    { database, access }: Pick<QueryRequest, 'database' | 'access'>,
    session: string | null,
    peerId: string,
  ): void {
    if (session === null) return
    const { affinity, clock } = this.#deps
    const nowMs = clock.nowMs()
    const key = keyOf(database, session)
    if (access !== 'read') this.#renew(key).pending = { peerId, atMs: nowMs }
    // Do not bind the session to a node that it read from only because of a recent write. Otherwise
    // every session that writes would stay on the primary.
    else if (this.#recentWrite(key) === null) affinity.bind(nowMs, key, peerId)
  }

  /**
   * Returns the log position of the session's last write; null if there is none, or it is unknown.
   */
  positionOf(database: string, session: string): string | null {
    const position = this.#writers.get(keyOf(database, session))?.position ?? ''
    return position === '' ? null : position
  }

  /**
   * Stores the log position of the session's last write. Any copy that has reached it may then
   * answer.
   */
  handlePosition(database: string, session: string, position: string): void {
    this.#positioned.add(database)
    this.#renew(keyOf(database, session)).handlePosition(position)
  }

  /** Records that a peer answered a read of these tables, and so probably has them in memory. */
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

  /**
   * Returns the peers with `warmTables` set: the share of these tables that each has read recently.
   */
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

  #renew(key: string): ClientRecord {
    const record = this.#writers.get(key) ?? new ClientRecord()
    this.#writers.set(key, record)
    return record
  }

  /**
   * Returns the node of the session's last write, if that write has no known log position and is
   * recent enough that reads must still go there.
   */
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

/** Returns the affinity key for a set of tables, independent of their order in the statement. */
function tablesKeyOf(database: string, tables: readonly string[]): string {
  return affinityKeyOf(database, tables.toSorted().join('\n'))
}
