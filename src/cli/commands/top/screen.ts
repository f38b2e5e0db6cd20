/** One screen of `rdb top`. On a small terminal the least important lines and columns go first. */
import type { Style, TextOutput } from '../../context.ts'
import { cutToWidth, displayWidth, visible } from '../../output/display-width.ts'
import { formatBytes, formatClock, formatLatency, formatPercent } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { isUp, stateStyles, statusName, statusStyles } from '../../output/state-text.ts'
import type { SortKey, SortOrder } from './order.ts'
import type { TopNode, TopRates, TopSnapshot } from './snapshot.ts'
import { versionText } from '../../../base/core/version-text.ts'

interface Span {
  readonly text: string
  readonly style?: Style
}

interface NodeColumn {
  readonly title: string
  readonly key?: SortKey
  readonly isRight?: boolean
  /** The column with the lowest priority is left out first. */
  readonly priority: number
  readonly span: (node: TopNode) => Span
}

export interface ScreenView {
  readonly snapshot: TopSnapshot
  /** The nodes, sorted by `sort`. */
  readonly nodes: readonly TopNode[]
  /** Recent events as lines of text, the latest last. */
  readonly events: readonly string[]
  readonly sort: SortOrder
  /** Number of nodes scrolled off the top. */
  readonly offset: number
  readonly isPaused: boolean
  /** The error of the last refresh, or null if the node answered. */
  readonly problem: string | null
}

export interface ScreenSize {
  readonly columns: number
  readonly rows: number
}

const headLines = 6
/** A terminal of fewer rows shows no events. */
const rowsWithEventsMin = 16
const eventsMin = 4
const gap = 2
const barCells = 8
const sparks = '▁▂▃▄▅▆▇█'
const databasesWidthMax = 32

const nodeColumns: readonly NodeColumn[] = [
  {
    title: 'Node',
    key: 'name',
    priority: 99,
    span: ({ name, isLocal }) => ({ text: visible(`${isLocal ? '● ' : '  '}${name}`) }),
  },
  {
    title: 'State',
    key: 'state',
    priority: 8,
    span: ({ state }) => ({ text: state, style: stateStyles[state] }),
  },
  {
    title: 'Status',
    key: 'status',
    priority: 9,
    span: (node) =>
      isUp(node)
        ? {
            text: statusName(node),
            style: statusStyles[node.status],
          }
        : { text: '–' },
  },
  {
    title: 'CPU',
    key: 'cpu',
    isRight: true,
    priority: 7,
    span: ({ cpuPercent, drill }) => ({
      text: `${formatPercent(cpuPercent)}${drill ? ' drill' : ''}`,
    }),
  },
  {
    title: '',
    priority: 2,
    span: ({ cpuPercent, overloaded }) => ({
      text: bar(cpuPercent),
      style: overloaded ? 'yellow' : 'cyan',
    }),
  },
  {
    title: 'Mem',
    key: 'memory',
    isRight: true,
    priority: 6,
    span: ({ memoryPercent }) => ({ text: formatPercent(memoryPercent) }),
  },
  {
    title: 'Flight',
    key: 'in flight',
    isRight: true,
    priority: 5,
    span: ({ inFlight }) => ({ text: inFlight === null ? '–' : String(inFlight) }),
  },
  {
    title: 'Latency',
    key: 'latency',
    isRight: true,
    priority: 7.5,
    span: ({ latencyMs }) => ({ text: formatLatency(latencyMs) }),
  },
  {
    title: 'p99',
    isRight: true,
    priority: 3,
    span: ({ p99Ms }) => ({ text: formatLatency(p99Ms) }),
  },
  {
    title: 'Loss',
    isRight: true,
    priority: 2.5,
    span: ({ lossPercent }) => ({ text: formatPercent(lossPercent) }),
  },
  { title: 'Place', priority: 1, span: ({ place }) => ({ text: visible(place) }) },
  {
    title: 'Databases',
    priority: 4,
    span: ({ databases }) => ({ text: visible(databases.join(', ')) }),
  },
]

/** The number of nodes that one screen can show. */
export function nodeRoom({ rows }: ScreenSize): number {
  return Math.max(1, rows - headLines - (rows >= rowsWithEventsMin ? eventsMin + 2 : 1))
}

