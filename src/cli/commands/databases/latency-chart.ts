/**
 * Round trips over time as an SVG file: for each peer a line of the averages and a band from the
 * lowest to the highest value. It works on light and dark backgrounds, in colours that colour-blind
 * people can tell apart (Okabe and Ito), and with dashes from the ninth peer on.
 */
import { type ScaleLinear, scaleLinear, type ScaleTime, scaleTime } from 'd3-scale'
import { area, line } from 'd3-shape'
import type { LatencyNodeView, LatencyPointView, LatencyView } from '../../../mesh/latency/views.ts'
import { formatClock } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'

const width = 960
const height = 400
const margin = { top: 48, right: 190, bottom: 44, left: 64 }
const bottom = height - margin.bottom
const right = width - margin.right
const colors = [
  '#0072b2',
  '#d55e00',
  '#009e73',
  '#cc79a7',
  '#56b4e9',
  '#e69f00',
  '#7a7a00',
  '#7f7f7f',
] as const
const dashes = ['', '6 3', '2 3'] as const
/** Further peers are only counted, because their lines would look alike. */
export const CHART_PEERS_MAX = colors.length * dashes.length
const legendLinePx = 16
const legendNameCharacters = 20
const style = `:root { color-scheme: light dark; --ground: #ffffff; --ink: #1f2328; --soft: #d0d7de }
@media (prefers-color-scheme: dark) { :root { --ground: #0d1117; --ink: #e6edf3; --soft: #30363d } }
text { fill: var(--ink) } .ground { fill: var(--ground) } .grid { stroke: var(--soft) } .axis { stroke: var(--ink) } .threshold { stroke: var(--ink); stroke-dasharray: 4 4; opacity: 0.7 } .mean { fill: none; stroke-width: 1.75; stroke-linejoin: round }`

interface Scales {
  readonly x: ScaleTime<number, number>
  readonly y: ScaleLinear<number, number>
}

interface LineStyle {
  readonly color: string
  /** The SVG attribute for dashes, or empty for a solid line. */
  readonly dash: string
}

