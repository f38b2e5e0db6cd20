/** Control methods of `rdb coordination:…` and `rdb leader`. */
import { nullable, within } from '../base/control/fields.ts'
import { method } from '../base/control/methods.ts'
import { MeshError } from '../base/errors.ts'
import type { MembershipPlane } from '../mesh/membership/open-membership.ts'
import { TOKEN_MAX } from './fencing/core/record.ts'
import { groupView } from './group/group-view.ts'
import type { CoordinationPlane } from './open-coordination.ts'
import { rivalsOf } from './rivals.ts'
import type { CoordinationView } from './views.ts'

export interface Deps {
  readonly coordination: CoordinationPlane
  readonly membership: MembershipPlane
}

export const coordinationMethods = {
  /** Founds a group with the local node as its only voter. */
  'coordination-init': method({}, async ({ coordination, membership }: Deps, _request, signal) => {
    const { agreement, group } = coordination
    refuseWithEtcd(coordination)
    await agreement.discoverGroup(signal)
    if (group.belonging.group === null) refuseSecondGroup(membership)
    await group.found()
    return groupView({ group, membership })
  }),
  /** Continues with the local node as the only voter, after most others were lost for good. */
  'coordination-recover': method({}, async ({ coordination, membership }: Deps) => {
    const { group } = coordination
    refuseWithEtcd(coordination)
    await group.recover()
    return groupView({ group, membership })
  }),
  /** Continues the fencing tokens above all earlier ones, after the store has gone back. */
  'coordination-raise-tokens': method(
    { above: nullable(within(0, TOKEN_MAX / 2, 'the token to stay above')) },
    async ({ coordination }: Deps, { above }, signal) => ({
      above: await coordination.fencing.raise(above ?? 0, signal),
    }),
  ),
  'coordination-status': method(
    {},
    ({ coordination: { etcd, group, fencing }, membership }: Deps): CoordinationView => {
      const tokens = fencing.problem === null ? {} : { tokenProblem: fencing.problem }
      if (etcd !== null) return { etcd: etcd.status, ...tokens }
      const rivals = rivalsOf(membership.members).map(({ peerId }) => membership.nameOf(peerId))
      return {
        ...groupView({ group, membership }),
        ...(rivals.length === 0 ? {} : { rivals }),
        ...tokens,
      }
    },
  ),
}

/** @throws MeshError ERR_OPTION_INVALID if other nodes already use a group or etcd */
function refuseSecondGroup({ members, nameOf }: MembershipPlane): void {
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

/** @throws MeshError ERR_OPTION_INVALID if the nodes agree through etcd, and so have no voters */
function refuseWithEtcd({ etcd }: CoordinationPlane): void {
  if (etcd === null) return
  throw new MeshError('ERR_OPTION_INVALID', 'the nodes of this mesh agree through etcd', {
    nextStep: 'Set the option coordination to "on" on every node to let them agree themselves.',
  })
}
