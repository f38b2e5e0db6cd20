import { describe, expect, it } from 'vitest'
import { FollowerMachine } from '../../../../../src/databases/replication/core/follower-machine.ts'
import { firstRun, relationTo } from '../../../../../src/databases/replication/core/lineage.ts'
import { piecesAfter } from '../../../../../src/databases/replication/takeover/core/log-tail.ts'
import {
  NO_POLICY,
  type WriterRecord,
} from '../../../../../src/databases/replication/takeover/core/record.ts'
import {
  byFreshness,
  hasUnmerged,
  historyAfter,
  yieldOf,
} from '../../../../../src/databases/replication/takeover/core/succession.ts'
import { SuccessorMachine } from '../../../../../src/databases/replication/takeover/core/successor-machine.ts'
import { LeaseMachine } from '../../../../../src/databases/replication/takeover/core/lease-machine.ts'
import {
  policyOf,
  takeoverProblem,
} from '../../../../../src/databases/replication/takeover/options.ts'

const a = { peerId: 'a', name: 'a' }
const b = { peerId: 'b', name: 'b' }
const policy = { isAutomatic: true, isSynchronous: true, blocksAlone: false }
const mark = { checkpoints: 1, logBytes: 10 }
const held = { identity: '1', epoch: 1, run: 'r', sequence: 5, mark }
const cut = { epoch: 1, run: 'r', sequence: 5, mark, nextEpoch: 2, isLossless: false }
const first: WriterRecord = {
  epoch: 1,
  writer: a,
  follower: b,
  policy,
  isChallenged: false,
  cuts: [],
}
const taken: WriterRecord = { ...first, epoch: 2, writer: b, follower: null, cuts: [cut] }

it('continues a log without overlaps, gaps or pieces of another log', () => {
  const piece = (logBytes: number, text: string, head = 'h') => ({
    run: 'r',
    head,
    logBytes,
    bytes: Buffer.from(text),
  })
  const pieces = [piece(0, 'ab'), piece(1, 'bcd'), piece(4, 'X', 'i'), piece(4, 'e'), piece(6, 'g')]
  expect(piecesAfter(piece(2, ''), pieces)).toEqual([piece(2, 'cd'), piece(4, 'e')])
})

describe('succession', () => {
  it('ranks by freshness, then capacity, then distance', () => {
    const rival = { epoch: 1, sequence: 1, capacity: 1, roundTripMs: null }
    const rivals = [{}, { roundTripMs: 9 }, { capacity: 2 }, { sequence: 2 }, { epoch: 2 }].map(
      (better, index) => ({ ...rival, ...better, peerId: String(index) }),
    )
    expect(rivals.toSorted(byFreshness)).toEqual(rivals.toReversed())
  })

  it('lets no follower beyond a lossy cut pass as an ancestor', () => {
    const ahead = { ...held, sequence: 6 }
    expect(relationTo(held, historyAfter(cut, held, 's'))).toBe('follows')
    expect(relationTo(ahead, historyAfter(cut, held, 's'))).toBe('rewound')
    expect(yieldOf(taken, ahead, 0)?.keepsAside).toBe(true)
    expect(yieldOf(taken, held, 0)?.keepsAside).toBe(false)
  })

  it("judges a deposed primary's file, and again after a takeover from an older state", () => {
    const left = { history: firstRun('1', 'r', null), mark, hasWritten: true }
    const again = { ...taken, epoch: 3, cuts: [cut, { ...cut, sequence: 4, nextEpoch: 3 }] }
    expect(hasUnmerged(taken, left)).toBe(false)
    expect(hasUnmerged(taken, { ...left, mark: { ...mark, logBytes: 11 } })).toBe(true)
    expect(hasUnmerged(again, left)).toBe(true)
    expect(yieldOf(again, held, 2)?.keepsAside).toBe(true)
  })
})

it.each([
  [1, 'replaced'],
  [2, null],
  [3, 'replaced'],
])('a follower that yields to epoch 2 judges epoch %i as %s', (epoch, refusal) => {
  const machine = new FollowerMachine(0, { stamp: held, digest: 'x', isEmpty: false })
  machine.handleOpened(0, true)
  machine.yieldTo(0, 2, true)
  expect(machine.isAstray).toBe(true)
  machine.handleTimeout(0)
  const state = { stamp: { ...held, epoch, run: 's' }, digest: 'y', isEmpty: false }
  machine.handleAnswer(1, { ...state, relation: 'replaced', sharesFiles: true, freshMs: 0 })
  expect(machine.refusal).toBe(refusal)
})

