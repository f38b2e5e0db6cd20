/** Opens the planes of a node in order. Each uses only those before it. */
import { join } from 'node:path'
import { type DataFolder, IDENTITY_FILE, openDataFolder } from '../base/files/data-folder.ts'
import { removeLeftovers } from '../base/files/leftovers.ts'
import { warnIfModesIgnored } from '../base/files/private-file.ts'
import { tolerateHiddenInterfaces } from '../base/process/network-interfaces.ts'
import { hideFromGit } from './git-ignore.ts'
import { loadOrCreateIdentity } from '../mesh/identity.ts'
import { systemClock } from '../base/time/system-clock.ts'
import { createRandom } from '../base/core/random.ts'
import type { Log } from '../base/log.ts'
import { background } from '../base/background.ts'
import { Closers } from '../base/closers.ts'
import { checkAtStart } from './backup/folder-check.ts'
import type { NodeOptions, OwnOptions } from './config/options.ts'
import { migrateConfiguration } from './config/retired/migrate.ts'
import type { NodeContext } from './context.ts'
import { openCoordination } from '../coordination/open-coordination.ts'
import { type NodeOrigin, openControl } from './control/open-control.ts'
import { openEngines } from '../databases/local/open-engines.ts'
import { checkNotDisplaced } from '../mesh/membership/displacement.ts'
import { openMembership } from '../mesh/membership/open-membership.ts'
import { openMessages } from '../mesh/messages/open-messages.ts'
import { fixedOptions, optionsAtStart } from './mesh-settings/at-start.ts'
import { createMeshNode, type InspectedNode } from './mesh-node.ts'
import { receiverMark } from '../monitoring/alerts/receiver-option.ts'
import { openCost } from '../monitoring/cost/open-cost.ts'
import { watchServers } from '../monitoring/events/server-events.ts'
import { openFailovers } from '../monitoring/failovers/open-failovers.ts'
import { openForecast } from '../monitoring/forecast/open-forecast.ts'
import { serveDailyLoad } from '../monitoring/forecast/quiet-hour/daily-load.ts'
import { openObservation } from '../monitoring/open-observation.ts'
import { createLoadMonitor, openLoad } from '../mesh/load/open-load.ts'
import { openLatency } from '../mesh/latency/open-latency.ts'
import { PeerClocks } from '../mesh/peer-clocks.ts'
import { MemberViews } from '../mesh/member-views.ts'
import { openDatabases } from '../databases/open-databases.ts'
import { reloadServers } from './databases/reload-servers.ts'
import { openDiscovery } from '../databases/discovery/open-discovery.ts'
import { openReplication } from '../databases/replication/open-replication.ts'
import { openPolicyChanges } from '../databases/replication/takeover/open-policy-changes.ts'
import { openTakeover } from '../databases/replication/takeover/open-takeover.ts'
import { openCopyWatch } from '../databases/replication/watch/open-watch.ts'
import { DatabaseViews } from '../databases/database-views.ts'
import { openRouting } from '../queries/routing/open-routing.ts'
import { NO_PLUGINS, type NodePlugins } from './plugins.ts'
import { openQueries } from '../queries/open-queries.ts'
import { openTwoPhase } from '../queries/two-phase/open-two-phase.ts'
import { openUsers } from '../servers/access/users/open-users.ts'
import { servesPostgres } from '../servers/postgres/options.ts'
import { openRestarts } from './restarts/open-restarts.ts'
import { openAdvisoryLocks } from '../postgres-emulation/advisory-locks/open-advisory-locks.ts'
import { openServerLinks } from '../postgres-relay/links/open-server-links.ts'
import { openClientServices } from '../servers/postgres/open-client-services.ts'
import { openTunnels } from '../databases/tunnels/open-tunnels.ts'
import { openPauses } from '../databases/pauses/open-pauses.ts'
import { openSteering } from '../servers/postgres/steering/open-steering.ts'

interface StartDeps {
  readonly log: Log
  readonly plugins?: NodePlugins
  /** How the command line started the node; null when a program does. */
  readonly origin?: NodeOrigin | null
  /** The node's options with their sources, to which settings of the whole mesh are added. */
  readonly own?: OwnOptions
}

/**
 * @throws MeshError when the data folder, a key, the keyring, a database, an address or a port
 * cannot be used. A seed that does not answer is retried instead.
 */
