/** The view of the running node that the HTTP server needs. */
import type { Configured } from '../../base/options/reload.ts'
import type { TrafficSummary } from '../../mesh/latency/core/traffic.ts'
import type { Distances } from '../../mesh/latency/distances.ts'
import type { LatencyView } from '../../mesh/latency/views.ts'
import type { LoadReading } from '../../mesh/load/core/types.ts'
import type { TransportOptions } from '../../mesh/transport/options.ts'
import type { ExplainRequest } from '../../query-protocol/types.ts'
import type { NodesView } from '../../databases/views.ts'
import type { ExplainView } from '../../queries/routing/views.ts'
import type { ForecastView } from '../../monitoring/forecast/views.ts'
import type { NodeInspection } from '../../monitoring/inspection.ts'
import type { MonitoredStatus } from '../../monitoring/status-view.ts'
import type { HttpOptions } from './options.ts'
import type { ServerInspection } from '../inspection.ts'

export interface HttpInspection
  extends
    ServerInspection,
    Configured<{ readonly http: HttpOptions } & Pick<TransportOptions, 'advertise'>>,
    Pick<
      NodeInspection,
      | 'dataDir'
      | 'members'
      | 'load'
      | 'databases'
      | 'cost'
      | 'differences'
      | 'recentEvents'
      | 'recentQueries'
      | 'slowQueries'
      | 'statementCosts'
      | 'observe'
      | 'isDraining'
    > {
  readonly startedWallMs: number
  /** Settings of the whole mesh, which the server passes on unread. */
  readonly settings: { view(): object; listShared(): Promise<object> }
  readonly distances: Pick<Distances, 'nearest'>
  status(): HttpStatus
  /** Returns the share of reads at replicas, without building the whole status. */
  replicaReads?(): HttpStatus['replicaReads'] | null
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  nodes(database: string): NodesView | Promise<NodesView>
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  latency(database: string, hours: number): LatencyView
  /** Returns the traffic with a peer in the last seconds; null when there was none. */
  traffic(peerId: string): TrafficSummary | null
  /** Returns the last load reading; null until the first one succeeds. */
  reading(): LoadReading | null
  forecast(): Promise<ForecastView>
  /** @throws MeshError ERR_SQL, ERR_READ_ONLY, ERR_OPTION_INVALID */
  explain(request: ExplainRequest, signal: AbortSignal): Promise<ExplainView>
  /** Adds the URL of the HTTP server to the status and to the runtime file. */
  announceHttp(url: string, isOpen: () => boolean): Promise<void>
}

/** The fields of the node's status that the server reads. `/api/v1/status` sends all fields. */
export interface HttpStatus extends MonitoredStatus {
  readonly version: string
  readonly postgres?: string | null
  readonly restart?: RestartProgress | null
}

export interface RestartProgress {
  readonly startedWallMs: number
  readonly outcome: string
  readonly nodes: ReadonlyArray<{ readonly name: string; readonly state: string }>
}
