/**
 * Signals about the whole mesh: absent members, and databases that have lost copies. Every member
 * computes them from its own view. Members that were removed, or left without a copy, count as if
 * they had never been there, unless they were the primary of copies that remain.
 */
import type { Signal } from './core/alert-book.ts'
import { ALERT_RULES } from './core/rules.ts'
import { holdsCopy, isExpected } from '../../mesh/membership/core/members/member-table.ts'
import type { QuorumCount } from '../../mesh/membership/partitions/core/quorum.ts'
import type { PartitionStatusView } from '../../mesh/membership/partitions/views.ts'
import type { MonitoredStatus } from '../status-view.ts'
import { listOfNames, startAdvice, startOrRemoveAdvice } from './advice.ts'
import { type LostPrimary, primaryAdvice } from './primary-advice.ts'
import { hasListedServers } from './server-signals.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { EventView } from '../events/views.ts'
import { isWaitingPrimary, copyRoleOf } from '../../databases/replication/core/offered-role.ts'
import type { DatabaseView } from '../../databases/views.ts'

export interface MeshFacts {
  readonly status: Pick<MonitoredStatus, 'databases' | 'coordination' | 'etcd'>
  readonly members: readonly MemberView[]
  readonly databases: readonly DatabaseView[]
  /** Latest last. */
  readonly events: readonly EventView[]
  readonly partition: PartitionStatusView | null
  /** Converts a wall-clock time to the time of the alert book. */
  readonly monotonicOf: (wallMs: number) => number
}

export function meshSignals(facts: MeshFacts): Signal[] {
  const members = facts.members.filter(({ isDispensable }) => isDispensable !== true)
  return [
    ...groupSignals(facts.members),
    ...facts.members.flatMap(twinSignal),
    ...lossSignals({ ...facts, members }),
  ]
}

function twinSignal({ name, sharedBy }: MemberView): Signal[] {
  if (sharedBy === undefined) return []
  return [
    {
      rule: 'sharedIdentity',
      subject: name,
      node: name,
      value: 1,
      detail: `they are at ${sharedBy.join(' and ')}`,
    },
  ]
}

/** Reports nodes that agree through different coordination groups, or some through etcd. */
function groupSignals(members: readonly MemberView[]): Signal[] {
  const present = members.filter(
    ({ state, record }) =>
      (state === 'alive' || state === 'suspect') && record.coordination !== undefined,
  )
  const groups = Map.groupBy(present, ({ record }) => record.coordination)
  if (groups.size < 2) return []
  const detail = [...groups]
    .map(([group, nodes]) => `${group} on ${listOfNames(nodes.map(({ name }) => name))}`)
    .toSorted()
    .join('; ')
  return [{ rule: 'coordinationGroups', value: 1, detail }]
}

function lossSignals(facts: MeshFacts): Signal[] {
  const failed = facts.members.filter(({ state, denied }) => state === 'failed' && !denied)
  // The partition alert covers the members that the partition cut off.
  const cutOff = new Set(membersAway(facts))
  const alone = failed.filter((member) => !cutOff.has(member))
  const stopped = facts.members.filter(isStopped)
  const names = new Set([
    ...facts.databases.map(({ name }) => name),
    ...[...failed, ...stopped].flatMap(({ record }) => record.databases.map(({ name }) => name)),
  ])
  // Listed servers answer without the peers beside them. `serverSignals` judges their databases.
  for (const { name } of facts.databases.filter(hasListedServers)) names.delete(name)
  return [
    ...alone.map((member) => failureSignal(member, facts)),
    ...stopped.flatMap((member) => stopSignal(member, facts) ?? []),
    ...[...names].flatMap((name) => databaseSignal(name, { failed, alone, stopped }, facts) ?? []),
  ]
}

/** Returns the failed members that the current partition cut off, without later failures. */
export function membersAway({
  members,
  partition,
}: Pick<MeshFacts, 'members' | 'partition'>): MemberView[] {
  if (partition === null) return []
  return members
    .filter(isExpected)
    .filter(
      ({ state, stateSinceWallMs }) =>
        state === 'failed' && stateSinceWallMs >= partition.sinceWallMs,
    )
    .sort((one, other) => one.stateSinceWallMs - other.stateSinceWallMs)
    .slice(0, partition.away)
}

