/** Signals about the takeover of local primaries, and about unmerged files. */
import type { MonitoredStatus } from '../status-view.ts'
import type { Signal } from './core/alert-book.ts'

export function takeoverSignals(
  node: string,
  { databases }: Pick<MonitoredStatus, 'databases'>,
): Signal[] {
  return databases.flatMap(({ name: subject, replication }) => {
    const signal = (rule: Signal['rule'], detail: string | null | undefined): Signal[] =>
      typeof detail === 'string' ? [{ rule, subject, node, value: 1, detail }] : []
    const takeover = replication?.part === 'source' ? replication.takeover : undefined
    const isArmed = takeover?.failover === 'auto' && takeover.refusal === null
    return [
      ...signal('takeoverRefused', takeover?.refusal),
      ...signal('noSuccessor', isArmed ? takeover.obstacle : null),
      ...signal('unmerged', replication?.unmerged?.join(', ')),
    ]
  })
}
