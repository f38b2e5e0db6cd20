/** Signals about the followers on this node. */
import type { MonitoredStatus } from '../status-view.ts'
import type { Signal } from './core/alert-book.ts'

/** A follower that is stuck falls behind, too, but raises only the alert that has the reason. */
export function followerSignals(
  node: string,
  { databases }: Pick<MonitoredStatus, 'databases'>,
): Signal[] {
  return databases.flatMap(({ name: subject, replication }): Signal[] => {
    if (replication?.part !== 'follower') return []
    const { activity, lagMs, problem } = replication
    const isStuck = activity === 'stuck' || activity === 'refusing'
    const why = problem && { detail: problem.reason, remedy: problem.nextStep }
    const stuck = { rule: 'followerStuck', subject, node, value: Number(isStuck), ...why } as const
    return activity === 'following'
      ? [stuck, { rule: 'followerLag', subject, node, value: lagMs, ...why }]
      : [stuck]
  })
}