/** Says how the mesh gets its quorum back. */
export function quorumAdvice(members: readonly MemberView[], count?: QuorumCount): string {
  if (count !== undefined && count.reachable >= count.needed) return 'Nothing needs to be done.'
  const down = members
    .filter(isExpected)
    .filter(isDown)
    .map(({ name }) => name)
  return down.length === 0 ? ALERT_RULES.quorum.remedy : startOrRemoveAdvice(down, members)
}

/** A failed member on probation answers again, and can be neither started nor removed. */
function isDown({ state, probationUntilWallMs }: MemberView): boolean {
  return state === 'failed' && typeof probationUntilWallMs !== 'number'
}

function isStopped({ state, removedBy, local, denied, record }: MemberView): boolean {
  return state === 'left' && removedBy === null && !local && !denied && holdsCopy(record)
}

/** Returns null for a voter, which the alerts about the coordination group name. */
function stopSignal(
  { name, record, stateSinceWallMs }: MemberView,
  { status, monotonicOf }: MeshFacts,
): Signal | null {
  if (status.coordination?.voters.some(({ peerId }) => peerId === record.peerId)) return null
  return {
    rule: 'memberStopped',
    subject: name,
    node: name,
    value: 1,
    detail: `it holds a copy of ${listOfNames(record.databases.map((offer) => offer.name))}`,
    remedy: startOrRemoveAdvice([name], []),
    sinceMs: monotonicOf(stateSinceWallMs),
  }
}

function failureSignal(member: MemberView, { events, monotonicOf }: MeshFacts): Signal {
  const { name, record, stateSinceWallMs } = member
  const event = events.findLast(
    (candidate) => candidate.type === 'member-failed' && candidate.record.peerId === record.peerId,
  )
  return {
    rule: 'memberFailed',
    subject: name,
    node: name,
    value: 1,
    detail: event?.reason ?? '',
    ...(isDown(member) && { remedy: startOrRemoveAdvice([name], [member]) }),
    sinceMs: monotonicOf(stateSinceWallMs),
  }
}

/** Returns the worst condition of the database; null if it has none. */
function databaseSignal(
  database: string,
  {
    failed,
    alone,
    stopped,
  }: Readonly<Record<'failed' | 'alone' | 'stopped', readonly MemberView[]>>,
  facts: MeshFacts,
): Signal | null {
  const { members, databases, monotonicOf } = facts
  const copies = databases.find(({ name }) => name === database)?.copies ?? []
  const ready = copies.filter((copy) => copy.ready)
  const unready = copies.filter((copy) => !copy.ready).map(({ node }) => node)
  const lostIn = (lost: readonly MemberView[]): string[] =>
    lost
      .filter(({ record }) => record.databases.some(({ name }) => name === database))
      .map(({ name }) => name)
  const lost = lostIn(failed)
  // An alert about the consequence fires together with the one about the cause.
  const sinceMs =
    unready.length > 0 || lost.length === 0
      ? {}
      : {
          sinceMs: monotonicOf(
            Math.max(
              ...failed
                .filter(({ name }) => lost.includes(name))
                .map(({ stateSinceWallMs }) => stateSinceWallMs),
            ),
          ),
        }
  // Stopping a copy is routine while another one answers.
  const halted = ready.length === 0 ? lostIn(stopped) : []
  const down = [...lostIn(failed.filter(isDown)), ...halted]
  const holder = unready[0] ?? lost[0] ?? 'NAME'
  const remedy =
    down.length > 0
      ? startAdvice(down, members)
      : `Its node knows why. On ${holder}: rdb doctor --node ${holder}.`
  const signal = { subject: database, value: 1, remedy, ...sinceMs }
  if (ready.length === 0)
    return {
      ...signal,
      rule: 'noReadyCopy',
      node: lost[0] ?? halted[0] ?? unready[0] ?? null,
      detail: reasonOf(lost, unready, halted),
    }
  const primary = ready.some(({ role }) => role === 'primary')
    ? null
    : lostPrimary(database, facts, unready)
  if (primary !== null)
    return {
      ...signal,
      rule: 'noPrimary',
      node: primary.node,
      detail: primary.reason,
      remedy: primaryAdvice(database, primary, facts),
    }
  // A follower that has no state yet was not lost. Its own node says if it is stuck.
  const broken = unready.filter((node) => !isFollowerAt(node, database, members))
  const missing = [...lostIn(alone), ...broken]
  const [last] = ready
  return ready.length > 1 || last === undefined || missing.length === 0
    ? null
    : {
        ...signal,
        rule: 'lastCopy',
        node: missing[0] ?? null,
        detail: `on ${last.node}; ${reasonOf(lostIn(alone), broken)}`,
      }
}

