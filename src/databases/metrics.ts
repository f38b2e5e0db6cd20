/** Metrics of the copies of databases on this node. */
import { type Counted, counted, gaugeBy, type Metrics } from '../base/metrics/definition.ts'
import { DATABASE_LABEL, LABELLED_DATABASES_MAX } from './database-labels.ts'
import type { LocalCopyView, TableDifferenceView } from './views.ts'

interface DatabasesSnapshot extends Counted {
  readonly databases: readonly LocalCopyView[]
  readonly differences: readonly TableDifferenceView[]
}

export const databaseMetrics: Metrics<DatabasesSnapshot> = [
  gaugeBy(
    'database_ready',
    ['database', 'role', 'engine'],
    `1 while the copy on this node answers queries. ${DATABASE_LABEL} role: primary or replica. engine: its kind.`,
    ({ databases }) =>
      databases
        .slice(0, LABELLED_DATABASES_MAX)
        .map(
          ({ name, role, engine, ready }) =>
            [{ database: name, role, engine }, ready ? 1 : 0] as const,
        ),
    'state',
  ),
  gaugeBy(
    'database_replication_lag_seconds',
    ['database'],
    `Lag of this node's replica behind its primary; absent if unknown. ${DATABASE_LABEL}`,
    ({ databases }) =>
      databases
        .slice(0, LABELLED_DATABASES_MAX)
        .flatMap(({ name, lagMs }) =>
          lagMs === null ? [] : [[{ database: name }, lagMs / 1000] as const],
        ),
  ),
  gaugeBy(
    'database_differing_tables',
    ['database'],
    `Tables that are not the same on all nodes, at most 20, of a database with a copy here. ${DATABASE_LABEL}`,
    ({ databases, differences }) =>
      databases
        .slice(0, LABELLED_DATABASES_MAX)
        .map(
          ({ name }) =>
            [
              { database: name },
              differences.filter(({ database }) => database === name).length,
            ] as const,
        ),
  ),
  counted(
    'queries_waited_for_restart',
    'returningWaits',
    'Queries that waited because every node that could answer them was restarting.',
  ),
]
