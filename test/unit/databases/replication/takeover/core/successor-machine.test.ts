import { describe, expect, it } from 'vitest'
import {
  SWITCH_POINTS_MAX,
  LEASE_MS,
  NO_POLICY,
  type WriterRecord,
} from '../../../../../../src/databases/replication/takeover/core/record.ts'
import {
  type Findings,
  INQUIRY_MS,
  LAG_MS_MAX,
  type Observation,
  SILENT_MS,
  SuccessorMachine,
} from '../../../../../../src/databases/replication/takeover/core/successor-machine.ts'
import { A, ASYNC, B, C, switchPointOf, HELD, READ, recordOf, SYNC } from './fixtures.ts'

const UP: Observation = { held: HELD, stalenessMs: 0, writer: 'up', isRefusing: false }

/** The machine of B, which has read version 1 of the record at the time 0. */
function setUp(fields: Partial<WriterRecord>, first: Partial<Observation> = {}) {
  const machine = new SuccessorMachine(0, B)
  let record = recordOf(fields)
  let version = 1
  let seen = { ...UP, ...first }
  const answer = (nowMs: number, changed?: Partial<WriterRecord>): void => {
    if (changed !== undefined) [record, version] = [{ ...record, ...changed }, version + 1]
    machine.handleRecord(nowMs, { kind: 'found', record, version })
  }
  /** Answers the reads, and names the other effect. */
  const next = (nowMs: number, observed: Partial<Observation> = {}): string => {
    seen = { ...seen, ...observed }
    const effects = machine.next(nowMs, seen)
    const effect = effects.find(({ kind }) => kind !== 'inquire')
    if (effects.some(({ kind }) => kind === 'inquire'))
      machine.handleFindings(voters.findings, voters.leads)
    if (effect?.kind === 'read') return (answer(nowMs), next(nowMs))
    if (effect?.kind !== 'change') return effect?.kind ?? 'wait'
    taken.push(effect.record)
    return effect.record.isChallenged ? 'challenge' : 'take'
  }
  const taken: WriterRecord[] = []
  const voters = { findings: 'unreached' as Findings, leads: false }
  machine.next(0, seen)
  answer(0)
  return { machine, answer, next, taken, voters }
}

