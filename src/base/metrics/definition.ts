/** Definitions of metrics: their names and meanings, and where their values come from. */
import type { HostTraffic } from '../../mesh/load/host/host-traffic.ts'
import type { LatencySummary } from '../../mesh/latency/core/latency-window.ts'
import type { TrafficSummary } from '../../mesh/latency/core/traffic.ts'
import type { LoadReading } from '../../mesh/load/load-probe.ts'
import type { NodeStatusView } from '../../node/status-view.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { AlertView } from '../../monitoring/alerts/views.ts'
import type { TableDifferenceView } from '../../databases/views.ts'
import type { TablesSource } from '../../monitoring/types.ts'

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
  /** Complete, with its suffix. */
  readonly name: string
  readonly unit: MetricUnit
  /** Describes the metric and the values of each label. */
  readonly help: string
  readonly labels: readonly string[]
}

export type Series = readonly [labels: Labels, value: number]

/** A value that another part of the node keeps, read with each scrape. */
export interface ReadDefinition extends MetricDefinition {
  readonly type: 'counter' | 'gauge'
  /** Null if unknown; the metric then has no series. */
  readonly read: (sight: Sight) => Iterable<Series> | number | null
  /** The node's counters that the metric shows. */
  readonly counters: readonly string[]
}

/** A value that the metrics count themselves, as things happen. */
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

/** Everything that metrics are read from, collected once per scrape. */
export interface Sight {
  readonly status: NodeStatusView
  readonly startedWallMs: number
  readonly self: MemberView
  /** Peers with their own series. */
  readonly peers: readonly PeerSight[]
  /** Number of known peers beyond the limit, without series. */
  readonly peersUnlabelled: number
  /** Over all peers that are up, with or without series. */
  readonly health: MeshHealth
  readonly connectedPeers: number
  /** Null before the first reading. */
  readonly reading: LoadReading | null
  readonly host: HostTraffic | null
  /** Bytes on libp2p connections. */
  readonly connectionBytes: { readonly sent: number; readonly received: number }
  readonly rates: Rates
  readonly alerts: readonly AlertView[] | null
  readonly differences: readonly TableDifferenceView[]
  readonly tables: CountedTables | null
  /** Values of application metrics that were dropped because of too many series. */
  readonly seriesDropped: number
}

export type CountedTables = TablesSource & {
  readonly counters: { readonly rowsWritten: number; readonly rowsDropped: number }
}

export interface PeerSight {
  /** Displayed name; the value of the label `peer`. */
  readonly name: string
  readonly member: MemberView
  readonly latency: LatencySummary | null
  readonly traffic: TrafficSummary | null
}

/** Means over the peers that are up; null if none is measured. */
export interface MeshHealth {
  readonly latencyMs: number | null
  readonly lossRatio: number | null
  readonly quality: number | null
  readonly byStatus: Readonly<Record<MemberView['status'], number>>
}

/** Rates over the last minute, or since the start if that is shorter. */
export interface Rates {
  readonly messagesPerSecond: number
  readonly queriesPerSecond: number
  /** Null without queries. */
  readonly forwardRatio: number | null
}

export const PEER_LABEL = 'peer: its displayed name, for at most 256 known members.'
export const DATABASE_LABEL = 'database: its name; other for unknown names and beyond 64 databases.'

const unitsBySuffix: ReadonlyArray<readonly [suffix: string, unit: MetricUnit]> = [
  ['_bytes_per_second', 'bytes per second'],
  ['_seconds', 'seconds'],
  ['_bytes', 'bytes'],
  ['_ratio', 'ratio'],
]

function unitOf(name: string): MetricUnit {
  return unitsBySuffix.find(([suffix]) => name.endsWith(suffix))?.[1] ?? 'count'
}

/** A counter of the node. */
export function counted(name: string, counter: string, help: string): ReadDefinition {
  return {
    name: `reedbase_${name}_total`,
    type: 'counter',
    unit: unitOf(name),
    help,
    labels: [],
    counters: [counter],
    read: ({ status: { counters } }) => counters[counter] ?? null,
  }
}

/**
 * Several counters of the node as series of one metric. `counters` maps each value of the label to
 * its counter. The values are appended to a help text that does not explain them.
 */
export function countedBy(
  name: string,
  label: string,
  counters: Readonly<Record<string, string>>,
  help: string,
): ReadDefinition {
  const series = Object.entries(counters).map(([value, counter]) => ({
    labels: { [label]: value },
    counter,
  }))
  return {
    ...counterBy(name, [label], withValues(help, label, Object.keys(counters)), ({ status }) =>
      series.map(({ labels, counter }) => [labels, status.counters[counter] ?? 0] as const),
    ),
    counters: Object.values(counters),
  }
}

/** A value among the node's counters that can also fall. */
export function held(name: string, counter: string, help: string): ReadDefinition {
  return {
    ...gauge(name, help, ({ status: { counters } }) => counters[counter] ?? null),
    counters: [counter],
  }
}

/** A `read` that returns a boolean makes a state of 1 or 0. */
export function gauge(
  name: string,
  help: string,
  read: (sight: Sight) => number | boolean | null,
  unit = unitOf(name),
): ReadDefinition {
  return { ...gaugeBy(name, [], help, () => [], unit), read: (sight) => asNumber(read(sight)) }
}

export function gaugeBy(
  name: string,
  labels: readonly string[],
  help: string,
  read: (sight: Sight) => Iterable<Series>,
  unit = unitOf(name),
): ReadDefinition {
  return { name: `reedbase_${name}`, type: 'gauge', unit, help, labels, counters: [], read }
}

export function counterBy(
  name: string,
  labels: readonly string[],
  help: string,
  read: (sight: Sight) => Iterable<Series>,
): ReadDefinition {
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

/** A gauge with a series for each labelled peer. */
export function ofPeers(
  name: string,
  help: string,
  read: (peer: PeerSight) => number | boolean | null,
  unit?: MetricUnit,
): ReadDefinition {
  return gaugeBy(
    name,
    ['peer'],
    `${help} ${PEER_LABEL}`,
    function* ({ peers }) {
      for (const peer of peers) {
        const value = asNumber(read(peer))
        if (value !== null) yield [{ peer: peer.name }, value]
      }
    },
    unit,
  )
}

/** A counter that the metrics keep. `values` belong to its only label. */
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

function asNumber(value: number | boolean | null): number | null {
  if (typeof value === 'boolean') return value ? 1 : 0
  return value !== null && Number.isFinite(value) ? value : null
}
