/** Metrics of costs. Summed over all nodes, they have each byte and second once. */
import { counterBy, gaugeBy, type Metrics, type Series } from '../../base/metrics/definition.ts'
import type { CostRow } from './core/rows.ts'

interface Costs {
  readonly costs: readonly CostRow[]
}

const LABELS = ['database', 'kind', 'from', 'to']
const HELP =
  'database: empty for the kind mesh, other beyond 1,000 series. from, to: datacenters. kind: '

function series(value: (row: CostRow) => number | null): (snapshot: Costs) => Series[] {
  return ({ costs }) =>
    costs.flatMap((row) => {
      const labels = {
        database: row.database ?? '',
        kind: row.kind,
        from: row.from,
        to: row.to ?? '',
      }
      const amount = value(row)
      return amount === null ? [] : [[labels, amount] as const]
    })
}

export const costMetrics: Metrics<Costs> = [
  counterBy(
    'cost_traffic_bytes',
    LABELS,
    `IP bytes between nodes; the sum over all nodes has each byte once. ${HELP}queries, replication or mesh.`,
    series(({ to, bytes }) => (to === null ? null : bytes)),
  ),
  counterBy(
    'cost_query_seconds',
    LABELS,
    `Query time, by the datacenter that ran the queries. ${HELP}query-time.`,
    series(({ kind, seconds }) => (kind === 'query-time' ? seconds : null)),
  ),
  gaugeBy(
    'cost_money',
    LABELS,
    `Worth of those bytes and seconds at the present prices, and savings of routing. ${HELP}queries, replication, mesh, query-time or saved.`,
    series(({ money }) => money),
  ),
]
