/** Adds the rules for a node that is cut off to those of the Patroni lab. */
import type { Event, Read, Span } from '../patroni/events.ts'
import { type Evidence, judge } from '../patroni/judge.ts'
import type { Report } from '../report.ts'

export const CUT_NODE = 'db3'
/** The clients of this node read their writes back at `CUT_NODE`. */
const WRITING_NODE = 'db2'
const CAUSE = 'this node is cut off from the primary'
const EXAMPLES_MAX = 3

/** Lasts until the node's clients write again, and its replica answers reads. */
export interface Cut extends Span {
  readonly repairedMs: number
}

export function isReadAtCutNode(event: Event): event is Read {
  return event.type === 'read' && event.node === WRITING_NODE
}

export function judgeCuts(evidence: Omit<Evidence, 'changes'>, cuts: readonly Cut[]): Report {
  const { writes, reads, violations, balance } = judge({ ...evidence, changes: [] })
  const meetsCut = ({ startedMs, endedMs }: Span): boolean =>
    cuts.some((cut) => startedMs <= cut.endedMs && endedMs >= cut.startedMs)
  const isRefusal = (event: Event): boolean =>
    isReadAtCutNode(event) && meetsCut(event) && event.failure?.includes(CAUSE) === true
  // A write waits for the repair.
  const mayWait = (event: Event): boolean =>
    event.type === 'write' && event.node === CUT_NODE && meetsCut(event)
  const events = evidence.events.filter(({ startedMs }) => startedMs >= evidence.warmUp.endedMs)
  const readsThere = events.filter(isReadAtCutNode)
  const readsIn = ({ startedMs, repairedMs }: Cut): Read[] =>
    readsThere.filter((read) => read.startedMs >= startedMs && read.startedMs < repairedMs)
  const resumedMs = ({ repairedMs }: Cut): number =>
    (readsThere.find((read) => read.foundAtPort !== null && read.endedMs >= repairedMs)?.endedMs ??
      Infinity) - repairedMs
  const broken: Record<string, readonly object[]> = {
    ...violations,
    hungRequests: violations.hungRequests.filter((event) => !mayWait(event)),
    failedReads: events.filter((one) => one.type === 'read' && one.failure && !isRefusal(one)),
    cutsWithoutReads: cuts.filter((cut) => readsIn(cut).length === 0),
    wrongBalance: balance === 0 ? [] : [{ balance }],
  }
  return {
    figures: {
      cuts: cuts.length,
      'writes, acknowledged': writes.acknowledged,
      'writes, refused': writes.refused,
      'writes, unknown': writes.unknown,
      'lost writes': violations.lostWrites.length,
      reads,
      'stale reads': violations.staleReads.length,
      'reads at the node while it was cut off': cuts.flatMap(readsIn).length,
      'stale ones among them': cuts
        .flatMap(readsIn)
        .filter((read) => violations.staleReads.includes(read)).length,
      'reads that were refused with the cause': events.filter(isRefusal).length,
      'from a repair until the node reads, at most, in ms': Math.max(...cuts.map(resumedMs)),
    },
    violations: Object.entries(broken).flatMap(([rule, all]) =>
      all
        .slice(0, EXAMPLES_MAX)
        .map((one) => `${rule}, one of ${all.length}: ${JSON.stringify(one)}`),
    ),
  }
}
