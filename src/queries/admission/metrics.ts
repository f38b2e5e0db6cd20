/** Metrics of the queue in which queries wait for a slot. */
import {
  type Counted,
  counted,
  countedBy,
  gauge,
  held,
  type Metrics,
} from '../../base/metrics/definition.ts'
import type { LoadView } from '../../mesh/load/views.ts'

export const admissionMetrics: Metrics<Counted & { readonly load: LoadView }> = [
  counted('queue_started', 'queueStarted', 'Queries admitted to run.'),
  countedBy(
    'queries_shed',
    'priority',
    {
      critical: 'queueShedCritical',
      high: 'queueShedHigh',
      normal: 'queueShedNormal',
      low: 'queueShedLow',
    },
    'Queries turned away because the queue is full.',
  ),
  counted(
    'queue_aged',
    'queueAged',
    'Queries started before ones of a higher priority because of their waiting time.',
  ),
  counted('queue_expired', 'queueExpired', 'Queries whose deadline passed in the queue.'),
  held('queries_running', 'queueRunning', 'Running queries that occupy a slot.'),
  held(
    'queries_admitted',
    'queueAdmitted',
    'Running queries without a slot, such as statements of transactions.',
  ),
  held('queries_waiting', 'queueWaiting', 'Queries waiting for a slot.'),
  held('queue_limit', 'queueLimit', 'Current number of slots.'),
  gauge(
    'queries_in_flight',
    'Running and waiting queries, as reported to other nodes.',
    ({ load }) => load.inFlight,
  ),
]
