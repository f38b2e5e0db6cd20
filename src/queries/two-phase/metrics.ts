/** Metrics of transactions across databases. */
import { type Counted, countedBy, held, type Metrics } from '../../base/metrics/definition.ts'

export const twoPhaseMetrics: Metrics<Counted> = [
  countedBy(
    'transactions_across_databases',
    'outcome',
    {
      committed: 'transactionsAcrossCommitted',
      'rolled-back': 'transactionsAcrossRolledBack',
      unknown: 'transactionsAcrossUnknown',
    },
    'Commits across databases that this node has coordinated. outcome: committed, rolled-back or unknown (left to recovery).',
  ),
  countedBy(
    'transactions_recovered',
    'outcome',
    {
      committed: 'transactionsRecoveredCommitted',
      'rolled-back': 'transactionsRecoveredRolledBack',
    },
    'Prepared transactions that recovery has finished at this node. outcome: committed or rolled-back.',
  ),
  held(
    'transactions_in_doubt',
    'transactionsInDoubt',
    'Prepared transactions at the primaries beside this node that recovery cannot finish at the moment.',
  ),
]
