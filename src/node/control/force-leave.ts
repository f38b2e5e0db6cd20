/** The control method of `rdb members:force-leave`, which concerns membership and coordination. */
import { method } from '../../base/control/methods.ts'
import type { CoordinationPlane } from '../../coordination/open-coordination.ts'
import { forceLeave, memberName } from '../../mesh/membership/control.ts'
import type { ForceLeaveView } from '../../mesh/membership/views.ts'

type Deps = Parameters<typeof forceLeave>[0] & { readonly coordination: CoordinationPlane }

export const forceLeaveMethod = method(
  { member: memberName },
  async (deps: Deps, { member }): Promise<ForceLeaveView> => {
    const voter = departedVoter(deps, member)
    if (voter === undefined) return await forceLeave(deps, member)
    await deps.coordination.removeVoter(voter.peerId)
    if (deps.membership.members.stateOf(voter.peerId) === 'left')
      await forceLeave(deps, voter.peerId)
    return { ...voter, wasGone: false }
  },
)

/**
 * Finds a voter that has left, or that membership has forgotten. The group still counts on it,
 * and its leader must confirm the removal.
 */
function departedVoter({ coordination, membership, memberViews }: Deps, text: string) {
  const others = memberViews
    .list({ withRemoved: true })
    .filter((one) => one.state !== 'left' || one.removedBy !== null)
  if (others.some(({ name, state }) => name === text && state !== 'left')) return undefined
  return coordination.group.belonging.group?.voters
    .filter((peerId) => !others.some(({ record }) => record.peerId === peerId))
    .map((peerId) => ({ peerId, name: membership.nameOf(peerId) }))
    .find(({ peerId, name }) => text === name || text === peerId)
}
