/**
 * A histogram whose observations cost a lookup and some additions. The Prometheus client checks and
 * joins the labels of each one; here that waits for the next scrape.
 */
import {
  Histogram,
  type MetricObjectWithValues,
  type MetricValueWithName,
  type Registry,
} from '@prometheus-io/client'
import type { ObservedDefinition } from './definition.ts'

interface Series {
  /** Observations by the first bucket that they fit. The last count is that of `+Inf`. */
  readonly counts: number[]
  sum: number
}

/** A histogram with exactly one label. */
export class Timings extends Histogram<string> {
  readonly #definition: ObservedDefinition
  readonly #buckets: readonly number[]
  readonly #series = new Map<string, Series>()

  constructor(definition: ObservedDefinition, registry: Registry) {
    const { name, help, labels, buckets = [] } = definition
    super({ name, help, labelNames: labels, buckets: [...buckets], registers: [registry] })
    this.#definition = definition
    this.#buckets = buckets
  }

  add(label: string, seconds: number): void {
    let series = this.#series.get(label)
    if (series === undefined) {
      series = { counts: Array.from({ length: this.#buckets.length + 1 }, () => 0), sum: 0 }
      this.#series.set(label, series)
    }
    let bucket = 0
    while (seconds > (this.#buckets[bucket] ?? Infinity)) bucket++
    series.counts[bucket] = (series.counts[bucket] as number) + 1
    series.sum += seconds
  }

  drop(label: string): void {
    this.#series.delete(label)
  }

  override get(): Promise<MetricObjectWithValues<MetricValueWithName<string>>> {
    const values = [...this.#series].flatMap(([label, series]) => this.#valuesOf(label, series))
    const { name, help } = this.#definition
    return Promise.resolve({
      name,
      help,
      type: 'histogram',
      aggregator: 'sum',
      values,
      collect: () => undefined,
    })
  }

  /** The registry prefers this method to `get` when it writes its text format. */
  getForPromString(): ReturnType<Timings['get']> {
    return this.get()
  }

  #valuesOf(value: string, { counts, sum }: Series): Array<MetricValueWithName<string>> {
    const { name, labels: names } = this.#definition
    const labels = { [names[0] as string]: value }
    let count = 0
    const buckets = counts.map((own, bucket) => {
      const le = this.#buckets[bucket] ?? '+Inf'
      return { labels: { le, ...labels }, value: (count += own), metricName: `${name}_bucket` }
    })
    return [
      ...buckets,
      { labels, value: sum, metricName: `${name}_sum` },
      { labels, value: count, metricName: `${name}_count` },
    ]
  }
}
