/**
 * The tables of the mesh database that show the running node, as it is when a query reads them.
 * docs/guides/sql.md explains their columns.
 */
import { differencesOf } from '../../databases/copies/difference-views.ts'
import type { ReplicatedCopyView } from '../../databases/views.ts'
import type { CostView } from '../cost/views.ts'
import { eventText } from '../events/event-text.ts'
import type { NodeInspection } from '../inspection.ts'
import type { LeaseView } from '../../coordination/coordination.ts'
import type { MonitoredStatus } from '../status-view.ts'
import { isMemberEvent } from '../events/views.ts'
import type { QueryRecord } from '../../queries/log/views.ts'
import type { AlertsSource } from '../alerts/alerts.ts'
import { summariseRoutes } from './route-summary.ts'
import type { ClientRights } from '../../query-protocol/core/client-rights.ts'
import { seesStatement } from '../../queries/log/recorded-statement.ts'
import { seenClients, seenPools } from '../clients/seen-rows.ts'
import type { MemberPoolingView } from '../clients/views.ts'

export interface LiveSources {
  readonly inspection: Pick<
    NodeInspection,
    | 'members'
    | 'databases'
    | 'recentEvents'
    | 'recentQueries'
    | 'slowQueries'
    | 'statementCosts'
    | 'clock'
  > & { status(): Pick<MonitoredStatus, 'coordination'> }
  /** All leases, read before a query of the table `leases`. */
  readonly leases?: readonly LeaseView[]
  /** Sources and followers, read before a query of the table `copies`. */
  readonly copies?: readonly ReplicatedCopyView[]
  /** The counts of all members, read before a query of the table `cost`. */
  readonly cost?: CostView | undefined
  /** Read before a query of the table `clients` or `pools`. */
  readonly pooling?: readonly MemberPoolingView[]
  readonly alerts: Pick<AlertsSource, 'list'> | null
  /** The client whose statements the tables show; absent for those of all clients. */
  readonly reader?: ClientRights | undefined
}

/** Names of DuckDB types. */
export type LiveType =
  | 'VARCHAR'
  | 'DOUBLE'
  | 'BIGINT'
  | 'BOOLEAN'
  | 'TIMESTAMPTZ'
  | 'VARCHAR[]'
  | 'MAP(VARCHAR, VARCHAR)'

/** Times are unix ms. */
export type LiveValue =
  string | number | boolean | readonly string[] | Readonly<Record<string, string>> | null

/** Column names end in their unit. */
type Column<Row> =
  | readonly [name: string, type: 'VARCHAR', of: (row: Row) => string | null]
  | readonly [
      name: string,
      type: 'DOUBLE' | 'BIGINT' | 'TIMESTAMPTZ',
      of: (row: Row) => number | null,
    ]
  | readonly [name: string, type: 'BOOLEAN', of: (row: Row) => boolean | null]
  | readonly [name: string, type: 'VARCHAR[]', of: (row: Row) => readonly string[]]
  | readonly [
      name: string,
      type: 'MAP(VARCHAR, VARCHAR)',
      of: (row: Row) => Readonly<Record<string, string>>,
    ]

export interface LiveTable {
  readonly name: string
  readonly columns: ReadonlyArray<{ readonly name: string; readonly type: LiveType }>
  rows(sources: LiveSources): LiveValue[][]
}

function liveTable<Row>(
  name: string,
  rows: (sources: LiveSources) => readonly Row[],
  columns: ReadonlyArray<Column<Row>>,
): LiveTable {
  return {
    name,
    columns: columns.map(([column, type]) => ({ name: column, type })),
    rows: (sources) =>
      rows(sources).map((row) => columns.map(([column, , of]) => rounded(column, of(row)))),
  }
}

/** Rounds milliseconds to microseconds and percentages to hundredths. */
function rounded(column: string, value: LiveValue): LiveValue {
  const steps = column.endsWith('_ms') ? 1_000 : column.endsWith('_percent') ? 100 : null
  return steps === null || typeof value !== 'number' ? value : Math.round(value * steps) / steps
}

function seenBy<Row extends QueryRecord>(
  reader: LiveSources['reader'],
  records: readonly Row[],
): Row[] {
  return records.filter((record) => seesStatement(reader ?? null, record))
}

