/**
 * The plane that operators talk to: settings and databases that change at run time, the status, the
 * local socket of the command line, and the shutdown.
 */
import { isDeepStrictEqual } from 'node:util'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import { ConfigFile } from '../config/config-file.ts'
import { background } from '../../base/background.ts'
import { registerRunningNode } from '../../base/local/running-nodes.ts'
import {
  removeRuntimeFile,
  type RuntimeFile,
  socketPathFor,
  writeRuntimeFile,
} from '../../base/local/runtime-file.ts'
import { registerStartedNode } from '../restarts/started-nodes.ts'
import { type StartFile, writeStartFile } from '../restarts/start-file.ts'
import {
  readRestartNote,
  removeRestartNote,
  type RestartNote,
  writeRestartNote,
} from '../../base/local/restart-note.ts'
import { type ControlHandler, serveControl } from '../../base/control/control-server.ts'
import { listenLocal } from '../../base/local/listen-local.ts'
import { presentSettings } from '../mesh-settings/core/records.ts'
import { COMMAND_LINE_QUERY_PROTOCOL, QUERY_PROTOCOL } from '../../query-protocol/types.ts'
import type { NodeStatusView } from '../status-view.ts'
import { CONTROL_PROTOCOL } from '../../base/control/wire.ts'
import { LOCAL_MESSAGES_PROTOCOL } from '../../mesh/messages/wire/local-frames.ts'
import { openPlane, type Stoppable } from '../../base/closers.ts'
import type { NodeConfiguration } from '../config/options.ts'
import type { ServerInspection } from '../../servers/inspection.ts'
import { type Announced, nodeStatus, type StatusDeps } from '../status.ts'
import type { MessagesPlane } from '../../mesh/messages/open-messages.ts'
import type { Replication } from '../../databases/replication/open-replication.ts'
import type { ChangePolicy } from '../../databases/replication/takeover/open-policy-changes.ts'
import type { Takeover } from '../../databases/replication/takeover/open-takeover.ts'
import { type RestartsPlane, RETURN_MS } from '../restarts/open-restarts.ts'
import type { Restarter } from '../restarts/own-restart.ts'
import type { NextStart } from '../restarts/next-start.ts'
import { isDiskFull } from '../../base/files/full-disk.ts'
import { StartNotes } from './start-notes.ts'
import { softwareBuild, softwareVersion } from '../../base/version.ts'
import { DatabaseRegistry } from '../databases/database-registry.ts'
import { DatabaseRouting, NODE_ROUTING_KEYS } from '../databases/database-routing.ts'
import { Following } from '../databases/following.ts'
import { controlMethods } from './methods.ts'
import { controlHandler } from '../../base/control/methods.ts'
import { servedNodes } from '../../queries/routing/served-nodes.ts'
import { PEER_OPTION_KEYS } from '../../mesh/membership/access/options.ts'
import { PRICE_OPTION_KEYS } from '../../mesh/membership/price-options.ts'
import type { SettingsAtStart } from '../mesh-settings/at-start.ts'
import { type MeshSettingsPlane, openMeshSettings } from '../mesh-settings/open-mesh-settings.ts'
import type { CostPlane } from '../../monitoring/cost/open-cost.ts'
import { Reloading } from './reloading.ts'
import { Shutdown } from './shutdown.ts'
import type { Steering } from '../../servers/postgres/steering/open-steering.ts'

/** Sockets of local clients, some of which have several for large results. */
const LOCAL_CONNECTIONS_MAX = 1_024
/** Connections reserved for the command line, which programs cannot use up. */
const COMMANDS_MIN = 128

/** Maximum number of members in the restart note. They are notified if the start fails. */
const MEMBERS_NOTED = 32

/** The configuration and start command of a node that the command line started. */
export interface NodeOrigin {
  readonly configuration: NodeConfiguration
  readonly nextStart: NextStart
  /** Returns the current content of `start.json`. */
  readonly start: () => StartFile
  readonly restarter: Restarter
}

interface ControlDeps extends StatusDeps, SettingsAtStart {
  readonly cost: CostPlane
  readonly steering: Steering
  readonly replication: Replication
  readonly takeover: Takeover
  readonly changePolicy: ChangePolicy
  readonly restarts: RestartsPlane
  readonly messages: MessagesPlane
  /** How the command line started the node; null when a program did. */
  readonly origin: NodeOrigin | null
  readonly identity: Ed25519PrivateKey
  /** Closes every plane of the node, this one included. */
  readonly close: () => Promise<void>
}

export interface Control extends Stoppable {
  readonly formerPorts: ServerInspection['formerPorts']
  readonly registry: DatabaseRegistry
  readonly following: Following
  readonly shutdown: Shutdown
  readonly reloading: Reloading
  readonly meshSettings: MeshSettingsPlane
  status(): NodeStatusView
  /** Answers a request of the control protocol, as if it came from `rdb`. */
  readonly answer: ControlHandler
  announceHttp(url: string, isOpen: () => boolean): Promise<void>
  announcePostgres(address: string): Promise<void>
  announceAlerts(alerts: Announced['alerts']): void
}

