/** Metrics of waiting PostgreSQL clients, pools and pauses. */
import { gaugeBy, type Metrics, type Series } from '../../base/metrics/definition.ts'
import type { MonitoredStatus } from '../status-view.ts'
import type { DatabasePoolView, WaitView } from './views.ts'

export interface PoolingSnapshot extends Pick<MonitoredStatus, 'pauses'> {
  readonly waits: readonly WaitView[]
  readonly pools: readonly DatabasePoolView[]
}

export const poolingMetrics: Metrics<PoolingSnapshot> = [
  gaugeBy(
    'postgres_clients_waiting',
    ['database'],
    'PostgreSQL clients of this node that wait for a server connection, also to log in. database: its name.',
    ({ waits }) => waits.map(({ database, clients }) => [{ database }, clients]),
  ),
  gaugeBy(
    'postgres_longest_wait_seconds',
    ['database'],
    'Longest current wait of a PostgreSQL client for a server connection. database: its name.',
    ({ waits }) => waits.map(({ database, longestMs }) => [{ database }, longestMs / 1_000]),
  ),
  gaugeBy(
    'postgres_pool_connections',
    ['database', 'server', 'state'],
    'Pooled connections of this node, of all roles. database: its name. server: its address. state: active, idle or pinned.',
    ({ pools }) => connectionSeries(pools),
  ),
  gaugeBy(
    'postgres_paused_clients',
    ['database'],
    'Clients and queries that a pause holds at this node. database: its name; only a paused one has a series.',
    ({ pauses }) => pauses.map(({ database, waiting }) => [{ database }, waiting]),
  ),
]

function* connectionSeries(pools: readonly DatabasePoolView[]): Iterable<Series> {
  for (const [database, ofDatabase] of Map.groupBy(pools, (pool) => pool.database))
    for (const [server, roles] of Map.groupBy(ofDatabase, (pool) => pool.server))
      for (const state of ['active', 'idle', 'pinned'] as const)
        yield [{ database, server, state }, roles.reduce((sum, pool) => sum + pool[state], 0)]
}
