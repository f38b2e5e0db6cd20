/** Control methods of `rdb members`, `rdb members:force-leave` and `rdb reachability`. */
import { flag, nameOf } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import { MeshError } from '../../base/errors.ts'
import { listText } from '../../base/list-text.ts'
import { findMember } from './member-lookup.ts'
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
 * Removes a failed member for good.
 * @throws MeshError ERR_MEMBER_UNKNOWN, ERR_MEMBER_ALIVE, ERR_DRAINING
 */
export async function forceLeave(
  { memberViews, membership }: Deps,
  text: string,
): Promise<ForceLeaveView> {
  const members = memberViews.list({ withRemoved: true })
  const named = members.map((view) => ({
    peerId: view.record.peerId,
    name: view.name,
    state: view.state,
  }))
  // A departed member may have had the name of a present one.
  const expected = named.filter(({ state }) => state !== 'left')
  const gone = expected.some(({ name: other }) => other === text)
    ? []
    : named.filter(
        (other) => other.state === 'left' && (other.name === text || other.peerId === text),
      )
  const { peerId, name } = findMember(text, gone.length > 0 ? gone : expected)
  const member = members.find(({ record }) => record.peerId === peerId)
  if (member?.local === true)
    throw new MeshError('ERR_MEMBER_ALIVE', `${name} is the local node`, {
      nextStep: 'Run rdb leave to stop the local node.',
    })
  if (member?.state === 'left') return { peerId, name, wasGone: true }
  if (member?.state !== 'failed' || member.probationUntilWallMs !== null) {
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
      `${name} is ${isReturning ? 'responding again' : (member?.state ?? 'alive')}; only a failed member can be removed${namesakes.length === 0 ? '' : `, such as ${listText(namesakes.map((other) => other.name))}`}`,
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
  if (membership.members.member(peerId)?.state !== 'left') {
    throw new MeshError(
      'ERR_DRAINING',
      'this node is joining or leaving the mesh, so it cannot remove members',
      { nextStep: 'Run the command again in a moment, or on another node.' },
    )
  }
  await membership.save()
  return { peerId, name, wasGone: false }
}
