/** Signals about transactions in doubt at the PostgreSQL primaries beside this node. */
import type { MonitoredStatus } from '../status-view.ts'
import type { Signal } from './core/alert-book.ts'

export function transactionSignals(
  node: string,
  { transactionsInDoubt }: Pick<MonitoredStatus, 'transactionsInDoubt'>,
): Signal[] {
  return transactionsInDoubt.map(({ database, reason }) => ({
    rule: 'transactionInDoubt',
    subject: database,
    node,
    value: 1,
    detail: reason,
  }))
}
