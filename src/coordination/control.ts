/** Answers the requests of `rdb` about coordination. */
import type { EtcdCoordination } from './etcd/open-etcd.ts'
import type { Member } from '../mesh/membership/core/types.ts'
import { MeshError } from '../base/errors.ts'
import type { CoordinationControl, EtcdView, GroupView, GroupVoterView } from './views.ts'
import type { MembershipPlane } from '../mesh/membership/open-membership.ts'
import type { Agreement } from './agreement.ts'
import type { Belonging } from './group/belonging.ts'
import type { MeshGroup } from './group/mesh-group.ts'
import type { LeasesOfCommands } from './leases/held-for-command.ts'
import type { Leases } from './leases/leases.ts'
import { rivalsOf } from './rivals.ts'

export interface CoordinationControlParts {
  readonly agreement: Pick<Agreement, 'hearOfGroup'>
  readonly group: MeshGroup
  readonly leases: Leases
  readonly forCommands: LeasesOfCommands
  readonly etcd: EtcdCoordination | null
  readonly membership: Pick<MembershipPlane, 'self' | 'members' | 'nameOf' | 'addressesOf'>
}

/** Returns a stream for `lease-hold`, otherwise a promise. */
export function answerCoordination(
  parts: CoordinationControlParts,
  request: CoordinationControl,
  signal: AbortSignal,
): unknown {
  return request.method === 'lease-hold'
    ? parts.forCommands.hold(request, signal)
    : answerOnce(parts, request, signal)
}

async function answerOnce(
  parts: CoordinationControlParts,
  request: Exclude<CoordinationControl, { method: 'lease-hold' }>,
  signal: AbortSignal,
): Promise<unknown> {
  if (parts.etcd !== null && request.method.startsWith('coordination-'))
    return etcdView(parts.etcd, request.method)
  switch (request.method) {
    case 'coordination-init':
      await parts.agreement.hearOfGroup(signal)
      if (parts.group.belonging.group === null) refuseSecondGroup(parts.membership)
      await parts.group.found()
      return groupView(parts)
    case 'coordination-recover':
      await parts.group.belonging.recover()
      return groupView(parts)
    case 'coordination-status': {
      const { members, nameOf } = parts.membership
      const rivals = rivalsOf(members).map(({ peerId }) => nameOf(peerId))
      return { ...groupView(parts), ...(rivals.length === 0 ? {} : { rivals }) }
    }
    case 'leases':
      return await parts.leases.list()
    case 'lease-release':
      await parts.forCommands.release(request.name, request.token)
      return null
  }
}

/** @throws MeshError ERR_OPTION_INVALID if other nodes agree through something already */
function refuseSecondGroup({
  members,
  nameOf,
}: Pick<CoordinationControlParts['membership'], 'members' | 'nameOf'>): void {
  const [other] = rivalsOf(members)
  if (other === undefined) return
  const { peerId, coordination } = other
  throw coordination === 'etcd'
    ? new MeshError('ERR_OPTION_INVALID', `${nameOf(peerId)} agrees with others through etcd`, {
        nextStep: 'Start this node with the same option coordination as the others.',
      })
    : new MeshError(
        'ERR_OPTION_INVALID',
        `${nameOf(peerId)} belongs to the coordination group ${coordination} already`,
        { nextStep: 'This node joins it within moments: see rdb coordination:status.' },
      )
}

/** @throws MeshError ERR_OPTION_INVALID for commands that need the mesh's own voters */
function etcdView({ status }: EtcdCoordination, method: CoordinationControl['method']): EtcdView {
  if (method === 'coordination-status') return { etcd: status }
  throw new MeshError('ERR_OPTION_INVALID', 'the nodes of this mesh agree through etcd', {
    nextStep: 'Set the option coordination to "on" on every node to let them agree themselves.',
  })
}

export interface GroupViewParts {
  readonly group: Pick<MeshGroup, 'leader' | 'term' | 'diskFailures'> & {
    readonly belonging: Pick<Belonging, 'group'>
  }
  readonly membership: Pick<MembershipPlane, 'self' | 'nameOf' | 'addressesOf'> & {
    readonly members: Pick<MembershipPlane['members'], 'member'>
  }
}

/** @throws MeshError ERR_NO_COORDINATION */
export function groupView({
  group: {
    belonging: { group },
    leader,
    term,
    diskFailures,
  },
  membership: { self, members, nameOf, addressesOf },
}: GroupViewParts): GroupView {
  if (group === null)
    throw new MeshError('ERR_NO_COORDINATION', 'this mesh has no coordination group', {
      nextStep: 'Found one with rdb coordination:init on one node.',
    })
  const voters = group.voters.map((peerId): Omit<GroupVoterView, 'isLeader'> => {
    const isLocal = peerId === self.peerId
    const isNodeUp = isLocal || isUp(members.member(peerId), leader !== null)
    const failure = diskFailures.find((one) => one.peerId === peerId)
    return {
      peerId,
      name: nameOf(peerId),
      isUp: isNodeUp && failure === undefined,
      isLocal,
      ...(isNodeUp && failure !== undefined ? { problem: failure.reason } : {}),
      ...(isNodeUp ? {} : { tcpMultiaddrs: addressesOf(peerId) }),
    }
  })
  const needed = Math.floor(voters.length / 2) + 1
  const spareVoters = voters.filter(({ isUp }) => isUp).length - needed
  // A node that does not vote is told of the next leader, but not of the loss of the last one.
  const isLed = spareVoters >= 0 || group.voters.includes(self.peerId)
  const leading = isLed ? voters.find(({ peerId, isUp }) => peerId === leader && isUp) : undefined
  return {
    group: group.id,
    leader: leading === undefined ? null : { peerId: leading.peerId, name: leading.name },
    term,
    voters: voters.map((voter) => ({ ...voter, isLeader: voter === leading })),
    spareVoters,
  }
}

function isUp(member: Member | undefined, hasLeader: boolean): boolean {
  if (member === undefined) return false
  const { state, probationUntilMs } = member
  // A member on probation after a failure answers, although it takes no queries yet.
  if (state === 'failed') return probationUntilMs !== null
  // While a quorum follows a leader, a suspicion is most likely false.
  return state === 'alive' || (state === 'suspect' && hasLeader)
}
