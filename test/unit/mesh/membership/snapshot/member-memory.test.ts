import { describe, expect, it } from 'vitest'
import type {
  MemberSnapshot,
  SnapshotMember,
} from '../../../../../src/mesh/membership/snapshot/member-snapshot.ts'
import type { Member, MemberState } from '../../../../../src/mesh/membership/core/types.ts'
import { MemberMemory } from '../../../../../src/mesh/membership/snapshot/member-memory.ts'
import { createTestRecord } from '../../../../support/member-records.ts'
import { VirtualClock } from '../../../../support/clock.ts'

const DAY_MS = 24 * 3_600_000

function memoryOf(
  members: ReadonlyArray<readonly [peerId: string, state: MemberState, changes?: Partial<Member>]>,
  loaded: MemberSnapshot | null = null,
) {
  const clock = new VirtualClock()
  clock.advance(100 * DAY_MS)
  const table = members.map(([peerId, state, changes]): Member => ({
    signed: { record: createTestRecord(peerId, { name: peerId }), envelope: new Uint8Array() },
    state,
    stateSinceMs: 0,
    suspectedBy: [],
    probationUntilMs: null,
    flapping: false,
    removedBy: null,
    ...changes,
  }))
  const memory = new MemberMemory({ loaded, selfName: 'local1', clock })
  return {
    clock,
    nameSinceWallMs: memory.nameSinceWallMs,
    expected: (ageMs: number) => memory.expected(ageMs),
    collect: () => memory.collect(table),
    /** Empties the member table, as when the time of its failed members is over. */
    forgetTable: () => table.splice(0),
    lastKnown: (peerId: string) => memory.lastKnown(peerId),
  }
}

const old = (
  peerId: string,
  ageMs: number,
  changes: Partial<SnapshotMember> = {},
): SnapshotMember => ({
  peerId,
  name: peerId,
  tcpMultiaddrs: ['/ip4/1.2.3.4/tcp/1'],
  lastSeenWallMs: 100 * DAY_MS - ageMs,
  hasLeft: false,
  ...changes,
})
const loadedOf = (...members: readonly SnapshotMember[]): MemberSnapshot => ({
  name: 'local1',
  nameSinceWallMs: 5,
  members,
})

describe('the remembered members', () => {
  it('include living members, failed ones with their time, and ones that left', () => {
    const { members } = memoryOf([
      ['a', 'alive'],
      ['s', 'suspect'],
      ['f', 'failed', { stateSinceMs: 99 * DAY_MS }],
      ['l', 'left', { stateSinceMs: 98 * DAY_MS }],
    ]).collect()
    expect(
      members.map(({ peerId, lastSeenWallMs, hasLeft }) => [
        peerId,
        lastSeenWallMs / DAY_MS,
        hasLeft,
      ]),
    ).toEqual([
      ['a', 100, false],
      ['s', 100, false],
      ['f', 99, false],
      ['l', 98, true],
    ])
  })

  it('exclude removed members and those without an address', () => {
    const removed = memoryOf([['r', 'left', { removedBy: 'x' }]], loadedOf(old('r', DAY_MS)))
    expect(removed.collect().members).toEqual([])
    const mute: Member = {
      signed: { record: createTestRecord('m', { tcpMultiaddrs: [] }), envelope: new Uint8Array() },
      state: 'alive',
      stateSinceMs: 0,
      suspectedBy: [],
      probationUntilMs: null,
      flapping: false,
      removedBy: null,
    }
    expect(memoryOf([['m', 'alive', mute]]).collect().members).toEqual([])
  })

  it('keep unseen members for seven days unless the member table knows better', () => {
    const memory = memoryOf(
      [['back', 'alive']],
      loadedOf(
        old('back', 3 * DAY_MS),
        old('absent', 3 * DAY_MS),
        old('stale', 8 * DAY_MS, { absentMs: 8 * DAY_MS }),
      ),
    )
    expect(
      memory
        .collect()
        .members.map(({ peerId, lastSeenWallMs }) => [peerId, lastSeenWallMs / DAY_MS]),
    ).toEqual([
      ['back', 100],
      ['absent', 97],
    ])
  })

  it('are forgotten by the running time of this node over all runs, not by the date', () => {
    const first = memoryOf([], loadedOf(old('past', 90 * DAY_MS), old('future', -700 * DAY_MS)))
    first.clock.advance(4 * DAY_MS)
    const second = memoryOf([], first.collect())
    second.clock.advance(3 * DAY_MS)
    expect(second.collect().members.map(({ peerId }) => peerId)).toEqual(['future', 'past'])
    second.clock.advance(1)
    expect(second.collect().members).toEqual([])
  })

  it('have their names for as long, whichever run saw them last', () => {
    const memory = memoryOf(
      [['failed', 'failed', { stateSinceMs: 99 * DAY_MS }]],
      loadedOf(old('earlier', 3 * DAY_MS)),
    )
    expect(memory.lastKnown('earlier')).toMatchObject({ name: 'earlier' })
    memory.collect()
    memory.forgetTable()
    const names = memory.collect().members.map(({ name }) => name)
    expect(names.sort()).toEqual(['earlier', 'failed'])
    expect(memory.lastKnown('failed')).toMatchObject({ tcpMultiaddrs: [expect.any(String)] })
  })

  it('count for the quorum when they are recent and have not left', () => {
    const memory = memoryOf(
      [],
      loadedOf(
        old('recent', 1_000),
        old('gone', 1_000, { hasLeft: true }),
        old('long-ago', DAY_MS),
      ),
    )
    expect(memory.expected(DAY_MS / 2).map(({ peerId }) => peerId)).toEqual(['recent'])
  })
})

describe('the age of the name', () => {
  it.each([
    ['is kept over restarts', loadedOf(), 5],
    ['starts anew with another name', { ...loadedOf(), name: 'other' }, 100 * DAY_MS],
    ['starts with the first life', null, 100 * DAY_MS],
    [
      'is not in the future, whatever the clock said then',
      { ...loadedOf(), nameSinceWallMs: 200 * DAY_MS },
      100 * DAY_MS,
    ],
  ])('%s', (_what, loaded, sinceMs) => {
    const memory = memoryOf([], loaded)
    expect([memory.nameSinceWallMs, memory.collect().nameSinceWallMs]).toEqual([sinceMs, sinceMs])
  })
})
