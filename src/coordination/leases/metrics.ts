/** Metrics of the leases of this node. */
import { type Counted, counted, held, type Metrics } from '../../base/metrics/definition.ts'

export const leaseMetrics: Metrics<Counted> = [
  held('leases_held', 'coordinationLeasesHeld', 'Leases that this node holds.'),
  counted('leases_acquired', 'coordinationLeasesAcquired', 'Leases that this node acquired.'),
  counted(
    'leases_lost',
    'coordinationLeasesLost',
    'Leases that this node lost because it could not renew them in time.',
  ),
]
