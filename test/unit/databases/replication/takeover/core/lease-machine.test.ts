import { describe, expect, it } from 'vitest'
import {
  HEARTBEAT_MS,
  LeaseMachine,
} from '../../../../../../src/databases/replication/takeover/core/lease-machine.ts'
import {
  type NamedNode,
  NO_POLICY,
  type Policy,
  type WriterRecord,
} from '../../../../../../src/databases/replication/takeover/core/record.ts'
import { A, ASYNC, B, C, switchPointOf, READ, recordOf, SYNC } from './fixtures.ts'

const round = (number: number, to = B) => ({ kind: 'round', round: number, to })
const change = (fields: Partial<WriterRecord>, ifVersion: number) => ({
  kind: 'change',
  record: recordOf(fields),
  ifVersion,
})

/** A primary that has read the record, at the time 0. */
function started(record: WriterRecord | null, policy: Policy | null = SYNC) {
  const machine = new LeaseMachine({ self: A, epoch: 2, policy })
  const find = (nowMs: number, fields: Partial<WriterRecord>, version: number): void =>
    machine.handleRecord(nowMs, { kind: 'found', record: recordOf(fields), version })
  /** Reads the record, which renews the lease. */
  const renew = (
    nowMs: number,
    fields: Partial<WriterRecord>,
    version: number,
    up: NamedNode[] = [],
  ): void => {
    machine.handleNews(nowMs)
    machine.next(nowMs, up)
    find(nowMs, fields, version)
  }
  machine.next(0, [])
  machine.handleRecord(0, { kind: 'found', record, version: record === null ? 0 : 1 })
  return { machine, find, renew }
}

/** Its claim has made version 2. */
function claimed(policy = SYNC, follower: NamedNode | null = null) {
  const all = started(recordOf({ policy, follower }), policy)
  all.machine.next(0, [])
  all.find(0, { policy, follower }, 2)
  return all
}

/** B has confirmed two rounds, and is listed in version 3. */
function listed(policy = SYNC) {
  const all = claimed(policy)
  for (const number of [1, 2]) {
    all.machine.next(0, [B])
    all.machine.handleRound(0, number, 'arrived')
  }
  all.machine.next(0, [B])
  all.find(0, { policy, follower: B }, 3)
  return all
}

describe('the lease', () => {
  it('begins with a change of the record, and counts from its request', () => {
    const { machine, find } = started(recordOf())
    expect([machine.hasClaimed, machine.isPolicyAgreed, machine.obstacle(0)]).toEqual([
      false,
      false,
      'lease',
    ])
    expect(machine.next(100, [B])).toEqual([change({}, 1)])
    expect([machine.next(200, [B]), machine.nextDeadlineMs(), machine.shipsTo]).toEqual([
      [],
      null,
      null,
    ])
    find(300, {}, 2)
    expect([machine.leaseUntilMs, machine.isPolicyAgreed, machine.isReleased]).toEqual([
      4_850,
      true,
      false,
    ])
    expect([4_849, 4_850].map((atMs) => machine.obstacle(atMs))).toEqual([null, 'lease'])
    expect([4_849, 4_850].map((atMs) => machine.mayAcknowledge(atMs, 1))).toEqual([true, false])
    expect([machine.next(300, []), machine.nextDeadlineMs(), machine.next(1_000, [])]).toEqual([
      [],
      1_000,
      [READ],
    ])
  })

  it('is not renewed by a challenged record, or by a failed read', () => {
    const { machine, find, renew } = claimed()
    renew(500, { isChallenged: true }, 3)
    expect([machine.leaseUntilMs, machine.next(600, [])]).toEqual([4_750, [change({}, 3)]])
    machine.handleRecord(700, { kind: 'conflict' })
    expect([machine.leaseUntilMs, machine.next(700, [])]).toEqual([4_750, [READ]])
    find(800, {}, 4)
    expect(machine.leaseUntilMs).toBe(5_450)
  })

  it.each([{ epoch: 3 }, { writer: B }])('ends with the record %j', (fields) => {
    const { machine, renew } = listed()
    renew(10, fields, 4, [B])
    expect([machine.deposedBy, machine.obstacle(10), machine.awaited]).toEqual([
      recordOf(fields),
      'lease',
      null,
    ])
    expect([machine.next(9_000, [B]), machine.nextDeadlineMs()]).toEqual([[], null])
  })

  it.each([null, recordOf({ epoch: 1, writer: B, follower: A, cuts: [switchPointOf()] })])(
    'is claimed over %j',
    (record) => {
      const { machine } = started(record)
      expect(machine.next(0, [])).toEqual([
        change({ cuts: record?.cuts ?? [] }, record === null ? 0 : 1),
      ])
      expect([machine.deposedBy, machine.awaited]).toEqual([null, null])
    },
  )

  it.each([null, recordOf({ epoch: 1 })])(
    'is claimed again when the record becomes %j',
    (record) => {
      const { machine } = claimed()
      machine.next(1_000, [])
      machine.handleRecord(1_000, { kind: 'found', record, version: 0 })
      expect([machine.next(1_000, []), machine.leaseUntilMs]).toEqual([[change({}, 0)], 4_750])
    },
  )

  it('is given up for a fault, and returns with the next read after it', () => {
    const { machine, renew } = listed()
    machine.handleFault(true)
    renew(10, { follower: B }, 3)
    expect([machine.obstacle(10), machine.next(500, []), machine.shipsTo]).toEqual([
      'lease',
      [],
      'b',
    ])
    machine.handleFault(false)
    renew(600, { follower: B }, 3, [B])
    expect(machine.obstacle(600)).toBeNull()
  })
})

