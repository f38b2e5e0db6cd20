/** Signals about clients that wait for a PostgreSQL server, or for the end of a pause. */
import type { WaitView } from '../clients/views.ts'
import type { MonitoredStatus } from '../status-view.ts'
import type { Signal } from './core/alert-book.ts'

export function clientSignals(
  node: string,
  waits: readonly WaitView[],
  { pauses }: Pick<MonitoredStatus, 'pauses'>,
): Signal[] {
  return [
    ...waits.map(({ database, clients, longestMs }): Signal => ({
      rule: 'clientWait',
      subject: database,
      node,
      value: longestMs,
      detail: clients === 1 ? '1 client is waiting' : `${clients} clients are waiting`,
    })),
    ...pauses.map(({ database }): Signal => ({
      rule: 'databasePaused',
      subject: database,
      value: 1,
      remedy: `If the maintenance is over: rdb db:resume ${database}.`,
    })),
  ]
}
