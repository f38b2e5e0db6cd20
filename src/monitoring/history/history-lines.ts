/** Makes the lines of a chart from rows of recorded steps. */
import { DAY_MS } from './core/retention.ts'
import type { TimeSteps } from '../../base/core/time-steps.ts'
import type { HistoryLineView, HistoryMetric } from './views.ts'
import {
  OWN_SERIES,
  PEER_CPU,
  PEER_UP,
  type QuerySeries,
  READS,
  READS_AT_REPLICAS,
} from './history-statements.ts'

export interface HistoryRow {
  /** Number of the step; -1 before the range. */
  readonly step: number
  readonly series: string
  /** JSON; empty for series without labels. */
  readonly labels: string
  readonly value: number
  readonly peak: number
  /** Last value of the step; null where it means nothing. */
  readonly last: number | null
}

/** A member as the node knows it at the time of the request. */
export interface KnownMember {
  readonly peerId: string
  readonly name: string
  readonly isLocal: boolean
}

export interface Series {
  readonly values: Array<number | null>
  readonly peaks: Array<number | null>
}

/** Up to this many members get a line each; for more, the lines show their median and tail. */
const MEMBER_LINES_MAX = 5

/**
 * `members`: those that have not left. `selected`: PeerId of a member that gets a line in any case.
 */
export function historyLines(
  metric: HistoryMetric,
  rows: readonly HistoryRow[],
  {
    steps,
    members,
    selected,
  }: {
    readonly steps: TimeSteps
    readonly members: readonly KnownMember[]
    readonly selected: string | null
  },
): HistoryLineView[] {
  if (metric === 'queries') return queryLines(rows, steps)
  if (metric === 'replica-reads') return [replicaLine(rows, steps)]
  const drawn = members.filter(({ isLocal }) => metric === 'cpu' || !isLocal)
  const series =
    metric === 'latency' ? seriesByName(rows, steps) : loadByPeerId(rows, { steps, members })
  const linesOf = (chosen: readonly KnownMember[]): HistoryLineView[] =>
    chosen.map(({ peerId, name }) => ({
      name,
      peerId,
      ...(series.get(peerId) ?? emptySeries(steps)),
    }))
  if (drawn.length <= MEMBER_LINES_MAX) return linesOf(drawn)
  return [
    ...spreadLines([...series.values()], steps),
    ...linesOf(drawn.filter(({ peerId, isLocal }) => isLocal || peerId === selected)),
  ]
}

function emptySeries({ count }: TimeSteps): Series {
  return {
    values: Array.from({ length: count }, () => null),
    peaks: Array.from({ length: count }, () => null),
  }
}

function seriesByName(rows: readonly HistoryRow[], steps: TimeSteps): Map<string, Series> {
  const byName = new Map<string, Series>()
  for (const { step, series: name, value, peak } of rows) {
    if (step < 0 || step >= steps.count) continue
    const series = byName.get(name) ?? emptySeries(steps)
    byName.set(name, series)
    series.values[step] = rounded(value)
    series.peaks[step] = rounded(peak)
  }
  return byName
}

/** Returns the load of each member. The metrics of peers carry their name, not their PeerId. */
function loadByPeerId(
  rows: readonly HistoryRow[],
  { steps, members }: { readonly steps: TimeSteps; readonly members: readonly KnownMember[] },
): Map<string, Series> {
  const own = seriesByName(
    rows.filter(({ series }) => series === OWN_SERIES),
    steps,
  ).get(OWN_SERIES)
  const isRunning = (step: number): boolean => typeof own?.values[step] === 'number'
  const peerIds = new Map(members.map(({ name, peerId }) => [name, peerId]))
  const byPeer = Map.groupBy(
    rows.filter(({ labels }) => labels !== ''),
    ({ labels }) => peerOf(labels),
  )
  const loads = new Map<string, Series>()
  for (const [name, ofPeer] of byPeer)
    // Departed members count in the median under their name.
    loads.set(peerIds.get(name) ?? name, peerLoad(ofPeer, steps, isRunning))
  const local = members.find(({ isLocal }) => isLocal)
  if (own !== undefined && local !== undefined) loads.set(local.peerId, own)
  return loads
}

