/** Signals about the takeover of local primaries, and about unmerged files. */
import type { TakeoverView } from '../../databases/views.ts'
import type { MonitoredStatus } from '../status-view.ts'
import type { Signal } from './core/alert-book.ts'

export function takeoverSignals(
  node: string,
  { databases, coordination, etcd }: Pick<MonitoredStatus, 'databases' | 'coordination' | 'etcd'>,
): Signal[] {
  const founding = !coordination && !etcd && { remedy: 'Found a group: rdb coordination:init.' }
  return databases.flatMap(({ name: subject, replication }) => {
    const signal = (rule: Signal['rule'], detail: string | null | undefined): Signal[] =>
      typeof detail === 'string' ? [{ rule, subject, node, value: 1, detail }] : []
    const takeover = replication?.part === 'source' ? replication.takeover : undefined
    return [
      ...signal('takeoverRefused', takeover?.refusal).map((one) => ({ ...one, ...founding })),
      ...signal('noSuccessor', takeover?.refusal === null ? lackOf(takeover) : null),
      ...signal('unmerged', replication?.unmerged?.join(', ')),
    ]
  })
}

/** With `failover=manual` nobody takes over by itself, but a follower must have the writes. */
function lackOf({ failover, obstacle, synchronousFollower }: TakeoverView): string | null {
  if (failover === 'auto') return obstacle
  return synchronousFollower === null ? 'no follower is synchronous' : null
}
