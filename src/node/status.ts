/** The status of this node for `rdb status` and `GET /api/v1/status`. */
import { groupView } from '../coordination/group/group-view.ts'
import type { CoordinationPlane } from '../coordination/open-coordination.ts'
import type { NodeStatusView } from './status-view.ts'
import type { AlertView } from '../monitoring/alerts/views.ts'
import type { MessagesPlane } from '../mesh/messages/open-messages.ts'
import type { Queries } from '../queries/open-queries.ts'
import type { ForecastPlane } from '../monitoring/forecast/open-forecast.ts'
import type { TwoPhasePlane } from '../queries/two-phase/open-two-phase.ts'
import type { RoutingPlane } from '../queries/routing/open-routing.ts'
import type { Databases } from '../databases/databases.ts'
import type { Engines } from '../databases/local/open-engines.ts'
import type { LatencyPlane } from '../mesh/latency/open-latency.ts'
import type { LoadPlane } from '../mesh/load/open-load.ts'
import { writeHostPort } from '../base/options/values.ts'
import type { MemberViews } from '../mesh/member-views.ts'
import type { MembershipPlane } from '../mesh/membership/open-membership.ts'
import type { NodeContext } from './context.ts'
import { softwareBuild, softwareVersion } from '../base/version.ts'
import { flattenCounters } from '../base/metrics/counters.ts'
import type { UsersPlane } from '../servers/access/users/open-users.ts'
import { stayBeside } from '../databases/copy-problems.ts'
import type { DatabaseViews } from '../databases/database-views.ts'
import type { CopyWatch } from '../databases/replication/watch/open-watch.ts'
import type { TunnelsPlane } from '../databases/tunnels/open-tunnels.ts'
import type { PausesPlane } from '../databases/pauses/open-pauses.ts'

export interface StatusDeps extends NodeContext {
  readonly engines: Engines
  readonly membership: MembershipPlane
  readonly load: LoadPlane
  readonly latency: LatencyPlane
  readonly memberViews: MemberViews
  readonly databases: Databases
  readonly databaseViews: DatabaseViews
  readonly copyWatch: CopyWatch
  readonly routing: RoutingPlane
  readonly users: UsersPlane
  readonly coordination: CoordinationPlane
  readonly messages: Pick<MessagesPlane, 'counters'>
  readonly queries: Queries
  readonly pauses: PausesPlane
  readonly twoPhase: TwoPhasePlane
  readonly forecast: ForecastPlane
  readonly tunnels: Pick<TunnelsPlane, 'counters'>
}

/** Addresses and alerts that the servers and monitoring add after the node has started. */
export interface Announced {
  /** URL of the HTTP server; null while none runs. */
  httpUrl: string | null
  isHttpOpen: () => boolean
  /** `host:port` for PostgreSQL clients; null while none are served. */
  postgres: string | null
  alerts: () => readonly AlertView[]
}

export function nodeStatus(
  {
    options,
    membership,
    load,
    latency,
    memberViews,
    databaseViews,
    copyWatch,
    coordination,
    messages,
    routing,
    queries,
    twoPhase,
    pauses,
    tunnels,
    observation,
    startedWallMs,
    clock,
  }: StatusDeps,
  { httpUrl, isHttpOpen, postgres, alerts }: Announced,
): Omit<NodeStatusView, 'restart' | 'settings'> {
  const { mesh, datagrams, members, names, partitions, oldPeers } = membership
  const probations = memberViews.probations()
  const replicaReads = routing.readShares.overview()
  const avoidedCopies = routing.avoided.list()
  const cheapReads = routing.cheapReads.view()
  const stay = replicaReads?.stay ? stayBeside(replicaReads.stay, avoidedCopies) : null
  const counts = memberViews.countByState()
  const refusal = counts.alive <= 1 ? (oldPeers.problem ?? mesh.refusal) : null
  return {
    ...memberViews.self(),
    nameConflict: names.isContested(options.name),
    pid: process.pid,
    state: members.selfState,
    version: softwareVersion,
    build: softwareBuild,
    uptimeMs: clock.wallMs() - startedWallMs,
    http: httpUrl,
    isHttpOpen: isHttpOpen(),
    postgres,
    alerts: firingAlerts(alerts()),
    listen: {
      tcpMultiaddrs: mesh.multiaddrs(),
      udp: writeHostPort(datagrams.local),
    },
    databases: databaseViews.localCopies(),
    listedServers: databaseViews.listedServers(),
    ...(avoidedCopies.length > 0 && { avoidedCopies }),
    ...(cheapReads && { cheapReads }),
    ...(replicaReads && { replicaReads: { ...replicaReads, stay } }),
    refusedPrimaries: databaseViews.refusedPrimaries(),
    load: { ...memberViews.localLoad(), ...(load.monitor.isRecovering && { isRecovering: true }) },
    members: counts,
    ...(refusal && { joinProblem: { reason: refusal.message, nextStep: refusal.nextStep } }),
    ...(probations.length > 0 && { probations }),
    partition: partitions.partitionStatus(),
    quorum: partitions.quorumStatus(),
    coordination:
      coordination.group.belonging.group === null
        ? null
        : groupView({ group: coordination.group, membership }),
    etcd: coordination.etcd?.status ?? null,
    ...(coordination.fencing.problem !== null && { tokenProblem: coordination.fencing.problem }),
    transactionsInDoubt: twoPhase.doubts(),
    pauses: pauses.gate.views(),
    localHealth: { score: members.localHealth, max: options.membership.localHealthMax },
    counters: flattenCounters({
      ...observation.counters(),
      ...membership.counters(),
      ...load.counters(),
      ...latency.counters(),
      ...routing.counters(),
      ...queries.counters(),
      ...flattenCounters({ transactions: twoPhase.counters() }),
      copies: copyWatch.counters(),
      serverLinks: tunnels.counters(),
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
