/**
 * Leaves out removals of members by peers that may not remove any (`peers.settings`). A removal is
 * unsigned, so the peer that passes it on must have that permission too. A permitted peer's own
 * announcement still reaches every node, whichever peers relay it.
 */
import type { SyncEntry, Update } from '../core/types.ts'

/** Whether all these peers may remove members. */
export type MayRemove = (peerIds: readonly string[]) => boolean

export function permittedUpdates(
  updates: readonly Update[],
  from: string,
  mayRemove: MayRemove,
): readonly Update[] {
  return updates.some(({ kind }) => kind === 'removed')
    ? updates.filter((update) => update.kind !== 'removed' || mayRemove([from, update.from]))
    : updates
}

export function permittedEntries(
  entries: readonly SyncEntry[],
  from: string,
  mayRemove: MayRemove,
): readonly SyncEntry[] {
  const isRemoval = ({ state, leave }: SyncEntry): boolean => state === 'left' && leave === null
  return entries.some(isRemoval) && !mayRemove([from])
    ? entries.filter((entry) => !isRemoval(entry))
    : entries
}
