/** One screen of `rdb top`. On a small terminal the least important lines and columns go first. */
import type { Style, TextOutput } from '../../context.ts'
import { cutToWidth, displayWidth, visible } from '../../output/display-width.ts'
import { formatBytes, formatClock, formatLatency, formatPercent } from '../../output/format.ts'
import { formatDuration } from '../../../base/duration-text.ts'
import { isUp, stateStyles, statusName, statusStyles } from '../../output/state-text.ts'
import type { SortKey, SortOrder } from './order.ts'
import type { TopNode, TopRates, TopSnapshot } from './snapshot.ts'

interface Piece {
  readonly text: string
  readonly style?: Style
}

interface NodeColumn {
  readonly title: string
  readonly key?: SortKey
  readonly isRight?: boolean
  /** The column with the lowest need is left out first. */
  readonly need: number
  readonly piece: (node: TopNode) => Piece
}

export interface ScreenView {
  readonly snapshot: TopSnapshot
  /** In the order of `sort`. */
  readonly nodes: readonly TopNode[]
  /** One line each, the latest last. */
  readonly events: readonly string[]
  readonly sort: SortOrder
  /** Nodes scrolled past. */
  readonly offset: number
  readonly isPaused: boolean
  /** Why the node does not answer, or null. */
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
const databasesWidthMax = 32

const nodeColumns: readonly NodeColumn[] = [
  {
    title: 'Node',
    key: 'name',
    need: 99,
    piece: ({ name, isLocal }) => ({ text: visible(`${isLocal ? '● ' : '  '}${name}`) }),
  },
  {
    title: 'State',
    key: 'state',
    need: 8,
    piece: ({ state }) => ({ text: state, style: stateStyles[state] }),
  },
  {
    title: 'Status',
    key: 'status',
    need: 9,
    piece: (node) =>
      isUp(node)
        ? {
            text: node.overloaded ? 'Overloaded' : statusName(node.status),
            style: statusStyles[node.status],
          }
        : { text: '–' },
  },
  {
    title: 'CPU',
    key: 'cpu',
    isRight: true,
    need: 7,
    piece: ({ cpuPercent, drill }) => ({
      text: `${formatPercent(cpuPercent)}${drill ? ' drill' : ''}`,
    }),
  },
  {
    title: '',
    need: 2,
    piece: ({ cpuPercent, overloaded }) => ({
      text: bar(cpuPercent),
      style: overloaded ? 'yellow' : 'cyan',
    }),
  },
  {
    title: 'Mem',
    key: 'memory',
    isRight: true,
    need: 6,
    piece: ({ memoryPercent }) => ({ text: formatPercent(memoryPercent) }),
  },
  {
    title: 'Flight',
    key: 'in flight',
    isRight: true,
    need: 5,
    piece: ({ inFlight }) => ({ text: inFlight === null ? '–' : String(inFlight) }),
  },
  {
    title: 'Latency',
    key: 'latency',
    isRight: true,
    need: 7.5,
    piece: ({ latencyMs }) => ({ text: formatLatency(latencyMs) }),
  },
  { title: 'p99', isRight: true, need: 3, piece: ({ p99Ms }) => ({ text: formatLatency(p99Ms) }) },
  {
    title: 'Loss',
    isRight: true,
    need: 2.5,
    piece: ({ lossPercent }) => ({ text: formatPercent(lossPercent) }),
  },
  { title: 'Place', need: 1, piece: ({ place }) => ({ text: visible(place) }) },
  {
    title: 'Databases',
    need: 4,
    piece: ({ databases }) => ({ text: visible(databases.join(', ')) }),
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
  const top: Piece[][] = [
    withClock([{ text: 'rdb top', style: 'bold' }, { text: title }], snapshot, columns),
    meshLine(snapshot),
    rateLine(snapshot.rates, columns),
    problem === null ? attentionLine(snapshot.attention) : [{ text: problem, style: 'red' }],
    [],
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
  return lines.map((pieces) => drawn(pieces, columns, output))
}

/** The whole snapshot for a pipe, with lines of any length. */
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
    ...nodeTable(nodes, null, Infinity),
  ]
  return lines.map((pieces) => `${drawn(pieces, Infinity, output)}\n`).join('')
}

function headline({ name, version, uptimeMs }: TopSnapshot): string {
  return `${visible(name)}  version ${version}  up ${formatDuration(uptimeMs)}`
}

function meshLine({ members, quorum, partition }: TopSnapshot): Piece[] {
  const counts = Object.entries(members)
    .filter(([, count]) => count > 0)
    .map(([state, count]) => `${count} ${state}`)
  return [
    { text: `Members: ${counts.join(', ')}.  Quorum: ` },
    quorum.hasQuorum ? { text: 'yes', style: 'green' } : { text: 'lost', style: 'red' },
    { text: ` (${quorum.reachable} of ${quorum.known}).  Partition: ` },
    partition === null
      ? { text: 'none' }
      : { text: `suspected, ${partition.away} away`, style: 'red' },
  ]
}

function rateLine(rates: TopRates | null, columns: number): Piece[] {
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

function perSecond(rate: number): string {
  return rate >= 10 || rate === 0 ? Math.round(rate).toLocaleString('en-US') : rate.toFixed(1)
}

function attentionLine(sentences: readonly string[]): Piece[] {
  return sentences.length === 0
    ? [{ text: 'Nothing needs attention.', style: 'green' }]
    : [{ text: `Attention: ${sentences.join('; ')}`, style: 'yellow' }]
}

function nodeTable(nodes: readonly TopNode[], sort: SortOrder | null, columns: number): Piece[][] {
  const isSorted = ({ key }: NodeColumn): boolean => sort !== null && key === sort.key
  const all = nodeColumns.map((column) => {
    const title = `${column.title}${isSorted(column) ? (sort?.isReversed === true ? '▴' : '▾') : ''}`
    const pieces = nodes.map((node) => column.piece(node))
    const widest = [title, ...pieces.map(({ text }) => text)].reduce(
      (width, text) => Math.max(width, displayWidth(text)),
      0,
    )
    const widthMax =
      column.title === 'Databases' && columns < Infinity ? databasesWidthMax : Infinity
    // The column that the nodes are sorted by must stay visible.
    const need = isSorted(column) ? 98 : column.need
    const isRight = column.isRight === true
    return { title, pieces, width: Math.min(widest, widthMax), need, isRight }
  })
  let shown = all
  for (const column of all.toSorted((left, right) => left.need - right.need)) {
    const total = shown.reduce((sum, { width }) => sum + width + gap, -gap)
    if (total <= columns || shown.length === 1) break
    shown = shown.filter((other) => other !== column)
  }
  const line = (cellOf: (column: (typeof all)[number]) => Piece): Piece[] =>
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
    ...nodes.map((_, row) => line(({ pieces }) => pieces[row] ?? { text: '' })),
  ]
}

function bar(percent: number | null): string {
  if (percent === null) return ''
  const cells = Math.round((Math.min(100, Math.max(0, percent)) / 100) * barCells)
  return `${'█'.repeat(cells)}${'░'.repeat(barCells - cells)}`
}

/** Puts the time at the right edge, if there is room. */
function withClock(left: readonly Piece[], { atWallMs }: TopSnapshot, columns: number): Piece[] {
  const clock = formatClock(atWallMs)
  const used = left.reduce((sum, { text }) => sum + displayWidth(text), clock.length)
  return used >= columns ? [...left] : [...left, { text: `${' '.repeat(columns - used)}${clock}` }]
}

/** Cuts the line at the edge, because a wrapped one would push others off the screen. */
function drawn(
  pieces: readonly Piece[],
  columns: number,
  { style: color }: Pick<TextOutput, 'style'>,
): string {
  let left = columns
  let line = ''
  for (const { text, style } of pieces) {
    if (left <= 0) break
    const width = displayWidth(text)
    const shown = width <= left ? text : cutToWidth(text, left)
    left -= width
    line += style === undefined || shown === '' ? shown : color(style, shown)
  }
  return line.trimEnd()
}
