/**
 * The interface of a running node for metrics, tables, alerts, HTTP and the mesh's own database.
 */
import type { TrafficSummary } from '../mesh/latency/core/traffic.ts'
import type { LatencySource, LatencySummary } from '../mesh/latency/core/latency-window.ts'
import type { ClientRights } from '../query-protocol/core/client-rights.ts'
import type { Clock } from '../base/clock.ts'
import type { LoadReading } from '../mesh/load/load-probe.ts'
import type { Coordination, LeaseView } from '../coordination/coordination.ts'
import type { Log } from '../base/log.ts'
import type { QueryEngine } from '../engines/engine.ts'
import type { ExplainRequest, QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import type { NodeStatusView } from '../node/status-view.ts'
import type { ReloadReport } from '../node/control/views.ts'
import type { MemberView, ReachabilityView } from '../mesh/membership/views.ts'
import type { LoadView } from '../mesh/load/views.ts'
import type { EventView } from './events/views.ts'
import type { ExplainView } from '../queries/routing/views.ts'
import type { LatencyView } from '../mesh/latency/views.ts'
import type { AlertView } from './alerts/views.ts'
import type { QueryRecord, SlowQueryView } from '../queries/log/views.ts'
import type { DatabaseView, TableDifferenceView, NodesView } from '../databases/views.ts'
import type { PrepareReload } from '../node/control/reloading.ts'
import type { SettingsService } from '../node/mesh-settings/settings-service.ts'
import type { Distances } from '../mesh/latency/distances.ts'
import type { EarlierMinute } from '../mesh/latency/latency-service.ts'
import type { EngineProcesses } from '../engines/processes/engine-processes.ts'
import type { NodeOptions } from '../node/config/options.ts'
import type { UserDirectory } from '../servers/access/users/user-directory.ts'
import type { FollowedSession, QuerySum, RelayedSession } from '../queries/log/relayed-queries.ts'
import type { ServerPlaces } from '../servers/postgres/links/server-targets.ts'

/** Called synchronously as things happen, so every method must be short. */
export interface NodeListener {
  handleRtt?(peerId: string, rttMs: number, source: LatencySource): void
  /** A ping or datagram was not answered in time. */
  handleLost?(peerId: string, source: LatencySource): void
  /** Called once a second. */
  handleReading?(reading: LoadReading): void
  handleEvent?(event: EventView): void
  /** Called when the query has ended. */
  handleQuery?(query: QueryRecord): void
  /** Called for further queries of PostgreSQL clients, which are too many for `handleQuery`. */
  handleQuerySum?(sum: QuerySum): void
  /** Called when the plan of a slow query is known. Not every slow query is kept. */
  handleSlowQuery?(query: SlowQueryView): void
}

export interface NodeInspection {
  readonly peerId: string
  readonly name: string
  readonly startedWallMs: number
  /** Options at the start. `status` and the views show later changes. */
  readonly options: NodeOptions
  /** May change while the node runs. */
  pingIntervalMs(): number
  /** Absolute path. */
  readonly dataDir: string
  readonly clock: Clock
  readonly log: Log
  readonly engineProcesses: EngineProcesses

  /** Users of database protocols. */
  readonly users: UserDirectory

  /** The local engine of a database. */
  engineOf(database: string): QueryEngine | undefined
  /** Connections to PostgreSQL servers of the mesh, for sessions that speak the protocol. */
  readonly postgresServers: ServerPlaces

  status(): NodeStatusView
  /** This node first. */
  members(): MemberView[]
  /** Settings of the whole mesh. */
  readonly settings: Pick<SettingsService, 'view' | 'listShared'>
  /** Every database that a member serves, by name. */
  databases(): DatabaseView[]
  /** Tables that are not the same in all copies of a database. */
  differences(): TableDifferenceView[]
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  nodes(database: string): NodesView
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  latency(database: string, hours: number): LatencyView
  /** Adds round trips from an earlier run to `latency`. */
  restoreLatency(minutes: readonly EarlierMinute[]): void
  latencyTo(peerId: string): LatencySummary | null
  /** Traffic of the last seconds; null when there was none. */
  traffic(peerId: string): TrafficSummary | null
  reachability(): ReachabilityView
  readonly distances: Pick<Distances, 'all' | 'between' | 'nearest'>
  /** Leases and values on which all nodes agree. */
  readonly agreement: Coordination
  /** Returns all leases of the mesh; none without a quorum. */
  leases(): Promise<readonly LeaseView[]>
  /** The load that this node reports, which a fire drill sets. */
  load(): LoadView
  /** The last reading; null until the first succeeds. */
  reading(): LoadReading | null
  /**
   * How far this node's clock is ahead of each peer's, accurate to a few hundred milliseconds.
   * Negative when it is behind.
   */
  clockOffsets(): ReadonlyArray<{ readonly peerId: string; readonly aheadMs: number }>
  connectedPeers(): readonly string[]

  /** The last 1,000 events, oldest first. */
  recentEvents(): EventView[]
  /**
   * Yields new events until the signal aborts or the node stops.
   * @throws MeshError ERR_EVENTS_LOST after 4,096 unread events
   */
  events(signal: AbortSignal): AsyncIterableIterator<EventView>
  /** The last 1,000 queries, oldest first; none with `queryLog: off`. */
  recentQueries(): QueryRecord[]
  /** Adds the statements of a PostgreSQL client's session to the queries. */
  followRelayed(session: RelayedSession): FollowedSession
  /** The last 1,000 slow queries, oldest first; none with `queryLog: off`. */
  slowQueries(): SlowQueryView[]
  /** Adds slow queries of earlier runs, oldest first. */
  restoreSlowQueries(queries: readonly SlowQueryView[]): void
  /** Logs the event and tells everybody who follows the events of this node. */
  publish(event: EventView): void
  /** Returns a function that unsubscribes the listener. */
  observe(listener: NodeListener): () => void

  /**
   * Treats the query like one from a local client. `rights`: of a client with credentials; null or
   * absent allows everything.
   * @throws MeshError
   */
  query(
    request: QueryRequest,
    signal: AbortSignal,
    rights?: ClientRights | null,
  ): Promise<QueryResponse>
  /** Asks the database `reedbase` of another member. @throws MeshError as that member does */
  askMember(
    peerId: string,
    request: Pick<QueryRequest, 'sql' | 'timeoutMs'>,
    signal: AbortSignal,
  ): Promise<QueryResponse>
  /** @throws MeshError ERR_SQL, ERR_READ_ONLY, ERR_OPTION_INVALID */
  explain(request: ExplainRequest, signal: AbortSignal): Promise<ExplainView>
  isDraining(): boolean
  /**
   * Reads the configuration file and the files it names again, and applies what a running node can
   * change. Changes nothing if anything is wrong with them.
   * @throws MeshError
   */
  reload(): Promise<ReloadReport>
  /**
   * Registers options that a part of the program can change while the node runs. `prepare` gets the
   * new options at each reload, checks them and reads their files. If it throws, nothing changes.
   */
  onReload(keys: readonly string[], prepare: PrepareReload): void
  /**
   * Calls `drain` when the node begins to stop, together with the drain of its queries. It resolves
   * when clients have their answers, at the latest after `boundMs`.
   */
  onDrain(drain: (boundMs: number) => Promise<void>): void
  /**
   * Calls `close` when the node stops: after its queries, before the rest, the last added first.
   */
  onClose(what: string, close: () => Promise<void> | void): void
  /** Ports of the servers for clients before this restart; null where there was none. */
  readonly formerPorts: { readonly http: number | null; readonly postgres: number | null }
  /** Adds the URL of the HTTP server to the status and to the runtime file. */
  announceHttp(url: string): Promise<void>
  /** Adds the address for PostgreSQL clients to the status and to the runtime file. */
  announcePostgres(address: string): Promise<void>
  /** Adds alerts to the status. */
  announceAlerts(list: () => readonly AlertView[]): void
  /** Tells the members to which receivers this node posts alerts, by their marks. */
  announceAlertReceivers(marks: readonly number[]): void
}
