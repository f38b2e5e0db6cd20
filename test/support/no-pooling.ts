import type { PoolingSource } from '../../src/monitoring/clients/views.ts'

/** A node without PostgreSQL clients or pools. */
export const NO_POOLING: PoolingSource = {
  waits: () => [],
  pools: () => [],
  ofMembers: () => Promise.resolve([]),
}
