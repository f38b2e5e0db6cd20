/** The view of a running node for the history, the alerts and the mesh tables. */
import type { Clock } from '../base/time/clock.ts'
import type { Log } from '../base/log.ts'
import type { Configured } from '../base/options/reload.ts'
import type { LatencySource } from '../mesh/latency/core/latency-window.ts'
import type { EarlierMinute } from '../mesh/latency/latency-service.ts'
import type { LoadReading } from '../mesh/load/core/types.ts'
import type { LoadView } from '../mesh/load/views.ts'
import type { MemberView } from '../mesh/membership/views.ts'
import type { LeaseView } from '../coordination/coordination.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import type { EngineProcesses } from '../engines/processes/engine-processes.ts'
import type { DatabaseView, ReplicatedCopyView, TableDifferenceView } from '../databases/views.ts'
import type { QuerySum } from '../queries/log/relayed-queries.ts'
import type { QueryRecord, SlowQueryView } from '../queries/log/views.ts'
import type { CostView } from './cost/views.ts'
import type { EventView } from './events/views.ts'
import type { MonitoringOptions } from './options.ts'
import type { MonitoredStatus } from './status-view.ts'
import type { PoolingSource } from './clients/views.ts'
import type { StatementCosts } from '../queries/log/statement-costs.ts'

/** Called synchronously as things happen, so every method must be short. */
export interface NodeListener {
  handleRtt?(peerId: string, rttMs: number, source: LatencySource): void
  /** Called every 10 s for each listed PostgreSQL server that answers. */
  handleServerRtt?(address: string, rttMs: number): void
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

export interface NodeInspection extends Configured<
  MonitoringOptions & { readonly cluster: string }
> {
  readonly peerId: string
  readonly name: string
  /** Absolute path. */
  readonly dataDir: string
  readonly clock: Clock
  readonly log: Log
  readonly engineProcesses: EngineProcesses
  readonly pooling: PoolingSource

  status(): MonitoredStatus
  /** This node first. */
  members(options?: { readonly withRemoved: boolean }): MemberView[]
  /** Every database that a member serves, by name. */
  databases(): DatabaseView[]
  /** Tables that are not the same in all copies of a database. */
  differences(): TableDifferenceView[]
  /** Asks the members for the state of their sources and followers. Never rejects. */
  copies(): Promise<readonly ReplicatedCopyView[]>
  /** Asks the members for what they have counted. Never rejects. */
  cost(): Promise<CostView>
  /** Returns all leases of the mesh; none without a quorum. */
  leases(): Promise<readonly LeaseView[]>
  /** The load that this node reports, which a fire drill sets. */
  load(): LoadView
  /**
   * How far this node's clock is ahead of each peer's, accurate to a few hundred milliseconds.
   * Negative when it is behind.
   */
  clockOffsets(): ReadonlyArray<{ readonly peerId: string; readonly aheadMs: number }>
  /** The interval may change while the node runs. */
  pingIntervalMs(): number
  /** Adds round trips from an earlier run to `latency`. */
  restoreLatency(minutes: readonly EarlierMinute[]): void

  /** The last 1,000 events, oldest first. */
  recentEvents(): EventView[]
  /** The last 1,000 queries, oldest first; none with `queryLog: off`. */
  recentQueries(): QueryRecord[]
  /** The last 1,000 slow queries, oldest first; none with `queryLog: off`. */
  slowQueries(): SlowQueryView[]
  readonly statementCosts: Pick<StatementCosts, 'list' | 'costliest'>
  /** Adds slow queries of earlier runs, oldest first. */
  restoreSlowQueries(queries: readonly SlowQueryView[]): void
  /** Returns a function that unsubscribes the listener. */
  observe(listener: NodeListener): () => void

  /** Asks the database `reedbase` of another member. @throws MeshError as that member does */
  askMember(
    peerId: string,
    request: Pick<QueryRequest, 'sql' | 'timeoutMs'>,
    signal: AbortSignal,
  ): Promise<QueryResponse>
  isDraining(): boolean
  /** Whether the host is really overloaded, so that work which can wait should do so. */
  readonly isPressed: () => boolean
  /**
   * Calls `close` when the node stops: after its queries, before the rest, the last added first.
   */
  onClose(what: string, close: () => Promise<void> | void): void
  /** Announces to the members, by their marks, the receivers to which this node posts alerts. */
  announceAlertReceivers(marks: readonly number[]): void
}
