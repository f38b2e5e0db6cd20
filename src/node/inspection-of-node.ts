/** Gives monitoring and the servers their view of a running node. */
import type { Closers } from '../base/closers.ts'
import { MESH_DATABASE } from '../base/name-forms.ts'
import type { Configured } from '../base/options/reload.ts'
import { toRequest } from '../client/request.ts'
import type { Coordination } from '../coordination/coordination.ts'
import { unlessList } from '../engines/postgres/server-list.ts'
import type { LatencySummary } from '../mesh/latency/core/latency-window.ts'
import type { MessagesPlane } from '../mesh/messages/open-messages.ts'
import type { AlertView } from '../monitoring/alerts/views.ts'
import type { CostPlane } from '../monitoring/cost/open-cost.ts'
import type { NodeInspection } from '../monitoring/inspection.ts'
import type { ReadTotals } from '../queries/routing/read-shares.ts'
import { servedNodes } from '../queries/routing/served-nodes.ts'
import type { UserDirectory } from '../servers/access/users/user-directory.ts'
import type { HttpInspection } from '../servers/http/inspection.ts'
import type { PostgresInspection } from '../servers/postgres/inspection.ts'
import type { ServerLinksPlane } from '../postgres-relay/links/open-server-links.ts'
import type { ClientServices } from '../servers/postgres/open-client-services.ts'
import type { NodeOptions } from './config/options.ts'
import type { Control } from './control/open-control.ts'
import type { NodeStatusView } from './status-view.ts'
import type { StatusDeps } from './status.ts'
import type { Steering } from '../servers/postgres/steering/open-steering.ts'

export interface NodePlanes extends StatusDeps {
  readonly control: Control
  readonly cost: CostPlane
  readonly steering: Steering
  readonly closers: Closers
  readonly serverLinks: ServerLinksPlane
  readonly postgresClients: ClientServices
  readonly advisoryLocks: PostgresInspection['advisoryLocks']
  readonly messages: MessagesPlane
}

/** The combined view for monitoring and both servers, each of which declares what it reads. */
export type Inspection = OwnInspection & NodeInspection & HttpInspection & PostgresInspection

/** The fields that only src/node reads. */
interface OwnInspection extends Configured<NodeOptions> {
  /** Users of database protocols. */
  readonly users: UserDirectory
  /** Leases and values on which all nodes agree. */
  readonly agreement: Coordination
  status(): NodeStatusView
  latencyTo(peerId: string): LatencySummary | null
  readTotals(): readonly ReadTotals[]
  readonly ownCosts: CostPlane['own']
  /** Adds alerts to the status. */
  announceAlerts(list: () => readonly AlertView[]): void
}

export function inspectNode(planes: NodePlanes): Inspection {
  return { ...inspectMesh(planes), ...inspectQueries(planes) }
}

type QueryInspection = Pick<
  Inspection,
  | 'recentQueries'
  | 'followRelayed'
  | 'slowQueries'
  | 'statementCosts'
  | 'restoreSlowQueries'
  | 'query'
  | 'askMember'
  | 'explain'
>

function inspectQueries({
  membership: { self },
  routing: { connections },
  queries: { ownQueries, queryLog, relayed, slowQueries, statementCosts, service },
}: NodePlanes): QueryInspection {
  return {
    recentQueries: () => queryLog.recent(),
    statementCosts,
    followRelayed: (session) => relayed.follow(session),
    slowQueries: () => slowQueries.recent(),
    restoreSlowQueries: (queries) => {
      slowQueries.restore(queries)
    },
    query: (request, signal, rights) => ownQueries.stream(request, signal, rights),
    askMember: (peerId, { sql, timeoutMs }, signal) =>
      connections.query(
        peerId,
        {
          ...toRequest(sql, { database: MESH_DATABASE, timeoutMs }),
          access: 'read',
          visited: [self.peerId],
        },
        { signal },
      ),
    explain: async (request, signal) => await service.explain(request, signal),
  }
}

function inspectMesh({
  options,
  dataDir,
  startedWallMs,
  clock,
  log,
  observation: { recentEvents, listeners, publish },
  engines: { processes: engineProcesses, engines },
  membership: { self, mesh, members, driver },
  users: { directory: users },
  coordination: { agreement, leases },
  load: { driver: loadDriver, monitor },
  latency: { distances, peers: latencies, service: latencyService },
  memberViews,
  databaseViews,
  copyWatch,
  routing: { readShares },
  cost,
  serverLinks,
  postgresClients,
  pauses,
  steering,
  advisoryLocks,
  forecast,
  control,
  closers,
}: NodePlanes): Omit<Inspection, keyof QueryInspection> {
  return {
    ...self,
    startedWallMs,
    options,
    dataDir,
    clock,
    log,
    agreement,
    leases: async () => await leases.list().catch(() => []),
    engineProcesses,
    users,
    engineOf: (database) => unlessList(engines.get(database)),
    postgresServers: serverLinks.targets,
    postgresClients,
    pauses: pauses.gate,
    listedClients: steering.clients,
    pooling: steering,
    advisoryLocks,
    distances,
    status: control.status,
    formerPorts: control.formerPorts,
    announceHttp: control.announceHttp,
    announcePostgres: control.announcePostgres,
    announceAlerts: control.announceAlerts,
    announceAlertReceivers: (alertReceivers) => {
      driver.updateSelf({ alertReceivers })
    },
    isPressed: () => monitor.isPressed,
    isDraining: () => members.selfState === 'left' || control.shutdown.isServingOn,
    members: (options) => memberViews.list(options),
    settings: control.meshSettings.service,
    databases: () => databaseViews.databasesView(control.registry.list()),
    differences: () => databaseViews.differences(),
    copies: () => copyWatch.copies(),
    cost: () => cost.view(),
    readTotals: () => readShares.totals(),
    replicaReads: () => readShares.overview(),
    ownCosts: () => cost.own(),
    nodes: (database) => copyWatch.describe(servedNodes(databaseViews, database)),
    latency: (database, hours) => latencyService.view(servedNodes(databaseViews, database), hours),
    restoreLatency: (minutes) => {
      latencyService.restore(minutes)
    },
    pingIntervalMs: () => latencies.options.pingIntervalMs,
    latencyTo: (peer) => latencies.summary(peer),
    traffic: (peer) => latencyService.traffic(peer),
    clockOffsets: () => memberViews.clockOffsets(),
    load: () => memberViews.localLoad(),
    forecast: () => forecast.view(),
    reading: () => loadDriver.lastReading,
    connectedPeers: () => mesh.connectedPeers(),
    recentEvents: () => recentEvents.list(),
    publish: (event) => {
      publish(event)
    },
    observe: (listener) => listeners.add(listener),
    onReload: (keys, prepare) => control.reloading.add(keys, prepare),
    beforeLeave: (serveOn) => control.shutdown.beforeLeave(serveOn),
    onDrain: (drain) => control.shutdown.onDrain(drain),
    onClose: (what, close) => {
      closers.add(what, close)
    },
  }
}
