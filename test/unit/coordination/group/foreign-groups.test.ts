import { describe, expect, it } from 'vitest'
import type { KnownGroup } from '../../../../src/coordination/group/group-file.ts'
import type { Notice } from '../../../../src/coordination/group/announcements.ts'
import {
  ForeignGroups,
  markOf,
  RECONSIDER_MS,
} from '../../../../src/coordination/group/foreign-groups.ts'
import { turn, VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'

const own = 'a'.repeat(32)
const other = 'b'.repeat(32)
const notice = { leaderPeerId: 'x', voterPeerIds: ['x'], replacedGroups: [] } as unknown as Notice

/**
 * Returns a node of the group `own`.
 *
 * @param groups what the voters `one` and `two` say that they belong to
 */
function member(groups: Map<string, string | null>, voterId: string | null = null) {
  const clock = new VirtualClock()
  const log = createRecordingLog()
  let group: KnownGroup = { id: own, voters: ['one', 'two'], replaced: [], voterId }
  const foreign = new ForeignGroups({
    clock,
    log,
    belonging: {
      get group() {
        return group
      },
      take: (taken, givenUp) => {
        const isFree = group.id === givenUp
        if (isFree) group = { ...taken, voterId: null }
        return Promise.resolve(isFree)
      },
    },
    members: () => Array.from(groups, ([peerId, coordination]) => ({ peerId, coordination })),
    onJoined: () => undefined,
  })
  return { clock, log, foreign, groupId: () => group.id }
}

describe('a notice of another coordination group', () => {
  it('is followed once all voters of the own group belong to another one', async () => {
    const groups = new Map<string, string | null>([
      ['one', markOf(other)],
      ['two', markOf(own)],
    ])
    const { clock, log, foreign, groupId } = member(groups)
    foreign.consider(other, notice)
    clock.advance(3 * RECONSIDER_MS)
    await turn()
    expect(groupId()).toBe(own)
    expect(log.lines.filter((line) => line.includes('two coordination groups'))).toHaveLength(1)
    groups.set('two', null)
    clock.advance(RECONSIDER_MS)
    await turn()
    expect(groupId()).toBe(own)
    groups.set('two', markOf(other))
    clock.advance(RECONSIDER_MS)
    await turn()
    expect(groupId()).toBe(other)
  })

  it('is never followed by a voter, which has a copy of the agreed log', async () => {
    const groups = new Map([
      ['one', markOf(other)],
      ['two', markOf(other)],
    ])
    const { clock, foreign, groupId } = member(groups, 'voter')
    foreign.consider(other, notice)
    clock.advance(3 * RECONSIDER_MS)
    await turn()
    expect(groupId()).toBe(own)
  })
})