export function screenLines(
  view: ScreenView,
  size: ScreenSize,
  output: Pick<TextOutput, 'style'>,
): string[] {
  const { snapshot, nodes, events, sort, offset, isPaused, problem } = view
  const { columns, rows } = size
  const shown = nodes.slice(offset, offset + nodeRoom(size))
  const isScrolled = shown.length < nodes.length
  const title = `  ${headline(snapshot)}${isPaused ? '  paused' : ''}`
  const top: Span[][] = [
    withClock([{ text: 'rdb top', style: 'bold' }, { text: title }], snapshot, columns),
    meshLine(snapshot),
    rateLine(snapshot.rates, columns),
    problem === null ? attentionLine(snapshot.attention) : [{ text: problem, style: 'red' }],
    replicaLine(snapshot),
    ...nodeTable(shown, sort, columns),
  ]
  if (isScrolled)
    top.push([
      {
        text: `  nodes ${offset + 1} to ${offset + shown.length} of ${nodes.length}: scroll with up and down`,
        style: 'dim',
      },
    ])
  if (rows >= rowsWithEventsMin) {
    // A blank line, the title and the keys need three rows.
    const room = Math.max(0, rows - top.length - 3)
    top.push([], [{ text: 'Events', style: 'bold' }])
    if (events.length === 0) top.push([{ text: 'none since this view started', style: 'dim' }])
    else top.push(...events.slice(-room).map((text) => [{ text }]))
  }
  const lines = top.slice(0, Math.max(1, rows - 1))
  while (lines.length < rows - 1) lines.push([])
  lines.push([{ text: 'q quit  ←→ sort  r reverse  ↑↓ scroll  space pause', style: 'dim' }])
  return lines.map((spans) => drawn(spans, columns, output))
}

/** Formats the whole snapshot for a pipe, without cutting lines. */
export function snapshotText(
  snapshot: TopSnapshot,
  nodes: readonly TopNode[],
  output: Pick<TextOutput, 'style' | 'columns'>,
): string {
  const lines = [
    [{ text: `${headline(snapshot)}  ${formatClock(snapshot.atWallMs)}` }],
    meshLine(snapshot),
    rateLine(snapshot.rates, output.columns()),
    attentionLine(snapshot.attention),
    ...(snapshot.replicaReads === undefined ? [] : [replicaLine(snapshot)]),
    ...nodeTable(nodes, null, Infinity),
  ]
  return lines.map((spans) => `${drawn(spans, Infinity, output)}\n`).join('')
}

function headline({ name, version, build, uptimeMs }: TopSnapshot): string {
  return `${visible(name)}  version ${versionText(version, build)}  up ${formatDuration(uptimeMs)}`
}

function meshLine({ members, quorum, partition }: TopSnapshot): Span[] {
  const counts = Object.entries(members)
    .filter(([, count]) => count > 0)
    .map(([state, count]) => `${count} ${state}`)
  const text = `Members: ${counts.join(', ')}.`
  if (quorum.known === 0 && partition === null) return [{ text }]
  return [
    { text: `${text}  Quorum: ` },
    quorum.hasQuorum ? { text: 'yes', style: 'green' } : { text: 'lost', style: 'red' },
    { text: ` (${quorum.reachable} of ${quorum.known}).  Partition: ` },
    partition === null
      ? { text: 'none' }
      : { text: `suspected, ${partition.away} away`, style: 'red' },
  ]
}

function rateLine(rates: TopRates | null, columns: number): Span[] {
  if (rates === null) return [{ text: 'Rates of this node: available soon', style: 'dim' }]
  const parts = [
    ...(columns < 100 ? [] : [`${perSecond(rates.local)} here`]),
    `${perSecond(rates.forwarded)} forwarded`,
    `${perSecond(rates.failed)} failed`,
    ...(columns < 100 ? [] : [`${perSecond(rates.forPeers)} for peers`]),
  ]
  return [
    {
      text: `Queries: ${perSecond(rates.queries)}/s (${parts.join(', ')}).  Datagrams: ${perSecond(rates.datagrams)}/s, ${formatBytes(Math.round(rates.datagramBytes))}/s`,
    },
  ]
}

