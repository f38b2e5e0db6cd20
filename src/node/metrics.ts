/**
 * Collects the metrics of all features. Values that the node tracks anyway are read from a snapshot
 * at each scrape; the others are counted as events happen.
 */
import { Registry } from '@prometheus-io/client'
import { counted, gauge, gaugeBy, type Metrics } from '../base/metrics/definition.ts'
import { MetricsExporter, type MetricsSource } from '../base/metrics/exporter.ts'
import {
  latencyMetrics,
  LatencyMetrics,
  measured,
  type MeasuredPeer,
} from '../mesh/latency/metrics.ts'
import { type HostTraffic, readHostTraffic } from '../mesh/load/host/host-traffic.ts'
import { cachedHostTraffic } from '../mesh/load/host/host-traffic-cache.ts'
import type { LoadReading } from '../mesh/load/core/types.ts'
import { loadMetrics } from '../mesh/load/metrics.ts'
import { membershipMetrics } from '../mesh/membership/metrics.ts'
import { PeerLabels } from '../mesh/membership/peer-labels.ts'
import type { MemberView } from '../mesh/membership/views.ts'
import { messageMetrics } from '../mesh/messages/metrics.ts'
import type { Libp2pMetrics } from '../mesh/transport/libp2p-metrics.ts'
import { transportMetrics } from '../mesh/transport/metrics.ts'
import { leaseMetrics } from '../coordination/leases/metrics.ts'
import { coordinationMetrics } from '../coordination/metrics.ts'
import { queryProtocolMetrics } from '../query-protocol/metrics.ts'
import { databaseMetrics } from '../databases/metrics.ts'
import type { TableDifferenceView } from '../databases/views.ts'
import { admissionMetrics } from '../queries/admission/metrics.ts'
import { cacheMetrics } from '../queries/cache/metrics.ts'
import { queryMetrics, QueryMetrics } from '../queries/metrics.ts'
import { routingMetrics } from '../queries/routing/metrics.ts'
import type { ReadTotals } from '../queries/routing/read-shares.ts'
import { transactionMetrics } from '../queries/transactions/metrics.ts'
import { twoPhaseMetrics } from '../queries/two-phase/metrics.ts'
import { alertMetrics } from '../monitoring/alerts/metrics.ts'
import type { AlertView } from '../monitoring/alerts/views.ts'
import type { CostRow } from '../monitoring/cost/core/rows.ts'
import { costMetrics } from '../monitoring/cost/metrics.ts'
import { eventMetrics, EventMetrics } from '../monitoring/events/metrics.ts'
import { isMemberEvent } from '../monitoring/events/views.ts'
import { type CountedRecording, historyMetrics } from '../monitoring/history/metrics.ts'
import { processMetrics } from '../monitoring/metrics/process-metrics.ts'
import { applicationMetrics, ApplicationRegistry } from '../monitoring/metrics/program-metrics.ts'
import { type Rates, RateWindow } from '../monitoring/metrics/rates.ts'
import type { AlertsSource } from '../monitoring/alerts/alerts.ts'
import { httpMetrics, HttpMetrics } from '../servers/http/metrics.ts'
import { postgresMetrics, PostgresMetrics } from '../servers/postgres/metrics.ts'
import type { Inspection } from './inspection-of-node.ts'
import { settingsMetrics } from './mesh-settings/metrics.ts'
import { restartMetrics } from './restarts/metrics.ts'
import type { NodeStatusView } from './status-view.ts'
import { poolingMetrics, type PoolingSnapshot } from '../monitoring/clients/metrics.ts'

/** Everything that metrics are read from. Each feature declares the part that it reads. */
interface Snapshot extends NodeStatusView, PoolingSnapshot {
  readonly startedWallMs: number
  readonly self: MemberView
  readonly memberViews: readonly MemberView[]
  /** Peers with their own series. */
  readonly peers: readonly MeasuredPeer[]
  readonly peersUnlabelled: number
  readonly connectedPeers: number
  readonly connectionBytes: ReturnType<Libp2pMetrics['bytes']>
  readonly reading: LoadReading | null
  readonly host: HostTraffic | null
  readonly rates: Rates
  /** All alerts. The status has only those that are firing. */
  readonly alerts: readonly AlertView[]
  readonly differences: readonly TableDifferenceView[]
  readonly recording: CountedRecording | null
  readonly seriesDropped: number
  readonly reads: readonly ReadTotals[]
  readonly costs: readonly CostRow[]
}

const identityMetrics: Metrics<Snapshot> = [
  gaugeBy(
    'info',
    ['version', 'build', 'node', 'peer_id', 'datacenter', 'rack'],
    'Always 1. version: of the software. build: its commit, if known. node: its name. peer_id, datacenter, rack: from its member record.',
    ({ self: { record }, ...status }) => [
      [
        {
          version: status.version,
          build: status.build ?? '',
          node: status.name,
          peer_id: status.peerId,
          datacenter: record.datacenter,
          rack: record.rack,
        },
        1,
      ],
    ],
    'state',
  ),
  gauge(
    'start_time_seconds',
    'Start time of this node.',
    ({ startedWallMs }) => startedWallMs / 1000,
    'Unix time',
  ),
  counted(
    'unexpected_errors',
    'unexpectedErrors',
    "Errors from bugs in this node's process. Each ended only its connection or task, and is in the log with its stack.",
  ),
]

