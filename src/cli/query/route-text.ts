/** Describes where a query ran and why. */
import type { CandidateExplanation } from '../../query-protocol/core/route-explanation.ts'
import { candidatePriceText, routePriceText } from '../../query-protocol/core/price-text.ts'
import { QUERY_PROTOCOL } from '../../query-protocol/types.ts'
import type { QueryTrailer, RouteReport } from '../../query-protocol/wire/types.ts'
import type { NodesView } from '../../databases/views.ts'
import { isListed } from '../../databases/writer/core/primary-choice.ts'
import type { TextOutput } from '../context.ts'
import { cutToWidth, displayWidth, visible } from '../output/display-width.ts'
import { counted, formatCount, formatLatency, formatPercent } from '../output/format.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import { maskSecrets } from '../../sql/secrets.ts'

/** Returns one line for stderr, or nothing if the query simply ran on the local node. */
export function routeNotice(
  route: RouteReport | null,
  { style }: Pick<TextOutput, 'style'>,
): string {
  if (route === null) return ''
  const { decision, executedBy, latencyMs, failedAttempts, reason } = route
  const isOverloaded = isForwardedToOverloaded(route)
  const failed = failedAttempts
    .filter(({ peerId }) => !isOverloaded || peerId !== executedBy.peerId)
    .map(({ name, message, code }) => `${name} failed: ${message} (${code})`)
    .join(', ')
  const also = failed === '' ? '' : `; ${failed}`
  switch (decision) {
    case 'local':
      return failed === ''
        ? ''
        : `${style('yellow', `warning: no peer could answer, so the query ran on ${executedBy.name}: ${failed}`)}\n`
    case 'forward': {
      const latency = latencyMs === null ? '' : ` (${formatDuration(latencyMs)} latency)`
      const how = isOverloaded
        ? `, although overloaded, because no other node answered${also}`
        : failed === ''
          ? ''
          : ` after ${failed}`
      return `Query forwarded to ${executedBy.name}${latency}${how}\n`
    }
    case 'local-overloaded':
      return `${style('yellow', `warning: the query ran on ${executedBy.name} although it is overloaded: ${reason}${also}`)}\n`
  }
}

/** Whether the peer first refused the query as overloaded, then ran it when all others failed. */
function isForwardedToOverloaded({ decision, executedBy, failedAttempts }: RouteReport): boolean {
  return (
    decision === 'forward' &&
    failedAttempts.some(
      ({ peerId, code }) => peerId === executedBy.peerId && code === 'ERR_OVERLOADED',
    )
  )
}

const statementWidthMax = 500

/** The statement in one line, for `--verbose`. */
export function statementLine(sql: string): string {
  const text = visible(maskSecrets(sql.trim().slice(0, 2 * statementWidthMax)).replace(/\s+/g, ' '))
  return `Statement: ${displayWidth(text) > statementWidthMax ? cutToWidth(text, statementWidthMax) : text}\n`
}

/** The decision in full, for `--verbose`. */
export function routingDecision(route: RouteReport): string {
  const { decision, executedBy, latencyMs, failedAttempts, candidates } = route
  const where =
    decision === 'forward' ? `Forwarded to ${executedBy.name}` : `Local (${executedBy.name})`
  const isOverloaded = decision === 'local-overloaded' || isForwardedToOverloaded(route)
  const lines = [
    `Routing Decision: ${where}${isOverloaded ? ', although overloaded' : ''}`,
    `Reason: ${route.reason}`,
    ...(decision === 'forward'
      ? [
          `Latency: ${latencyMs === null ? 'not measured yet' : formatDuration(latencyMs)}`,
          protocolLine(route),
        ]
      : []),
    ...(route.price === undefined ? [] : [`Price: ${routePriceText(route.price)}`]),
    `Strategy: ${route.strategy}, decided in ${formatCount(Math.round(route.decisionUs))}µs`,
    ...failedAttempts.map(
      ({ name, message, code }) => `Failed attempt: ${name}: ${message} (${code})`,
    ),
    ...(candidates.length === 0 ? [] : ['Candidates:', ...candidates.map(candidateLine)]),
  ]
  return `${lines.join('\n')}\n`
}

const transportTexts = {
  tls: 'a direct TCP connection (TLS 1.3)',
  libp2p: 'libp2p (TCP, Noise, yamux)',
} as const

function protocolLine({ transport, executedBy }: RouteReport): string {
  if (isListed(executedBy.peerId)) return 'Protocol: PostgreSQL, directly to the server'
  const over = transport === undefined ? '' : ` over ${transportTexts[transport]}`
  return `Protocol: ${QUERY_PROTOCOL}${over}`
}

function candidateLine(candidate: CandidateExplanation): string {
  const { name, verdict, latencyMs, cpuPercent, memoryPercent, inFlight, score } = candidate
  const figures = [
    `CPU ${formatPercent(cpuPercent)}`,
    `memory ${formatPercent(memoryPercent)}`,
    `${inFlight} in flight`,
    `latency ${formatLatency(latencyMs)}`,
    ...(score === null ? [] : [`score ${Number(score.toPrecision(3))}`]),
    ...(candidate.price === undefined ? [] : [candidatePriceText(candidate.price)]),
  ]
  return `  ${name}: ${verdict.replaceAll('-', ' ')} (${figures.join(', ')})`
}

/**
 * Splits the total time into engine time, one round trip to a remote node, and the rest: waiting
 * for a slot, encoding, and the hop to the local node.
 */
export function routingTimes(
  { decision, latencyMs, executedBy }: RouteReport,
  { engineMs, rows, load }: QueryTrailer,
  {
    firstAnswerMs,
    totalMs,
    thresholds,
  }: {
    readonly firstAnswerMs: number
    readonly totalMs: number
    /** The local node's thresholds for the database; null when unknown. */
    readonly thresholds: NodesView['thresholds'] | null
  },
): string {
  const aroundMs = Math.max(0, totalMs - engineMs)
  const networkMs = decision === 'forward' ? Math.min(latencyMs ?? 0, aroundMs) : 0
  const parts = [
    `query ${formatDuration(engineMs)}`,
    ...(networkMs > 0 ? [`network ${formatDuration(networkMs)}`] : []),
    ...(aroundMs > networkMs ? [`other ${formatDuration(aroundMs - networkMs)}`] : []),
  ]
  const lines = [
    `Time: ${formatDuration(totalMs)} = ${parts.join(' + ')}; first answer after ${formatDuration(firstAnswerMs)}`,
    `Rows: ${formatCount(rows)}`,
    // A listed server reports no load.
    ...(load === null || isListed(executedBy.peerId)
      ? []
      : [
          `Load of ${executedBy.name} afterwards: CPU ${formatPercent(load.cpuPercent)}${besideThreshold(thresholds?.cpuPercent)}, memory ${formatPercent(load.memoryPercent)}${besideThreshold(thresholds?.memoryPercent)}, ${load.inFlight} in flight${load.drill ? ' (drill)' : ''}`,
        ]),
  ]
  return `${lines.join('\n')}\n`
}

function besideThreshold(percent: number | undefined): string {
  return percent === undefined ? '' : ` (threshold ${percent}%)`
}

export function cutValuesText(count: number): string {
  return `${counted(count, 'value was', 'values were')} cut to fit the terminal.`
}
