/** Metrics of the copies of databases on this node. */
import {
  type Counted,
  counted,
  counterBy,
  gaugeBy,
  type Metrics,
  type Series,
} from '../base/metrics/definition.ts'
import { DATABASE_LABEL, LABELLED_DATABASES_MAX } from './database-labels.ts'
import type {
  ListedServerView,
  LocalCopyView,
  ReplicationView,
  TableDifferenceView,
} from './views.ts'

interface DatabasesSnapshot extends Counted {
  readonly databases: readonly LocalCopyView[]
  readonly listedServers?: readonly ListedServerView[]
  readonly differences: readonly TableDifferenceView[]
}

/** Returns a series for each source and follower for which `read` has a value. */
function ofCopies(
  read: (copy: ReplicationView) => number | null,
  labelsOf: (copy: ReplicationView) => Series[0] = () => ({}),
): (snapshot: DatabasesSnapshot) => Series[] {
  return ({ databases }) =>
    databases.slice(0, LABELLED_DATABASES_MAX).flatMap(({ name, replication }): Series[] => {
      if (replication === undefined) return []
      const value = read(replication)
      return value === null ? [] : [[{ database: name, ...labelsOf(replication) }, value]]
    })
}

const SERVER_LABELS = 'database: its name. server: host:port.'
const LABELLED_SERVERS_MAX = 256

/** Returns a series for each listed server for which `read` has a value. */
function ofServers(
  read: (server: ListedServerView) => number | null,
): (snapshot: DatabasesSnapshot) => Series[] {
  return ({ listedServers = [] }) =>
    listedServers.slice(0, LABELLED_SERVERS_MAX).flatMap((server): Series[] => {
      const value = read(server)
      return value === null ? [] : [[{ database: server.database, server: server.name }, value]]
    })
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
    `Lag of this node's replica or follower behind its primary or source; absent if unknown. ${DATABASE_LABEL}`,
    ({ databases }) =>
      databases
        .slice(0, LABELLED_DATABASES_MAX)
        .flatMap(({ name, lagMs }) =>
          lagMs === null ? [] : [[{ database: name }, lagMs / 1000] as const],
        ),
  ),
  gaugeBy(
    'server_up',
    ['database', 'server'],
    `1 while a server of a URL with servers=all answers this node. ${SERVER_LABELS}`,
    ofServers(({ ready }) => Number(ready)),
    'state',
  ),
  gaugeBy(
    'server_healthy',
    ['database', 'server'],
    `1 while rdb db:nodes shows a listed server as healthy. ${SERVER_LABELS}`,
    ofServers(({ status }) => Number(status === 'healthy')),
    'state',
  ),
  gaugeBy(
    'server_primary',
    ['database', 'server'],
    `1 while a listed server takes the writes. ${SERVER_LABELS}`,
    ofServers(({ ready, role }) => Number(ready && role === 'primary')),
    'state',
  ),
  gaugeBy(
    'server_lag_seconds',
    ['database', 'server'],
    `Lag of a listed replica behind its primary; absent if unknown. ${SERVER_LABELS}`,
    ofServers(({ lagMs }) => (lagMs === null ? null : lagMs / 1000)),
  ),
  gaugeBy(
    'server_latency_seconds',
    ['database', 'server'],
    `Shortest recent round trip to a listed server; absent while it is down. ${SERVER_LABELS}`,
    ofServers(({ latencyMs }) => (latencyMs === null ? null : latencyMs / 1000)),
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
  gaugeBy(
    'copy_state',
    ['database', 'part', 'activity'],
    `Always 1, for each source and follower on this node. ${DATABASE_LABEL} part: source or follower. activity: serving, unused, checking, fetching, following, stuck, refusing or mending.`,
    ofCopies(
      () => 1,
      ({ part, activity }) => ({ part, activity }),
    ),
    'state',
  ),
  gaugeBy(
    'copy_sequence',
    ['database'],
    `Number of the state that a follower serves, or that a source took last. ${DATABASE_LABEL}`,
    ofCopies(({ sequence }) => sequence),
  ),
  gaugeBy(
    'copy_epoch',
    ['database'],
    `Epoch of a source, or of the state that a follower serves. It rises when the writes move. ${DATABASE_LABEL}`,
    ofCopies(({ epoch }) => epoch),
  ),
  gaugeBy(
    'takeover_ready',
    ['database', 'failover', 'sync', 'without_follower', 'follower'],
    `1 if a follower would take over by itself now, as the copy on this node knows it; absent without failover=auto and sync=1. ${DATABASE_LABEL} failover: auto or manual. sync: 0 or 1. without_follower: continue or block. follower: the synchronous one, or empty.`,
    ofCopies(
      ({ takeover }) => (takeover === undefined ? null : Number(takeover.obstacle === null)),
      ({ takeover }) => ({
        failover: takeover?.failover ?? '',
        sync: String(takeover?.sync),
        without_follower: takeover?.withoutFollower ?? '',
        follower: takeover?.synchronousFollower ?? '',
      }),
    ),
    'state',
  ),
  gaugeBy(
    'takeover_refused',
    ['database'],
    `1 while failover=auto or sync=1 of a primary on this node is not in force. ${DATABASE_LABEL}`,
    ofCopies(({ takeover }) => (takeover === undefined ? null : Number(takeover.refusal !== null))),
    'state',
  ),
  gaugeBy(
    'copy_unmerged_files',
    ['database'],
    `Files on this node with commits that a takeover has left behind, at most 20. ${DATABASE_LABEL}`,
    ofCopies(({ unmerged = [] }) => unmerged.length),
  ),
  gaugeBy(
    'archive_age_seconds',
    ['database'],
    `Time since the archive last had every commit, at the primary. ${DATABASE_LABEL}`,
    ofCopies(({ archive }) => (archive ? archive.ageMs / 1000 : null)),
  ),
  gaugeBy(
    'copy_missing_bytes',
    ['database'],
    `Bytes that a follower lacks of the state that it is putting together. ${DATABASE_LABEL}`,
    ofCopies(({ part, progress }) =>
      part === 'source' ? null : (progress?.totalBytes ?? 0) - (progress?.doneBytes ?? 0),
    ),
  ),
  gaugeBy(
    'copy_disk_bytes',
    ['database'],
    `Size of the files of a source, or of a follower with its spare, plus the kept states. ${DATABASE_LABEL}`,
    ofCopies(({ diskBytes }) => diskBytes),
  ),
  counterBy(
    'copy_sent_bytes',
    ['database'],
    `Bytes sent to followers, after compression. ${DATABASE_LABEL}`,
    ofCopies(({ sentBytes }) => sentBytes),
  ),
  counterBy(
    'copy_received_bytes',
    ['database'],
    `Bytes fetched from other copies, after compression. ${DATABASE_LABEL}`,
    ofCopies(({ receivedBytes }) => receivedBytes),
  ),
  counted(
    'copy_messages_dropped',
    'copiesDropped',
    'Malformed messages of peers about copies, which were dropped.',
  ),
  counted(
    'queries_waited_for_restart',
    'returningWaits',
    'Queries that waited because every node that could answer them was restarting.',
  ),
]
