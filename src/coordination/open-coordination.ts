/**
 * Opens coordination: leases, values that are the same everywhere, and one leader. Queries and
 * membership never wait for it.
 */
import type { EtcdCoordination } from './etcd/open-etcd.ts'
import type { EtcdTarget } from './etcd/target.ts'
import type { TransportOptions } from '../mesh/transport/options.ts'
import { probePort } from '../mesh/transport/port-probe.ts'
import { DEFAULT_PACE, FAST_PACE } from './raft/core/pace.ts'
import type { CoordinationListener } from './coordination.ts'
import { openPlane, type Stoppable } from '../base/closers.ts'
import { MeshError } from '../base/errors.ts'
import type { PlaneDeps } from '../base/plane.ts'
import { Listeners } from '../base/listeners.ts'
import type { MembershipPlane } from '../mesh/membership/open-membership.ts'
import type { MessagesPlane } from '../mesh/messages/open-messages.ts'
import { Agreement } from './agreement.ts'
import { CoordinationEvents } from './events.ts'
import type { Fencing } from './fencing/fencing.ts'
import { openFencing } from './fencing/open-fencing.ts'
import { managedMembers } from './voters/managed-member.ts'
import { MeshGroup } from './group/mesh-group.ts'
import { markOf } from './group/foreign-groups.ts'
import { retire, RETIRE_MS } from './voters/retirement.ts'
import { leaseEvents } from './leases/events.ts'
import { LeasesOfCommands } from './leases/held-for-command.ts'
import { Leases } from './leases/leases.ts'
import type { CoordinationOptions } from './options.ts'
import { rivalsOf } from './rivals.ts'
import type { CoordinationEventView } from './views.ts'

/**
 * Type of the message that asks the leader whether the sender may stop. The answer comes when it
 * may.
 */
const RETIRE_TYPE = 'reedbase.coordination.retire'
/** Type of the request that asks the leader to remove the voter whose PeerId it carries. */
const REMOVE_TYPE = 'reedbase.coordination.remove'

interface CoordinationDeps extends PlaneDeps {
  readonly options: CoordinationOptions & Pick<TransportOptions, 'cluster'>
  readonly publish: (event: CoordinationEventView) => void
  readonly membership: MembershipPlane
  readonly messages: Pick<MessagesPlane, 'product'>
}

export interface CoordinationPlane extends Stoppable {
  readonly agreement: Agreement
  readonly leases: Leases
  readonly fencing: Fencing
  readonly forCommands: LeasesOfCommands
  /** The coordination group; unused with etcd. */
  readonly group: MeshGroup
  /** The connection to etcd; null unless it is configured. */
  readonly etcd: EtcdCoordination | null
  /** Returns the PeerIds of the members that agree through another group or etcd. */
  rivals(): ReadonlySet<string>
  /** Starts to answer peers, and continues with the group of the last run. */
  start(): Promise<void>
  /** Ensures that the group can continue without this node, which is about to stop. */
  retire(): Promise<void>
  /** Removes a voter whose node has left. @throws MeshError ERR_NO_COORDINATION */
  removeVoter(peerId: string): Promise<void>
  counters(): Readonly<Record<string, number>>
}

