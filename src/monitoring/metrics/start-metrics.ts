/** Creates the metrics of a node. They start with the node, so that they count from its start. */
import type { NodeInspection } from '../inspection.ts'
import { type ApplicationMetrics, ApplicationRegistry } from './program-metrics.ts'
import { HttpMetrics } from '../../servers/http/metrics.ts'
import type { Libp2pMetrics } from '../../mesh/transport/libp2p-metrics.ts'
import { NodeMetrics } from '../../node/metrics.ts'
import { PostgresMetrics } from '../../servers/postgres/metrics.ts'
import { processMetrics } from './process-metrics.ts'

export interface StartedMetrics {
  readonly metrics: NodeMetrics
  readonly application: ApplicationMetrics
  readonly http: HttpMetrics
  readonly postgres: PostgresMetrics
}

/** The metrics stop with the node. */
export function startMetrics(inspection: NodeInspection, libp2p: Libp2pMetrics): StartedMetrics {
  const application = new ApplicationRegistry()
  const http = new HttpMetrics()
  const postgres = new PostgresMetrics()
  const metrics = new NodeMetrics({
    inspection,
    others: [
      http.registry,
      postgres.registry,
      application.registry,
      libp2p.registry,
      processMetrics(),
    ],
    connectionBytes: () => libp2p.bytes(),
    seriesDropped: () => application.seriesDropped,
  })
  return { metrics, application, http, postgres }
}