/** All metrics, by their heading in docs/METRICS.md. */
export const METRIC_GROUPS: Readonly<Record<string, Metrics<Snapshot>>> = {
  Node: [...identityMetrics, ...restartMetrics, ...settingsMetrics],
  Transport: transportMetrics,
  Membership: membershipMetrics,
  Latency: latencyMetrics,
  Load: loadMetrics,
  'Messages between programs': messageMetrics,
  Coordination: coordinationMetrics,
  Leases: leaseMetrics,
  'Query protocol': queryProtocolMetrics,
  Databases: databaseMetrics,
  Queries: queryMetrics,
  Routing: routingMetrics,
  Cost: costMetrics,
  Admission: admissionMetrics,
  'Result cache': cacheMetrics,
  Transactions: [...transactionMetrics, ...twoPhaseMetrics],
  Monitoring: [...eventMetrics, ...alertMetrics, ...historyMetrics, ...applicationMetrics],
  HTTP: httpMetrics,
  'PostgreSQL clients': [...postgresMetrics, ...poolingMetrics],
}

export const readMetrics = Object.values(METRIC_GROUPS)
  .flat()
  .filter((definition) => 'read' in definition)

interface NodeMetricsDeps {
  readonly inspection: Pick<
    Inspection,
    | 'startedWallMs'
    | 'dataDir'
    | 'clock'
    | 'log'
    | 'members'
    | 'differences'
    | 'ownCosts'
    | 'pooling'
    | 'readTotals'
    | 'latencyTo'
    | 'traffic'
    | 'reading'
    | 'connectedPeers'
    | 'observe'
    | 'onClose'
    | 'status'
  >
  readonly libp2p: Pick<Libp2pMetrics, 'registry' | 'bytes'>
  readonly readHost?: (folder: string) => Promise<HostTraffic>
}

/** The metrics of a node, counted from construction until the node stops. */
export class NodeMetrics {
  readonly application = new ApplicationRegistry()
  readonly http = new HttpMetrics()
  readonly postgres = new PostgresMetrics()
  readonly exporter: MetricsSource
  /** Set later, because alerts and the recording start after the metrics. */
  alerts: Pick<AlertsSource, 'list'> | null = null
  recording: CountedRecording | null = null
  readonly #deps: NodeMetricsDeps
  readonly #peers: PeerLabels
  readonly #rates: RateWindow

  constructor(deps: NodeMetricsDeps) {
    const { inspection, libp2p, readHost = readHostTraffic } = deps
    const { clock, members, dataDir, startedWallMs } = inspection
    const registry = new Registry()
    const host = cachedHostTraffic(() => readHost(dataDir), inspection)
    this.#deps = deps
    this.#rates = new RateWindow(clock.nowMs() - (clock.wallMs() - startedWallMs))
    this.exporter = new MetricsExporter({
      definitions: readMetrics,
      snapshot: async () => this.#snapshot(await host()),
      others: [
        registry,
        this.http.registry,
        this.postgres.registry,
        this.application.registry,
        libp2p.registry,
        processMetrics(),
      ],
    })

    const self = selfOf(members()).record
    const latency = new LatencyMetrics(registry)
    const peers = new PeerLabels({ onGone: (name) => latency.forgetPeer(name) })
    const queries = new QueryMetrics({ registry, self, peers, clock, members })
    const events = new EventMetrics(registry)
    this.#peers = peers
    peers.update(members())
    // One listener for all features, so that a query costs one call.
    const unobserve = inspection.observe({
      handleRtt: (peerId, rttMs, source) => latency.handleRtt(peers.name(peerId), rttMs, source),
      handleLost: (_peerId, source) => latency.handleLost(source),
      handleQuery: (query) => queries.handleQuery(query),
      handleQuerySum: (sum) => queries.handleQuerySum(sum),
      handleEvent: (event) => {
        events.handleEvent(event)
        if (!isMemberEvent(event)) return
        if (event.type === 'member-left') peers.handleGone(event.record.peerId)
        else if (event.record.peerId !== self.peerId) peers.handlePresent(event)
      },
    })
    inspection.onClose('metrics', unobserve)
  }

  #snapshot(host: HostTraffic | null): Snapshot {
    const { inspection, libp2p } = this.#deps
    const memberViews = inspection.members()
    const status = inspection.status()
    const peers = this.#peers.update(memberViews).map((member) => ({
      ...member,
      latency: measured(inspection.latencyTo(member.record.peerId)),
      traffic: inspection.traffic(member.record.peerId),
    }))
    return {
      ...status,
      startedWallMs: inspection.startedWallMs,
      self: selfOf(memberViews),
      memberViews,
      peers,
      peersUnlabelled: this.#peers.unlabelled,
      connectedPeers: inspection.connectedPeers().length,
      connectionBytes: libp2p.bytes(),
      reading: inspection.reading(),
      host,
      rates: this.#rates.read(inspection.clock.nowMs(), status.counters),
      alerts: this.alerts?.list() ?? [],
      differences: inspection.differences(),
      reads: inspection.readTotals(),
      waits: inspection.pooling.waits(),
      pools: inspection.pooling.pools(),
      costs: inspection.ownCosts(),
      recording: this.recording,
      seriesDropped: this.application.seriesDropped,
    }
  }
}

function selfOf(members: readonly MemberView[]): MemberView {
  const [self] = members
  if (self === undefined) throw new Error('the first member must be the node itself')
  return self
}
