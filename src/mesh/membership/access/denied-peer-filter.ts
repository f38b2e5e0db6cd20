/**
 * Removes accusations against denied peers from everything that this node sends. It finds them
 * unreachable only because it refuses them, so others must not hear that they failed.
 */
import type { Packet, SyncEntry, Update } from '../core/types.ts'

type IsAllowed = (peerId: string) => boolean

export function withoutDeniedUpdates(
  updates: readonly Update[],
  isAllowed: IsAllowed,
): readonly Update[] {
  return allOrFiltered(
    updates,
    (update) => (update.kind !== 'suspect' && update.kind !== 'failed') || isAllowed(update.peerId),
  )
}

export function withoutDeniedInPacket(packet: Packet, isAllowed: IsAllowed): Packet {
  const updates = withoutDeniedUpdates(packet.updates, isAllowed)
  const reports = allOrFiltered(packet.reports, ({ peerId }) => isAllowed(peerId))
  return updates === packet.updates && reports === packet.reports
    ? packet
    : { ...packet, updates, reports }
}

export function withoutDeniedEntries(
  entries: readonly SyncEntry[],
  isAllowed: IsAllowed,
): readonly SyncEntry[] {
  return entries.filter(
    ({ state, signed }) =>
      (state !== 'suspect' && state !== 'failed') || isAllowed(signed.record.peerId),
  )
}

/** Returns the same array when nothing is removed, which is nearly always. */
function allOrFiltered<Item>(
  items: readonly Item[],
  passes: (item: Item) => boolean,
): readonly Item[] {
  return items.every(passes) ? items : items.filter(passes)
}
