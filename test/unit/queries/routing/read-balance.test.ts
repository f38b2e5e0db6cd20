import { describe, expect, it } from 'vitest'
import { OpenSessions } from '../../../../src/queries/placement/open-sessions.ts'
import type { LocalView, PeerView } from '../../../../src/queries/routing/core/types.ts'
import { firstOf } from '../../../../src/queries/routing/core/plan-route.ts'
import { Claim } from '../../../../src/queries/routing/read-balance.ts'
import { NO_HINTS, type RouteHints } from '../../../../src/sql/hints.ts'
import type { VirtualClock } from '../../../support/clock.ts'
import { peerView } from '../../../support/contracts/strategy.ts'
import { GATEWAY, READ, testRouter } from '../../../support/routing.ts'

const calm = { role: 'primary', ready: true } as const
const warm = { ...calm, cpuPercent: 50 }
const hot = { overloaded: true, cpuPercent: 90 }
const late = { status: 'degraded', latencyMs: 150 } as const

interface Setup {
  /** Statements at `a`, `b` and the local node. */
  readonly counts: readonly [number, number, number?]
  readonly a?: Partial<PeerView>
  readonly b?: Partial<PeerView>
  readonly local?: Partial<LocalView>
  readonly hints?: Partial<RouteHints>
  readonly recentMs?: number
  readonly strategy?: string
  readonly cores?: number
  /** Reads that wait for the primary's position. */
  readonly waiting?: number
  readonly isDelegating?: boolean
}

/** `a` is nearer than `b`. A read takes 10 ms, and each statement ahead of it adds as much. */
function open({ counts, a, b, hints = {}, recentMs = 30, strategy = 'nearest', ...rest }: Setup) {
  const local = { ...GATEWAY, ...rest.local }
  const peers = [
    peerView({ peerId: 'a', role: 'primary', latencyMs: 1, ...a }),
    peerView({ peerId: 'b', role: 'replica', latencyMs: 4, ...b }),
  ]
  const deps = testRouter({ ...rest, local, peers, strategy })
  const { router, balance } = deps
  const sessions = new OpenSessions(deps, router)
  for (const [at, peerId] of ['a', 'b', 'self'].entries())
    Object.assign(balance.at(peerId), { count: counts[at] ?? 0, recentMs })
  const place = (access: 'read' | 'write' = 'read', claim = new Claim()): string => {
    const question = {
      request: { ...READ, access },
      hints: { ...NO_HINTS, ...hints },
      tables: [],
      costMs: 10,
    }
    const decision = router.plan(question, local, claim)
    return decision.kind === 'forward' ? decision.chain.join() : decision.kind
  }
  return {
    balance,
    place,
    placeSession: () =>
      firstOf(sessions.planFor({ database: 'db', hints, costMs: 10 }, 'read'), 'self'),
    readTimes: deps.readTimes,
    clock: deps.clock as VirtualClock,
    leaves: (peerId: string, costMs = 10) =>
      sessions.leavesQueue({ database: 'db', hints, costMs }, peerId),
  }
}

