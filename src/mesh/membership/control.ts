/** Control methods of `rdb members`, `rdb members:force-leave` and `rdb reachability`. */
import { flag, nameOf } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import { MeshError } from '../../base/errors.ts'
import { findMember, type NamedMember } from './member-lookup.ts'
import type { MembershipPlane } from './open-membership.ts'
import type { ForceLeaveView, MemberView, ReachabilityView } from './views.ts'

export interface Deps {
  readonly membership: MembershipPlane
  readonly memberViews: {
    self(): { readonly name: string; readonly peerId: string }
    list(options?: { readonly withRemoved: boolean }): readonly MemberView[]
  }
}

/** Reads a member's shown name, its PeerId of 52 characters, or the end of that. */
export const memberName = nameOf('member', 128)

export const membershipMethods = {
  members: method({}, ({ memberViews }: Deps) => memberViews.list()),
  'path-checks': method({}, ({ membership }: Deps) => membership.pathChecks.run()),
  /** With `mesh`, the node also asks every member for its paths. */
  reachability: method(
    { mesh: flag },
    async (
      { memberViews, membership: { reachability } }: Deps,
      request,
    ): Promise<ReachabilityView> => {
      const mesh = request.mesh ? await reachability.askMesh() : null
      return { ...memberViews.self(), paths: reachability.paths(), mesh }
    },
  ),
}

/**
 * Removes a member that has failed or left.
 * @throws MeshError ERR_MEMBER_UNKNOWN, ERR_MEMBER_ALIVE, ERR_DRAINING
 */
export async function forceLeave(
  { memberViews, membership }: Deps,
  text: string,
): Promise<ForceLeaveView> {
  const members = memberViews.list({ withRemoved: true })
  const { peerId, name } = memberToRemove(text, members)
  const member = members.find(({ record }) => record.peerId === peerId)
  if (member?.local === true)
    throw new MeshError('ERR_MEMBER_ALIVE', `${name} is the local node`, {
      nextStep: 'Run rdb stop to stop the local node.',
    })
  if (member !== undefined && member.removedBy !== null) return { peerId, name, wasGone: true }
  if (
    (member?.state !== 'failed' && member?.state !== 'left') ||
    member.probationUntilWallMs !== null
  ) {
    const isReturning = member !== undefined && member.probationUntilWallMs !== null
    const namesakes = members.filter(
      (other) =>
        other.record.name === member?.record.name &&
        other.state === 'failed' &&
        other.probationUntilWallMs === null &&
        other.record.peerId !== peerId,
    )
    throw new MeshError(
      'ERR_MEMBER_ALIVE',
      `${name} is ${isReturning ? 'responding again' : (member?.state ?? 'alive')}; only a failed member can be removed${namesakes.length === 0 ? '' : `, such as ${new Intl.ListFormat('en-GB').format(namesakes.map((other) => other.name))}`}`,
      {
        ...(member?.state === 'suspect'
          ? {
              nextStep: 'Wait until it is alive or failed; rdb members --watch shows its state.',
            }
          : {}),
        details: { peerId, name, state: member?.state ?? null },
      },
    )
  }
  membership.driver.removeMember(peerId)
  if ((membership.members.member(peerId)?.removedBy ?? null) === null) {
    throw new MeshError(
      'ERR_DRAINING',
      'this node is joining or leaving the mesh, so it cannot remove members',
      { nextStep: 'Run the command again in a moment, or on another node.' },
    )
  }
  await membership.save()
  return { peerId, name, wasGone: false }
}

/** Finds a member. If several share the name, prefers a present one, then one not yet removed. */
function memberToRemove(text: string, members: readonly MemberView[]): NamedMember {
  const all = members.map((view) => ({ ...view, peerId: view.record.peerId }))
  const listed = all.filter(({ removedBy }) => removedBy === null)
  const present = listed.filter(({ state }) => state !== 'left')
  const among = [present, listed, all].find((group) =>
    group.some(({ name, peerId }) => text === name || text === peerId),
  )
  return findMember(text, among ?? listed)
}
