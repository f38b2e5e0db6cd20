/** Metrics that the application around a node registers. They appear beside the node's own. */
import { Counter, Gauge, Histogram, Registry } from '@prometheus-io/client'
import { MeshError } from '../../base/errors.ts'
import { counterBy, type Metrics } from '../../base/metrics/definition.ts'

const APPLICATION_METRICS_MAX = 200
const APPLICATION_LABELS_MAX = 8
/** Maximum number of series of one metric. */
const APPLICATION_SERIES_MAX = 1_000
const APPLICATION_BUCKETS_MAX = 50
const helpCharsMax = 500
const labelCharsMax = 200

export interface MetricSettings {
  /**
   * Up to 100 letters, digits and underscores, starting with a letter. End the name with its base
   * unit: `_seconds`, `_bytes`, `_ratio`. Counters, and only they, end in `_total`. The prefixes
   * `reedbase_`, `libp2p_`, `nodejs_` and `process_` are reserved.
   */
  readonly name: string
  /** One sentence that explains the metric. */
  readonly help: string
  /**
   * At most 8 labels. Each combination of values is a series; values beyond 1,000 series are
   * dropped and counted.
   */
  readonly labelNames?: readonly string[]
}

export interface HistogramSettings extends MetricSettings {
  /** At most 50 ascending upper bounds. Default: 0.005 to 10, suitable for seconds. */
  readonly buckets?: readonly number[]
}

/** One value for each label name. */
export type MetricLabels = Readonly<Record<string, string>>

export interface ApplicationCounter {
  /** Adds `by`, default 1. Negative numbers and wrong labels are ignored. */
  increase(by?: number, labels?: MetricLabels): void
}

export interface ApplicationGauge {
  set(value: number, labels?: MetricLabels): void
}

export interface ApplicationHistogram {
  observe(value: number, labels?: MetricLabels): void
}

export interface ApplicationMetrics {
  /** @throws MeshError ERR_OPTION_INVALID for an invalid or taken name, help text or label */
  counter(settings: MetricSettings): ApplicationCounter
  /** @throws MeshError ERR_OPTION_INVALID */
  gauge(settings: MetricSettings): ApplicationGauge
  /** @throws MeshError ERR_OPTION_INVALID */
  histogram(settings: HistogramSettings): ApplicationHistogram
}

export const applicationMetrics: Metrics<{ readonly seriesDropped: number }> = [
  counterBy(
    'application_series_dropped',
    [],
    'Values of application metrics dropped because of invalid labels or too many series.',
    ({ seriesDropped }) => [[{}, seriesDropped]],
  ),
]

const namePattern = /^[a-zA-Z][a-zA-Z0-9_]{0,99}$/
const reservedName = /^(?:reedbase|libp2p|nodejs|process)_/
/** Suffixes that the text format adds itself. */
const reservedSuffix = /_(?:total|sum|count|bucket|info)$/
const reservedLabel = /^(?:le|quantile|__.*)$/
/**
 * The Prometheus client joins label values with `|` to find a series, so it would merge `a|b`, `c`
 * with `a`, `b|c`. This extra label keeps them apart. It is not enumerable, so no output shows it.
 */
const seriesLabel = '__series'

export class ApplicationRegistry implements ApplicationMetrics {
  readonly registry = new Registry()
  #seriesDropped = 0

  get seriesDropped(): number {
    return this.#seriesDropped
  }

