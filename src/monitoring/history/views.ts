/** Recorded figures of a time range, as the HTTP API returns them for charts. */

/**
 * `latency`: round trips to the peers. `cpu`: CPU load of this node and its peers. `queries`:
 * finished queries of this node.
 */
export const HISTORY_METRICS = ['latency', 'cpu', 'queries', 'replica-reads'] as const
export type HistoryMetric = (typeof HISTORY_METRICS)[number]

export interface HistoryView {
  readonly metric: HistoryMetric
  readonly unit: 'ms' | 'percent' | 'per second'
  /** Start of the first step. */
  readonly fromWallMs: number
  readonly stepMs: number
  readonly lines: readonly HistoryLineView[]
  /** Why nothing is recorded; null if the node records its history. */
  readonly problem: string | null
}

export interface HistoryLineView {
  readonly name: string
  /** Null for a line that stands for several members, and for rates. */
  readonly peerId: string | null
  /** Mean of each step; null where nothing was recorded. */
  readonly values: ReadonlyArray<number | null>
  /** Highest single value of each step. */
  readonly peaks: ReadonlyArray<number | null>
}

/** Events of a time range, as marks on charts. */
export interface HistoryEventsView {
  /** Oldest first. */
  readonly events: readonly HistoryEventView[]
}

export interface HistoryEventView {
  readonly atWallMs: number
  readonly kind: 'failed' | 'joined' | 'left' | 'drill' | 'alert'
  /** One short phrase for people, such as "lyon-2 failed". */
  readonly title: string
}