/** @throws MeshError ERR_DATA_DIR_LOCKED, ERR_DATA_DIR_UNUSABLE */
export async function openControl(deps: ControlDeps): Promise<Control> {
  const { origin, dataDir, clock, log } = deps
  return await openPlane(log, async (closers) => {
    const announced: Announced = {
      httpUrl: null,
      isHttpOpen: () => false,
      postgres: null,
      alerts: () => [],
    }
    const settings = presentSettings(deps.knownSettings.records)
    const configuration = origin?.configuration ?? null
    const reloading = new Reloading({ own: deps.own, configuration, settings, log })
    const local = openSettings(deps, reloading)
    closers.add('registry', () => local.registry.stop())
    const checkDatabase = (name: string, isFollowed: boolean): void => {
      servedNodes(deps.databaseViews, name)
      if (isFollowed) local.following.checkFollowable(name)
    }
    const meshSettings = await openMeshSettings({ ...deps, ...local, reloading, checkDatabase })
    closers.keep('settings of the mesh', meshSettings)
    const status = (): NodeStatusView => ({
      ...nodeStatus(deps, announced),
      settings: meshSettings.status(),
      restart: deps.restarts.rolling.last,
    })
    const shutdown = openShutdown(deps, announced)
    const former = await readRestartNote(dataDir)
    const service = controlHandler(controlMethods, {
      ...deps,
      ...local,
      servedNodes: (database: string) => servedNodes(deps.databaseViews, database),
      reloading,
      meshSettings,
      shutdown,
      status,
    })
    const socketPath = await socketPathFor(dataDir)
    const socket = await listen(socketPath, service, deps)
    closers.add('local socket', async () => {
      const stopped = socket.close()
      await deps.queries.server.close()
      await socket.close({ abort: true })
      await stopped
    })
    const writes = [
      // Write the start file first: a command that finds the runtime file may read it at once.
      ...(origin === null ? [] : [() => writeStartFile(dataDir, origin.start())]),
      () => writeRuntimeFile(dataDir, runtimeOf(deps, announced, socketPath)),
    ]
    const notes = new StartNotes({ writes, clock, log })
    const announceAddress = async (address: Partial<Announced>): Promise<void> => {
      Object.assign(announced, address)
      await notes.write()
    }
    closers.add('runtime file', () => removeRuntimeFile(dataDir))
    closers.keep('start notes', notes)
    deps.membership.listeners.add({ handleMoved: () => background(notes.write()) })
    await notes.write()
    await removeRestartNote(dataDir)
    if (origin !== null) await registerStartedNode(dataDir, process.env, log)
    closers.add('note for commands', await registerRunningNode(dataDir, { clock, log }))
    return {
      formerPorts: { http: former?.httpPort ?? null, postgres: former?.postgresPort ?? null },
      registry: local.registry,
      following: local.following,
      shutdown,
      reloading,
      meshSettings,
      status,
      answer: service,
      announceHttp: (httpUrl, isHttpOpen) => announceAddress({ httpUrl, isHttpOpen }),
      announcePostgres: (postgres) => announceAddress({ postgres }),
      announceAlerts: (alerts) => {
        announced.alerts = alerts
      },
    }
  })
}

function openShutdown(deps: ControlDeps, announced: Announced): Shutdown {
  const { options, origin, dataDir, membership, queries, restarts, observation, close, log } = deps
  const shutdown = new Shutdown({
    drainMs: options.drainMs,
    membership,
    queries,
    logs: observation.logs,
    leaveWrites: (isRestart) => {
      background(deps.takeover.retire())
      return deps.replication.leaveWrites(isRestart)
    },
    close,
    startAgain: () => origin?.restarter.handleStopped(),
    log,
  })
  restarts.own.onStop(async (reason) => {
    await writeRestartNote(dataDir, noteOf(deps, announced)).catch((error: unknown) => {
      if (!isDiskFull(error)) throw error
      log.warn({ err: error }, 'The disk is full, so local clients do not wait for this restart')
    })
    background(shutdown.restart(reason))
  })
  return shutdown
}

/** Serves the clients and commands of this host. */
async function listen(
  socketPath: string,
  service: ControlHandler,
  { queries, messages, clock, log }: ControlDeps,
): ReturnType<typeof listenLocal> {
  return await listenLocal(socketPath, {
    clock,
    log,
    connectionsMax: LOCAL_CONNECTIONS_MAX,
    crowded: { protocol: QUERY_PROTOCOL, connectionsMax: LOCAL_CONNECTIONS_MAX - COMMANDS_MIN },
    protocols: {
      [QUERY_PROTOCOL]: (stream) => {
        queries.server.accept(stream)
      },
      [COMMAND_LINE_QUERY_PROTOCOL]: (stream) => {
        queries.server.accept(stream, true)
      },
      [LOCAL_MESSAGES_PROTOCOL]: messages.accept,
      [CONTROL_PROTOCOL]: (stream) => {
        serveControl(stream, service, { clock, log })
      },
    },
  })
}

