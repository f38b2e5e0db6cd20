/** The rows of the history and their conversion to cells. */
import type { AggregateFigures, MinuteAggregate } from '../core/minute-aggregates.ts'
import type { Cell } from './csv-lines.ts'
import { percent, roundedMs, timestampText } from './nodes-table.ts'
import type { TableRow } from './table-writer.ts'

export interface LatencyRow extends TableRow {
  readonly peerId: string
  /** Null for a lost ping. */
  readonly latencyMs: number | null
}

export interface LoadRow extends TableRow {
  readonly cpuPercent: number
  readonly memoryPercent: number
}

export interface MetricRow extends TableRow {
  readonly metric: string
  /** JSON. */
  readonly labels: string
  readonly value: number
}

/** The aggregates that share a row: one, or CPU and memory of the same minute. */
export interface AggregateRow extends TableRow {
  readonly aggregates: readonly MinuteAggregate[]
}

export function latencyCells(
  { wallMs, peerId, latencyMs }: LatencyRow,
  statusOf: (peerId: string) => string,
): Cell[] {
  return [
    peerId,
    roundedMs(latencyMs),
    timestampText(wallMs),
    latencyMs === null ? 'lost' : statusOf(peerId),
  ]
}

export function loadCells({ wallMs, cpuPercent, memoryPercent }: LoadRow): Cell[] {
  return [percent(cpuPercent), percent(memoryPercent), timestampText(wallMs)]
}

export function metricCells({ wallMs, metric, labels, value }: MetricRow): Cell[] {
  return [metric, labels, value, timestampText(wallMs)]
}

export function latencyAggregateCells({ wallMs, aggregates: [aggregate] }: AggregateRow): Cell[] {
  return [
    aggregate?.key ?? '',
    timestampText(wallMs),
    aggregate?.count ?? 0,
    aggregate?.lost ?? 0,
    ...figureCells(aggregate?.figures ?? null, roundedMs),
  ]
}

export function loadAggregateCells({ wallMs, aggregates: [cpu, memory] }: AggregateRow): Cell[] {
  return [
    timestampText(wallMs),
    cpu?.count ?? 0,
    ...figureCells(cpu?.figures ?? null, percent),
    ...figureCells(memory?.figures ?? null, percent),
  ]
}

export function metricAggregateCells({ wallMs, aggregates: [aggregate] }: AggregateRow): Cell[] {
  const { metric, labels } = readSeries(aggregate?.key ?? '')
  return [
    metric,
    labels,
    timestampText(wallMs),
    aggregate?.count ?? 0,
    ...figureCells(aggregate?.figures ?? null, (value) => value),
  ]
}

/** Joins a metric and its labels to one key. Metric names contain no space. */
export function seriesOf({ metric, labels }: Pick<MetricRow, 'metric' | 'labels'>): string {
  return `${metric} ${labels}`
}

function readSeries(series: string): { readonly metric: string; readonly labels: string } {
  const space = series.indexOf(' ')
  return { metric: series.slice(0, space), labels: series.slice(space + 1) }
}

function figureCells(figures: AggregateFigures | null, write: (value: number) => Cell): Cell[] {
  return figures === null
    ? [null, null, null, null, null]
    : [
        write(figures.min),
        write(figures.mean),
        write(figures.max),
        write(figures.p50),
        write(figures.p99),
      ]
}