const QUERY_COLUMNS: ReadonlyArray<Column<QueryRecord>> = [
  ['id', 'BIGINT', ({ id }) => id],
  ['started_at', 'TIMESTAMPTZ', ({ startedWallMs }) => startedWallMs],
  ['duration_ms', 'DOUBLE', ({ durationMs }) => durationMs],
  ['first_answer_ms', 'DOUBLE', ({ firstAnswerMs }) => firstAnswerMs],
  ['database', 'VARCHAR', ({ database }) => database],
  ['sql', 'VARCHAR', ({ sql }) => sql],
  ['access', 'VARCHAR', ({ access }) => access],
  ['priority', 'VARCHAR', ({ priority }) => priority],
  ['sent_by', 'VARCHAR', ({ sentBy }) => sentBy],
  ['decision', 'VARCHAR', ({ decision }) => decision],
  ['executed_by', 'VARCHAR', ({ executedBy }) => executedBy?.name ?? null],
  ['executed_by_peer_id', 'VARCHAR', ({ executedBy }) => executedBy?.peerId ?? null],
  ['latency_ms', 'DOUBLE', ({ latencyMs }) => latencyMs],
  ['reason', 'VARCHAR', ({ reason }) => reason],
  ['strategy', 'VARCHAR', ({ strategy }) => strategy],
  [
    'failed_attempts',
    'VARCHAR[]',
    ({ failedAttempts }) => failedAttempts.map(({ name, code }) => `${name}: ${code}`),
  ],
  ['decision_us', 'DOUBLE', ({ decisionUs }) => decisionUs],
  ['row_count', 'BIGINT', ({ rows }) => rows],
  ['engine_ms', 'DOUBLE', ({ engineMs }) => engineMs],
  ['outcome', 'VARCHAR', ({ outcome }) => outcome],
  ['code', 'VARCHAR', ({ code }) => code],
  ['trace_id', 'VARCHAR', ({ traceId }) => traceId],
  ['is_slow', 'BOOLEAN', ({ isSlow }) => isSlow],
  ['client', 'VARCHAR', ({ client }) => client ?? null],
  ['application', 'VARCHAR', ({ application }) => application ?? null],
]

/** Comes last in `queries` and `slow_queries`, so that released columns keep their places. */
const IS_INTERNAL: Column<QueryRecord> = [
  'is_internal',
  'BOOLEAN',
  ({ isInternal }) => isInternal === true,
]

