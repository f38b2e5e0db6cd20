/** Opens the planes of a node in order. Each uses only those before it. */
import { type DataFolder, openDataFolder } from '../base/files/data-folder.ts'
import { loadOrCreateIdentity } from '../mesh/identity.ts'
import { systemClock } from '../base/system-clock.ts'
import { createRandom } from '../base/core/random.ts'
import type { Log } from '../base/log.ts'
import { Closers } from '../base/closers.ts'
import type { NodeOptions, OwnOptions } from './config/options.ts'
import type { NodeContext } from './context.ts'
import { openCoordination } from '../coordination/open-coordination.ts'
import { type NodeOrigin, openControl } from './control/open-control.ts'
import { openEngines } from '../databases/local/open-engines.ts'
import { openMembership } from '../mesh/membership/open-membership.ts'
import { openMessages } from '../mesh/messages/open-messages.ts'
import { fixedOptions, optionsAtStart } from './mesh-settings/at-start.ts'
import { createMeshNode, type InspectedNode } from './mesh-node.ts'
import { receiverMark } from '../monitoring/alerts/receiver-option.ts'
import { openObservation } from '../monitoring/open-observation.ts'
import { openPeers } from '../queries/routing/open-peers.ts'
import { NO_PLUGINS, type NodePlugins } from './plugins.ts'
import { openQueries } from '../queries/open-queries.ts'
import { openUsers } from '../servers/access/users/open-users.ts'
import { openRestarts } from './restarts/open-restarts.ts'
import { openServerLinks } from '../servers/postgres/links/open-server-links.ts'

interface StartNeeds {
  readonly log: Log
  readonly plugins?: NodePlugins
  /** Null when a program gives the options. */
  readonly origin?: NodeOrigin | null
  /** The node's options with their sources, to which settings of the whole mesh are added. */
  readonly own?: OwnOptions
}

/**
 * @throws MeshError when the data folder, a key, the keyring, a database, an address or a port
 * cannot be used. A seed that does not answer is retried instead.
 */
export async function startNode(given: NodeOptions, needs: StartNeeds): Promise<InspectedNode> {
  const observation = openObservation(needs.log, systemClock)
  const { log } = observation
  const closers = new Closers(log)
  closers.keep('observation', observation)
  let isStarted = false
  try {
    const folder = await openDataFolder(given.dataDir)
    closers.add('data folder', () => (isStarted ? folder.release() : folder.abandon()))
    const { context, ...start } = await readFolder(folder, given, { ...needs, observation })
    const { identity, origin } = start

    const engines = await openEngines({ ...context, selfPeerId: identity.publicKey.toString() })
    closers.keep('engines', engines)
    const membership = await openMembership({
      ...context,
      identity,
      engines,
      libp2pMetrics: context.plugins.libp2pMetrics,
      alertReceivers: context.options.alerts.receivers.map(receiverMark),
    })
    closers.keep('membership', membership)
    const messages = await openMessages({ ...context, membership })
    closers.keep('messages', messages)
    const users = await openUsers({ ...context, membership, identity })
    closers.keep('users', users)
    const coordination = await openCoordination({ ...context, membership, messages })
    closers.keep('coordination', coordination)
    const peers = await openPeers({ ...context, engines, membership })
    closers.keep('peers', peers)
    const queries = await openQueries({ ...context, engines, membership, peers })
    closers.keep('queries', queries)
    const serverLinks = await openServerLinks({ ...context, engines, membership, peers, queries })
    closers.keep('server links', serverLinks)
    await membership.start()
    await users.start(coordination.agreement)
    await messages.start()
    await coordination.start()
    const planes = {
      ...context,
      engines,
      membership,
      messages,
      users,
      coordination,
      peers,
      queries,
      serverLinks,
    }
    const restarts = closers.keep('restarts', await openRestarts({ ...planes, identity, origin }))
    const own = { ...start, restarts, close: closers.close }
    const control = await openControl({ ...planes, ...own })
    closers.keep('control', control)
    control.shutdown.onDrain((boundMs) => serverLinks.served.drain(boundMs))
    control.shutdown.onDrain((boundMs) => messages.drain(boundMs))
    control.shutdown.onDrain(() => coordination.retire())
    await control.meshSettings.start()
    await membership.join()
    isStarted = true
    messages.handleStarted()
    return createMeshNode({ ...planes, control, closers })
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
  }: StartNeeds & Pick<NodeContext, 'observation'>,
) {
  const identity = await loadOrCreateIdentity(folder)
  const { options, ...settings } = await optionsAtStart(own, folder.path)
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
