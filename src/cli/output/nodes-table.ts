import { writeDuration } from '../../base/options/core/quantity.ts'
import type { NodesView } from '../../databases/views.ts'
import type { CliContext } from '../context.ts'
import { counted, formatAge, formatLatency, formatPercent, formatShare } from './format.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import { costliestText, LONG_READS_REMEDY, longReadsText, readsText } from './reads-text.ts'
import { replicationTable } from './replication-text.ts'
import { withPeer } from './servers-text.ts'
import { drillMark, statusName, statusText, withRole } from './state-text.ts'
import { drawTable } from './table.ts'

/** The summary counts these even if no node has them. */
const usualStatuses = ['Healthy', 'Degraded', 'Unhealthy']

/** The nodes that serve a database, with their load and latency. */
export function nodesTable(
  { database, pingIntervalMs, thresholds, nodes, reads, statements }: NodesView,
  { stdout: output, wallMs }: Pick<CliContext, 'stdout' | 'wallMs'>,
): string {
  const header = [
    `Database: ${output.style('bold', database)}`,
    `Measurement interval: ${writeDuration(pingIntervalMs)}`,
    `Thresholds: CPU ${thresholds.cpuPercent}%, memory ${thresholds.memoryPercent}%, latency ${formatDuration(thresholds.latencyMs)}`,
  ]
  // Only followers and PostgreSQL replicas report a lag.
  const hasLags = nodes.some(({ lagMs }) => typeof lagMs === 'number')
  const hasForecasts = nodes.some(({ expected }) => expected !== undefined)
  const rows = nodes.map((node) => [
    withPeer(withRole(node), node.beside),
    node.isListed === true ? 'listed' : node.type,
    `${statusText(node, output)}${drillMark(node.drill)}`,
    formatPercent(node.cpuPercent),
    ...(hasForecasts ? [expectedText(node)] : []),
    formatPercent(node.memoryPercent),
    node.inFlight === null ? '–' : String(node.inFlight),
    node.type === 'local' ? '–' : latencyText(node, output),
    ...(hasLags ? [formatLatency(node.lagMs)] : []),
    node.isListed === true ? '–' : formatAge(node.lastCheckWallMs, wallMs()),
  ])
  const table = drawTable(
    [
      { title: 'Location' },
      { title: 'Type', priority: 3 },
      { title: 'Status' },
      { title: 'CPU', align: 'right', priority: 6 },
      ...(hasForecasts ? [{ title: 'Expected', align: 'right', priority: 2 } as const] : []),
      { title: 'Memory', align: 'right', priority: 5 },
      { title: 'In flight', align: 'right', priority: 1 },
      { title: 'Latency', align: 'right', priority: 7 },
      ...(hasLags ? [{ title: 'Lag', align: 'right', priority: 8 } as const] : []),
      { title: 'Last check', priority: 4 },
    ],
    rows,
    output,
  )
  const cancelling = nodes.filter((node) => node.mayCancelReads).map(({ name }) => name)
  const advice =
    cancelling.length === 0 ? '' : `${longReadsText(cancelling)}.\n${LONG_READS_REMEDY}\n`
  const noun = nodes.some(({ isListed }) => isListed) ? 'server' : 'node'
  const counts = [...new Set([...usualStatuses, ...nodes.map(statusName)])].map((status) => {
    const { length } = nodes.filter((node) => statusName(node) === status)
    return `${status}: ${formatShare(length, nodes.length)}`
  })
  return `${header.join('\n')}\n${table}${statusReasons(nodes)}${advice}${replicationTable(nodes, output)}${readsText(reads)}${costliestText(statements)}Summary: ${counted(nodes.length, noun)}. ${counts.join(', ')}\n`
}

function expectedText({ expected }: NodesView['nodes'][number]): string {
  return `${formatPercent(expected?.cpuPercent ?? null)}${expected?.overloaded === true ? ` (overload, up to ${formatPercent(expected.highPercent)})` : ''}`
}

function latencyText(
  { timedOut, latencyMs }: NodesView['nodes'][number],
  { style }: Pick<CliContext['stdout'], 'style'>,
): string {
  return timedOut === true ? style('red', 'timeout') : formatLatency(latencyMs)
}

/** Lists why nodes are not healthy. The reasons are too long for a column of the table. */
export function statusReasons(
  nodes: ReadonlyArray<{ readonly name: string; readonly statusReason: string | null }>,
): string {
  return nodes
    .filter(({ statusReason }) => statusReason !== null)
    .map(({ name, statusReason }) => `${name}: ${statusReason}\n`)
    .join('')
}