export function latencyChart(view: LatencyView, nowWallMs: number): string {
  const { database, sinceWallMs, pointMs, thresholdMs } = view
  const nodes = view.nodes.slice(0, CHART_PEERS_MAX)
  const highestMs = Math.max(0, ...nodes.flatMap(({ points }) => points.map(({ maxMs }) => maxMs)))
  // A threshold far above the values would press them against the axis.
  const showsThreshold = thresholdMs <= 2 * highestMs
  const topMs = Math.max(showsThreshold ? thresholdMs * 1.1 : 0, highestMs, 0.001)
  const end = new Date(Math.max(nowWallMs, sinceWallMs + pointMs))
  const scales = {
    x: scaleTime([new Date(sinceWallMs), end], [margin.left, right]),
    y: scaleLinear([0, topMs], [bottom, margin.top]).nice(),
  }
  /** The last point may cover less than its full time. */
  const middle = ({ atWallMs }: LatencyPointView): number =>
    scales.x(atWallMs + Math.min(pointMs, Math.max(0, nowWallMs - atWallMs)) / 2)
  const hidden = view.nodes.length - nodes.length
  const title = escape(`Round trips to the nodes of ${database}`)
  const span = `${formatClock(sinceWallMs)} to ${formatClock(nowWallMs)}`
  const summary = view.nodes.map(summaryOf).join(' ')
  const parts = [
    `<text x="${margin.left}" y="20" font-size="15" font-weight="600">${title}</text>`,
    `<text x="${margin.left}" y="37">${span}; average, lowest and highest value of every ${escape(formatDuration(pointMs))}, in ms</text>`,
    axes(scales),
    showsThreshold ? thresholdLine(scales.y(thresholdMs), thresholdMs) : '',
    ...nodes.map((node, index) => {
      const runs = runsOf(node.points, pointMs)
      const drawn = runs.map((run) => drawRun(run, lineStyleOf(index), middle, scales.y))
      return `<g><title>${escape(summaryOf(node))}</title>${drawn.join('')}</g>`
    }),
    highestMs === 0
      ? `<text x="${(margin.left + right) / 2}" y="${height / 2}" text-anchor="middle">Nothing was measured in this time.</text>`
      : '',
    ...nodes.map(legendLine),
    hidden > 0
      ? `<text x="${right + 16}" y="${margin.top + 8 + nodes.length * legendLinePx}">and ${hidden} more</text>`
      : '',
  ]
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img" aria-labelledby="title desc" font-family="system-ui, sans-serif" font-size="12">
<title id="title">${title}, ${span}</title>
<desc id="desc">${escape(summary === '' ? 'No other node serves this database.' : summary)}</desc>
<style>
${style}
</style>
<rect class="ground" width="${width}" height="${height}"/>
${parts.filter((part) => part !== '').join('\n')}
</svg>
`
}

function axes({ x, y }: Scales): string {
  const formatTick = x.tickFormat(8)
  const yTicks = y.ticks(6).map((value) => {
    const at = px(y(value))
    return `<line class="grid" x1="${margin.left}" x2="${right}" y1="${at}" y2="${at}"/><text x="${margin.left - 8}" y="${at}" dy="0.32em" text-anchor="end">${escape(y.tickFormat(6)(value))}</text>`
  })
  const xTicks = x.ticks(8).map((date) => {
    const at = px(x(date))
    return `<line class="axis" x1="${at}" x2="${at}" y1="${bottom}" y2="${bottom + 5}"/><text x="${at}" y="${bottom + 20}" text-anchor="middle">${escape(tickText(date, formatTick))}</text>`
  })
  return `<g aria-hidden="true">
${yTicks.join('\n')}
<line class="axis" x1="${margin.left}" x2="${right}" y1="${bottom}" y2="${bottom}"/>
${xTicks.join('\n')}
</g>`
}

function thresholdLine(y: number, thresholdMs: number): string {
  return `<line class="threshold" x1="${margin.left}" x2="${right}" y1="${px(y)}" y2="${px(y)}"/><text x="${right - 4}" y="${px(y - 5)}" text-anchor="end">threshold ${escape(formatDuration(thresholdMs))}</text>`
}

function lineStyleOf(index: number): LineStyle {
  const dash = dashes[Math.floor(index / colors.length)] ?? ''
  return {
    color: colors[index % colors.length] ?? colors[0],
    dash: dash === '' ? '' : ` stroke-dasharray="${dash}"`,
  }
}

function drawRun(
  run: LatencyPointView[],
  { color, dash }: LineStyle,
  middle: (point: LatencyPointView) => number,
  y: Scales['y'],
): string {
  const [first] = run
  if (first !== undefined && run.length === 1) {
    // A single point cannot form a line, so draw a dot.
    const at = px(middle(first))
    return `<line x1="${at}" x2="${at}" y1="${px(y(first.minMs))}" y2="${px(y(first.maxMs))}" stroke="${color}" opacity="0.4"/><circle cx="${at}" cy="${px(y(first.meanMs))}" r="2.5" fill="${color}"/>`
  }
  const mean = line<LatencyPointView>(middle, ({ meanMs }) => y(meanMs)).digits(1)
  const band = area<LatencyPointView>(
    middle,
    ({ minMs }) => y(minMs),
    ({ maxMs }) => y(maxMs),
  ).digits(1)
  return `<path d="${band(run) ?? ''}" fill="${color}" opacity="0.15"/><path class="mean" d="${mean(run) ?? ''}" stroke="${color}"${dash}/>`
}

function legendLine({ name, role }: LatencyNodeView, index: number): string {
  const { color, dash } = lineStyleOf(index)
  const x = right + 16
  const y = margin.top + 4 + index * legendLinePx
  const shown =
    name.length > legendNameCharacters ? `${name.slice(0, legendNameCharacters - 1)}…` : name
  return `<line x1="${x}" x2="${x + 18}" y1="${y}" y2="${y}" stroke="${color}" stroke-width="2.5"${dash}/><text x="${x + 24}" y="${y}" dy="0.32em">${escape(shown)}${role === 'primary' ? ' ★' : ''}</text>`
}

function summaryOf({ name, status, roundTrips }: LatencyNodeView): string {
  if (roundTrips === null) return `${name}: ${status}, nothing measured.`
  const { meanMs, minMs, maxMs, minAtWallMs, maxAtWallMs } = roundTrips
  return `${name}: ${status}, average ${formatDuration(meanMs)}, lowest ${formatDuration(minMs)} at ${formatClock(minAtWallMs)}, highest ${formatDuration(maxMs)} at ${formatClock(maxAtWallMs)}.`
}

/** Splits the points at gaps, where nothing was measured and no line may cross. */
function runsOf(points: readonly LatencyPointView[], pointMs: number): LatencyPointView[][] {
  const runs: LatencyPointView[][] = []
  for (const point of points) {
    const run = runs.at(-1)
    const last = run?.at(-1)
    if (run !== undefined && last !== undefined && point.atWallMs - last.atWallMs < 1.5 * pointMs)
      run.push(point)
    else runs.push([point])
  }
  return runs
}

/** Formats times as the tables do, and dates as d3 does. */
function tickText(date: Date, format: (date: Date) => string): string {
  return date.getHours() === 0 && date.getMinutes() === 0
    ? format(date)
    : formatClock(date.getTime()).slice(0, date.getSeconds() === 0 ? 5 : 8)
}

function px(value: number): string {
  return String(Math.round(value * 10) / 10)
}

const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
}

/** Escapes text for XML and replaces control characters, which XML cannot hold. */
function escape(text: string): string {
  return text
    .replace(/[&<>"]/g, (character) => entities[character] ?? character)
    .replace(/[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]/g, '\ufffd')
}
