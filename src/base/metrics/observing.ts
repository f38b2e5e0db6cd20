/** The counters and histograms behind observed metrics. */
import { Counter, Histogram, type Registry } from '@prometheus-io/client'
import type { ObservedDefinition } from './definition.ts'

/**
 * A counter whose increments cost a lookup and an addition. The Prometheus client checks and joins
 * the labels of each increment; here that waits for the next scrape.
 */
export class Tally {
  readonly #counts = new Map<string, { readonly values: readonly string[]; count: number }>()

  constructor({ name, help, labels, values = [] }: ObservedDefinition, registry: Registry) {
    if (labels.length === 0) this.add(0)
    for (const value of values) this.add(0, value)
    const counts = this.#counts
    new Counter({
      name,
      help,
      labelNames: labels,
      registers: [registry],
      collect() {
        this.reset()
        for (const { values: own, count } of counts.values())
          this.inc(
            Object.fromEntries(labels.map((label, index) => [label, own[index] ?? ''])),
            count,
          )
      },
    })
  }

  /** Drops the series whose first label has this value. */
  remove(value: string): void {
    for (const [key, { values }] of this.#counts) if (values[0] === value) this.#counts.delete(key)
  }

  /** Adds to a series. `values` are the values of its labels, in their order. */
  add(by: number, ...values: readonly string[]): void {
    const key = values.length === 1 ? (values[0] as string) : values.join('\n')
    const entry = this.#counts.get(key)
    if (entry === undefined) this.#counts.set(key, { values, count: by })
    else entry.count += by
  }
}

export function createHistogram(
  { name, help, labels, buckets = [] }: ObservedDefinition,
  registry: Registry,
): Histogram<string> {
  return new Histogram({
    name,
    help,
    labelNames: labels,
    buckets: [...buckets],
    registers: [registry],
  })
}
