/** Metrics of transactions. */
import {
  type Counted,
  counted,
  countedBy,
  held,
  type Metrics,
} from '../../base/metrics/definition.ts'

export const transactionMetrics: Metrics<Counted> = [
  counted('transactions_begun', 'transactionsBegun', 'Transactions begun on this node.'),
  countedBy(
    'transactions_ended',
    'outcome',
    {
      committed: 'transactionsCommitted',
      'rolled-back': 'transactionsRolledBack',
      idle: 'transactionsIdle',
      lifetime: 'transactionsLifetime',
      lost: 'transactionsLost',
    },
    'Transactions ended on this node. outcome: committed, rolled-back, idle or lifetime (rolled back at these limits) or lost (the client, a peer or the engine failed).',
  ),
  counted(
    'transactions_refused',
    'transactionsRefused',
    'Transactions refused because too many are open.',
  ),
  held('transactions_open', 'transactionsOpen', 'Open transactions on this node.'),
  held('transactions_waiting', 'transactionsWaiting', 'Transactions that wait for a slot here.'),
  held(
    'transactions_pinned',
    'transactionsPinned',
    'Open transactions that clients began at this node, wherever they run.',
  ),
]
