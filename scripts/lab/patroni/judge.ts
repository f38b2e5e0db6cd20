/**
 * Compares the answers that clients got with the rows of the last primary.
 *
 * Replication is synchronous, so an acknowledged write has to survive every change of the primary.
 * A write that got a plain error must not exist. A write with an unknown outcome may exist once.
 */
import { CLOSED, NO_ANSWER } from '../../../test/conformance/differential/connection.ts'
import type { Change, Event, Row, Span, Write } from './events.ts'

/** Longest time that a request may take, without the time in which there was no primary. */
export const REQUEST_BOUND_MS = 5_000
export const RESUME_TARGET_MS = 1_000

export interface NodeEnd {
  readonly name: string
  readonly hasEnded: boolean
  /** Null if the node does not report the metric. */
  readonly unexpectedErrors: number | null
}

export interface Evidence {
  readonly events: readonly Event[]
  readonly changes: readonly Change[]
  /** Nodes load their parsers and connect in this time, which counts against no request. */
  readonly warmUp: Span
  readonly rows: readonly Row[]
  /** The sum of all accounts, which was 0 at the start. */
  readonly balance: number
  readonly nodes: readonly NodeEnd[]
}

export type Outcome = 'acknowledged' | 'refused' | 'unknown'

/** The offending events, or nodes, for each rule. */
export interface Violations {
  readonly lostWrites: readonly Write[]
  readonly doubledWrites: readonly Write[]
  readonly refusedButKept: readonly Write[]
  readonly halfTransfers: readonly Write[]
  readonly staleReads: readonly Event[]
  readonly hungRequests: readonly Event[]
  readonly endedNodes: readonly NodeEnd[]
  readonly nodesWithUnexpectedErrors: readonly NodeEnd[]
}

export interface Resumption extends Change {
  /** By node: from the probe's commit to the first acknowledged write. Infinity if none came. */
  readonly resumedMs: Readonly<Record<string, number>>
  /** From the promotion until the first write of any node ran on the new primary. */
  readonly arrivedMs: number
}

export interface Findings {
  readonly writes: Readonly<Record<Outcome, number>>
  readonly reads: number
  /** Reads that another server answered than the one that ran their write. */
  readonly readsOnOtherServers: number
  readonly violations: Violations
  readonly balance: number
  readonly changes: readonly Resumption[]
  /** Names of the rules and figures that were missed. */
  readonly missed: readonly string[]
}

/** A cancel request ends the wait for the replica. The server then warns, and reports success. */
const NOT_REPLICATED = 'NoticeResponse 01000'
const UNKNOWN_OUTCOME: readonly string[] = ['ErrorResponse 08007', CLOSED, NO_ANSWER]

export function outcomeOf({
  answers,
  isCommitSent,
}: Pick<Write, 'answers' | 'isCommitSent'>): Outcome {
  const isError = (line: string): boolean => line.startsWith('ErrorResponse')
  // An error inside a block has undone the block, whatever happens to its COMMIT.
  if (!isCommitSent || answers.slice(0, -1).flat().some(isError)) return 'refused'
  const commit = answers.at(-1) ?? []
  if (commit.includes(NOT_REPLICATED)) return 'unknown'
  if (commit.includes('CommandComplete COMMIT')) return 'acknowledged'
  if (commit.some((line) => UNKNOWN_OUTCOME.includes(line))) return 'unknown'
  return commit.some(isError) || commit.includes('CommandComplete ROLLBACK')
    ? 'refused'
    : 'acknowledged'
}

export function judge({ events, changes, warmUp, rows, balance, nodes }: Evidence): Findings {
  const rowsById = Map.groupBy(rows, ({ id }) => id)
  const rowsOf = ({ id }: { readonly id: number }): readonly Row[] => rowsById.get(id) ?? []
  const partsOf = (write: Write): number => new Set(rowsOf(write).map(({ part }) => part)).size
  const writes = events.filter((event) => event.type === 'write')
  const reads = events.filter((event) => event.type === 'read')
  const { acknowledged = [], refused = [], unknown = [] } = Object.groupBy(writes, outcomeOf)

  const violations: Violations = {
    lostWrites: acknowledged.filter((write) => partsOf(write) === 0),
    doubledWrites: writes.filter((write) => rowsOf(write).length > partsOf(write)),
    refusedButKept: refused.filter((write) => partsOf(write) > 0),
    halfTransfers: writes.filter((write) => write.client === 'transfer' && partsOf(write) === 1),
    staleReads: reads.filter(
      ({ failure, foundAtPort }) => failure === null && foundAtPort === null,
    ),
    hungRequests: events.filter(
      (event) => timeOutsideMs(event, [warmUp, ...changes]) > REQUEST_BOUND_MS,
    ),
    endedNodes: nodes.filter(({ hasEnded }) => hasEnded),
    nodesWithUnexpectedErrors: nodes.filter(({ unexpectedErrors }) => (unexpectedErrors ?? 0) > 0),
  }

  const kept = acknowledged.flatMap((write) => rowsOf(write).map((row) => ({ ...write, ...row })))
  const resumptions = changes.map((change, index) =>
    resumptionOf(change, changes[index + 1]?.startedMs ?? Infinity, kept, nodes),
  )
  const isSlow = resumptions.some(({ resumedMs }) =>
    Object.values(resumedMs).some((ms) => ms > RESUME_TARGET_MS),
  )

  return {
    writes: { acknowledged: acknowledged.length, refused: refused.length, unknown: unknown.length },
    reads: reads.length,
    readsOnOtherServers: reads.filter(
      (read) => read.foundAtPort !== null && read.foundAtPort !== rowsOf(read)[0]?.port,
    ).length,
    violations,
    balance,
    changes: resumptions,
    missed: [
      ...(Object.keys(violations) as Array<keyof Violations>).filter(
        (rule) => violations[rule].length > 0,
      ),
      ...(balance === 0 ? [] : ['balance']),
      ...(isSlow ? ['resumedMs'] : []),
    ],
  }
}

/** `kept` holds the acknowledged writes with their rows. */
function resumptionOf(
  change: Change,
  nextChangeMs: number,
  kept: ReadonlyArray<Write & Row>,
  nodes: readonly NodeEnd[],
): Resumption {
  const onNewPrimary = kept.filter(
    ({ port, insertedMs }) =>
      port === change.toPort && insertedMs >= change.startedMs && insertedMs < nextChangeMs,
  )
  // A client may be faster than the probe, which counts as no delay.
  const firstAfter = (sinceMs: number, timesMs: readonly number[]): number =>
    timesMs.reduce((ms, atMs) => Math.min(ms, Math.max(0, Math.round(atMs - sinceMs))), Infinity)
  const acknowledgedMs = (name: string): number[] =>
    onNewPrimary.filter(({ node }) => node === name).map(({ endedMs }) => endedMs)
  const insertedMs = onNewPrimary.map((write) => write.insertedMs)
  return {
    ...change,
    resumedMs: Object.fromEntries(
      nodes.map(({ name }) => [name, firstAfter(change.endedMs, acknowledgedMs(name))]),
    ),
    arrivedMs: firstAfter(change.promotedMs, insertedMs),
  }
}

function timeOutsideMs({ startedMs, endedMs }: Span, spans: readonly Span[]): number {
  return spans.reduce(
    (ms, span) =>
      ms - Math.max(0, Math.min(endedMs, span.endedMs) - Math.max(startedMs, span.startedMs)),
    endedMs - startedMs,
  )
}
