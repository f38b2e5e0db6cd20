/** Joins the copies that members announce with the servers that the node lists itself. */
import type { DatabaseCopyView, DatabaseView } from '../../../../databases/views.ts'
import type { LiveMemberView } from '../../../live-views.ts'

export function listedServersOf(view: DatabaseView | undefined): DatabaseCopyView[] {
  return view?.copies.filter(({ isListed }) => isListed) ?? []
}

/** Whether a member's copy has a row of its own. A listed server replaces the peers beside it. */
export function hasOwnRow({ peerId }: LiveMemberView, view: DatabaseView | undefined): boolean {
  return view?.peersBesideServers?.includes(peerId) !== true
}
