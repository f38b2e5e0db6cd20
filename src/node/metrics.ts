/**
 * All metrics of a node, for Prometheus and for the tables. Values that the node keeps anyway are
 * read with each scrape; in between only `Observed` does any work.
 */
import { Counter, Gauge, Registry } from 'prom-client'
import { type HostTraffic, readHostTraffic } from '../mesh/load/host/host-traffic.ts'
import type { NodeInspection } from '../monitoring/inspection.ts'
import type { MemberView } from '../mesh/membership/views.ts'
import type { AlertsSource, MetricSample, MetricsSource } from '../monitoring/types.ts'
import { communicationMetrics } from '../mesh/transport/metrics.ts'
import { programMessageMetrics } from '../mesh/messages/metrics.ts'
import type {
  CountedTables,
  MeshHealth,
  PeerSight,
  ReadDefinition,
  Series,
  Sight,
} from '../base/metrics/definition.ts'
import { healthMetrics } from '../mesh/load/metrics.ts'
import { PeerLabels } from '../mesh/membership/peer-labels.ts'
import { Observed } from '../monitoring/metrics/observed.ts'
import { RateWindow } from '../monitoring/metrics/rates.ts'
import { routingMetrics } from '../queries/metrics.ts'
import { topologyMetrics } from '../mesh/membership/metrics.ts'

export const readMetrics: readonly ReadDefinition[] = [
  ...topologyMetrics,
  ...communicationMetrics,
  ...programMessageMetrics,
  ...routingMetrics,
  ...healthMetrics,
]

/** Minimum time between two readings of the host's disks and interfaces. */
const HOST_READING_MS = 15_000
/** Minimum time between two looks for the databases that members announce. */
const DATABASES_READING_MS = 1_000

type Inspected = Pick<
  NodeInspection,
  | 'peerId'
  | 'startedWallMs'
  | 'dataDir'
  | 'clock'
  | 'log'
  | 'status'
  | 'members'
  | 'differences'
  | 'latencyTo'
  | 'traffic'
  | 'reading'
  | 'connectedPeers'
  | 'observe'
  | 'onClose'
>

export interface NodeMetricsParts {
  readonly inspection: Inspected
  /** Metrics of libp2p, the process and the application. */
  readonly others?: readonly Registry[]
  /** Bytes on libp2p connections so far. */
  readonly connectionBytes?: () => { readonly sent: number; readonly received: number }
  readonly seriesDropped?: () => number
  readonly readHost?: (folder: string) => Promise<HostTraffic>
}

interface Filled {
  readonly definition: ReadDefinition
  readonly fill: (series: Iterable<Series>) => void
}

export class NodeMetrics implements MetricsSource {
  readonly contentType = Registry.PROMETHEUS_CONTENT_TYPE
  /** Set later, because alerts and tables start after the metrics; null if a node has none. */
  alerts: Pick<AlertsSource, 'list'> | null = null
  tables: CountedTables | null = null
  readonly #parts: NodeMetricsParts
  readonly #registries: readonly Registry[]
  readonly #filled: readonly Filled[]
  readonly #peers: PeerLabels
  readonly #observed: Observed
  readonly #rates: RateWindow
  #databases: ReadonlySet<string> = new Set()
  #databasesReadAtMs = -Infinity
  #text: Promise<string> | null = null
  #host: HostTraffic | null = null
  #hostReadAtMs = -Infinity
  #hostReading: Promise<void> | null = null

