/** Compares what the clients of servers that all take writes were told with what these have. */
import type { ReadEvent, WriteEvent } from '../postgres/events.ts'

export interface Evidence {
  readonly reads: readonly ReadEvent[]
  readonly writes: readonly WriteEvent[]
  /** Names of the clients that entered by the site of the failure. */
  readonly ownClients: readonly string[]
  /** The ids that each server shows in the end, as often as they are there. */
  readonly serverIds: ReadonlyArray<readonly number[]>
  readonly killedAtMs: number
  readonly stoppedAtMs: number
}

export interface Findings {
  readonly statements: number
  readonly otherErrors: number
  readonly ownErrors: number
  /** Longest time without an acknowledged write at one of the site's clients, from the kill on. */
  readonly ownPauseMs: number
  /** The same at the other clients. */
  readonly otherPauseMs: number
  /** Acknowledged, but not on every server. */
  readonly missingWrites: number
  /** On a server twice, or once although the client was told to send it again. */
  readonly repeatedWrites: number
}

const PAUSE_MAX_MS = 1000

export function judge(evidence: Evidence): Findings {
  const { reads, writes, ownClients, serverIds } = evidence
  const errors = [...reads, ...writes].filter(({ failure }) => failure !== null)
  const ownErrors = errors.filter(({ client }) => ownClients.includes(client)).length
  const counts = serverIds.map((ids) => Map.groupBy(ids, (id) => id))
  const timesOf = (id: number): number[] => counts.map((byId) => byId.get(id)?.length ?? 0)
  const otherClients = new Set(writes.map(({ client }) => client))
  for (const client of ownClients) otherClients.delete(client)
  return {
    statements: reads.length + writes.length,
    otherErrors: errors.length - ownErrors,
    ownErrors,
    ownPauseMs: longestPauseMs(evidence, ownClients),
    otherPauseMs: longestPauseMs(evidence, [...otherClients]),
    missingWrites: writes.filter(({ id, failure }) => failure === null && timesOf(id).includes(0))
      .length,
    repeatedWrites: writes.filter(
      ({ id, failure }) => Math.max(...timesOf(id)) > (failure?.isUnstarted === true ? 0 : 1),
    ).length,
  }
}

export function isMet(findings: Findings): boolean {
  const { otherErrors, missingWrites, repeatedWrites, ownPauseMs } = findings
  return otherErrors + missingWrites + repeatedWrites === 0 && ownPauseMs <= PAUSE_MAX_MS
}

function longestPauseMs(
  { writes, killedAtMs, stoppedAtMs }: Evidence,
  clients: readonly string[],
): number {
  let longestMs = 0
  for (const name of clients) {
    const times = writes
      .filter(({ client, failure }) => client === name && failure === null)
      .map(({ endedMs }) => endedMs)
      .filter((endedMs) => endedMs > killedAtMs)
    let lastMs = killedAtMs
    for (const atMs of [...times, stoppedAtMs].sort((a, b) => a - b)) {
      longestMs = Math.max(longestMs, atMs - lastMs)
      lastMs = atMs
    }
  }
  return longestMs
}
