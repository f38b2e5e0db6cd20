import { describe, expect, it } from 'vitest'
import { NameRegistry } from '../../../../src/mesh/membership/core/members/names.ts'
import type { MemberEvent, MemberEventType } from '../../../../src/mesh/membership/core/types.ts'
import { NameWatch } from '../../../../src/mesh/membership/names.ts'
import { logEvent } from '../../../../src/monitoring/events/event-text.ts'
import type { NameConflictEventView } from '../../../../src/mesh/membership/views.ts'
import { createTestRecord } from '../../../support/member-records.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'

function setUp() {
  const names = new NameRegistry()
  const clock = new VirtualClock()
  const events: NameConflictEventView[] = []
  const log = createRecordingLog()
  const watch = new NameWatch({
    names,
    clock,
    publish: (event) => {
      logEvent(log, event)
      events.push(event)
    },
  })
  watch.handleSelf(createTestRecord('12D3self', { name: 'db1', nameSinceMs: 100 }))
  const emit = (type: MemberEventType, peerId: string, nameSinceMs: number): void => {
    const event: MemberEvent = {
      type,
      atMs: 0,
      record: createTestRecord(peerId, { name: 'db1', nameSinceMs }),
      from: 'x',
      reason: '',
      sinceProbeMs: null,
      evidence: null,
      suspectedBy: null,
      confirmedBy: [],
      probeMs: null,
      suspicionMs: null,
    }
    watch.handleEvent(event)
  }
  return { watch, names, events, log, emit, clock }
}

describe('a conflict of names', () => {
  it('is reported when it starts and ends', () => {
    const { events, log, emit, clock } = setUp()
    emit('member-joined', '12D3younger', 200)
    emit('member-suspected', '12D3younger', 200)
    clock.advance(1_000)
    emit('member-failed', '12D3younger', 200)
    expect(events).toEqual([
      {
        type: 'name-conflict',
        atWallMs: 0,
        name: 'db1',
        keeper: '12D3self',
        others: ['12D3younger'],
        reason:
          '2 members are called db1; 12D3self has had the name longest and keeps it, the others are shown as db1~ounger; give each node its own --name',
      },
      {
        type: 'name-conflict-ended',
        atWallMs: 1_000,
        name: 'db1',
        keeper: '12D3self',
        others: [],
        reason: 'only one member is called db1 now',
      },
    ])
    expect(log.lines.map((line) => line.split(' ')[0])).toEqual(['warn', 'info'])
  })

  it('is reported at most once a second with its current state', () => {
    const { events, log, emit, clock } = setUp()
    for (let index = 0; index < 40; index++)
      emit('member-joined', `12D3other${index}`, 1_000 - index)
    expect(events.map(({ others }) => others)).toEqual([['12D3other0']])
    clock.advance(1_000)
    expect(events.map(({ others }) => others[0])).toEqual(['12D3other0', '12D3other39'])
    for (let index = 0; index < 40; index++) emit('member-left', `12D3other${index}`, 1_000 - index)
    clock.advance(10_000)
    expect(log.lines.map((line) => line.split(' ')[0])).toEqual(['warn', 'warn', 'info'])
    for (const type of ['member-joined', 'member-left', 'member-joined', 'member-left'] as const)
      emit(type, '12D3late', 2_000)
    clock.advance(10_000)
    expect([events.slice(3).map(({ type }) => type), clock.pending]).toEqual([
      ['name-conflict', 'name-conflict-ended'],
      0,
    ])
  })

  it.each([
    ['member-left', null],
    ['member-failed', 'db1~theirs'],
  ] as const)('this node has the name once the older is %s', (type, shown) => {
    const { names, emit } = setUp()
    emit('member-joined', '12D3theirs', 50)
    expect(names.keeperOf('db1')).toBe('12D3theirs')
    emit(type, '12D3theirs', 50)
    expect([names.keeperOf('db1'), names.isContested('db1')]).toEqual(['12D3self', false])
    if (shown !== null) expect(names.shownName('12D3theirs', 'db1')).toBe(shown)
  })

  it('is not reported late after the watch has stopped', () => {
    const { watch, events, emit, clock } = setUp()
    emit('member-joined', '12D3younger', 200)
    emit('member-failed', '12D3younger', 200)
    watch.stop()
    clock.advance(1_000)
    expect(events.map(({ type }) => type)).toEqual(['name-conflict'])
  })

  it('is suspended while the other member is on probation', () => {
    const { names, emit } = setUp()
    for (const [type, contested] of [
      ['member-joined', true],
      ['member-failed', false],
      ['member-returning', false],
      ['member-joined', true],
      ['member-flapping', true],
    ] as const) {
      emit(type, '12D3other', 200)
      expect(names.isContested('db1')).toBe(contested)
    }
  })
})
