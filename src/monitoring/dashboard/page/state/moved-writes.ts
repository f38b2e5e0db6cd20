/** Finds out where the writes of lost nodes go now. */
import type { FailoverEventView } from '../../../failovers/views.ts'
import type { LiveMemberView } from '../../../live-views.ts'
import { isUp } from './condition.ts'

/**
 * Returns the databases whose writes the nodes had, by the names of their current primaries. Roles
 * show a move seconds before its event, and still when the event has left the list. A failover from
 * before a node's present failure is no consequence of that failure.
 */
export function movedWrites(
  lost: readonly LiveMemberView[],
  members: readonly LiveMemberView[],
  failovers: readonly FailoverEventView[],
): Map<string, string[]> {
  const held = lost.flatMap(({ peerId, state, stateSinceWallMs, databases }) => [
    ...databases.filter(({ role }) => state === 'failed' && role !== 'replica'),
    ...failovers
      .filter((failover) => failover.peerId === peerId)
      .filter((failover) => state !== 'failed' || failover.atWallMs >= stateSinceWallMs)
      .flatMap(({ moved }) => moved.filter(({ kind }) => kind === 'writes')),
  ])
  const others = members.filter((member) => isUp(member) && !lost.includes(member))
  const moves = new Map<string, string[]>()
  for (const database of new Set(held.flatMap(({ name }) => name ?? []).sort())) {
    const to = others
      .filter(({ databases }) =>
        databases.some(({ name, role }) => name === database && role === 'primary'),
      )
      .map(({ name }) => name)
      .join(', ')
    if (to !== '') moves.set(to, [...(moves.get(to) ?? []), database])
  }
  return moves
}
