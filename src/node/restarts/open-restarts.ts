/**
 * Opens restarts of this node, and rolling restarts of the mesh. A rolling restart is an agreed
 * plan; the node that holds its lease carries it out.
 */
import type { PrivateKey } from '@libp2p/interface'
import { type Closers, openPlane, type Stoppable } from '../../base/closers.ts'
import type { NodeContext } from '../context.ts'
import type { CoordinationPlane } from '../../coordination/open-coordination.ts'
import type { Engines } from '../../databases/local/open-engines.ts'
import { askMembers } from '../../mesh/membership/ask-members.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { Databases } from '../../databases/databases.ts'
import type { Replication } from '../../databases/replication/open-replication.ts'
import { signingKeyOf } from '../../mesh/membership/wire/signatures.ts'
import { AgreedPlan } from './agreed-plan.ts'
import { Conductor } from './conductor.ts'
import { OwnRestart, type Restarter } from './own-restart.ts'
import { planEvents } from './plan-events.ts'
import { RestartPeers } from './restart-peers.ts'
import { type RestartMember, RollingRestarts } from './rolling-restarts.ts'
import { waitAtMost } from '../../base/time/clock.ts'
import { isActive, isExpected } from '../../mesh/membership/core/members/member-table.ts'

/** Maximum time for the announcement that this node will return. */
const announceMsMax = 1_000
/** Maximum time for the start of a node, for which members and clients wait. */
export const RETURN_MS = 60_000

interface RestartsDeps extends NodeContext {
  readonly identity: Pick<PrivateKey, 'raw'>
  readonly engines: Engines
  readonly membership: MembershipPlane
  readonly databases: Pick<Databases, 'handleAway'>
  readonly replication: Pick<Replication, 'lendWrites' | 'isTakingBack'>
  readonly coordination: Pick<CoordinationPlane, 'agreement' | 'leases' | 'rivals'>
  /** Provides the restarter; null when the node runs inside another program. */
  readonly origin: { readonly restarter: Restarter } | null
}

export interface RestartsPlane extends Stoppable {
  readonly own: OwnRestart
  readonly rolling: RollingRestarts
  counters(): object
}

export async function openRestarts(deps: RestartsDeps): Promise<RestartsPlane> {
  const { dataDir, startedWallMs, origin, engines, replication, clock, log } = deps
  const { self } = deps.membership
  return await openPlane(log, async (closers) => {
    const own = new OwnRestart({
      startedWallMs,
      dataDir,
      restarter: origin?.restarter ?? null,
      unready: () =>
        [...engines.engines.values()]
          .filter((engine) => engine.isPrivate !== true)
          .filter((engine) => !engine.isReady() || replication.isTakingBack(engine.database))
          .map(({ database }) => database),
      lendWrites: (isRolling) => replication.lendWrites(isRolling),
      announce: async () => {
        await announce(deps, peers)
      },
      clock,
      log,
    })
    const { plan, conductor } = openPlan(deps, closers, () => peers)
    const peers = new RestartPeers({
      self: { peerId: self.peerId, run: startedWallMs },
      mesh: deps.membership.mesh,
      plan,
      own,
      mayRestart: (peerId) =>
        peerId === self.peerId || deps.membership.permissions.allows('settings', [peerId]),
      handleAway: (peerId, forMs) => {
        deps.databases.handleAway(peerId, forMs)
      },
      handleStartFailure: (peerId, text) => {
        conductor.handleStartFailure(peerId, text)
      },
      log,
    })
    await peers.start()
    const rolling = new RollingRestarts({
      self,
      key: signingKeyOf(deps.identity),
      plan,
      members: () => membersOf(deps, plan),
      rivals: deps.coordination.rivals,
      ask: (peerId, question) => peers.ask(peerId, question),
      clock,
    })
    return { own, rolling, counters: () => ({ restarts: own.counters, ...peers.counters }) }
  })
}

/** Follows the agreed plan, and carries it out while this node holds its lease. */
function openPlan(
  { membership, coordination, observation, clock, log }: RestartsDeps,
  closers: Closers,
  peers: () => RestartPeers,
): { readonly plan: AgreedPlan; readonly conductor: Conductor } {
  const { members } = membership
  const plan = new AgreedPlan({
    agreement: coordination.agreement,
    handleChanged: (next, before) => {
      if (next !== null) for (const event of planEvents(next, before)) observation.publish(event)
      conductor.handlePlan(next)
    },
    clock,
    log,
  })
  const conductor = new Conductor({
    plan,
    leases: coordination.leases,
    look: async (peerId, { id, by, isUpgrade }) =>
      await peers()
        .ask(peerId, { ask: 'look', plan: id, by: by.peerId, isUpgrade })
        .catch(() => null),
    restart: (peerId, { id }) => {
      peers()
        .ask(peerId, { ask: 'restart', plan: id })
        .catch((error: unknown) => {
          log.debug({ peerId, err: error }, 'a node did not answer the request to restart')
        })
    },
    isAlive: (peerId) =>
      (peerId === membership.self.peerId ? members.selfState : members.stateOf(peerId)) === 'alive',
    hasDeparted: (peerId) => {
      const member = members.member(peerId)
      if (member !== undefined)
        return !isActive(member) && members.roles.isApplication(member.signed.record)
      // Only application nodes are forgotten so soon.
      return peerId !== membership.self.peerId && members.selfState === 'alive'
    },
    clock,
    log,
  })
  closers.keep('plan of restarts', plan)
  closers.keep('rolling restart', conductor)
  return { plan, conductor }
}

function membersOf(
  { membership: { self, members, nameOf } }: RestartsDeps,
  { leader }: AgreedPlan,
): RestartMember[] {
  const others = members
    .members()
    .filter(isExpected)
    .map(({ state, signed: { record } }) => ({ state, record }))
  return [{ state: members.selfState, record: members.self.record }, ...others]
    .filter(({ record }, index) => index === 0 || record.peerId !== self.peerId)
    .map(({ state, record: { peerId, databases } }) => ({
      peerId,
      name: nameOf(peerId),
      state,
      databases,
      isLeader: peerId === leader,
    }))
}

/** Announces that this node will be back, so that members let queries wait for its databases. */
async function announce(
  { options, membership: { self, members }, clock }: RestartsDeps,
  peers: RestartPeers,
): Promise<void> {
  const forMs = options.drainMs + RETURN_MS
  const others = members
    .members()
    .filter(({ state, signed }) => state === 'alive' && signed.record.peerId !== self.peerId)
  const notified = askMembers(others, async ({ signed: { record } }) => {
    // A member that misses this treats the restart as an ordinary leave.
    await peers.ask(record.peerId, { ask: 'away', forMs }).catch(() => null)
  })
  await waitAtMost(clock, announceMsMax, notified)
}