describe('a follower', () => {
  it('is tried, then awaited, then listed', () => {
    const { machine } = claimed({ ...SYNC, blocksAlone: true })
    expect(machine.next(100, [B, C])).toEqual([round(1)])
    expect([machine.next(100, [B, C]), machine.shipsTo, machine.awaited]).toEqual([[], 'b', null])
    expect([
      machine.obstacle(100),
      machine.isConfirmed(100, 9),
      machine.mayAcknowledge(100, 9),
    ]).toEqual(['follower', true, false])
    machine.handleRound(1_101, 1, 'arrived')
    expect([machine.awaited, machine.next(1_101, [B])]).toEqual([null, [round(2), READ]])
    machine.handleRound(2_101, 2, 'arrived')
    expect([machine.awaited, machine.obstacle(2_101), machine.wantRound()]).toEqual([B, null, 3])
    expect([2, 3].map((number) => machine.mayAcknowledge(2_101, number))).toEqual([true, false])
  })

  it('gets a round for each commit, and otherwise for each heartbeat', () => {
    const { machine } = listed()
    machine.handleRound(5, 99, 'failed')
    machine.handleRound(10, 3, 'arrived')
    expect([machine.next(10, [C, B]), machine.nextDeadlineMs()]).toEqual([[], 10 + HEARTBEAT_MS])
    expect(machine.next(10 + HEARTBEAT_MS, [B])).toEqual([round(4)])
    machine.handleRound(420, 4, 'arrived')
    machine.wantRound()
    expect(machine.next(420, [B])).toEqual([round(5)])
    machine.handleRound(430, 5, 'arrived')
    expect(machine.next(430, [B])).toEqual([])
    expect(machine.next(4_750, [B])).toEqual([READ])
  })

  it('holds the commits after its failure, until the record is sure not to name it', () => {
    const { machine, find } = listed()
    machine.handleRound(10, 3, 'failed')
    expect([machine.shipsTo, machine.awaited, machine.obstacle(10)]).toEqual([null, B, 'follower'])
    expect(machine.next(10, [])).toEqual([change({}, 3)])
    machine.handleRecord(20, { kind: 'unanswered' })
    expect([machine.next(219, []), machine.next(220, [])]).toEqual([[], [READ]])
    find(230, { follower: B }, 3)
    expect([machine.next(230, []), machine.awaited]).toEqual([[change({}, 3)], B])
    find(240, {}, 4)
    machine.next(240, [])
    expect([machine.awaited, machine.obstacle(240)]).toEqual([null, null])
  })

  it('stays awaited while the change that lists it may still take effect', () => {
    const { machine, find } = claimed()
    for (const number of [1, 2]) {
      machine.next(0, [B])
      machine.handleRound(0, number, 'arrived')
    }
    expect(machine.next(0, [B])).toEqual([round(3), change({ follower: B }, 2)])
    machine.next(10, [])
    expect(machine.awaited).toEqual(B)
    machine.handleRecord(20, { kind: 'unanswered' })
    machine.next(220, [])
    find(220, {}, 2)
    expect([machine.isPolicyAgreed, machine.next(220, []), machine.awaited]).toEqual([
      false,
      [change({}, 2)],
      B,
    ])
    find(230, {}, 3)
    machine.next(220 + 4_750, [])
    expect(machine.awaited).toEqual(B)
  })

  it.each(['failed', 'delayed'] as const)(
    'rests, and ranks last, after a first round that is %s',
    (outcome) => {
      const { machine, renew } = claimed()
      machine.next(100, [B])
      machine.handleRound(100, 1, outcome)
      expect([machine.next(599, [B]), machine.nextDeadlineMs()]).toEqual([[], 600])
      expect(machine.next(600, [B])).toEqual([round(2)])
      machine.handleRound(600, 2, outcome)
      renew(59_000, {}, 2)
      expect(machine.next(59_000, [B, C])).toEqual([round(3, C)])
      machine.handleRound(59_000, 3, outcome)
      renew(200_000, {}, 2)
      expect(machine.next(200_000, [C, B])).toEqual([round(4, C)])
    },
  )

  it('is kept after a round that the primary has delayed', () => {
    const { machine } = listed()
    machine.handleRound(10, 3, 'delayed')
    const wanted = machine.wantRound()
    expect([machine.next(509, [B]), machine.isConfirmed(509, 3)]).toEqual([[], false])
    expect(machine.next(510, [B])).toEqual([round(wanted)])
  })

  it('of an earlier run stays listed for 5 s after its first failure', () => {
    const { machine, renew } = claimed(SYNC, B)
    expect([machine.awaited, machine.next(0, [B])]).toEqual([B, [round(1)]])
    machine.handleRound(100, 1, 'failed')
    machine.wantRound()
    expect(machine.next(599, [B])).toEqual([])
    renew(4_700, { follower: B }, 2)
    expect([machine.next(5_099, []), machine.nextDeadlineMs()]).toEqual([[], 5_100])
    expect(machine.next(5_100, [])).toEqual([change({}, 2)])
  })

  it('is not wanted without sync=1', () => {
    const { machine } = started(recordOf({ follower: B }), ASYNC)
    expect([machine.awaited, machine.next(0, [B])]).toEqual([null, [change({ policy: ASYNC }, 1)]])
    expect(claimed(ASYNC).machine.next(0, [B])).toEqual([])
  })
})

