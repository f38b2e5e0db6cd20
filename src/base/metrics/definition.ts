/** Definitions of metrics: their names and meanings, and where their values come from. */

export type Labels = Readonly<Record<string, string>>
export type MetricUnit =
  | 'seconds'
  | 'bytes'
  | 'bytes per second'
  | 'ratio'
  | 'per second'
  | 'count'
  | 'state'
  | 'Unix time'

export interface MetricDefinition {
  /** The full name, with its suffix. */
  readonly name: string
  readonly unit: MetricUnit
  /** Describes the metric and the values of each label. */
  readonly help: string
  readonly labels: readonly string[]
}

export type Series = readonly [labels: Labels, value: number]

/** A metric whose value another part of the node holds. Each scrape reads it. */
export interface ReadDefinition<Snapshot> extends MetricDefinition {
  readonly type: 'counter' | 'gauge'
  /** Null if unknown; the metric then has no series. */
  readonly read: (snapshot: Snapshot) => Iterable<Series> | number | null
  /** The node's counters that the metric shows. */
  readonly counters: readonly string[]
}

/** A metric that is updated as events happen. */
export interface ObservedDefinition extends MetricDefinition {
  readonly type: 'counter' | 'gauge' | 'histogram'
  /** Upper bounds of a histogram, in its unit. */
  readonly buckets?: readonly number[]
  /**
   * The values of a single label. Their series start at 0, because a rate needs a series that
   * existed before its first increment.
   */
  readonly values?: readonly string[]
}

/** The metrics of one feature. `Snapshot` is what they read from the node at each scrape. */
export type Metrics<Snapshot = unknown> = ReadonlyArray<
  ReadDefinition<Snapshot> | ObservedDefinition
>

/** A snapshot with the node's counters, as `flattenCounters` names them. */
export interface Counted {
  readonly counters: Readonly<Record<string, number>>
}

/** Label value of everything beyond the limit of a label. */
export const OTHER = 'other'

const unitsBySuffix: ReadonlyArray<readonly [suffix: string, unit: MetricUnit]> = [
  ['_bytes_per_second', 'bytes per second'],
  ['_seconds', 'seconds'],
  ['_bytes', 'bytes'],
  ['_ratio', 'ratio'],
]

function unitOf(name: string): MetricUnit {
  return unitsBySuffix.find(([suffix]) => name.endsWith(suffix))?.[1] ?? 'count'
}

/** Defines a metric that shows one of the node's counters. */
export function counted(name: string, counter: string, help: string): ReadDefinition<Counted> {
  return {
    name: `reedbase_${name}_total`,
    type: 'counter',
    unit: unitOf(name),
    help,
    labels: [],
    counters: [counter],
    read: ({ counters }) => counters[counter] ?? null,
  }
}

/**
 * Defines a metric with a series for each of several counters. `counters` maps each value of the
 * label to its counter. The values are appended to a help text that does not explain them.
 */
export function countedBy(
  name: string,
  label: string,
  counters: Readonly<Record<string, string>>,
  help: string,
): ReadDefinition<Counted> {
  const series = Object.entries(counters).map(([value, counter]) => ({
    labels: { [label]: value },
    counter,
  }))
  return {
    ...counterBy(
      name,
      [label],
      withValues(help, label, Object.keys(counters)),
      (snapshot: Counted) =>
        series.map(({ labels, counter }) => [labels, snapshot.counters[counter] ?? 0] as const),
    ),
    counters: Object.values(counters),
  }
}

/** Defines a gauge that shows one of the node's counters, for values that can also fall. */
export function held(name: string, counter: string, help: string): ReadDefinition<Counted> {
  return {
    ...gauge(name, help, ({ counters }: Counted) => counters[counter] ?? null),
    counters: [counter],
  }
}

/** Defines a gauge. If `read` returns a boolean, the value is 1 or 0. */
export function gauge<Snapshot>(
  name: string,
  help: string,
  read: (snapshot: Snapshot) => number | boolean | null,
  unit = unitOf(name),
): ReadDefinition<Snapshot> {
  return {
    ...gaugeBy(name, [], help, () => [], unit),
    read: (snapshot) => asNumber(read(snapshot)),
  }
}

export function gaugeBy<Snapshot>(
  name: string,
  labels: readonly string[],
  help: string,
  read: (snapshot: Snapshot) => Iterable<Series>,
  unit = unitOf(name),
): ReadDefinition<Snapshot> {
  return { name: `reedbase_${name}`, type: 'gauge', unit, help, labels, counters: [], read }
}

export function counterBy<Snapshot>(
  name: string,
  labels: readonly string[],
  help: string,
  read: (snapshot: Snapshot) => Iterable<Series>,
): ReadDefinition<Snapshot> {
  return {
    name: `reedbase_${name}_total`,
    type: 'counter',
    unit: unitOf(name),
    help,
    labels,
    counters: [],
    read,
  }
}

/** Defines a counter that a `Tally` holds. `values` belong to its only label. */
export function tallied(
  name: string,
  labels: readonly string[],
  help: string,
  values: readonly string[] = [],
): ObservedDefinition {
  const [label = ''] = labels
  return {
    name: `reedbase_${name}_total`,
    type: 'counter',
    unit: 'count',
    labels,
    help: values.length === 0 ? help : withValues(help, label, values),
    values,
  }
}

export function timed(
  name: string,
  labels: readonly string[],
  help: string,
  buckets: readonly number[],
): ObservedDefinition {
  return {
    name: `reedbase_${name}_seconds`,
    type: 'histogram',
    unit: 'seconds',
    labels,
    help,
    buckets,
  }
}

/** Appends "label: a, b or c." to a help text that does not explain the label. */
function withValues(help: string, label: string, values: readonly string[]): string {
  if (help.includes(`${label}:`)) return help
  return `${help} ${label}: ${values.slice(0, -1).join(', ')} or ${values.at(-1) ?? ''}.`
}

export function asNumber(value: number | boolean | null): number | null {
  if (typeof value === 'boolean') return value ? 1 : 0
  return value !== null && Number.isFinite(value) ? value : null
}

export function seconds(ms: number | null | undefined): number | null {
  return ms === null || ms === undefined ? null : ms / 1000
}

export function ratio(percent: number | null | undefined): number | null {
  return percent === null || percent === undefined ? null : percent / 100
}