describe('the reads of sessions', () => {
  it.each<[string, Setup, string]>([
    ['the nearest copy while it is not busy', { counts: [0, 0], a: { role: 'replica' } }, 'a,b'],
    ['an idle replica beside a busy primary', { counts: [1, 0] }, 'b,a'],
    ['the copy with fewer statements', { counts: [3, 2] }, 'b,a'],
    ['no copy that is far away', { counts: [3, 0], b: { latencyMs: 40 } }, 'a,b'],
    [
      'a copy that still counts as overloaded, but has less load',
      { counts: [3, 0], a: { cpuPercent: 75 }, b: { ...hot, cpuPercent: 40, memoryPercent: 20 } },
      'b,a',
    ],
    ['a far copy if the queue takes longer', { counts: [9, 0], b: { latencyMs: 40 } }, 'b,a'],
    ['no copy that is not ready', { counts: [9, 0], b: { ready: false } }, 'a'],
    ['no copy without a primary', { counts: [9, 0], b: { isOrphaned: true } }, 'a,b'],
    ['no overloaded copy', { counts: [1, 0], b: hot }, 'a,b'],
    ['no copy in a drill', { counts: [30, 0], b: { ...hot, isInDrill: true } }, 'a,b'],
    ['an overloaded copy when the others are crowded', { counts: [8, 0], b: hot }, 'b,a'],
    ['the least busy of overloaded copies', { counts: [2, 0], a: hot, b: hot }, 'b,a'],
    ['the choice of another strategy', { counts: [9, 0], strategy: 'locality' }, 'a,b'],
    ['a local copy with a core for each', { counts: [1, 0, 3], cores: 4, local: warm }, 'local'],
    [
      'a busy peer while an overloaded local copy has no free core',
      { counts: [10, 8, 1], cores: 1, a: hot, b: hot, local: { ...calm, ...hot } },
      'b',
    ],
    [
      'a short queue at an overloaded local replica while the peers have long ones',
      {
        counts: [10, 8, 1],
        cores: 1,
        a: hot,
        b: hot,
        local: { ...calm, ...hot, role: 'replica', cpuWaitMs: 2 },
      },
      'local-overloaded',
    ],
    ['a peer once they wait for a core', { counts: [1, 0, 4], cores: 4, local: warm }, 'b,a'],
    [
      'an overloaded peer in place of a local queue',
      { counts: [3, 0, 2], cores: 2, a: hot, b: hot, local: warm },
      'b',
    ],
    [
      'no overloaded peer with a longer queue',
      { counts: [3, 0, 2], cores: 2, a: hot, b: { ready: false }, local: warm },
      'local',
    ],
    [
      'no peer that is far',
      { counts: [3, 0, 2], cores: 2, a: late, b: late, local: warm },
      'local',
    ],
    [
      'crowded peers that have room, beside an overloaded local queue',
      { counts: [20, 40, 2], cores: 2, local: { ...calm, ...hot } },
      'a,b',
    ],
    [
      'a free local core beside crowded peers',
      { counts: [20, 40, 1], cores: 2, local: { ...calm, ...hot } },
      'local-overloaded',
    ],
    ['a calm local copy where a few wait', { counts: [1, 0, 5], cores: 4, local: calm }, 'local'],
    [
      'a peer in a burst that no reading shows',
      { counts: [1, 0, 12], cores: 4, local: calm },
      'b,a',
    ],
    ['a local copy that is not overloaded', { counts: [0, 0, 30], local: calm }, 'local'],
    [
      'a peer when all copies are overloaded and the local one is the busiest',
      { counts: [3, 1, 4], a: hot, b: hot, local: { ...calm, ...hot } },
      'b',
    ],
    [
      'an overloaded local copy when the peers are crowded',
      { counts: [9, 9, 0], local: { ...calm, ...hot } },
      'local-overloaded',
    ],
    [
      'the local copy with local-only',
      { counts: [0, 0, 9], local: { ...calm, ...hot }, hints: { localOnly: true } },
      'local-overloaded',
    ],
  ])('go to %s', (_where, setup, expected) => {
    expect(open(setup).place()).toBe(expected)
  })

  it('give up a connection only if that halves their wait, and is worth a move', () => {
    const a = { role: 'replica' } as const
    expect(open({ counts: [4, 1], a }).leaves('a')).toBe(true)
    expect(open({ counts: [4, 2], a }).leaves('a')).toBe(false)
    expect(open({ counts: [4, 0], recentMs: 1 }).leaves('a')).toBe(false)
  })

  it('stay in a queue that is shorter than the wait for another connection', () => {
    const { balance, leaves } = open({ counts: [4, 0] })
    expect(leaves('a')).toBe(true)
    balance.at('b').connectMs = 40
    expect(leaves('a')).toBe(false)
  })

  it('count the sessions that wait for a connection', () => {
    const { balance, place } = open({ counts: [2, 3] })
    expect(place()).toBe('a,b')
    balance.at('a').connecting = 4
    expect(place()).toBe('b,a')
  })

  it('count at their copy until they have a connection, and at one copy only', () => {
    const { balance, place } = open({ counts: [2, 1] })
    const claim = new Claim()
    place('read', claim)
    expect(place('read', claim)).toBe('b,a')
    expect([balance.at('a').count, balance.at('b').count]).toEqual([2, 2])
    claim.end()
    expect([balance.at('a').count, balance.at('b').count]).toEqual([2, 1])
  })

  it('leave writes at the primary', () => {
    expect(open({ counts: [9, 0] }).place('write')).toBe('a')
  })
})

it('spares a primary whose position many reads wait for', () => {
  const placed = (setup: Partial<Setup>) => open({ counts: [3, 5], ...setup }).place()[0]
  expect([placed({ waiting: 1 }), placed({ waiting: 5 })]).toEqual(['a', 'b'])
  expect(placed({ waiting: 12, a: { cpuPercent: 70 }, b: hot })).toBe('b')
  expect(placed({ waiting: 5, a: { cpuPercent: 10 }, b: hot })).toBe('a')
})

it('sessions with short reads leave a queue one at a time, and those with long ones at once', () => {
  const { leaves, clock } = open({ counts: [9, 0] })
  expect([leaves('a'), leaves('a'), leaves('a', 200)]).toEqual([true, false, true])
  clock.advance(50)
  expect([leaves('a'), leaves('a')]).toEqual([true, false])
})

describe('a host that is short of CPU', () => {
  const strain = { reason: 'CPU 99% exceeds threshold 80% at the moment', excessRatio: 1 }
  const replica = { role: 'replica', ready: true } as const

  it('gives way before its overload is declared', () => {
    expect(open({ counts: [0, 0], local: replica }).place()).toBe('local')
    expect(open({ counts: [0, 0], local: { ...replica, strain } }).place()).toBe('a,b')
  })

  it('looks for a shorter queue before a long read at a peer, but not before one of 8 ms', () => {
    const { leaves } = open({ counts: [3, 0], local: { ...replica, strain } })
    expect([leaves('a', 8), leaves('a', 200)]).toEqual([false, true])
  })

  it('lets one session with short reads leave a long queue in each 50 ms', () => {
    const { leaves, clock } = open({ counts: [9, 0], local: { ...replica, strain } })
    expect([leaves('a', 8), leaves('a', 8)]).toEqual([true, false])
    clock.advance(50)
    expect(leaves('a', 8)).toBe(true)
    expect(open({ counts: [9, 9, 9], local: { ...replica, strain } }).leaves('a', 8)).toBe(false)
  })

  it("spares the primary if the replica's node checks the reads of a session", () => {
    const local = { ...replica, strain, cpuWaitMs: 10 }
    const placed = [false, true].map((isDelegating) =>
      open({ counts: [0, 0], b: { latencyMs: 1 }, local, isDelegating }).placeSession(),
    )
    expect(placed).toEqual(['a', 'b'])
  })

  it('keeps fewer reads if the node has to wait for the CPU', () => {
    const placed = [0, 5].map((cpuWaitMs) =>
      open({ counts: [3, 3], local: { ...replica, ...hot, cpuWaitMs } }).place(),
    )
    expect(placed).toEqual(['local-overloaded', 'a,b'])
  })
})
