/**
 * Collects the metrics of libp2p and its modules through libp2p's `metrics` component, in a
 * registry of this node. `@libp2p/prometheus-metrics` is no option: it keeps one map for the whole
 * process (a second or restarted node would show the values of the first), clears the Prometheus
 * client's global registry, which belongs to the application, and names gauges `…_total`, which
 * promtool rejects.
 *
 * Bytes are counted per connection, as on the wire. Counting them per protocol would mean wrapping
 * every message of every stream, which costs more than it reveals.
 */
import type { HistogramOptions, Metrics, MultiaddrConnection } from '@libp2p/interface'
import {
  Counter,
  Gauge,
  Histogram,
  Registry,
  type MetricConfiguration,
} from '@prometheus-io/client'
import { OTHER } from '../../base/metrics/definition.ts'

/** Maximum number of values of one label; further ones count as `other`. */
export const LABEL_VALUES_MAX = 64

/** One value, or a value for each value of the label. */
type Figures = number | Readonly<Record<string, number | true | undefined>>
type Options = HistogramOptions & { readonly calculate?: () => Promise<Figures> | Figures }

export interface Libp2pMetrics {
  readonly registry: Registry
  /** Passed to libp2p. */
  readonly component: () => Metrics
  /** Bytes on all connections so far. */
  bytes(): { readonly sent: number; readonly received: number }
}

export function createLibp2pMetrics(): Libp2pMetrics {
  const registry = new Registry()
  const bytes = { sent: 0, received: 0 }
  const component = new PrometheusComponent(registry, bytes)
  return { registry, component: () => component, bytes: () => ({ ...bytes }) }
}

class PrometheusComponent implements Metrics {
  readonly #registry: Registry
  readonly #bytes: { sent: number; received: number }
  readonly #values = new Map<string, Set<string>>()
  readonly #collectors = new Map<string, () => Promise<void>>()

  constructor(registry: Registry, bytes: { sent: number; received: number }) {
    this.#registry = registry
    this.#bytes = bytes
  }

  trackMultiaddrConnection(connection: MultiaddrConnection): void {
    const bytes = this.#bytes
    // Wrap `dispatchEvent` instead of listening: libp2p gives buffered data to the first listener.
    const dispatch = connection.dispatchEvent.bind(connection)
    connection.dispatchEvent = (event) => {
      if (event.type === 'message' && 'data' in event)
        bytes.received += (event.data as Uint8Array).byteLength
      return dispatch(event)
    }
    const send = connection.send.bind(connection)
    connection.send = (data) => {
      bytes.sent += data.byteLength
      return send(data)
    }
  }

  trackProtocolStream(): void {}

  registerMetric(name: string, options: Options = {}) {
    return this.#gauge(name, options, null)
  }

  registerMetricGroup(name: string, options: Options = {}) {
    // libp2p registers some counters as gauges; their names reveal them.
    if (!name.endsWith('_total') || options.calculate !== undefined)
      return this.#gauge(name, options, labelOf(options))
    const counters = this.registerCounterGroup(name, options)
    return {
      ...counters,
      update: counters.increment,
      decrement: () => undefined,
      timer: () => () => undefined,
    }
  }

  registerCounter(name: string, options: Options = {}) {
    return this.#counter(name, options, null)
  }

  registerCounterGroup(name: string, options: Options = {}) {
    return this.#counter(name, options, labelOf(options))
  }

  registerHistogram(name: string, options: Options = {}) {
    return this.#histogram(name, options, null)
  }

  registerHistogramGroup(name: string, options: Options = {}) {
    return this.#histogram(name, options, labelOf(options))
  }

  /** Summaries become histograms, which can be aggregated over nodes. */
  registerSummary(name: string, options: Options = {}) {
    return this.#histogram(name, options, null)
  }

  registerSummaryGroup(name: string, options: Options = {}) {
    return this.#histogram(name, options, labelOf(options))
  }

  traceFunction<F>(_name: string, traced: F): F {
    return traced
  }

  createTrace(): void {}

  #gauge(name: string, options: Options, label: string | null) {
    const change =
      (kind: 'set' | 'inc' | 'dec') =>
      (figures: Figures = 1): void =>
        this.#each(name, label, figures, (labels, value) => gauge[kind](labels, value))
    const gauge = this.#metric(Gauge, name.replace(/_total$/, ''), options, label, (figures) => {
      gauge.reset()
      change('set')(figures)
    })
    return {
      update: change('set'),
      increment: change('inc'),
      decrement: change('dec'),
      reset: () => gauge.reset(),
      timer: (value = '') => gauge.startTimer(this.#labels(name, label, value)),
    }
  }

  #counter(name: string, options: Options, label: string | null) {
    const increment = (figures: Figures = 1): void =>
      this.#each(name, label, figures, (labels, value) => counter.inc(labels, value))
    const fullName = name.replace(/(?:_total)?$/, '_total')
    const counter = this.#metric(Counter, fullName, options, label, increment)
    return { increment, reset: () => counter.reset() }
  }

  #histogram(name: string, options: Options, label: string | null) {
    const observe = (figures: Figures): void =>
      this.#each(name, label, figures, (labels, value) => histogram.observe(labels, value))
    const histogram = this.#metric(Histogram, name, options, label, observe)
    return {
      observe,
      reset: () => histogram.reset(),
      timer: (value = '') => histogram.startTimer(this.#labels(name, label, value)),
    }
  }

  /**
   * Encrypters and listeners are created repeatedly and share their metrics. `handle` receives the
   * figures that libp2p calculates for each scrape. The last `calculate` counts, because a node
   * whose port is taken discards its libp2p and creates another.
   */
  #metric<Kind extends Gauge | Counter | Histogram>(
    Kind: new (configuration: MetricConfiguration<string>) => Kind,
    name: string,
    { help, buckets, calculate }: Options,
    label: string | null,
    handle: (figures: Figures) => void,
  ): Kind {
    if (calculate !== undefined) this.#collectors.set(name, async () => handle(await calculate()))
    const known = this.#registry.getSingleMetric(name)
    if (known instanceof Kind) return known
    return new Kind({
      name,
      help: help ?? `As counted by libp2p: ${name.replace(/^libp2p_/, '').replaceAll('_', ' ')}.`,
      labelNames: label === null ? [] : [label],
      registers: [this.#registry],
      ...(buckets === undefined ? {} : { buckets }),
      ...(calculate === undefined
        ? {}
        : { collect: async () => await this.#collectors.get(name)?.() }),
    })
  }

  #each(
    name: string,
    label: string | null,
    figures: Figures,
    apply: (labels: Record<string, string>, value: number) => void,
  ): void {
    if (typeof figures === 'number') return apply({}, figures)
    for (const [value, figure] of Object.entries(figures))
      if (figure !== undefined) apply(this.#labels(name, label, value), Number(figure))
  }

  #labels(name: string, label: string | null, value: string): Record<string, string> {
    return label === null ? {} : { [label]: this.#bounded(name, value) }
  }

  #bounded(name: string, value: string): string {
    const values = this.#values.get(name) ?? new Set()
    this.#values.set(name, values)
    if (values.has(value)) return value
    if (values.size >= LABEL_VALUES_MAX) return OTHER
    values.add(value)
    return value
  }
}

function labelOf({ label }: Options): string {
  return label ?? 'kind'
}
