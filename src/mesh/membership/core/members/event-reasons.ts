/**
 * The texts that the log, `rdb monitor` and `rdb members --watch` print after a member's name:
 * "joined the mesh", "refuted the suspicion". ../../event-text.ts adds who suspected it, and when.
 */
import { versionText } from '../../../../base/core/version-text.ts'
import { labelTexts } from '../../../../base/core/labels.ts'
import type { Evidence, FailedUpdate, MemberRecord } from '../types.ts'

export const EVIDENCE_REASONS: Readonly<Record<Evidence, string>> = {
  probe: 'it does not answer',
  closed: 'its connection closed, and it does not answer',
  refused: 'its port refuses connections',
  silent: 'its host does not answer',
  lossy: 'it loses far more packets than others do',
  table: 'another member reports it as suspect or failed',
  operator: 'was removed by an operator',
}

/** Reasons of events that need no evidence. `changes` is what `describeChanges` found. */
export const REASONS = {
  joined: 'joined the mesh',
  left: 'left the mesh',
  readmitted: 'was well throughout its probation after a failure',
  settled: 'has not failed again for long enough',
  updated: (changes: string): string =>
    changes === '' ? 'raised its incarnation, nothing else changed' : changes,
  refuted: (changes: string): string =>
    withChanges('refuted the suspicion with a higher incarnation', changes),
  returned: (state: 'left' | 'failed', changes: string): string =>
    withChanges(
      `came back after it ${state === 'left' ? 'had left' : 'was declared failed'}`,
      changes,
    ),
  flapping: (penalty: number): string =>
    `fails and returns repeatedly (penalty ${penalty.toFixed(1)})`,
  returning: (awayMs: number, waitMs: number, evidence: Evidence): string =>
    `answers again after ${seconds(awayMs)}, and is on probation because ${probationReason(evidence)}; taken back once it has been well for ${seconds(waitMs)}`,
  changedOnProbation: (changes: string): string => `is still on probation; ${changes}`,
} as const

const PAST_FAULTS: Readonly<Partial<Record<Evidence, string>>> = {
  refused: 'its port refused connections',
  silent: 'its host did not answer',
  lossy: 'it stalled, or lost many packets',
}

export function probationReason(evidence: Evidence): string {
  return PAST_FAULTS[evidence] ?? 'it did not answer for a while'
}

function withChanges(reason: string, changes: string): string {
  return changes === '' ? reason : `${reason}; ${changes}`
}

/**
 * Describes a failed probe: "no ack within 500 ms, nor through 2 helpers (1 of them got no answer
 * either)".
 */
export function unreachableReason({
  evidence,
  ackTimeoutMs,
  helpers,
  nacks,
}: {
  readonly evidence: Evidence | null
  readonly ackTimeoutMs: number
  readonly helpers: number
  readonly nacks: number
}): string {
  const through =
    helpers === 0
      ? 'and there was no helper to ask'
      : `nor through ${helpers} ${helpers === 1 ? 'helper' : 'helpers'} (${nacks} of them got no answer either)`
  const waited = `no ack within ${Math.round(ackTimeoutMs)} ms, ${through}`
  if (evidence === null || evidence === 'probe') return waited
  const found =
    evidence === 'closed' ? 'its connection closed without a goodbye' : EVIDENCE_REASONS[evidence]
  return `${found}; ${waited}`
}

export function failureReason(
  { evidence, suspicionMs }: Pick<FailedUpdate, 'evidence' | 'suspicionMs'>,
  isOnProbation = false,
): string {
  if (evidence === 'probe' && isOnProbation) return 'it stopped answering during its probation'
  return evidence === 'probe' && suspicionMs > 0
    ? `it did not answer or refute the suspicion within ${seconds(suspicionMs)}`
    : EVIDENCE_REASONS[evidence]
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}

/** Longest quoted value: records come from peers, and reasons go to logs and terminals. */
const VALUE_CHARACTERS_MAX = 80

function quote(value: string): string {
  const printable = value.replace(/[^\x20-\x7e\u00a0-\u024f]/g, '?')
  return printable.length > VALUE_CHARACTERS_MAX
    ? `${printable.slice(0, VALUE_CHARACTERS_MAX)}…`
    : printable
}

const RECORD_ASPECTS: Readonly<Record<string, (record: MemberRecord) => string>> = {
  name: ({ name }) => name,
  TCP: ({ tcpMultiaddrs }) => tcpMultiaddrs.join(', '),
  UDP: ({ udpHost, udpPort }) => `${udpHost}:${udpPort}`,
  databases: ({ peerId, databases }) =>
    databases
      .map((offer) => `${offer.name} (${roleText(peerId, offer)}, ${offer.engine})`)
      .join(', ') || 'none',
  datacenter: ({ datacenter }) => datacenter,
  rack: ({ rack }) => rack,
  role: ({ role }) => role ?? 'auto',
  coordination: ({ coordination }) => coordination ?? 'none',
  capacity: ({ capacity }) => String(capacity),
  labels: ({ labels }) => labelTexts(labels).join(', ') || 'none',
  'price of a GB': ({ prices }) =>
    [
      prices?.perGb ?? 'none',
      ...(prices?.perGbTo ?? []).map((to) => `${to.datacenter}=${to.perGb}`),
    ].join(', '),
  'price of a second': ({ prices }) => String(prices?.perSecond ?? 'none'),
  software: ({ softwareVersion, softwareBuild }) => versionText(softwareVersion, softwareBuild),
  'wire version': ({ wireVersion }) => String(wireVersion),
}

function roleText(
  peerId: string,
  { role, engine, server }: MemberRecord['databases'][number],
): string {
  if (engine !== 'duckdb' || server === undefined || server.report?.state === 'primary') return role
  // A follower that has just taken over looks like a new one until its record is confirmed.
  if (server.report === null)
    return server.inUse?.peerId === peerId ? 'primary that waits for coordination' : 'starting'
  return server.isOrphaned ? 'replica with old data' : 'replica'
}

/** Lists a record's changes: "restarted; name old → new", or "" when only the incarnation rose. */
export function describeChanges(before: MemberRecord, after: MemberRecord): string {
  const changes = Object.entries(RECORD_ASPECTS).flatMap(([aspect, valueOf]) => {
    const [was, is] = [valueOf(before), valueOf(after)]
    return was === is ? [] : [`${aspect} ${quote(was)} → ${quote(is)}`]
  })
  if (after.datagramEpoch !== before.datagramEpoch) changes.unshift('restarted')
  return changes.join('; ')
}
