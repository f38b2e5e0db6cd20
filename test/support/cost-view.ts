import { type CostRow, sumOf } from '../../src/monitoring/cost/core/rows.ts'
import type { CostView } from '../../src/monitoring/cost/views.ts'

const none = { database: 'users', from: 'eu', to: null, bytes: 0, seconds: 0 }
const rows: CostRow[] = [
  { ...none, kind: 'queries', to: 'us', bytes: 2 ** 30, money: 0.02 },
  { ...none, kind: 'query-time', seconds: 100, money: 0.01 },
]

/** The costs of a mesh in which one node did not answer. */
export const costView: CostView = {
  nodes: [{ name: 'near', sinceWallMs: 1_000_000 }],
  silent: [{ name: 'far', reason: 'it has failed' }],
  withoutPrices: [],
  total: sumOf(rows),
  databases: [{ database: 'users', ...sumOf(rows) }],
  rows,
}