export async function openCoordination(deps: CoordinationDeps): Promise<CoordinationPlane> {
  const { options, membership, messages, publish, clock, log } = deps
  return await openPlane(log, async (closers) => {
    const agreement = new Agreement({
      clock,
      log,
      hasPeers: () => membership.members.members().some(({ state }) => state === 'alive'),
    })
    const events = closers.keep(
      'coordination events',
      new CoordinationEvents({ clock, nameOf: membership.nameOf, publish }),
    )
    agreement.observe({ handleLeaderChanged: (peerId) => events.handleLeader(peerId) })
    const store = options.coordination === 'on' ? 'the log of the coordination group' : 'etcd'
    const fencing = await openFencing({ ...deps, agreement, store }, closers)
    const group = closers.keep('coordination group', openGroup(deps, { agreement, events }))
    const etcd =
      options.coordination === 'on' ? null : await openEtcdFor(deps, options.coordination)
    if (etcd !== null) {
      closers.keep('etcd', etcd)
      agreement.use(etcd)
      membership.driver.updateSelf({ coordination: 'etcd' })
    }
    messages.product.handle(RETIRE_TYPE, ({ from }) => group.retire(from.peerId, RETIRE_MS))
    messages.product.handle(
      REMOVE_TYPE,
      ({ body }) => typeof body === 'string' && group.removeVoter(body, RETIRE_MS),
    )
    const leases = new Leases({
      agreement,
      fencing,
      holder: () => membership.self,
      clock,
      log,
      onLease: leaseEvents(clock, publish),
    })
    closers.keep('leases', leases)
    const forCommands = closers.keep('leases of commands', new LeasesOfCommands(leases))
    return {
      agreement,
      leases,
      fencing,
      forCommands,
      group,
      etcd,
      rivals: () => new Set(rivalsOf(membership.members).map(({ peerId }) => peerId)),
      start: async () => {
        if (etcd === null) await group.start()
      },
      retire: () =>
        retire({
          group,
          selfPeerId: membership.self.peerId,
          clock,
          ask: (leader) => askLeader(deps, leader, RETIRE_TYPE),
        }),
      removeVoter: (peerId) => removeVoter(deps, group, peerId),
      counters: () => ({ ...group.counters(), ...leases.counters() }),
    }
  })
}

async function openEtcdFor(
  { options, clock, log }: CoordinationDeps,
  target: EtcdTarget,
): Promise<EtcdCoordination> {
  const { openEtcd } = await import('./etcd/open-etcd.ts')
  return await openEtcd({ target, clusterLabel: options.cluster, clock, log })
}

async function removeVoter(
  deps: CoordinationDeps,
  group: MeshGroup,
  peerId: string,
): Promise<void> {
  const isRemoved = group.isLeading
    ? await group.removeVoter(peerId, RETIRE_MS)
    : group.leader !== null && (await askLeader(deps, group.leader, REMOVE_TYPE, peerId))
  if (isRemoved) return
  throw new MeshError(
    'ERR_NO_COORDINATION',
    `${deps.membership.nameOf(peerId)} is a voter, and no leader has confirmed its removal`,
    { nextStep: 'Run the command again while most voters are up: see rdb coordination:status.' },
  )
}

/** Resolves to whether a leader has done what the request asks for. */
async function askLeader(
  { membership: { nameOf }, messages, log }: CoordinationDeps,
  peerId: string,
  type: string,
  body?: string,
): Promise<boolean> {
  const leader = { peerId, name: nameOf(peerId) }
  try {
    const options = { timeoutMs: 2 * RETIRE_MS }
    return (await messages.product.request(leader, type, body, options)) === true
  } catch (error) {
    log.debug({ err: error }, 'the leader of the coordination group did not answer')
    return false
  }
}

function openGroup(
  { options, membership, dataDir, clock, random, log }: CoordinationDeps,
  { agreement, events }: { readonly agreement: Agreement; readonly events: CoordinationEvents },
): MeshGroup {
  const { self, mesh, members, nameOf, listeners, driver } = membership
  const group = new MeshGroup({
    selfPeerId: self.peerId,
    dataDir,
    clock,
    random,
    log,
    pace: options.coordinationPace === 'fast' ? FAST_PACE : DEFAULT_PACE,
    streams: mesh,
    probePort,
    addressesOf: (peerId) => membership.addresses.listenerOf(peerId),
    listeners: new Listeners<CoordinationListener>(log),
    members: () => managedMembers(members, nameOf, clock.nowMs()),
    onVoters: (peerIds) => members.setVoters(peerIds),
    onGroup: (event, { id }) => {
      agreement.use(group.client)
      driver.updateSelf({ coordination: markOf(id) })
      if (event !== null) events.handleGroup(event, id)
    },
  })
  listeners.add({
    handleEvent: ({ type, record }) => {
      if (type === 'member-joined') group.handleJoined(record.peerId)
    },
  })
  return group
}
