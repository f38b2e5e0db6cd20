/** Signals about the takeover and the archive of local primaries, and about unmerged files. */
import type { ArchiveView, TakeoverView } from '../../databases/views.ts'
import type { MonitoredStatus } from '../status-view.ts'
import type { Signal } from './core/alert-book.ts'
import { archiveText } from '../../databases/archive/archive-text.ts'

const ARCHIVE_AGE_MS_MAX = 30_000

export function takeoverSignals(
  node: string,
  { databases, coordination, etcd }: Pick<MonitoredStatus, 'databases' | 'coordination' | 'etcd'>,
): Signal[] {
  const founding = !coordination && !etcd && { remedy: 'Found a group: rdb coordination:init.' }
  return databases.flatMap(({ name: subject, replication }) => {
    const signal = (rule: Signal['rule'], detail: string | null | undefined): Signal[] =>
      typeof detail === 'string' ? [{ rule, subject, node, value: 1, detail }] : []
    const takeover = replication?.part === 'source' ? replication.takeover : undefined
    const problem = replication?.archive?.problem
    return [
      ...signal('takeoverRefused', takeover?.refusal).map((one) => ({ ...one, ...founding })),
      ...signal('noSuccessor', takeover?.refusal === null ? lackOf(takeover) : null),
      ...signal('archiveBehind', troubleOf(replication?.archive)).map((one) => ({
        ...one,
        ...(problem && { remedy: problem.nextStep }),
      })),
      ...signal('unmerged', replication?.unmerged?.join(', ')),
    ]
  })
}

function troubleOf(archive: ArchiveView | undefined): string | null {
  if (archive === undefined) return null
  return archive.problem !== null || archive.ageMs > ARCHIVE_AGE_MS_MAX
    ? archiveText(archive)
    : null
}

/** With `failover=manual` nobody takes over by itself, but a follower must have the writes. */
function lackOf({ failover, obstacle, synchronousFollower }: TakeoverView): string | null {
  if (failover === 'auto') return obstacle
  return synchronousFollower === null ? 'no follower is synchronous' : null
}