/** The bars show the last five minutes. Without such reads, the line is blank. */
function replicaLine({ replicaReads }: TopSnapshot): Span[] {
  if (replicaReads === undefined) return []
  const { ratio, ratios, stay } = replicaReads
  const bars = ratios.map((one) =>
    one === null ? ' ' : sparks[Math.round(one * (sparks.length - 1))],
  )
  return [
    { text: `Reads at replicas: ${formatPercent(ratio === null ? null : 100 * ratio)} ` },
    { text: bars.join('').trimStart(), style: 'cyan' },
    { text: stay === null ? '' : `  The rest stayed because ${visible(stay.reason)}` },
  ]
}

function perSecond(rate: number): string {
  return rate >= 10 || rate === 0 ? Math.round(rate).toLocaleString('en-US') : rate.toFixed(1)
}

function attentionLine(sentences: readonly string[]): Span[] {
  return sentences.length === 0
    ? [{ text: 'Nothing needs attention.', style: 'green' }]
    : [{ text: `Attention: ${sentences.join('; ')}`, style: 'yellow' }]
}

function nodeTable(nodes: readonly TopNode[], sort: SortOrder | null, columns: number): Span[][] {
  const isSorted = ({ key }: NodeColumn): boolean => sort !== null && key === sort.key
  const all = nodeColumns.map((column) => {
    const title = `${column.title}${isSorted(column) ? (sort?.isReversed === true ? '▴' : '▾') : ''}`
    const spans = nodes.map((node) => column.span(node))
    const widest = [title, ...spans.map(({ text }) => text)].reduce(
      (width, text) => Math.max(width, displayWidth(text)),
      0,
    )
    const widthMax =
      column.title === 'Databases' && columns < Infinity ? databasesWidthMax : Infinity
    // The column that the nodes are sorted by must stay visible.
    const priority = isSorted(column) ? 98 : column.priority
    const isRight = column.isRight === true
    return { title, spans, width: Math.min(widest, widthMax), priority, isRight }
  })
  let shown = all
  for (const column of all.toSorted((left, right) => left.priority - right.priority)) {
    const total = shown.reduce((sum, { width }) => sum + width + gap, -gap)
    if (total <= columns || shown.length === 1) break
    shown = shown.filter((other) => other !== column)
  }
  const line = (cellOf: (column: (typeof all)[number]) => Span): Span[] =>
    shown.flatMap((column, index) => {
      const { text, style } = cellOf(column)
      const cut = displayWidth(text) > column.width ? cutToWidth(text, column.width) : text
      const padding = ' '.repeat(column.width - displayWidth(cut))
      const space = index === 0 ? '' : ' '.repeat(gap)
      return [
        { text: column.isRight ? `${space}${padding}` : space },
        style === undefined ? { text: cut } : { text: cut, style },
        { text: column.isRight ? '' : padding },
      ]
    })
  return [
    line(({ title }) => ({ text: title, style: 'bold' })),
    ...nodes.map((_, row) => line(({ spans }) => spans[row] ?? { text: '' })),
  ]
}

function bar(percent: number | null): string {
  if (percent === null) return ''
  const cells = Math.round((Math.min(100, Math.max(0, percent)) / 100) * barCells)
  return `${'█'.repeat(cells)}${'░'.repeat(barCells - cells)}`
}

/** Puts the time at the right edge, if there is room. */
function withClock(left: readonly Span[], { atWallMs }: TopSnapshot, columns: number): Span[] {
  const clock = formatClock(atWallMs)
  const used = left.reduce((sum, { text }) => sum + displayWidth(text), clock.length)
  return used >= columns ? [...left] : [...left, { text: `${' '.repeat(columns - used)}${clock}` }]
}

/** Cuts the line at the edge, because a wrapped one would push others off the screen. */
function drawn(
  spans: readonly Span[],
  columns: number,
  { style: color }: Pick<TextOutput, 'style'>,
): string {
  let left = columns
  let line = ''
  for (const { text: given, style } of spans) {
    if (left <= 0) break
    const text = visible(given)
    const width = displayWidth(text)
    const shown = width <= left ? text : cutToWidth(text, left)
    left -= width
    line += style === undefined || shown === '' ? shown : color(style, shown)
  }
  return line.trimEnd()
}