  counter(settings: MetricSettings): ApplicationCounter {
    if (typeof settings.name === 'string' && !settings.name.endsWith('_total'))
      refuse(settings.name, 'the name of a counter must end in _total')
    const metric = new Counter(this.#configuration(settings, 'counter'))
    const accept = this.#acceptor(settings)
    return {
      increase: (by = 1, labels = {}) => {
        const series = by >= 0 && Number.isFinite(by) ? accept(labels) : null
        if (series !== null) metric.inc(series, by)
      },
    }
  }

  gauge(settings: MetricSettings): ApplicationGauge {
    const metric = new Gauge(this.#configuration(settings, 'gauge'))
    const accept = this.#acceptor(settings)
    return {
      set: (value, labels = {}) => {
        const series = typeof value === 'number' ? accept(labels) : null
        if (series !== null) metric.set(series, value)
      },
    }
  }

  histogram({ buckets, ...settings }: HistogramSettings): ApplicationHistogram {
    const configuration = this.#configuration(settings, 'histogram')
    const isRising =
      buckets === undefined ||
      (buckets.length > 0 &&
        buckets.length <= APPLICATION_BUCKETS_MAX &&
        buckets.every(
          (bound, index) => Number.isFinite(bound) && bound > (buckets[index - 1] ?? -Infinity),
        ))
    if (!isRising)
      refuse(
        settings.name,
        `buckets must be 1 to ${APPLICATION_BUCKETS_MAX} finite, ascending bounds`,
      )
    const metric = new Histogram({
      ...configuration,
      ...(buckets === undefined ? {} : { buckets: [...buckets] }),
    })
    const accept = this.#acceptor(settings)
    return {
      observe: (value, labels = {}) => {
        const series = Number.isFinite(value) ? accept(labels) : null
        if (series !== null) metric.observe(series, value)
      },
    }
  }

  #configuration(
    { name, help, labelNames = [] }: MetricSettings,
    type: 'counter' | 'gauge' | 'histogram',
  ): {
    readonly name: string
    readonly help: string
    readonly labelNames: string[]
    readonly registers: Registry[]
  } {
    if (typeof name !== 'string' || !namePattern.test(name))
      refuse(
        String(name),
        'a name has up to 100 letters, digits and underscores, and starts with a letter',
      )
    if (reservedName.test(name))
      refuse(name, 'the prefixes reedbase_, libp2p_, nodejs_ and process_ are reserved')
    if (reservedSuffix.test(type === 'counter' ? name.replace(/_total$/, '') : name))
      refuse(name, `the name of a ${type} must not end in _total, _sum, _count, _bucket or _info`)
    if (typeof help !== 'string' || help.trim() === '' || help.length > helpCharsMax)
      refuse(name, `the help text must have 1 to ${helpCharsMax} characters`)
    const areLabels =
      Array.isArray(labelNames) &&
      labelNames.length <= APPLICATION_LABELS_MAX &&
      new Set(labelNames).size === labelNames.length &&
      labelNames.every(
        (label) =>
          typeof label === 'string' && namePattern.test(label) && !reservedLabel.test(label),
      )
    if (!areLabels)
      refuse(
        name,
        `a metric has at most ${APPLICATION_LABELS_MAX} different labels of letters, digits and underscores; le and quantile are reserved`,
      )
    if (this.registry.getSingleMetric(name) !== undefined) refuse(name, 'the name is taken')
    if (this.registry.getMetricsAsArray().length >= APPLICATION_METRICS_MAX)
      refuse(name, `there are already ${APPLICATION_METRICS_MAX} metrics, the maximum`)
    const extra = labelNames.length > 1 ? [seriesLabel] : []
    return { name, help, labelNames: [...labelNames, ...extra], registers: [this.registry] }
  }

  /**
   * Returns a function that gives the labels for the Prometheus client, or null if they are wrong
   * or there is no room for their series. It never throws, because metrics must not break what they
   * measure.
   */
  #acceptor({ labelNames = [] }: MetricSettings): (labels: MetricLabels) => MetricLabels | null {
    const expected = [...labelNames]
    const series = new Set<string>()
    return (labels) => {
      const values = expected.map((label) => labels[label])
      const isFit =
        Object.keys(labels).length === expected.length &&
        values.every((value) => typeof value === 'string' && value.length <= labelCharsMax)
      const key = JSON.stringify(values)
      if (isFit && (series.has(key) || series.size < APPLICATION_SERIES_MAX)) {
        series.add(key)
        return Object.defineProperty({ ...labels }, seriesLabel, { value: key })
      }
      this.#seriesDropped++
      return null
    }
  }
}

function refuse(name: string, reason: string): never {
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `the metric ${JSON.stringify(name)} cannot be registered: ${reason}`,
    {
      nextStep: 'See "Metrics of your program" in docs/guides/library.md.',
      details: { metric: name },
    },
  )
}