export const LIVE_TABLES: readonly LiveTable[] = [
  liveTable(
    'nodes',
    ({ inspection: { clock, members } }) =>
      members().map((view) => ({ ...view, wallOffsetMs: clock.wallMs() - clock.nowMs() })),
    [
      ['name', 'VARCHAR', ({ name }) => name],
      ['peer_id', 'VARCHAR', ({ record }) => record.peerId],
      ['is_local', 'BOOLEAN', ({ local }) => local],
      ['state', 'VARCHAR', ({ state }) => state],
      ['status', 'VARCHAR', ({ status }) => status],
      ['latency_ms', 'DOUBLE', ({ latency }) => latency?.smoothedMs ?? null],
      ['latency_p99_ms', 'DOUBLE', ({ latency }) => latency?.p99Ms ?? null],
      ['loss_ratio', 'DOUBLE', ({ latency }) => latency?.lossRatio ?? null],
      ['quality', 'DOUBLE', ({ latency }) => latency?.quality ?? null],
      ['cpu_percent', 'DOUBLE', ({ load }) => load?.cpuPercent ?? null],
      ['memory_percent', 'DOUBLE', ({ load }) => load?.memoryPercent ?? null],
      ['in_flight', 'BIGINT', ({ load }) => load?.inFlight ?? null],
      ['is_overloaded', 'BOOLEAN', ({ load }) => load?.overloaded ?? null],
      ['load_age_ms', 'DOUBLE', ({ load }) => load?.ageMs ?? null],
      ['datacenter', 'VARCHAR', ({ record }) => record.datacenter],
      ['rack', 'VARCHAR', ({ record }) => record.rack],
      ['databases', 'VARCHAR[]', ({ record }) => record.databases.map(({ name }) => name)],
      [
        'last_check',
        'TIMESTAMPTZ',
        ({ latency, wallOffsetMs }) =>
          latency === null ? null : wallOffsetMs + latency.lastCheckMs,
      ],
      ['labels', 'MAP(VARCHAR, VARCHAR)', ({ record }) => record.labels],
    ],
  ),
  liveTable('members', ({ inspection }) => inspection.members(), [
    ['name', 'VARCHAR', ({ name }) => name],
    ['peer_id', 'VARCHAR', ({ record }) => record.peerId],
    ['is_local', 'BOOLEAN', ({ local }) => local],
    ['state', 'VARCHAR', ({ state }) => state],
    ['state_since', 'TIMESTAMPTZ', ({ stateSinceWallMs }) => stateSinceWallMs],
    ['suspected_by', 'VARCHAR[]', ({ suspectedBy }) => suspectedBy],
    ['path', 'VARCHAR', ({ path }) => path],
    ['incarnation', 'BIGINT', ({ record }) => record.incarnation],
    ['software_version', 'VARCHAR', ({ record }) => record.softwareVersion],
    ['wire_version', 'BIGINT', ({ record }) => record.wireVersion],
    ['tcp_multiaddrs', 'VARCHAR[]', ({ record }) => record.tcpMultiaddrs],
    ['udp', 'VARCHAR', ({ record }) => `${record.udpHost}:${record.udpPort}`],
    ['datacenter', 'VARCHAR', ({ record }) => record.datacenter],
    ['rack', 'VARCHAR', ({ record }) => record.rack],
    ['capacity', 'DOUBLE', ({ record }) => record.capacity],
    ['has_name_conflict', 'BOOLEAN', ({ nameConflict }) => nameConflict],
    ['is_denied', 'BOOLEAN', ({ denied }) => denied],
    ['is_flapping', 'BOOLEAN', ({ flapping }) => flapping],
    ['probation_until', 'TIMESTAMPTZ', ({ probationUntilWallMs }) => probationUntilWallMs],
    ['removed_by', 'VARCHAR', ({ removedBy }) => removedBy],
    ['labels', 'MAP(VARCHAR, VARCHAR)', ({ record }) => record.labels],
  ]),
  liveTable('events', ({ inspection }) => inspection.recentEvents(), [
    ['occurred_at', 'TIMESTAMPTZ', ({ atWallMs }) => atWallMs],
    ['type', 'VARCHAR', ({ type }) => type],
    [
      'node',
      'VARCHAR',
      (event) => (isMemberEvent(event) ? event.name : 'node' in event ? event.node : null),
    ],
    [
      'peer_id',
      'VARCHAR',
      (event) =>
        isMemberEvent(event) ? event.record.peerId : 'peerId' in event ? event.peerId : null,
    ],
    ['description', 'VARCHAR', (event) => eventText(event)],
    ['details', 'VARCHAR', (event) => JSON.stringify(event)],
  ]),
  liveTable('voters', ({ inspection }) => inspection.status().coordination?.voters ?? [], [
    ['node', 'VARCHAR', ({ name }) => name],
    ['peer_id', 'VARCHAR', ({ peerId }) => peerId],
    ['is_up', 'BOOLEAN', ({ isUp }) => isUp],
    ['is_leader', 'BOOLEAN', ({ isLeader }) => isLeader],
    ['problem', 'VARCHAR', ({ problem }) => problem ?? null],
  ]),
  liveTable('leases', ({ leases = [] }) => leases, [
    ['name', 'VARCHAR', ({ name }) => name],
    ['node', 'VARCHAR', ({ holder }) => holder.name],
    ['peer_id', 'VARCHAR', ({ holder }) => holder.peerId],
    ['purpose', 'VARCHAR', ({ holder }) => holder.purpose],
    ['token', 'BIGINT', ({ token }) => token],
    ['since', 'TIMESTAMPTZ', ({ sinceWallMs }) => sinceWallMs],
    ['ttl_ms', 'DOUBLE', ({ ttlMs }) => ttlMs],
    ['waiting', 'VARCHAR[]', ({ waiting }) => waiting.map(({ name }) => name)],
  ]),
  liveTable('queries', ({ inspection, reader }) => seenBy(reader, inspection.recentQueries()), [
    ...QUERY_COLUMNS,
    IS_INTERNAL,
  ]),
  liveTable('slow_queries', ({ inspection, reader }) => seenBy(reader, inspection.slowQueries()), [
    ...QUERY_COLUMNS,
    ['plan', 'VARCHAR', ({ plan }) => plan],
    ['plan_problem', 'VARCHAR', ({ planProblem }) => planProblem],
    IS_INTERNAL,
  ]),
  liveTable(
    'statements',
    ({ inspection, reader = null }) => inspection.statementCosts.list(reader),
    [
      ['database', 'VARCHAR', ({ database }) => database],
      ['shape', 'VARCHAR', ({ shape }) => shape],
      ['calls', 'BIGINT', ({ calls }) => calls],
      ['total_ms', 'DOUBLE', ({ totalMs }) => totalMs],
      ['primary_ms', 'DOUBLE', ({ primaryMs }) => primaryMs],
      ['replica_share', 'DOUBLE', ({ replicaRatio }) => replicaRatio],
      ['stay_code', 'VARCHAR', ({ stay }) => stay?.code ?? null],
      ['stay_reason', 'VARCHAR', ({ stay }) => stay?.reason ?? null],
    ],
  ),
  liveTable('routes', ({ inspection }) => summariseRoutes(inspection.recentQueries()), [
    ['database', 'VARCHAR', ({ database }) => database],
    ['target', 'VARCHAR', ({ target }) => target?.name ?? null],
    ['target_peer_id', 'VARCHAR', ({ target }) => target?.peerId ?? null],
    ['decision', 'VARCHAR', ({ decision }) => decision],
    ['queries', 'BIGINT', ({ queries }) => queries],
    ['failed', 'BIGINT', ({ failed }) => failed],
    ['share', 'DOUBLE', ({ share }) => share],
    ['mean_ms', 'DOUBLE', ({ meanMs }) => meanMs],
    ['p99_ms', 'DOUBLE', ({ p99Ms }) => p99Ms],
    ['last_reason', 'VARCHAR', ({ lastReason }) => lastReason],
    ['last_at', 'TIMESTAMPTZ', ({ lastWallMs }) => lastWallMs],
  ]),
  liveTable(
    'databases',
    ({ inspection }) =>
      inspection.databases().flatMap(({ name, path, copies, differences }) =>
        copies.map((copy) => ({
          ...copy,
          database: name,
          path: copy.isLocal ? path : null,
          differing: differencesOf(copy.node, name, differences),
        })),
      ),
    [
      ['name', 'VARCHAR', ({ database }) => database],
      ['node', 'VARCHAR', ({ node }) => node],
      ['peer_id', 'VARCHAR', ({ peerId }) => peerId],
      ['is_local', 'BOOLEAN', ({ isLocal }) => isLocal],
      ['role', 'VARCHAR', ({ role }) => role],
      ['engine', 'VARCHAR', ({ engine }) => engine],
      ['is_ready', 'BOOLEAN', ({ ready }) => ready],
      ['path', 'VARCHAR', ({ path }) => path],
      ['differing_tables', 'VARCHAR[]', ({ differing }) => differing.tables],
      ['differs_from', 'VARCHAR[]', ({ differing }) => differing.nodes],
      ['is_listed', 'BOOLEAN', ({ isListed }) => isListed === true],
      ['beside', 'VARCHAR', ({ beside }) => beside?.name ?? null],
      ['lag_ms', 'DOUBLE', ({ lagMs }) => lagMs ?? null],
    ],
  ),
  liveTable('copies', ({ copies = [] }) => copies, [
    ['database', 'VARCHAR', ({ database }) => database],
    ['node', 'VARCHAR', ({ node }) => node],
    ['peer_id', 'VARCHAR', ({ peerId }) => peerId],
    ['part', 'VARCHAR', ({ part }) => part],
    ['activity', 'VARCHAR', ({ activity }) => activity],
    ['identity', 'VARCHAR', ({ identity }) => identity],
    ['epoch', 'BIGINT', ({ epoch }) => epoch],
    ['sequence', 'BIGINT', ({ sequence }) => sequence],
    ['lag_ms', 'DOUBLE', ({ lagMs }) => lagMs],
    ['done_bytes', 'BIGINT', ({ progress }) => progress?.doneBytes ?? null],
    ['total_bytes', 'BIGINT', ({ progress }) => progress?.totalBytes ?? null],
    ['sent_bytes', 'BIGINT', ({ sentBytes }) => sentBytes],
    ['received_bytes', 'BIGINT', ({ receivedBytes }) => receivedBytes],
    ['disk_bytes', 'BIGINT', ({ diskBytes }) => diskBytes],
    ['problem', 'VARCHAR', ({ problem }) => problem?.reason ?? null],
    ['next_step', 'VARCHAR', ({ problem }) => problem?.nextStep ?? null],
    ['failover', 'VARCHAR', ({ takeover }) => takeover?.failover ?? null],
    ['sync', 'BIGINT', ({ takeover }) => takeover?.sync ?? null],
    ['without_follower', 'VARCHAR', ({ takeover }) => takeover?.withoutFollower ?? null],
    ['synchronous_follower', 'VARCHAR', ({ takeover }) => takeover?.synchronousFollower ?? null],
    ['takeover_refusal', 'VARCHAR', ({ takeover }) => takeover?.refusal ?? null],
    ['takeover_obstacle', 'VARCHAR', ({ takeover }) => takeover?.obstacle ?? null],
    ['unmerged_files', 'VARCHAR[]', ({ unmerged = [] }) => unmerged],
  ]),
  liveTable('cost', ({ cost }) => cost?.rows.map((row) => ({ ...row, cost })) ?? [], [
    ['database', 'VARCHAR', ({ database }) => database],
    ['kind', 'VARCHAR', ({ kind }) => kind],
    ['from_datacenter', 'VARCHAR', ({ from }) => from],
    ['to_datacenter', 'VARCHAR', ({ to }) => to],
    ['bytes', 'BIGINT', ({ bytes }) => bytes],
    ['query_seconds', 'DOUBLE', ({ seconds }) => seconds],
    ['money', 'DOUBLE', ({ money }) => money],
    ['missing_nodes', 'VARCHAR[]', ({ cost }) => cost.silent.map(({ name }) => name)],
  ]),
  liveTable('clients', ({ pooling = [], reader = null }) => seenClients(pooling, reader), [
    ['id', 'VARCHAR', ({ id }) => id],
    ['node', 'VARCHAR', ({ node }) => node],
    ['address', 'VARCHAR', ({ address }) => address],
    ['database', 'VARCHAR', ({ database }) => database],
    ['role', 'VARCHAR', ({ role }) => role],
    ['application', 'VARCHAR', ({ application }) => application],
    ['state', 'VARCHAR', ({ state }) => state],
    ['waiting_ms', 'DOUBLE', ({ waitingMs }) => waitingMs],
    ['is_pinned', 'BOOLEAN', ({ isPinned }) => isPinned],
    ['connected_at', 'TIMESTAMPTZ', ({ connectedWallMs }) => connectedWallMs],
    ['server', 'VARCHAR', ({ server = null }) => server],
    ['server_pid', 'BIGINT', ({ processId = null }) => processId],
  ]),
  liveTable('pools', ({ pooling = [], reader = null }) => seenPools(pooling, reader), [
    ['node', 'VARCHAR', ({ node }) => node],
    ['database', 'VARCHAR', ({ database }) => database],
    ['server', 'VARCHAR', ({ server }) => server],
    ['role', 'VARCHAR', ({ role }) => role],
    ['active', 'BIGINT', ({ active }) => active],
    ['idle', 'BIGINT', ({ idle }) => idle],
    ['pinned', 'BIGINT', ({ pinned }) => pinned],
    ['waiting', 'BIGINT', ({ waiting }) => waiting],
    ['longest_wait_ms', 'DOUBLE', ({ longestWaitMs }) => longestWaitMs],
    ['budget', 'BIGINT', ({ budget }) => budget],
  ]),
  liveTable('alerts', ({ alerts }) => alerts?.list() ?? [], [
    ['rule', 'VARCHAR', ({ rule }) => rule],
    ['severity', 'VARCHAR', ({ severity }) => severity],
    ['subject', 'VARCHAR', ({ subject }) => subject],
    ['node', 'VARCHAR', ({ node }) => node],
    ['is_drill', 'BOOLEAN', ({ isDrill }) => isDrill],
    ['state', 'VARCHAR', ({ state }) => state],
    ['value', 'DOUBLE', ({ value }) => value],
    ['threshold', 'DOUBLE', ({ threshold }) => threshold],
    ['unit', 'VARCHAR', ({ unit }) => unit],
    ['summary', 'VARCHAR', ({ summary }) => summary],
    ['since', 'TIMESTAMPTZ', ({ sinceWallMs }) => sinceWallMs],
    ['fired_at', 'TIMESTAMPTZ', ({ firedAtWallMs }) => firedAtWallMs],
    ['resolved_at', 'TIMESTAMPTZ', ({ resolvedAtWallMs }) => resolvedAtWallMs],
  ]),
]
