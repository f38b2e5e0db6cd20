/** Metrics of rolling restarts. */
import { gauge, type Metrics } from '../../base/metrics/definition.ts'
import type { RollingRestartView } from './views.ts'

export const restartMetrics: Metrics<{ readonly restart?: RollingRestartView | null }> = [
  gauge(
    'restart_running',
    '1 while nodes restart one after the other.',
    ({ restart }) => restart?.outcome === 'running',
    'state',
  ),
  gauge(
    'restart_nodes_left',
    'Nodes that the running restart has yet to bring back.',
    ({ restart }) =>
      restart?.outcome === 'running'
        ? restart.nodes.filter(({ state }) => state !== 'restarted').length
        : 0,
  ),
  gauge(
    'restart_stopped',
    '1 after a restart that stopped at a node which did not come back, until the next one.',
    ({ restart }) => restart?.outcome === 'stopped',
    'state',
  ),
]