  constructor(parts: NodeMetricsParts) {
    const { inspection, others = [] } = parts
    const registry = new Registry()
    this.#parts = parts
    this.#registries = [registry, ...others]
    this.#filled = readMetrics.map((definition) => ({
      definition,
      fill: createMetric(definition, registry),
    }))
    this.#peers = new PeerLabels({
      onGone: (name) => this.#observed.forgetPeer(name),
    })
    const members = inspection.members()
    this.#observed = new Observed({
      registry,
      self: selfOf(members).record,
      peers: this.#peers,
      databases: () => this.#announcedDatabases(),
    })
    this.#peers.update(members)
    this.#rates = new RateWindow(
      inspection.clock.nowMs() - (inspection.clock.wallMs() - inspection.startedWallMs),
    )
    inspection.onClose('metrics', inspection.observe(this.#observed))
  }

  /** Concurrent callers share one result. */
  text(): Promise<string> {
    return (this.#text ??= this.#write().finally(() => {
      this.#text = null
    }))
  }

  async samples(): Promise<MetricSample[]> {
    await this.#read()
    const metrics = (
      await Promise.all(this.#registries.map((registry) => registry.getMetricsAsJSON()))
    ).flat()
    const samples: MetricSample[] = []
    for (const { name: family, values } of metrics) {
      for (const { value, labels, ...rest } of values) {
        const name =
          'metricName' in rest && typeof rest.metricName === 'string' ? rest.metricName : family
        if (name === `${family}_bucket`) continue
        samples.push({
          name,
          labels: Object.fromEntries(
            Object.entries(labels).map(([label, text]) => [label, String(text)]),
          ),
          value,
        })
      }
    }
    return samples
  }

  async #write(): Promise<string> {
    await this.#read()
    const parts = await Promise.all(this.#registries.map((registry) => registry.metrics()))
    return parts.filter((part) => part.trim() !== '').join('\n')
  }

  async #read(): Promise<void> {
    await this.#refreshHost()
    const sight = this.#look()
    for (const { definition, fill } of this.#filled) {
      const figures = definition.read(sight)
      fill(figures === null ? [] : typeof figures === 'number' ? [[{}, figures]] : figures)
    }
  }

  #look(): Sight {
    const { inspection, connectionBytes, seriesDropped } = this.#parts
    const { clock, startedWallMs } = inspection
    const members = inspection.members()
    const status = inspection.status()
    const labelled = this.#peers.update(members)
    return {
      status,
      startedWallMs,
      self: selfOf(members),
      peers: labelled.map((member): PeerSight => ({
        name: member.name,
        member,
        latency: measured(inspection.latencyTo(member.record.peerId)),
        traffic: inspection.traffic(member.record.peerId),
      })),
      peersUnlabelled: this.#peers.unlabelled,
      health: healthOf(members),
      connectedPeers: inspection.connectedPeers().length,
      reading: inspection.reading(),
      host: this.#host,
      connectionBytes: connectionBytes?.() ?? { sent: 0, received: 0 },
      rates: this.#rates.read(clock.nowMs(), status.counters),
      alerts: this.alerts?.list() ?? null,
      differences: inspection.differences(),
      tables: this.tables,
      seriesDropped: seriesDropped?.() ?? 0,
    }
  }

  #announcedDatabases(): ReadonlySet<string> {
    const { clock, members } = this.#parts.inspection
    if (clock.nowMs() - this.#databasesReadAtMs < DATABASES_READING_MS) return this.#databases
    this.#databasesReadAtMs = clock.nowMs()
    this.#databases = new Set(
      members().flatMap(({ record }) => record.databases.map(({ name }) => name)),
    )
    return this.#databases
  }

  /** Waits only for the first reading; later scrapes use the previous one meanwhile. */
  async #refreshHost(): Promise<void> {
    const {
      inspection: { clock, dataDir, log },
      readHost = readHostTraffic,
    } = this.#parts
    if (clock.nowMs() - this.#hostReadAtMs < HOST_READING_MS) return
    this.#hostReading ??= readHost(dataDir)
      .then(
        (host) => {
          this.#host = host
        },
        (error: unknown) => {
          this.#host = null
          log.debug({ err: error }, 'could not read the disks and interfaces of this host')
        },
      )
      .finally(() => {
        this.#hostReadAtMs = clock.nowMs()
        this.#hostReading = null
      })
    if (this.#hostReadAtMs === -Infinity) await this.#hostReading
  }
}

/** Registers the metric and returns a function that replaces all its series. */
function createMetric(
  { type, name, help, labels }: ReadDefinition,
  registry: Registry,
): (series: Iterable<Series>) => void {
  const metric = new (type === 'gauge' ? Gauge : Counter)({
    name,
    help,
    labelNames: [...labels],
    registers: [registry],
  })
  return (series) => {
    metric.reset()
    // Without labels a reset metric would show 0 for an unknown value.
    if (labels.length === 0) metric.remove()
    for (const [own, value] of series) metric.inc({ ...own }, value)
  }
}

function selfOf(members: readonly MemberView[]): MemberView {
  const [self] = members
  if (self === undefined) throw new Error('the first member must be the node itself')
  return self
}

/** Null until the first answer or loss. */
function measured(latency: PeerSight['latency']): PeerSight['latency'] {
  return latency !== null && (latency.samples > 0 || latency.consecutiveFailures > 0)
    ? latency
    : null
}

function healthOf(members: readonly MemberView[]): MeshHealth {
  const byStatus = { healthy: 0, degraded: 0, unhealthy: 0 }
  const latencies: Array<NonNullable<MemberView['latency']>> = []
  for (const { local, state, status, latency } of members) {
    if (local || state === 'left') continue
    byStatus[status]++
    if (state !== 'failed' && latency !== null) latencies.push(latency)
  }
  const mean = (of: (latency: NonNullable<MemberView['latency']>) => number): number | null =>
    latencies.length === 0
      ? null
      : latencies.reduce((sum, latency) => sum + of(latency), 0) / latencies.length
  return {
    byStatus,
    latencyMs: mean(({ smoothedMs }) => smoothedMs),
    lossRatio: mean(({ lossRatio }) => lossRatio),
    quality: mean(({ quality }) => quality),
  }
}
