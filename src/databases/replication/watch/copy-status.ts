/** The status of a source or a follower, for operators. */
import type { Database } from '../../database.ts'
import type { ReplicationView } from '../../views.ts'
import { bytesOf } from '../core/state.ts'
import { replicaOf } from '../open-replication.ts'

/** Returns null unless the local copy is a source or a follower. */
export function replicationView(database: Database, self: string): ReplicationView | null {
  const replica = replicaOf(database)
  const part = replica?.part ?? null
  if (replica === null || part === null) return null
  const { source, follower } = part
  if (source === undefined) {
    const { served, activity, lagMs, progress, diskBytes, problem } = follower
    return {
      part: 'follower',
      activity,
      identity: served?.identity ?? null,
      epoch: served?.epoch ?? null,
      sequence: served?.sequence ?? null,
      lagMs: lagMs === null ? null : Math.round(lagMs),
      progress: progress && { ...progress },
      ...replica.traffic,
      diskBytes,
      problem: problem && { reason: problem.message, nextStep: problem.nextStep },
    }
  }
  const { history, state } = source
  const refused = database.refusedPrimary(self)
  return {
    part: 'source',
    activity: refused === null ? 'serving' : 'unused',
    identity: history.identity,
    epoch: history.epoch,
    sequence: state?.stamp.sequence ?? null,
    lagMs: null,
    progress: null,
    ...replica.traffic,
    diskBytes: state && bytesOf(state.files),
    problem: refused && { reason: refused.reason, nextStep: refused.nextStep },
  }
}
