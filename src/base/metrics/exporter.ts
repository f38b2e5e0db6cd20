/** Reads the metrics at each scrape, and returns them as Prometheus text or as samples. */
import { Counter, Gauge, Registry } from '@prometheus-io/client'
import type { ReadDefinition, Series } from './definition.ts'

/** One value of a metric at one moment. */
export interface MetricSample {
  /** Name in the Prometheus text, with its suffix: `reedbase_pings_sent_total`. */
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

export interface MetricsSource {
  readonly contentType: string
  /** Returns all metrics in the Prometheus text format. */
  text(): Promise<string>
  /** Returns the same values as `text`, without the buckets of histograms. */
  samples(): Promise<MetricSample[]>
}

interface ExporterDeps<Snapshot> {
  readonly definitions: ReadonlyArray<ReadDefinition<Snapshot>>
  /** Called once for each scrape. */
  readonly snapshot: () => Promise<Snapshot>
  /** Registries of the metrics that count by themselves. */
  readonly others: readonly Registry[]
}

export class MetricsExporter<Snapshot> implements MetricsSource {
  readonly contentType = Registry.PROMETHEUS_CONTENT_TYPE
  readonly #snapshot: () => Promise<Snapshot>
  readonly #registries: readonly Registry[]
  readonly #updates: ReadonlyArray<(snapshot: Snapshot) => void>
  #text: Promise<string> | null = null

  constructor({ definitions, snapshot, others }: ExporterDeps<Snapshot>) {
    const registry = new Registry()
    this.#snapshot = snapshot
    this.#registries = [registry, ...others]
    this.#updates = definitions.map((definition) => createMetric(definition, registry))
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
    const snapshot = await this.#snapshot()
    for (const update of this.#updates) update(snapshot)
  }
}

/** Registers the metric and returns a function that replaces all its series. */
function createMetric<Snapshot>(
  { type, name, help, labels, read }: ReadDefinition<Snapshot>,
  registry: Registry,
): (snapshot: Snapshot) => void {
  const metric = new (type === 'gauge' ? Gauge : Counter)({
    name,
    help,
    labelNames: [...labels],
    registers: [registry],
  })
  return (snapshot) => {
    const figures = read(snapshot) ?? []
    const series: Iterable<Series> = typeof figures === 'number' ? [[{}, figures]] : figures
    metric.reset()
    // Without labels a reset metric would show 0 for an unknown value.
    if (labels.length === 0) metric.remove()
    for (const [own, value] of series) metric.inc({ ...own }, value)
  }
}
