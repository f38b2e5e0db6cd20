import { expect, it } from 'vitest'
import type { SyncEntry, Update } from '../../../../../src/mesh/membership/core/types.ts'
import {
  permittedEntries,
  permittedUpdates,
} from '../../../../../src/mesh/membership/access/removals.ts'
import { record } from '../core/fixtures.ts'

const mayRemove = (peerIds: readonly string[]): boolean =>
  peerIds.every((peerId) => peerId === 'chief')
const removal = (from: string): Update => ({ kind: 'removed', peerId: 'x', incarnation: 1, from })

it('keeps removals only if their author and their sender may remove members', () => {
  const other: Update = {
    kind: 'suspect',
    peerId: 'x',
    incarnation: 1,
    from: 'a',
    evidence: 'probe',
  }
  const updates = [removal('chief'), removal('a'), other]
  expect(permittedUpdates(updates, 'chief', mayRemove)).toEqual([removal('chief'), other])
  expect(permittedUpdates(updates, 'a', mayRemove)).toEqual([other])
  expect(permittedUpdates([other], 'a', mayRemove)).toEqual([other])
})

it('keeps removals out of the member table of others, and leave messages in it', () => {
  const signed = { record: record('x', 1), envelope: new Uint8Array(0) }
  const removed: SyncEntry = { signed, state: 'left', leave: null }
  const left: SyncEntry = {
    signed,
    state: 'left',
    leave: { peerId: 'x', incarnation: 1, envelope: new Uint8Array(0) },
  }
  expect(permittedEntries([removed, left], 'a', mayRemove)).toEqual([left])
  expect(permittedEntries([removed, left], 'chief', mayRemove)).toEqual([removed, left])
})
