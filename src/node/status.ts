/** The status of this node for `rdb status` and `GET /api/v1/status`. */
import { groupView } from '../coordination/group/group-view.ts'
import type { CoordinationPlane } from '../coordination/open-coordination.ts'
import type { QueryEngine } from '../engines/engine.ts'
import type { NodeStatusView } from './status-view.ts'
import type { CopyProblemView } from '../databases/views.ts'
import type { AlertView } from '../monitoring/alerts/views.ts'
import type { MessagesPlane } from '../mesh/messages/open-messages.ts'
import type { Queries, QueriesNeeds } from '../queries/open-queries.ts'
import { softwareBuild, softwareVersion } from '../base/version.ts'
import { flattenCounters } from '../base/metrics/counters.ts'
import type { UsersPlane } from '../servers/access/users/open-users.ts'
import type { ServerLinksPlane } from '../servers/postgres/links/open-server-links.ts'
import { orphaned, shownLagMs } from '../mesh/member-views.ts'

export interface StatusNeeds extends QueriesNeeds {
  readonly users: UsersPlane
  readonly coordination: CoordinationPlane
  readonly messages: Pick<MessagesPlane, 'counters'>
  readonly queries: Queries
  readonly serverLinks: Pick<ServerLinksPlane, 'counters'>
}

/** Additions by operations, which start after the node. */
export interface Announced {
  /** URL of the HTTP server; null while none runs. */
  httpUrl: string | null
  /** `host:port` for PostgreSQL clients; null while none are served. */
  postgres: string | null
  alerts: () => readonly AlertView[]
}

export function nodeStatus(
  {
    options,
    engines,
    membership,
    coordination,
    messages,
    peers,
    queries,
    serverLinks,
    startedWallMs,
    clock,
  }: StatusNeeds,
  { httpUrl, postgres, alerts }: Announced,
): NodeStatusView {
  const { mesh, datagrams, members, names, partitions } = membership
  const refusedPrimaries = engines.primaries.refusedPrimaries()
  const isRefused = (database: string): boolean =>
    refusedPrimaries.some(
      (refused) => refused.database === database && refused.peerId === members.self.record.peerId,
    )
  return {
    ...peers.views.self(),
    nameConflict: names.isContested(options.name),
    pid: process.pid,
    state: members.selfState,
    version: softwareVersion,
    build: softwareBuild,
    uptimeMs: clock.wallMs() - startedWallMs,
    http: httpUrl,
    postgres,
    alerts: firingAlerts(alerts()),
    listen: {
      tcpMultiaddrs: mesh.multiaddrs(),
      udp: `${datagrams.local.host}:${datagrams.local.port}`,
    },
    databases: [...engines.engines.values()]
      .filter(({ isPrivate }) => isPrivate !== true)
      .map((engine) => copyStatus(engine, isRefused(engine.database))),
    refusedPrimaries: refusedPrimaries.map(({ database, peerId, reason, nextStep }) => ({
      database,
      node: membership.nameOf(peerId),
      reason,
      nextStep,
    })),
    load: peers.views.localLoad(),
    members: peers.views.membersByState(),
    partition: partitions.partitionStatus(),
    quorum: partitions.quorumStatus(),
    coordination:
      coordination.group.belonging.group === null
        ? null
        : groupView({ group: coordination.group, membership }),
    etcd: coordination.etcd?.status ?? null,
    localHealth: { score: members.localHealth, max: options.membership.localHealthMax },
    counters: flattenCounters({
      ...membership.counters(),
      ...peers.counters(),
      ...queries.counters(),
      serverLinks: serverLinks.counters(),
      coordination: coordination.counters(),
      messages: messages.counters(),
    }),
  }
}

function firingAlerts(alerts: readonly AlertView[]): NodeStatusView['alerts'] {
  return alerts
    .filter(({ state }) => state === 'firing')
    .map(({ rule, severity, subject, summary, sinceWallMs }) => ({
      rule,
      severity,
      subject,
      summary,
      sinceWallMs,
    }))
}

function copyStatus(engine: QueryEngine, isRefused: boolean): NodeStatusView['databases'][number] {
  return {
    name: engine.database,
    role: engine.role,
    engine: engine.kind,
    ready: engine.isReady(),
    lagMs: shownLagMs(engine.role, engine.lagMs?.()),
    problem: isRefused ? null : copyProblem(engine),
  }
}

/** Null if the copy answers and follows its primary, or cannot tell what is wrong. */
export function copyProblem(
  engine: Pick<QueryEngine, 'isReady' | 'refusal' | 'failover'>,
): CopyProblemView | null {
  if (!engine.isReady()) {
    const refusal = engine.refusal?.() ?? null
    return refusal === null ? null : { reason: refusal.message, nextStep: refusal.nextStep }
  }
  if (engine.failover?.isOrphaned() !== true) return null
  return {
    reason: orphaned.reason,
    nextStep:
      'Start the primary, or let the replica follow the new one (primary_conninfo). If the log of its server says that the new timeline forked before its own position, build it anew with pg_basebackup or pg_rewind.',
  }
}
