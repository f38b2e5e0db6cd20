/**
 * Starts a node with its operations: metrics, history, alerts, traces, HTTP and the mesh's own
 * database. A failure of these parts never stops a running node, but a configured part that cannot
 * start, such as HTTP on a busy port, makes the start fail.
 */
import { untestedSystem } from '../base/process/platform.ts'
import { background } from '../base/background.ts'
import { isTelemetryRegistered } from '../client/client-span.ts'
import type { NodeOptions, OwnOptions } from './config/options.ts'
import type { NodeOrigin } from './control/open-control.ts'
import type { InspectedNode, MeshNode } from './mesh-node.ts'
import { startNode } from './node.ts'
import { NO_PLUGINS, type NodePlugins } from './plugins.ts'
import type { Log } from '../base/log.ts'
import { isOwnUser } from '../base/callers/own-user.ts'
import type { Tracing } from '../base/tracing.ts'
import { Alerts } from '../monitoring/alerts/alerts.ts'
import { openIncidentsFile } from '../monitoring/alerts/incidents-file.ts'
import type { ServedCertificate } from '../monitoring/alerts/certificate-signals.ts'
import { openOwnerSecret } from '../servers/access/owner-secret.ts'
import { loadProtection, type Protection } from '../servers/http/protection/protection.ts'
import { servesPostgres } from '../servers/postgres/options.ts'
import type { LoadedTls } from '../servers/listening/tls-files.ts'
import type { MeshEngine } from '../monitoring/mesh-tables/mesh-engine.ts'
import { withMeshDatabase } from './with-mesh-database.ts'
import type { ApplicationMetrics } from '../monitoring/metrics/program-metrics.ts'
import type { Libp2pMetrics } from '../mesh/transport/libp2p-metrics.ts'
import type { OpenTracing } from '../monitoring/traces/open-telemetry.ts'
import type { Recording } from '../monitoring/history/recording/start-recording.ts'
import { tracedLog } from '../monitoring/traces/traced-log.ts'
import type { MetricsSource } from '../base/metrics/exporter.ts'

export interface OperatedNode extends MeshNode {
  /** URL of the HTTP server; null if it is off. */
  readonly http: string | null
  /** Metrics of the program, which the node reports with its own. */
  readonly metrics: ApplicationMetrics
}

/** @throws MeshError of `startNode`, or when a configured part cannot start */
export async function startOperatedNode(
  options: NodeOptions,
  {
    log,
    plugins = NO_PLUGINS,
    origin = null,
    own,
  }: {
    readonly log: Log
    readonly plugins?: NodePlugins
    readonly origin?: NodeOrigin | null
    /** The program's options with their sources. */
    readonly own?: OwnOptions
  },
): Promise<OperatedNode> {
  const untested = untestedSystem()
  if (untested !== null) log.warn({ platform: process.platform }, untested)
  // Check the files of servers before anything opens.
  const protection =
    options.http.listen === 'off'
      ? null
      : await loadProtection(options.http, { dataDir: options.dataDir, log })
  const postgresTls =
    options.postgres.listen === 'off'
      ? null
      : await (await import('../servers/postgres/protection.ts')).loadPostgresTls(options, log)
  const libp2pMetrics = (await import('../mesh/transport/libp2p-metrics.ts')).createLibp2pMetrics()
  const { meshEngine, plugins: withMesh } = withMeshDatabase(plugins)
  const traces = await openTraces(options, log)
  const tracing = traces?.tracing ?? null
  const node = await startNode(options, {
    log: traces === null ? log : tracedLog(log, traces.traceId),
    plugins: { ...withMesh, libp2pMetrics: libp2pMetrics.component, tracing: traces?.tracing },
    origin,
    ...(own === undefined ? {} : { own }),
  })
  if (traces !== null) node.inspection.onClose('traces', () => traces.stop())
  try {
    const parts = { libp2pMetrics, meshEngine, protection, postgresTls, tracing }
    const operated = await operate(node, parts)
    const failure = node.failure()
    if (failure !== null) throw failure
    return operated
  } catch (error) {
    await node.stop('its operations did not start')
    throw node.failure() ?? error
  }
}

/**
 * Sends traces to the configured endpoint, or to the OpenTelemetry SDK that the program registered.
 * Returns null, and loads no library, without either.
 */