describe('a restarted primary', () => {
  const claimed = (): LeaseMachine => {
    const machine = new LeaseMachine({ self: a, epoch: 1, policy: null })
    for (const version of [1, 2]) {
      machine.next(0, [b])
      machine.handleRecord(0, { kind: 'found', record: first, version })
    }
    return machine
  }

  it('keeps a follower listed that may refuse its file', () => {
    const machine = claimed()
    machine.next(0, [b])
    machine.handleRound(1, 1, 'failed')
    expect(machine.next(1, [b])).toEqual([])
    expect(machine.next(5_001, [])).toMatchObject([{ record: { follower: null } }])
  })

  it('never unlists its follower for a state that it could not give', () => {
    const machine = claimed()
    machine.next(0, [b])
    machine.handleRound(1, 1, 'arrived')
    expect(machine.next(500, [b])).toMatchObject([{ kind: 'round', round: 2 }])
    machine.wantRound()
    machine.handleRound(501, 2, 'delayed')
    expect(machine.next(501, [b])).toEqual([])
    expect(machine.next(1_001, [b])[0]).toMatchObject({ kind: 'round', to: b })
    expect(machine.mayAcknowledge(1_001, 2)).toBe(false)
  })

  it('with a faulty file falls silent, and lets a challenge stand', () => {
    const machine = claimed()
    machine.handleFault(true)
    expect(machine.next(1_000, [])).toEqual([{ kind: 'read' }])
    machine.handleRecord(1_000, { kind: 'found', record: first, version: 2 })
    expect(machine.obstacle(1_000)).toBe('lease')
    machine.next(2_000, [])
    const record = { ...first, isChallenged: true }
    machine.handleRecord(2_000, { kind: 'found', record, version: 3 })
    expect(machine.next(2_000, [b])).toEqual([])
    machine.handleFault(false)
    expect(machine.next(2_000, [b])).toMatchObject([{ record: { isChallenged: false } }])
  })

  it('brings its policy into a group that is founded anew', () => {
    const machine = claimed()
    machine.next(1_000, [b])
    machine.handleRecord(1_000, { kind: 'found', record: null, version: 0 })
    expect(machine.next(1_000, [b])).toMatchObject([{ record: { policy }, ifVersion: 0 }])
  })
})

describe('the listed follower', () => {
  const observed = { held, writer: 'up', stalenessMs: 0, isRefusing: false } as const
  const knowing = (record: WriterRecord): SuccessorMachine => {
    const machine = new SuccessorMachine(0, b)
    machine.next(0, observed)
    machine.handleRecord(0, { kind: 'found', record, version: 1 })
    return machine
  }

  it('fences a primary that lacks its commits, and takes over', () => {
    const machine = knowing(first)
    expect(machine.next(0, { ...observed, isRefusing: true })).toMatchObject([
      { record: { writer: b } },
    ])
    expect(machine.isFenced(held)).toBe(true)
  })

  it('leaves time for a handover', () => {
    const effects = knowing(first).next(10_000, { ...observed, writer: 'following' })
    expect(effects).toEqual([{ kind: 'read' }])
  })

  it('cannot be forced on a primary that holds no lease', () => {
    const machine = knowing({ ...first, policy: NO_POLICY })
    machine.force(0)
    expect(machine.next(0, observed)).toEqual([{ kind: 'read' }])
    expect(machine.isForced).toBe(false)
  })
})

it('reads the settings, and names those that do not fit', () => {
  expect(policyOf({ failover: 'manual', sync: 0 })).toBeNull()
  expect(policyOf({ failover: 'auto', sync: 1 })).toEqual(policy)
  expect(takeoverProblem({ role: 'primary', sync: 1 }, false)).toBeNull()
  expect(takeoverProblem({ role: 'primary', sync: 1 }, true)).toContain('Patroni')
  expect(takeoverProblem({ follow: true, sync: 1 }, false)).toContain('remove sync')
  expect(takeoverProblem({ role: 'primary', withoutFollower: 'block' }, false)).toContain('sync=1')
})
