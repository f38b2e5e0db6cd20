import type { LatencyNodeView, LatencyView } from '../../../mesh/latency/views.ts'
import type { CliContext } from '../../context.ts'
import {
  formatBytes,
  formatClock,
  formatCount,
  formatLatency,
  formatPercent,
} from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { statusReasons } from '../../output/nodes-table.ts'
import { statusText, withRole } from '../../output/state-text.ts'
import { drawTable, type TableColumn } from '../../output/table.ts'

const trendCells = 16
const bars = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'] as const

/** Formats the round trips to each peer that serves a database. */
export function latencyTable(
  { database, sinceWallMs, thresholdMs, pointMs, nodes }: LatencyView,
  { isWide }: { readonly isWide: boolean },
  { stdout: output, wallMs }: Pick<CliContext, 'stdout' | 'wallMs'>,
): string {
  const nowWallMs = wallMs()
  const span = formatDuration(Math.max(0, nowWallMs - sinceWallMs))
  const header = `Database: ${output.style('bold', database)}\nRound trips since ${formatClock(sinceWallMs)} (${span}). Threshold: ${formatDuration(thresholdMs)}\n`
  if (nodes.length === 0) return `${header}No other node serves this database.\n`
  const columns: TableColumn[] = [
    { title: 'Peer' },
    { title: 'Status' },
    { title: 'Current', align: 'right' },
    { title: 'Average', align: 'right' },
    { title: 'Min', align: 'right', priority: 5 },
    { title: 'Max', align: 'right', priority: 6 },
    { title: 'Samples', align: 'right', priority: 1 },
    { title: 'Quality', align: 'right', priority: 2 },
  ]
  const wideColumns = ['p99', 'Jitter', 'Loss', 'First byte', 'Traffic', 'Bandwidth'].map(
    (title): TableColumn => ({ title, align: 'right', priority: 3 }),
  )
  const untilWallMs = Math.max(nowWallMs, sinceWallMs + trendCells * pointMs)
  const rows = nodes.map((node) => {
    const { currentMs, roundTrips, quality } = node
    return [
      withRole(node),
      statusText(node, output),
      formatLatency(currentMs),
      formatLatency(roundTrips?.meanMs ?? null),
      roundTrips === null ? '–' : extreme(roundTrips.minMs, roundTrips.minAtWallMs),
      roundTrips === null ? '–' : extreme(roundTrips.maxMs, roundTrips.maxAtWallMs),
      formatCount(roundTrips?.samples ?? 0),
      quality === null ? '–' : quality.toFixed(2),
      ...(isWide ? wideCells(node) : []),
      trendOf(node, sinceWallMs, untilWallMs),
    ]
  })
  const note = isWide
    ? 'p99, jitter, traffic and bandwidth cover the last 10 s, loss the last 15 s. First byte is the average over the queries that went to the peer.\n'
    : ''
  const table = drawTable(
    [
      ...columns,
      ...(isWide ? wideColumns : []),
      // Programs read the points from the JSON instead.
      ...(output.isTerminal ? [{ title: 'Trend', priority: 4 }] : []),
    ],
    rows,
    output,
  )
  return `${header}${table}${note}${statusReasons(nodes)}`
}

/**
 * One bar for each part of the time span, from 0 to the highest average. Parts without a
 * measurement stay blank.
 */
function trendOf({ points }: LatencyNodeView, fromMs: number, toMs: number): string {
  const cells = Array.from({ length: trendCells }, () => ({ sum: 0, samples: 0 }))
  for (const { atWallMs, meanMs, samples } of points) {
    const index = Math.floor(((atWallMs - fromMs) / (toMs - fromMs)) * trendCells)
    const cell = cells[Math.min(trendCells - 1, Math.max(0, index))]
    if (cell === undefined) continue
    cell.sum += meanMs * samples
    cell.samples += samples
  }
  const means = cells.map(({ sum, samples }) => (samples === 0 ? null : sum / samples))
  const highest = Math.max(0, ...means.map((mean) => mean ?? 0))
  return means
    .map((mean) => {
      if (mean === null) return ' '
      const share = highest > 0 ? mean / highest : 0
      return bars[Math.min(bars.length - 1, Math.floor(share * bars.length))] ?? bars[0]
    })
    .join('')
}

function wideCells({ traffic, firstBytes }: LatencyNodeView): string[] {
  const lossRatio = traffic?.packetLossRatio ?? traffic?.lossRatio ?? null
  const rate = (bytes: number | null | undefined): string =>
    typeof bytes === 'number' ? `${formatBytes(bytes)}/s` : '–'
  return [
    formatLatency(traffic?.roundTrips.p99Ms ?? null),
    formatLatency(traffic?.jitterMs ?? null),
    formatPercent(lossRatio === null ? null : lossRatio * 100),
    firstBytes === null
      ? '–'
      : `${formatDuration(firstBytes.meanMs)} of ${formatCount(firstBytes.samples)}`,
    rate(traffic?.bytesPerSecond),
    rate(traffic?.bandwidthBytesPerSecond),
  ]
}

function extreme(ms: number, atWallMs: number): string {
  return `${formatDuration(ms)} at ${formatClock(atWallMs)}`
}