/** Describes the running node, for the clients of this host and for the next start. */
function noteOf(
  { options, membership: { members, addresses, datagrams }, clock }: ControlDeps,
  { httpUrl, postgres }: Announced,
): RestartNote {
  return {
    untilWallMs: clock.wallMs() + options.drainMs + RETURN_MS,
    problem: null,
    meshPort: datagrams.local.port,
    httpPort: httpUrl === null ? null : Number(new URL(httpUrl).port),
    postgresPort: postgres === null ? null : Number(postgres.split(':').at(-1)),
    members: members
      .members()
      .filter(({ state }) => state === 'alive')
      .flatMap(({ signed: { record } }) => addresses.reached(record).tcpMultiaddrs.slice(0, 1))
      .slice(0, MEMBERS_NOTED),
  }
}

function runtimeOf(
  { membership: { mesh, datagrams }, options, origin, startedWallMs }: ControlDeps,
  { httpUrl, postgres }: Announced,
  socketPath: string,
): RuntimeFile {
  const lacksPort =
    (httpUrl === null && options.http.listen !== 'off') ||
    (postgres === null && options.postgres.listen !== 'off')
  return {
    pid: process.pid,
    peerId: mesh.peerId,
    name: options.name,
    startedWallMs,
    version: softwareVersion,
    ...(softwareBuild === null ? {} : { build: softwareBuild }),
    tcpMultiaddrs: mesh.multiaddrs(),
    udp: `${datagrams.local.host}:${datagrams.local.port}`,
    socketPath,
    ...(httpUrl === null ? {} : { http: httpUrl }),
    ...(postgres === null ? {} : { postgres }),
    ...(lacksPort && origin !== null && { isStarting: true }),
  }
}

function configFileOf({ configuration }: NodeOrigin, reloading: Reloading): ConfigFile {
  return new ConfigFile({
    path: configuration.file,
    check: (text) => {
      configuration.withText(text)
    },
    handleChanged: (before, after) => {
      reloading.handleOwnChange(before, after)
    },
  })
}

/** Opens the settings that operators change on the running node and in its file. */
function openSettings(
  deps: ControlDeps,
  reloading: Reloading,
): {
  readonly databaseRouting: DatabaseRouting
  readonly registry: DatabaseRegistry
  readonly following: Following
} {
  const {
    options,
    plugins,
    origin,
    membership,
    memberViews,
    databases,
    databaseViews,
    queries,
    clock,
    log,
  } = deps
  reloading.add(PEER_OPTION_KEYS, (changed) => membership.permissions.prepare(changed))
  reloading.add([...PRICE_OPTION_KEYS, 'within'], ({ prices, withinMs }) => ({
    apply: () => {
      queries.pricing.withinMs = withinMs
      if (!isDeepStrictEqual(prices, membership.members.self.record.prices))
        membership.driver.updateSelf({ prices })
    },
  }))
  // Changing the command needs no action: each restart reads it again.
  reloading.add(['upgradeCommand'], () => ({ apply: () => undefined }))
  reloading.add(['forecast'], ({ forecast }) => ({
    apply: () => {
      deps.routing.directory.usesForecasts = forecast === 'on'
    },
  }))
  const { engines, uses, open } = deps.engines
  const { monitor, driver: loadDriver } = deps.load
  const { peers: latencies, driver: latencyDriver } = deps.latency
  const config = origin === null ? null : configFileOf(origin, reloading)
  const nextStart = origin?.nextStart ?? null
  const nodeName = (): string => memberViews.self().name
  reloading.add(NODE_ROUTING_KEYS, (changed) => databaseRouting.prepare(changed))
  const databaseRouting: DatabaseRouting = new DatabaseRouting({
    options,
    thresholdsOf: plugins.thresholdsOf,
    strategyOf: plugins.strategyOf,
    standardStrategy: plugins.strategy,
    config,
    nextStart,
    monitor,
    loadDriver,
    strategies: queries.strategies,
    latencies,
    latencyDriver,
    log,
    nodeName,
    nodes: (database) => servedNodes(databaseViews, database),
    served: () =>
      [...databases.served(), ...databases.all().filter(({ listed }) => listed.length > 0)].map(
        ({ name }) => name,
      ),
    databaseOf: (name) => registry.get(name),
    uptimeMs: () => clock.wallMs() - deps.startedWallMs,
    logFile: origin?.start().logFile ?? null,
  })
  const registry: DatabaseRegistry = new DatabaseRegistry({
    options,
    engines,
    owners: databases,
    takeover: deps.takeover,
    uses,
    routing: databaseRouting,
    config,
    nextStart,
    clock,
    log,
    nodeName,
    slowQueries: queries.slowQueries,
    pricing: queries.pricing,
    forgetResults: (database) => {
      queries.forget(database)
    },
    open,
    databases: () => databaseViews.databasesView(registry.list()),
    isDraining: () => membership.members.selfState === 'left',
  })
  return { databaseRouting, registry, following: new Following({ ...deps, registry }) }
}
