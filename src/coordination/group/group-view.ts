/** Describes the coordination group and its voters. */
import { MeshError } from '../../base/errors.ts'
import type { Member } from '../../mesh/membership/core/types.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import { majorityOf } from '../raft/core/quorum.ts'
import type { GroupView, GroupVoterView } from '../views.ts'
import type { Belonging } from './belonging.ts'
import type { MeshGroup } from './mesh-group.ts'

export interface GroupViewDeps {
  readonly group: Pick<MeshGroup, 'leader' | 'term' | 'diskFailures' | 'lostLogs'> & {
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
    lostLogs,
  },
  membership: { self, members, nameOf, addressesOf },
}: GroupViewDeps): GroupView {
  if (group === null)
    throw new MeshError('ERR_NO_COORDINATION', 'this mesh has no coordination group', {
      nextStep: 'Found one with rdb coordination:init on one node.',
    })
  const voters = group.voters.map((peerId): Omit<GroupVoterView, 'isLeader'> => {
    const isLocal = peerId === self.peerId
    const isNodeUp = isLocal || isUp(members.member(peerId), leader !== null)
    const failure = diskFailures.find((one) => one.peerId === peerId)
    const hasLostLog = isNodeUp && failure === undefined && lostLogs.includes(peerId)
    return {
      peerId,
      name: nameOf(peerId),
      isUp: isNodeUp && failure === undefined && !hasLostLog,
      isLocal,
      ...(hasLostLog ? { hasLostLog } : {}),
      ...(isNodeUp && failure !== undefined ? { problem: failure.reason } : {}),
      ...(isNodeUp ? {} : { tcpMultiaddrs: addressesOf(peerId) }),
    }
  })
  const needed = majorityOf(voters.length)
  const spareVoters = voters.filter(({ isUp }) => isUp).length - needed
  // A node that does not vote learns of the next leader, but not of the loss of the last one.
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