async function openTraces(
  { traces: { endpoint, sampleRatio }, name, cluster }: NodeOptions,
  log: Log,
): Promise<OpenTracing | null> {
  if (endpoint === null && !isTelemetryRegistered()) return null
  const { createTracing, openOtlp, programTracer } =
    await import('../monitoring/traces/open-telemetry.ts')
  return createTracing(
    endpoint === null
      ? programTracer()
      : await openOtlp({ endpoint, sampleRatio, node: { name, cluster }, log }),
  )
}

async function openRecording(
  inspection: InspectedNode['inspection'],
  metrics: MetricsSource,
): Promise<Recording> {
  const { createHistoryPacker } = await import('../monitoring/history/recording/packing-engine.ts')
  const { startRecording } = await import('../monitoring/history/recording/start-recording.ts')
  return startRecording({ inspection, metrics, packer: createHistoryPacker(inspection) })
}

/** Starts the parts, which close themselves through `inspection.onClose`. */
async function operate(
  { inspection, ...node }: InspectedNode,
  {
    libp2pMetrics,
    meshEngine,
    protection,
    postgresTls,
    tracing,
  }: {
    readonly libp2pMetrics: Libp2pMetrics
    readonly meshEngine: MeshEngine
    readonly protection: Protection | null
    readonly postgresTls: LoadedTls | null
    readonly tracing: Tracing | null
  },
): Promise<OperatedNode> {
  const { NodeMetrics } = await import('./metrics.ts')
  const nodeMetrics = new NodeMetrics({ inspection, libp2p: libp2pMetrics })
  const { exporter: metrics, application, http, postgres } = nodeMetrics
  const recording = inspection.options.tables.isWritten
    ? await openRecording(inspection, metrics)
    : null
  // Restore the latency history in the background.
  if (recording !== null)
    background(
      (await import('../monitoring/history/recording/restored-latency.ts')).restoreLatency({
        inspection,
      }),
    )
  let protectionInUse = (): Protection | null => protection
  let postgresTlsInUse = (): LoadedTls | null => null
  const certificates = (): ServedCertificate[] => {
    const served = [protectionInUse()?.tls ?? null, postgresTlsInUse()].filter(
      (tls) => tls !== null,
    )
    // The servers for HTTP and PostgreSQL may present the same certificate.
    const byPath = new Map(served.map(({ certPath, cert }) => [certPath, cert]))
    return [...byPath].map(([path, pem]) => ({ path, pem }))
  }
  const incidents = await openIncidentsFile(inspection.dataDir, inspection.log)
  const alerts = new Alerts({ inspection, recording, certificates }, incidents)
  if (recording !== null && inspection.options.queryLog !== 'off')
    background(
      (await import('../monitoring/history/recording/slow-query-file.ts')).recordSlowQueries({
        inspection,
      }),
    )
  inspection.announceAlerts(() => alerts.list())
  inspection.onClose('alerts', () => alerts.stop())
  nodeMetrics.recording = recording
  nodeMetrics.alerts = alerts
  meshEngine.bind({
    inspection,
    alerts,
    clock: inspection.clock,
    dataDir: inspection.dataDir,
    processes: inspection.engineProcesses,
    flush: async () => {
      await recording?.flush()
    },
  })
  const hasClients = protection !== null || servesPostgres(inspection.options.postgres)
  const ownerSecret = hasClients ? await openOwnerSecret(inspection.dataDir) : null
  if (protection !== null) {
    const { startHttp } = await import('../servers/http/http-server.ts')
    const { openHistory } = await import('../monitoring/history/open-history.ts')
    const isRecorded = recording !== null
    const history = openHistory({ engine: meshEngine, inspection, alerts, isRecorded })
    const { dashboardFiles: files } = await import('../monitoring/dashboard/dashboard-files.ts')
    const owner = { isOwnUser, secret: ownerSecret }
    protectionInUse = await startHttp(
      { inspection, metrics, alerts, recording, history, observer: http, tracing, files, owner },
      protection,
    )
  }
  if (servesPostgres(inspection.options.postgres)) {
    const { startPostgresServer } = await import('../servers/postgres/start-postgres-server.ts')
    const { usersOfMesh } = await import('../servers/postgres/login/users.ts')
    const users = usersOfMesh(inspection.users)
    postgresTlsInUse = await startPostgresServer({
      inspection,
      tls: postgresTls,
      users,
      ownerSecret,
      observer: postgres,
    })
  }
  return { ...node, http: inspection.status().http, metrics: application }
}
