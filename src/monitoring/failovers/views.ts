/** The event `failover`. */
import { formatDuration } from '../../base/core/duration-text.ts'
import type { Account, FailoverPart } from './core/types.ts'

/** Everything that a lost node held, as one node has seen it. Other nodes may see other times. */
export interface FailoverEventView extends Omit<Account, 'parts'> {
  readonly type: 'failover'
  readonly atWallMs: number
  readonly reason: string
  /** Name of the lost node. */
  readonly node: string
  /** Name of the node that reports. */
  readonly seenBy: string
  /** The longest `afterMs` of `moved`; null without one. */
  readonly durationMs: number | null
  readonly moved: readonly FailoverPart[]
  readonly notMoved: readonly FailoverPart[]
  /** Number of parts beyond the first 100 of each list. */
  readonly omitted: number
}

const PARTS_MAX = 100
const PARTS_IN_TEXT_MAX = 8
const KINDS = ['writes', 'leadership', 'sessions', 'reads', 'lease']

export function failoverEvent(
  { peerId, hasFailed, parts }: Account,
  seen: Pick<FailoverEventView, 'atWallMs' | 'seenBy'>,
  nameOf: (peerId: string) => string,
): FailoverEventView {
  const named = parts
    .map((part) => ({
      ...part,
      to: part.to.map(nameOf),
      afterMs: part.afterMs && Math.round(part.afterMs),
    }))
    .sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind))
  const moved = named.filter(({ why }) => why === null)
  const notMoved = named.filter(({ why }) => why !== null)
  const timesMs = moved.flatMap(({ afterMs }) => afterMs ?? [])
  const node = nameOf(peerId)
  const what = hasFailed ? 'failed' : 'lost its writes without being declared failed'
  const lists = { moved: moved.slice(0, PARTS_MAX), notMoved: notMoved.slice(0, PARTS_MAX) }
  return {
    type: 'failover',
    ...{ ...seen, peerId, node, hasFailed, ...lists },
    reason: `${node} ${what}, as seen by ${seen.seenBy}.${listText('Moved', moved)}${listText('Not moved', notMoved)}`,
    durationMs: timesMs.length === 0 ? null : Math.max(...timesMs),
    omitted: parts.length - lists.moved.length - lists.notMoved.length,
  }
}

function listText(title: string, parts: readonly FailoverPart[]): string {
  const more = parts.length - PARTS_IN_TEXT_MAX
  const texts = parts.slice(0, PARTS_IN_TEXT_MAX).map(partText)
  return parts.length === 0
    ? ''
    : ` ${title}: ${texts.join('; ')}${more > 0 ? `; ${more} more` : ''}.`
}

function partText({ kind, name, to, afterMs, why, count = 0, ratio = 0 }: FailoverPart): string {
  const what = {
    writes: `the writes of ${name}`,
    leadership: 'the leadership of the group',
    lease: name === null ? 'any leases' : `the lease ${name}`,
    sessions: `${count} ${count === 1 ? 'session' : 'sessions'} on ${name}`,
    reads: `${Math.ceil(100 * ratio)} % of the reads of ${name}`,
  }[kind]
  const after = afterMs === null ? '' : ` after ${formatDuration(afterMs)}`
  return why === null ? `${what} to ${to.join(', ')}${after}` : `${what} (${why})`
}