function isFollowerAt(node: string, database: string, members: readonly MemberView[]): boolean {
  const offers = members.find(({ name }) => name === node)?.record.databases ?? []
  return offers.some((offer) => offer.name === database && copyRoleOf(offer) === 'follower')
}

/** Finds the primary that a database had. Null for a database that never had one in this mesh. */
function lostPrimary(
  database: string,
  { members, status }: MeshFacts,
  unready: readonly string[],
): LostPrimary | null {
  const offers = members.flatMap((member) => {
    const offer = member.record.databases.find(({ name }) => name === database)
    return offer === undefined || member.denied ? [] : [{ member, offer }]
  })
  const inUse = offers
    .filter(({ member: { state } }) => state === 'alive' || state === 'suspect')
    .flatMap(({ offer: { server } }) => server?.inUse ?? [])
    .sort((one, other) => other.sinceMs - one.sinceMs)[0]
  const primaries = offers.filter(({ offer }) => offer.role === 'primary')
  const had =
    inUse === undefined
      ? (
          primaries.find(({ member }) => member.state !== 'left') ??
          primaries.find(({ member }) => member.removedBy === null)
        )?.member
      : members.find(({ record }) => record.peerId === inUse.peerId)
  // Data files and read-only DuckDB files have a source, which never took writes.
  const isFiles = offers.every(({ offer }) => offer.engine === 'duckdb')
  const last = offers.find(({ member }) => member === had)
  if (last?.member.state === 'alive' && isWaitingPrimary(last.member.record.peerId, last.offer))
    return {
      node: last.member.name,
      reason: `${last.member.name} waits for coordination`,
      state: 'up',
    }
  const tookWrites = status.databases.some((copy) => copy.name === database && copy.followsWrites)
  if (isFiles && !tookWrites && last?.offer.role !== 'primary') return null
  const node = had?.name ?? inUse?.name
  if (node === undefined) return null
  if (had === undefined || had.removedBy !== null)
    return { node, reason: `${node}, its last one, was removed`, state: 'removed' }
  if (had.state === 'left') return { node, reason: `${node} was stopped`, state: 'down' }
  // Writes still go to a primary on probation.
  if (had.state === 'failed')
    return isDown(had) ? { node, reason: `${node} has failed`, state: 'down' } : null
  const reason = unready.includes(node)
    ? `the copy on ${node} is not ready`
    : `the server of ${node} takes no writes`
  return { node, reason, state: 'up' }
}

function reasonOf(
  lost: readonly string[],
  unready: readonly string[],
  stopped: readonly string[] = [],
): string {
  return [
    lost.length === 0 ? [] : `${listOfNames(lost)} ${lost.length === 1 ? 'has' : 'have'} failed`,
    stopped.length === 0
      ? []
      : `${listOfNames(stopped)} ${stopped.length === 1 ? 'was' : 'were'} stopped`,
    unready.length === 0
      ? []
      : unready.length === 1
        ? `the copy on ${unready.join()} is not ready`
        : `the copies on ${listOfNames(unready)} are not ready`,
  ]
    .flat()
    .join(', ')
}
