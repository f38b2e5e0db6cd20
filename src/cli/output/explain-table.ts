/** Formats the routing decision of `rdb db:explain-route` and the shell's `.explain`. */
import type { ExplainCandidateView, ExplainView } from '../../queries/routing/views.ts'
import { candidatePriceText, routePriceText } from '../../query-protocol/core/price-text.ts'
import type { TextOutput } from '../context.ts'
import { formatCount, formatLatency, formatPercent } from './format.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import { drawTable, isFitting, type TableColumn } from './table.ts'

const columns: readonly TableColumn[] = [
  { title: 'Node' },
  { title: 'Place', priority: 2 },
  { title: 'Latency', align: 'right', priority: 6 },
  { title: 'CPU', align: 'right', priority: 4 },
  { title: 'Memory', align: 'right', priority: 3 },
  { title: 'In flight', align: 'right', priority: 1 },
  { title: 'Score', align: 'right', priority: 5 },
  { title: 'Verdict' },
]
const columnsWithReason: readonly TableColumn[] = [...columns, { title: 'Why' }]
const TERMS = [
  ['distanceMs', 'Distance'],
  ['questionMs', 'Question'],
  ['lagMs', 'Lag'],
  ['cpuWaitMs', 'Own CPU'],
  ['queueMs', 'Queue'],
  ['serviceMs', 'Service'],
  ['totalMs', 'Total'],
] as const
const estimateColumns: readonly TableColumn[] = [
  { title: 'Estimate (ms)' },
  ...TERMS.map(([, title]) => ({ title, align: 'right' as const })),
]

const decisionStyles = {
  local: 'green',
  forward: 'green',
  'local-overloaded': 'yellow',
  refuse: 'red',
} as const
const accessTexts = {
  read: 'read',
  write: 'write',
  unknown: 'read or write (only a node that serves the database can tell)',
} as const
const consistencyTexts = {
  strong: 'a replica answers only if it has every commit of the primary',
  node: 'a replica answers only if it has the commits through this node, and all that the copy here has',
  eventual: 'a replica answers with what it has',
} as const

export function explainTable(view: ExplainView, output: TextOutput): string {
  const { database, tables, priority, session, decision, hotspots, keptTo, queue, omitted } = view
  const { forwardedRatio, hotspotRatio } = view
  const of = `${output.style('bold', database)}${tables.length === 0 ? '' : ` (${tables.join(', ')})`}`
  const lines = [
    `Query: ${accessTexts[view.access]}, of ${of}, priority ${priority}${session === null ? '' : `, session ${session}`}`,
    `Routing Decision: ${output.style(decisionStyles[decision], decisionText(view))}`,
    `Reason: ${view.reason}`,
    forwardedRatio === null
      ? null
      : `Shared load: ${formatPercent(100 * forwardedRatio)} of such reads go to peers, the others stay`,
    hotspotRatio > 0
      ? `Hotspot: ${formatPercent(100 * hotspotRatio)} of such reads go to other copies`
      : null,
    ...hotspots.map(
      ({ scope, table, ratePerSecond }) =>
        `Hot: ${scope === 'node' ? 'this node' : (table ?? database)} with ${formatCount(Math.round(ratePerSecond))} queries/s`,
    ),
    view.consistency === undefined
      ? null
      : `Consistency: ${view.consistency} (${consistencyTexts[view.consistency]})`,
    keptTo === null ? null : `Pinned to: ${pinnedText(keptTo)}`,
    view.shared === null ? null : `Shared: ${sharedTexts[view.shared]}`,
    queue === null ? null : `Queue: ${queueText(queue, priority)}`,
    view.price === undefined ? null : `Price: ${routePriceText(view.price)}`,
    `Strategy: ${view.strategy}`,
  ].filter((line) => line !== null)
  const more = omitted === 0 ? '' : `${formatCount(omitted)} more are not shown.\n`
  const copies = candidatesTable(view.candidates, output) + estimatesTable(view.candidates, output)
  return `${lines.join('\n')}\n${copies}${more}`
}

function estimatesTable(candidates: readonly ExplainCandidateView[], output: TextOutput): string {
  const rows = candidates.flatMap(({ name, estimate }) =>
    estimate === undefined ? [] : [[name, ...TERMS.map(([term]) => estimate[term].toFixed(1))]],
  )
  return rows.length === 0 ? '' : drawTable(estimateColumns, rows, output)
}

/** Reasons are long. They go below the table if the terminal is too narrow for them. */
function candidatesTable(candidates: readonly ExplainCandidateView[], output: TextOutput): string {
  const rows = candidates.map((candidate) => [...candidateRow(candidate), reasonOf(candidate)])
  if (isFitting(columnsWithReason, rows, output)) return drawTable(columnsWithReason, rows, output)
  const reasons = candidates.map((candidate) => `${candidate.name}: ${reasonOf(candidate)}\n`)
  return `${drawTable(columns, rows, output)}${reasons.join('')}`
}

function decisionText({ decision, code, node, target }: ExplainView): string {
  switch (decision) {
    case 'local':
      return `Local (${node.name})`
    case 'local-overloaded':
      return `Local (${node.name}), although overloaded`
    case 'refuse':
      return `Refused${code === null ? '' : ` with ${code}`}`
    case 'forward': {
      const { name = '', latencyMs = null, via = null } = target ?? {}
      const latency = latencyMs === null ? '' : ` (${formatDuration(latencyMs)} latency)`
      return `Forwarded to ${name}${latency}${via === null ? '' : `, by way of ${via}`}`
    }
  }
}

function pinnedText({ why, name, forMs }: NonNullable<ExplainView['keptTo']>): string {
  switch (why) {
    case 'written':
      return `${name}, where its session wrote${forMs === null ? '' : `, for another ${formatDuration(forMs)}`}`
    case 'session':
      return `${name}, where its session is`
    case 'tables':
      return `${name}, which has its tables warm, if it leaves this node`
  }
}

const sharedTexts = {
  held: 'a result that is cached here answers it',
  'under-way': 'the same read is running here and answers both',
} as const

function queueText(
  { running, limit, position, waiting, waitingMax, refusal }: NonNullable<ExplainView['queue']>,
  priority: ExplainView['priority'],
): string {
  const slots = `${formatCount(running)} of ${formatCount(Math.floor(limit))} slots in use`
  if (position === 0) return `${slots}, so it starts at once`
  const queued = `${formatCount(waiting)} of at most ${formatCount(waitingMax)} of priority ${priority} wait`
  return refusal === null
    ? `${slots}; it would be number ${formatCount(position)} in the queue (${queued})`
    : `${slots}, and it would be refused: ${refusal === 'class-full' ? queued : 'the queue is full'}`
}

function candidateRow(candidate: ExplainCandidateView): string[] {
  const { name, isLocal, place, role, latencyMs, score } = candidate
  return [
    `${name}${isLocal ? ' (local)' : ''}${role === 'primary' ? ' (primary)' : ''}`,
    place === '' ? '–' : place,
    isLocal ? '–' : formatLatency(latencyMs),
    formatPercent(candidate.cpuPercent),
    formatPercent(candidate.memoryPercent),
    formatCount(candidate.inFlight),
    score === null ? '–' : String(Number(score.toPrecision(3))),
    candidate.verdict.replaceAll('-', ' '),
  ]
}

function reasonOf({ via, reason, price }: ExplainCandidateView): string {
  const cost = price === undefined ? '' : `; ${candidatePriceText(price)}`
  return `${reason}${via === null ? '' : `; by way of ${via}`}${cost}`
}
