/** Finds databases with several primaries that all take writes: for alerts and `rdb doctor`. */
import type { DatabaseOffer } from '../../mesh/membership/core/types.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import { copyRoleOf } from '../replication/core/offered-role.ts'
import { isActive } from '../../mesh/membership/core/members/member-table.ts'

export interface RivalPrimaries {
  readonly database: string
  /** Names of their nodes, in the same order on every node. */
  readonly nodes: readonly string[]
}

/**
 * `members` includes the local node. PostgreSQL servers and sources of followers are no rivals
 * among themselves: the nodes compare them and refuse the wrong one.
 */
export function rivalPrimaries(members: readonly MemberView[]): RivalPrimaries[] {
  const primaries = members
    .filter(({ state, denied }) => !denied && (state === 'alive' || state === 'suspect'))
    .flatMap(({ name: node, record }) =>
      record.databases
        .filter(({ role }) => role === 'primary')
        .map(({ name: database, engine, server }) => ({
          database,
          node,
          isPlain: engine === 'duckdb' && server === undefined,
        })),
    )
  return [...Map.groupBy(primaries, ({ database }) => database)]
    .filter(([, found]) => found.length > 1 && found.some(({ isPlain }) => isPlain))
    .map(([database, found]) => ({ database, nodes: found.map(({ node }) => node).sort() }))
}

/**
 * Whether a copy was last announced as a source of followers, and a later epoch has begun since.
 */
export function isFormerSource(offer: DatabaseOffer, members: readonly MemberView[]): boolean {
  const report = offer.server?.report ?? null
  if (report === null || copyRoleOf(offer) !== 'source') return false
  return members.some(({ record }) => {
    const inUse = record.databases.find(({ name }) => name === offer.name)?.server?.inUse
    return inUse?.system === report.system && inUse.timeline > report.timeline
  })
}

/**
 * The role of a member's copy, for people. Only the member can change its record, so a primary that
 * is down or cut off keeps that role there after a failover.
 */
export function shownRole(
  offer: DatabaseOffer,
  member: Pick<MemberView, 'state'>,
  members: readonly MemberView[],
): DatabaseOffer['role'] | 'former primary' {
  if (offer.role !== 'primary') return offer.role
  const hasSuccessor = members.some((other) => {
    const rival = other.record.databases.find(({ name }) => name === offer.name)
    if (rival?.role !== 'primary') return false
    const lead = leadOver(rival, offer)
    if (lead !== 0) return lead > 0
    // All servers of a cluster take writes, so one that is up does not replace one that is down.
    return offer.server?.cluster === undefined && isActive(other) && !isActive(member)
  })
  return hasSuccessor || isFormerSource(offer, members) ? 'former primary' : 'primary'
}

/** Positive if the first primary came later; 0 if their servers do not show an order. */
function leadOver({ server: one }: DatabaseOffer, { server: other }: DatabaseOffer): number {
  if (!one?.report || one.report.system !== other?.report?.system) return 0
  const terms = (one.inUse?.term ?? 0) - (other.inUse?.term ?? 0)
  return terms === 0 ? one.report.timeline - other.report.timeline : terms
}