export async function startNode(given: NodeOptions, deps: StartDeps): Promise<InspectedNode> {
  const observation = openObservation(deps.log, systemClock)
  const { log } = observation
  const closers = new Closers(log)
  closers.keep('observation', observation)
  tolerateHiddenInterfaces()
  let isStarted = false
  try {
    const folder = await openDataFolder(given.dataDir)
    closers.add('data folder', () => (isStarted ? folder.release() : folder.abandon()))
    const { context, ...start } = await readFolder(folder, given, { ...deps, observation })
    const { identity, origin } = start

    const monitor = createLoadMonitor({ ...context, peerId: identity.publicKey.toString() })
    const engines = await openEngines(context)
    closers.keep('engines', engines)
    const membership = await openMembership({
      ...context,
      identity,
      offers: engines.offers,
      libp2pMetrics: context.plugins.libp2pMetrics,
      alertReceivers: context.options.alerts.receivers.map(receiverMark),
    })
    closers.keep('membership', membership)
    const { measurements } = observation
    const load = await openLoad({ ...context, ...measurements, monitor, membership })
    closers.keep('load', load)
    const latency = await openLatency({ ...context, ...measurements, membership, load })
    closers.keep('latency', latency)
    const messages = await openMessages({ ...context, membership })
    closers.keep('messages', messages)
    const clocks = new PeerClocks({ ...context, load, messages })
    const memberViews = new MemberViews({ ...context, membership, load, latency, clocks })
    const mesh = { ...context, membership, load, latency, memberViews }
    const cost = closers.keep('cost', await openCost(mesh))
    const users = await openUsers({ ...context, membership, identity })
    closers.keep('users', users)
    const coordination = await openCoordination({ ...context, membership, messages })
    closers.keep('coordination', coordination)
    const tunnels = closers.keep('tunnels', await openTunnels({ ...context, engines, membership }))
    const databases = closers.keep(
      'databases',
      await openDatabases({ ...mesh, engines, messages, tunnels, defer: setImmediate }),
    )
    const discovery = openDiscovery({ ...mesh, engines, databases, messages })
    closers.keep('discovery of databases', discovery)
    const replication = closers.keep('replication', await openReplication({ ...mesh, databases }))
    const takeover = await openTakeover({ ...mesh, databases, coordination })
    closers.keep('takeover', takeover)
    const changePolicy = openPolicyChanges({ ...mesh, databases, messages, takeover })
    const copyWatch = await openCopyWatch({
      ...mesh,
      databases,
      coordination,
      replication,
      takeover,
    })
    closers.keep('watch of copies', copyWatch)
    closers.keep('failovers', openFailovers({ ...mesh, databases, coordination }))
    watchServers({ databases, latency, observation, clock: context.clock })
    const { options, plugins, publish, clock, random } = context
    const forRoutes = { options, publish, membership, load, latency, databases, clock, random, log }
    const routing = closers.keep('routing', await openRouting({ ...forRoutes, memberViews }))
    const { avoided, readShares } = routing
    const databaseViews = new DatabaseViews({
      ...mesh,
      databases,
      copyWatch,
      avoided,
      readShares,
    })
    const pauses = closers.keep('pauses', await openPauses({ ...context, databases }))
    const routed = {
      ...mesh,
      engines,
      pauses,
      databases,
      discovery,
      databaseViews,
      copyWatch,
      routing,
    }
    const forecast = closers.keep('forecast', openForecast(routed))
    serveDailyLoad(messages, forecast)
    const forQueries = { plugins, engines, discovery, pauses, routing }
    const queries = await openQueries({ ...forRoutes, ...forQueries, ...measurements })
    closers.keep('queries', queries)
    queries.pricing.onSaved = cost.handleSaved
    const twoPhase = openTwoPhase({ ...routed, messages, coordination, queries })
    closers.keep('transactions across databases', twoPhase)
    const { placement } = queries.service
    const serverLinks = openServerLinks({ membership, databases, routing, placement, clock })
    closers.keep('server links', serverLinks)
    const postgresClients = await openClientServices({ ...routed, serverLinks, pauses })
    const steering = await openSteering(routed)
    const advisoryLocks = closers.keep('advisory locks', await openAdvisoryLocks(routed))
    await load.start()
    await membership.start()
    replication.start()
    await users.start(coordination.agreement)
    await messages.start()
    await coordination.start()
    takeover.start()
    const planes = {
      ...routed,
      cost,
      replication,
      messages,
      users,
      coordination,
      queries,
      twoPhase,
      tunnels,
      serverLinks,
      postgresClients,
      steering,
      forecast,
    }
    const restarts = closers.keep('restarts', await openRestarts({ ...planes, identity, origin }))
    const own = { ...start, restarts, close: closers.close }
    const control = await openControl({ ...planes, ...own, takeover, changePolicy })
    closers.keep('control', control)
    control.shutdown.onDrain((boundMs) => tunnels.served.drain(boundMs))
    control.shutdown.onDrain((boundMs) => messages.drain(boundMs))
    control.shutdown.onDrain(() => coordination.retire())
    const { registry, reloading } = control
    reloadServers({ options, engines, registry, discovery, reloading, log })
    await control.meshSettings.start()
    await discovery.start(registry)
    await membership.join()
    await hideFromGit(folder.path, log)
    isStarted = true
    background(membership.displaced.then((error) => control.shutdown.fail(error)))
    messages.handleStarted()
    if (servesPostgres(options.postgres)) await users.service.catchUp()
    return createMeshNode({ ...planes, advisoryLocks, control, closers })
  } catch (error) {
    await closers.close()
    throw error
  }
}

/** Reads the files of the data folder that all planes need. */
async function readFolder(
  folder: DataFolder,
  given: NodeOptions,
  {
    plugins = NO_PLUGINS,
    origin = null,
    own = origin?.configuration ?? fixedOptions(given),
    observation,
  }: StartDeps & Pick<NodeContext, 'observation'>,
) {
  await checkAtStart(folder.path, observation.log)
  await removeLeftovers(folder.path, observation.log)
  const identity = await loadOrCreateIdentity(folder)
  await checkNotDisplaced(folder.path, identity.publicKey.toString())
  await warnIfModesIgnored(join(folder.path, IDENTITY_FILE), observation.log)
  if (origin !== null) await migrateConfiguration(origin.configuration, observation.log)
  const { options, ...settings } = await optionsAtStart(own, folder.path, observation.log)
  const startedWallMs = systemClock.wallMs()
  const context: NodeContext = {
    options,
    plugins,
    dataDir: folder.path,
    startedWallMs,
    clock: systemClock,
    random: createRandom(startedWallMs ^ process.pid),
    log: observation.log,
    observation,
    publish: observation.publish,
  }
  return { context, identity, origin, ...settings }
}
