import type { SavedState } from '../raft/core/types.ts'
import { CoordinationState } from '../core/state.ts'
import { decodeCommand, decodeState, encodeState } from '../wire/commands.ts'

/**
 * Returns the state after all entries on the disk, including those that no quorum can confirm any
 * more.
 * @throws Error when a later version wrote them
 */
export function agreedState({ snapshot, entries }: SavedState): Uint8Array {
  const start = decodeState(snapshot.data)
  if (!start.ok) throw new Error(`the agreed state cannot be read: ${start.reason}`)
  const state = new CoordinationState(start.value)
  for (const entry of entries) {
    if (entry.kind !== 'command') continue
    const command = decodeCommand(entry.data)
    if (!command.ok) throw new Error(`the agreed log cannot be read: ${command.reason}`)
    state.apply(entry.index, command.value)
  }
  return encodeState(state.snapshot())
}