describe('the policy', () => {
  const BLOCKING = { ...SYNC, blocksAlone: true }
  const MANUAL = { ...SYNC, isAutomatic: false }

  it.each([
    [null, {}, {}],
    [BLOCKING, {}, { policy: BLOCKING }],
    [MANUAL, {}, { policy: MANUAL }],
    [ASYNC, { configured: ASYNC }, { configured: ASYNC }],
    [null, { configured: ASYNC }, { configured: ASYNC }],
    [SYNC, { policy: ASYNC, configured: MANUAL }, {}],
  ])('with the settings %j and the record %j', (own, found, wanted) => {
    expect(started(recordOf(found), own).machine.next(0, [])).toEqual([change(wanted, 1)])
  })

  it('turns sync on for failover=auto in a record of 0.9.0, and keeps a later command', () => {
    const released = { isAutomatic: true, isSynchronous: false, blocksAlone: false }
    const implied = { ...SYNC, isSyncImplied: true }
    const next = (found: object, own: Policy | null) =>
      started(recordOf(found), own).machine.next(0, [])
    for (const own of [null, implied])
      expect(next({ policy: released }, own)).toEqual([change({ policy: implied }, 1)])
    expect(next({ policy: released }, ASYNC)).toEqual([change({ policy: ASYNC }, 1)])
    expect(next({ policy: MANUAL, configured: released }, implied)).toEqual([
      change({ policy: MANUAL, configured: implied }, 1),
    ])
  })

  it('is none without settings and record', () => {
    expect(started(null, null).machine.next(0, [])).toEqual([change({ policy: NO_POLICY }, 0)])
  })

  it('follows a command, and releases the lease once the record has none', () => {
    const { machine, find } = claimed()
    machine.handlePolicy(NO_POLICY)
    const fields = { policy: NO_POLICY, configured: SYNC }
    expect([machine.next(0, []), machine.isReleased]).toEqual([[change(fields, 2)], false])
    find(0, fields, 3)
    expect([machine.isReleased, machine.next(9_000, [B])]).toEqual([true, []])
  })
})