describe('the listed follower', () => {
  it('takes over at once from a dead primary, and fences it', () => {
    const { machine, answer, next, taken } = setUp({
      follower: B,
      cuts: Array(SWITCH_POINTS_MAX).fill(switchPointOf({ nextEpoch: 2 })),
    })
    machine.handleHeard(10)
    expect([next(10), machine.isFenced(HELD)]).toEqual(['wait', false])
    expect([next(10, { writer: 'dead' }), machine.isFenced(HELD), machine.isGranted(HELD)]).toEqual(
      ['take', true, false],
    )
    expect(taken[0]).toMatchObject({ epoch: 3, writer: B, follower: null, policy: SYNC })
    expect([taken[0]?.cuts.length, taken[0]?.cuts.at(-1)]).toEqual([
      SWITCH_POINTS_MAX,
      switchPointOf(),
    ])
    answer(20, taken[0])
    expect([machine.isGranted(HELD), machine.isFenced(HELD), next(99_000)]).toEqual([
      true,
      true,
      'wait',
    ])
  })

  it('does not take a primary for dead that it has heard since', () => {
    const { machine, next } = setUp({ follower: B }, { writer: 'dead', held: null })
    machine.handleHeard(1)
    expect(next(2, { held: HELD })).toBe('wait')
  })

  it('leaves a primary alone while most voters find it working', () => {
    const { next, voters } = setUp({ follower: B })
    voters.findings = 'working'
    for (let second = 1; second <= 20; second++) expect(next(second * INQUIRY_MS)).toBe('wait')
    voters.findings = 'unreached'
    const silentMs = 20 * INQUIRY_MS + SILENT_MS
    expect([next(silentMs - 1), next(silentMs)]).toEqual(['wait', 'challenge'])
  })

  it.each([
    [false, SILENT_MS],
    [true, INQUIRY_MS + SILENT_MS],
  ])('excuses a missing lease only once, and only as the leader: %s', (leads, dueMs) => {
    const { next, voters } = setUp({ follower: B })
    Object.assign(voters, { findings: 'without-lease', leads })
    const steps = [INQUIRY_MS, dueMs - 1, dueMs].map((nowMs) => next(nowMs))
    expect(steps).toEqual(['wait', 'wait', 'challenge'])
  })

  it('challenges a silent primary, and leaves it a moment to answer', () => {
    const { machine, answer, next } = setUp({ follower: B })
    machine.handleHeard(100)
    expect([next(99 + SILENT_MS), machine.nextDeadlineMs()]).toEqual(['wait', 100 + SILENT_MS])
    expect([next(100 + SILENT_MS), machine.isFenced(HELD), machine.nextDeadlineMs()]).toEqual([
      'challenge',
      false,
      99 + SILENT_MS + INQUIRY_MS,
    ])
    answer(2_000, { isChallenged: true })
    expect(next(2_499)).toBe('wait')
    machine.handleHeard(2_000)
    expect([next(1_999 + SILENT_MS), next(2_000 + SILENT_MS)]).toEqual(['wait', 'take'])
  })

  it('waits again after each change of the record', () => {
    const { answer, next } = setUp({ follower: B })
    next(SILENT_MS)
    answer(2_000, {})
    expect([next(1_999 + SILENT_MS), next(2_000 + SILENT_MS)]).toEqual(['wait', 'challenge'])
    answer(4_000, { isChallenged: true })
    expect([next(4_499), next(4_500)]).toEqual(['wait', 'take'])
  })

  it.each([
    ['conflict', false],
    ['unanswered', true],
  ] as const)('keeps its fence after the answer %s: %s', (kind, isFenced) => {
    const { machine, answer, next } = setUp({ follower: B })
    next(0, { isRefusing: true })
    machine.handleRecord(0, { kind })
    expect([machine.isFenced(HELD), machine.next(200, UP)]).toEqual([true, [READ]])
    answer(200)
    expect(machine.isFenced(HELD)).toBe(isFenced)
  })

  it.each<[string, Partial<WriterRecord>, Partial<Observation>]>([
    ['another is listed', { follower: C }, {}],
    ['none is listed', { follower: null }, {}],
    ['failover is manual', { policy: { ...SYNC, isAutomatic: false } }, {}],
    ['its state is of an earlier epoch', { epoch: 3 }, {}],
    ['its copy is not whole', {}, { held: null }],
  ])('leaves the record alone if %s', (_, fields, observed) => {
    expect(setUp({ follower: B, ...fields }).next(99_000, { writer: 'dead', ...observed })).toBe(
      'wait',
    )
  })

  it('leaves 30 s for a handover', () => {
    const { next } = setUp({ follower: B })
    expect([next(10, { writer: 'following' }), next(30_009), next(30_010)]).toEqual([
      'wait',
      'wait',
      'challenge',
    ])
  })
})

describe('the giver of a handover', () => {
  it('takes the writes back from a taker that is dead, or stays away for 20 s', () => {
    const { next, taken } = setUp({ writer: B })
    expect([next(50_000), next(50_000, { writer: 'absent' }), next(69_999), next(70_000)]).toEqual([
      'wait',
      'wait',
      'wait',
      'take',
    ])
    expect(taken[0]?.cuts).toEqual([switchPointOf()])
    expect(setUp({ writer: B }).next(0, { writer: 'dead' })).toBe('take')
  })
})