function peerOf(labels: string): string {
  const { peer } = JSON.parse(labels) as { readonly peer?: unknown }
  return typeof peer === 'string' ? peer : ''
}

/**
 * Repeats the last value where none was written, because metrics are written when they change, and
 * once at the start of each day. Leaves gaps where this node did not run or the peer was down.
 */
function peerLoad(
  rows: readonly HistoryRow[],
  steps: TimeSteps,
  isRunning: (step: number) => boolean,
): Series {
  const rowsOf = (name: string): Map<number, HistoryRow> =>
    new Map(rows.filter(({ series }) => series === name).map((row) => [row.step, row]))
  const [loads, states] = [rowsOf(PEER_CPU), rowsOf(PEER_UP)]
  const series = emptySeries(steps)
  let ratio = loads.get(-1)?.last ?? null
  let isUp = states.get(-1)?.last !== 0
  for (let step = 0; step < steps.count; step++) {
    const row = loads.get(step)
    const state = states.get(step)
    if ((steps.fromWallMs + step * steps.stepMs) % DAY_MS === 0) ratio = null
    const value = row?.value ?? ratio
    // A peer that was up for a part of the step has a value, too.
    if (value !== null && isRunning(step) && (isUp || state?.peak === 1)) {
      series.values[step] = rounded(value * 100)
      series.peaks[step] = rounded((row?.peak ?? value) * 100)
    }
    ratio = row?.last ?? ratio
    isUp = state === undefined ? isUp : state.last !== 0
  }
  return series
}

function spreadLines(all: readonly Series[], { count }: TimeSteps): HistoryLineView[] {
  const lines = ['Median', '95th percentile', 'Highest'].map((name) => ({
    name,
    peerId: null,
    values: new Array<number | null>(count).fill(null),
    peaks: new Array<number | null>(count).fill(null),
  }))
  const [median, tail, highest] = lines
  for (let step = 0; step < count; step++)
    for (const figure of ['values', 'peaks'] as const) {
      const sorted = all
        .flatMap((series) => series[figure][step] ?? [])
        .sort((one, other) => one - other)
      if (median !== undefined)
        median[figure][step] = sorted[Math.floor((sorted.length - 1) / 2)] ?? null
      if (tail !== undefined)
        tail[figure][step] = sorted[Math.ceil(sorted.length * 0.95) - 1] ?? null
      if (highest !== undefined) highest[figure][step] = sorted.at(-1) ?? null
    }
  return lines
}

/** A step without queries is 0 if this node ran, and else a gap. */
function queryLines(rows: readonly HistoryRow[], steps: TimeSteps): HistoryLineView[] {
  const series = seriesByName(rows, steps)
  const own = series.get(OWN_SERIES)
  const lineOf = (
    name: string,
    parts: ReadonlyArray<readonly [name: QuerySeries, sign: 1 | -1]>,
  ): HistoryLineView => {
    const figures = (figure: keyof Series): Array<number | null> =>
      Array.from({ length: steps.count }, (_, step) => {
        if (typeof own?.values[step] !== 'number') return null
        const sum = parts.reduce(
          (total, [part, sign]) => total + sign * (series.get(part)?.[figure][step] ?? 0),
          0,
        )
        return rounded(Math.max(0, sum))
      })
    return { name, peerId: null, values: figures('values'), peaks: figures('peaks') }
  }
  return [
    lineOf('All', [
      ['succeeded', 1],
      ['failed', 1],
      ['served', -1],
    ]),
    lineOf('Forwarded', [['forwarded', 1]]),
    lineOf('Failed', [['failed', 1]]),
  ]
}

/** A step without reads is a gap. */
function replicaLine(rows: readonly HistoryRow[], steps: TimeSteps): HistoryLineView {
  const series = seriesByName(rows, steps)
  const moved = series.get(READS_AT_REPLICAS)?.values
  const values = (series.get(READS) ?? emptySeries(steps)).values.map((all, step) =>
    all ? rounded(Math.min(100, (100 * (moved?.[step] ?? 0)) / all)) : null,
  )
  return { name: 'At replicas', peerId: null, values, peaks: values }
}

/** Rounds to three digits, which is more than a chart shows. */
function rounded(value: number): number {
  return Number(value.toPrecision(3))
}
