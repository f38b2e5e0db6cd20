/** Says who would take over the writes of a DuckDB primary now, or why nobody would. */
import { groupView } from '../../../coordination/group/group-view.ts'
import type { Database } from '../../database.ts'
import type { TakeoverView } from '../../views.ts'
import { replicaOf } from '../open-replication.ts'
import type { WriterRecord } from '../takeover/core/record.ts'
import { LAG_MS_MAX } from '../takeover/core/successor-machine.ts'
import type { Takeover, TakeoverDeps } from '../takeover/open-takeover.ts'
import { settingsOf } from '../takeover/options.ts'

export interface TakeoverStatusDeps extends Pick<TakeoverDeps, 'membership' | 'coordination'> {
  readonly takeover: Pick<Takeover, 'recordOf'>
}

/** Returns null unless the primary has the setting `failover=auto` or `sync=1`. */
export function takeoverView(database: Database, deps: TakeoverStatusDeps): TakeoverView | null {
  const lease = replicaOf(database)?.lease
  const record = deps.takeover.recordOf(database.name)
  const policy = lease?.policy ?? record?.policy
  if (policy === undefined || !(policy.isAutomatic || policy.isSynchronous)) return null
  const refusal = lease?.unarmed ?? null
  const unrecorded = refusal === null ? 'coordination has not answered yet' : 'it is refused'
  return {
    ...settingsOf(policy),
    synchronousFollower: record?.follower?.name ?? null,
    refusal,
    obstacle: record === null ? unrecorded : obstacleTo(record, database, deps),
  }
}

/** Why nobody would take over by itself from the writer of a record; null if a follower would. */
export function obstacleTo(
  { policy, writer, follower, epoch }: WriterRecord,
  database: Database,
  deps: Omit<TakeoverStatusDeps, 'takeover'>,
): string | null {
  if (!policy.isAutomatic) return 'failover is manual'
  const { offer, local } = database
  const own = { ...deps.membership.self, offer, state: 'alive', lagMs: local?.lagMs ?? null }
  const up = [own, ...database.candidates()].filter(({ state }) => state !== 'failed')
  const others = up.filter(
    (copy) => copy.peerId !== writer.peerId && (copy.offer?.server?.report?.timeline ?? 0) >= epoch,
  )
  if (policy.isSynchronous) {
    if (follower === null) return 'no follower is synchronous'
    if (!others.some(({ peerId }) => peerId === follower.peerId))
      return `the synchronous follower ${follower.name} is down`
  } else if (others.length === 0) return 'no follower is up with the data of this epoch'
  // The lag counts only up to the moment at which the primary went away.
  else if (up.some(({ peerId }) => peerId === writer.peerId))
    if (others.every(({ lagMs }) => (lagMs ?? Infinity) > LAG_MS_MAX))
      return `no follower is known to be less than ${LAG_MS_MAX / 1000} s behind`
  return lackOfQuorum(writer, deps)
}

function lackOfQuorum(
  writer: WriterRecord['writer'],
  { coordination: { etcd, group }, membership }: Omit<TakeoverStatusDeps, 'takeover'>,
): string | null {
  if (etcd !== null) return etcd.status.problem && `etcd fails (${etcd.status.problem})`
  if (group.belonging.group === null) return 'this node knows no coordination group'
  const { voters, spareVoters } = groupView({ group, membership })
  const isVoting = voters.some(({ peerId, isUp }) => isUp && peerId === writer.peerId)
  return spareVoters < Number(isVoting) ? `too few voters are up without ${writer.name}` : null
}
