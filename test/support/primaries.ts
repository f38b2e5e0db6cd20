import type { PrimaryMemories } from '../../src/databases/writer/primaries-file.ts'
import { Primaries, type PrimariesParts } from '../../src/databases/writer/primaries.ts'
import { VirtualClock } from './clock.ts'
import { createRecordingLog } from './log.ts'

/** For a node called `self`; keeps what it saves in `saved`. */
export function testPrimaries(
  engines: PrimariesParts['engines'],
  parts: Partial<PrimariesParts> = {},
): { readonly primaries: Primaries; readonly saved: PrimaryMemories[] } {
  const saved: PrimaryMemories[] = []
  const primaries = new Primaries({
    self: { peerId: 'self', name: 'self' },
    engines,
    memories: new Map(),
    save: (memories) => {
      saved.push(memories)
      return Promise.resolve()
    },
    clock: new VirtualClock(),
    log: createRecordingLog(),
    ...parts,
  })
  return { primaries, saved }
}
