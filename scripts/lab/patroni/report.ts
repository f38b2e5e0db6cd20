/** The findings of the Patroni lab beside their targets. */
import { drawTable } from '../../../src/cli/output/table.ts'
import { milliseconds, plainOutput } from '../postgres/report.ts'
import type { Event } from './events.ts'
import {
  type Findings,
  type NodeEnd,
  REQUEST_BOUND_MS,
  RESUME_TARGET_MS,
  type Violations,
} from './judge.ts'

/** A figure over all changes of the primary. */
interface Spread {
  readonly p50: number
  readonly max: number
}

export interface Report extends Findings {
  /** By node. */
  readonly resumedMs: Readonly<Record<string, Spread>>
  readonly arrivedMs: Spread
  readonly nodes: readonly NodeEnd[]
  /** How often clients got each error. */
  readonly failures: Readonly<Record<string, number>>
}

const examplesMax = 3

const titles: Readonly<Record<keyof Violations, string>> = {
  lostWrites: 'acknowledged writes that are lost',
  doubledWrites: 'writes that ran twice',
  refusedButKept: 'refused writes that are kept',
  halfTransfers: 'half transfers',
  staleReads: 'reads that missed an acknowledged write',
  hungRequests: `requests that took over ${REQUEST_BOUND_MS / 1000} s with a primary`,
  endedNodes: 'nodes that ended',
  nodesWithUnexpectedErrors: 'nodes with unexpected errors',
}
const rules = Object.keys(titles) as Array<keyof Violations>

export function createReport(
  findings: Findings,
  nodes: readonly NodeEnd[],
  events: readonly Event[],
): Report {
  const failures: Record<string, number> = {}
  for (const { type, failure } of events)
    if (failure !== null)
      failures[`${type}: ${failure}`] = (failures[`${type}: ${failure}`] ?? 0) + 1
  const { changes } = findings
  const resumedAt = (node: string): Spread =>
    spreadOf(changes.map(({ resumedMs }) => resumedMs[node] ?? Infinity))
  return {
    ...findings,
    resumedMs: Object.fromEntries(nodes.map(({ name }) => [name, resumedAt(name)])),
    arrivedMs: spreadOf(changes.map(({ arrivedMs }) => arrivedMs)),
    nodes,
    failures,
  }
}

function spreadOf(times: readonly number[]): Spread {
  const sorted = times.toSorted((a, b) => a - b)
  return { p50: sorted[Math.ceil(sorted.length / 2) - 1] ?? 0, max: sorted.at(-1) ?? 0 }
}

export function drawReport(report: Report): string {
  const { writes, reads, violations, balance, resumedMs, arrivedMs, failures } = report
  const verdict = (isMet: boolean): string => (isMet ? 'met' : 'MISSED')
  const times = ({ p50, max }: Spread): string => `${milliseconds(p50)} / ${milliseconds(max)}`
  const rows = [
    ...rules.map((rule) => {
      const { length } = violations[rule]
      return [titles[rule], '0', String(length), verdict(length === 0)]
    }),
    ['sum of all accounts', '0', String(balance), verdict(balance === 0)],
    ...Object.entries(resumedMs).map(([node, spread]) => [
      `writes resume at ${node}, p50 / max`,
      milliseconds(RESUME_TARGET_MS),
      times(spread),
      verdict(spread.max <= RESUME_TARGET_MS),
    ]),
    ['promotion to first insert, p50 / max', '', times(arrivedMs), ''],
  ]
  const columns = [
    { title: 'figure' },
    { title: 'target', align: 'right' },
    { title: 'measured', align: 'right' },
    { title: 'verdict' },
  ] as const
  const lines = [
    `${writes.acknowledged} writes acknowledged, ${writes.refused} refused, ${writes.unknown} with an unknown outcome; ${reads} reads, ${report.readsOnOtherServers} of them on another server than their write`,
    ...Object.entries(failures).map(([failure, count]) => `  ${count} × ${failure}`),
    ...rules.flatMap((rule) =>
      violations[rule].slice(0, examplesMax).map((one) => `${rule}: ${JSON.stringify(one)}`),
    ),
  ]
  return `${lines.join('\n')}\n\n${drawTable(columns, rows, plainOutput)}`
}