describe('a follower without sync=1', () => {
  it('challenges, waits for the lease, and lets better ones go first', () => {
    const { machine, answer, next, taken } = setUp({ policy: ASYNC })
    machine.handlePoll(0, 0)
    expect([next(9_000), next(9_000, { writer: 'absent' })]).toEqual(['wait', 'challenge'])
    answer(10_000, { isChallenged: true })
    expect([next(9_999 + LEASE_MS), next(10_000 + LEASE_MS), next(16_000)]).toEqual([
      'wait',
      'poll',
      'wait',
    ])
    machine.handlePoll(16_000, 2)
    expect([next(19_999), next(20_000)]).toEqual(['wait', 'take'])
    expect(taken.at(-1)?.cuts).toEqual([switchPointOf({ isLossless: false })])
  })

  it('challenges once in a lease, and polls anew for each challenge', () => {
    const { machine, answer, next } = setUp(
      { policy: ASYNC, isChallenged: true },
      { writer: 'dead' },
    )
    expect(next(LEASE_MS)).toBe('poll')
    machine.handlePoll(LEASE_MS, 1)
    machine.handleNews(6_000)
    machine.next(6_000, { ...UP, writer: 'dead' })
    answer(6_000, { isChallenged: false })
    expect(next(6_000)).toBe('challenge')
    answer(6_000, {})
    expect([next(10_999), next(11_000)]).toEqual(['wait', 'challenge'])
    answer(11_000, { isChallenged: true })
    expect(next(16_000)).toBe('poll')
  })

  it.each([
    [null, 'wait'],
    [LAG_MS_MAX + 501, 'wait'],
    [LAG_MS_MAX + 500, 'challenge'],
  ])('with a staleness of %s ms, 500 ms after the primary went: %s', (stalenessMs, effect) => {
    const { next } = setUp({ policy: ASYNC })
    next(100, { writer: 'dead', stalenessMs: null })
    expect(next(600, { stalenessMs })).toBe(effect)
  })
})

describe('a forced takeover', () => {
  it.each([
    [HELD, C, 3, false],
    [HELD, B, 3, true],
    [{ ...HELD, epoch: 1 }, B, 3, false],
    [{ ...HELD, epoch: 4 }, B, 5, false],
  ])(
    'waits for the lease, from %j beside the listed %j',
    (held, follower, nextEpoch, isLossless) => {
      const { machine, answer, next, taken } = setUp({ follower }, { held })
      machine.force(0)
      expect([next(0), machine.isForced]).toEqual(['challenge', true])
      answer(10, { isChallenged: true })
      expect([next(9 + LEASE_MS), next(10 + LEASE_MS)]).toEqual(['wait', 'take'])
      expect(taken.at(-1)?.cuts).toEqual([
        switchPointOf({ epoch: held.epoch, nextEpoch, isLossless }),
      ])
    },
  )

  it.each([true, false])('ends only if the primary clears the challenge: %s', (isChallenged) => {
    const { machine, answer, next } = setUp({ isChallenged: true })
    machine.force(0)
    next(0)
    next(1)
    machine.force(2)
    expect(machine.next(2, UP)).toEqual([READ])
    answer(2, { isChallenged })
    expect(machine.isForced).toBe(isChallenged)
    machine.cancelForce()
    expect(machine.isForced).toBe(false)
  })

  it('is refused where the primary holds no lease', () => {
    const { machine, next } = setUp({ policy: NO_POLICY })
    machine.force(0)
    expect([next(0), machine.isForced]).toEqual(['wait', false])
  })
})

it.each<[Partial<WriterRecord>, number, boolean]>([
  [{}, 50, true],
  [{}, 49, false],
  [{ writer: A }, 50, false],
  [{ epoch: 4 }, 50, false],
  [{ cuts: [] }, 50, false],
  [{ epoch: 2, cuts: [switchPointOf({ nextEpoch: 2 })] }, 50, false],
])('is granted the writes by %j with state %i: %s', (fields, sequence, isGranted) => {
  const { machine } = setUp({
    epoch: 3,
    writer: B,
    cuts: [switchPointOf({ nextEpoch: 1 }), switchPointOf({ nextEpoch: 2 }), switchPointOf()],
    ...fields,
  })
  expect([machine.isGranted({ ...HELD, sequence }), machine.isGranted(null)]).toEqual([
    isGranted,
    false,
  ])
})

it('reads the record when the writer goes, and in each lease while it is gone', () => {
  for (const [policy, deadlineMs] of [
    [SYNC, 100 + LEASE_MS],
    [NO_POLICY, null],
  ] as const) {
    const { machine, answer } = setUp({ policy })
    const gone = { ...UP, writer: 'absent' } as const
    expect([machine.next(50, UP), machine.nextDeadlineMs(), machine.next(100, gone)]).toEqual([
      [],
      null,
      [READ],
    ])
    answer(100)
    expect([machine.next(100, gone), machine.nextDeadlineMs()]).toEqual([[], deadlineMs])
  }
})
