/** The status of a source or a follower, for operators. */
import type { Database } from '../../database.ts'
import type { ReplicationView, TakeoverView } from '../../views.ts'
import { unmergedFiles } from '../copy-folders.ts'
import { bytesOf } from '../core/state.ts'
import { replicaOf } from '../open-replication.ts'

const UNMERGED_SHOWN_MAX = 20
const ABOUT_HOLD =
  'It takes no writes meanwhile. If this lasts, start the voters that rdb coordination:status shows as down.'

/** Returns null unless the local copy is a source or a follower. */
export function replicationView(
  database: Database,
  { self, dataDir }: { readonly self: string; readonly dataDir: string },
  takeover: TakeoverView | null,
): ReplicationView | null {
  const replica = replicaOf(database)
  if (replica === null || replica.copyRole.kind === 'plain') return null
  const role = replica.copyRole
  const unmerged = unmergedFiles(dataDir, database.name).slice(0, UNMERGED_SHOWN_MAX)
  const { archive } = replica
  const extras = {
    ...(archive && { archive }),
    ...(takeover && { takeover }),
    ...(unmerged.length > 0 && { unmerged }),
  }
  const keptBytes = replica.keeper?.bytes ?? 0
  if (role.kind === 'follower') {
    const { served, activity, lagMs, progress, store, problem } = role.follower
    return {
      part: 'follower',
      activity,
      identity: served?.identity ?? null,
      epoch: served?.epoch ?? null,
      sequence: served?.sequence ?? null,
      lagMs: lagMs === null ? null : Math.round(lagMs),
      progress: progress && { ...progress },
      ...replica.traffic,
      diskBytes: store.diskBytes + keptBytes,
      problem: problem && { reason: problem.message, nextStep: problem.nextStep },
      ...extras,
    }
  }
  const { history, state } = role.source
  const hold = role.lease?.hold ?? null
  const fault = role.lease?.wrongData ?? role.lease?.fault
  const refused =
    hold === null
      ? database.refusedPrimary(self)
      : { reason: hold, nextStep: fault?.nextStep ?? ABOUT_HOLD }
  return {
    part: 'source',
    activity: refused === null ? 'serving' : 'unused',
    identity: history.identity,
    epoch: history.epoch,
    sequence: state?.stamp.sequence ?? null,
    lagMs: null,
    progress: null,
    ...replica.traffic,
    diskBytes: state && bytesOf(state.files) + keptBytes,
    problem: refused && { reason: refused.reason, nextStep: refused.nextStep },
    ...extras,
  }
}
