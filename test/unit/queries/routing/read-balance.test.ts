import { describe, expect, it } from 'vitest'
import { OpenSessions } from '../../../../src/queries/placement/open-sessions.ts'
import type { LocalView, PeerView } from '../../../../src/queries/routing/core/types.ts'
import { Claim } from '../../../../src/queries/routing/read-balance.ts'
import { NO_HINTS, type RouteHints } from '../../../../src/sql/hints.ts'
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
  /** The shortest round trip to each peer; by default its usual one. */
  readonly distanceMs?: number
  readonly strategy?: string
  readonly cores?: number
  /** Reads that wait for the primary's position. */
  readonly waiting?: number
}

/** The router prefers `a`, which is nearer than `b`. */
function open({ counts, a, b, hints = {}, recentMs = 30, strategy = 'nearest', ...rest }: Setup) {
  const local = { ...GATEWAY, ...rest.local }
  const peers = [
    peerView({ peerId: 'a', role: 'primary', latencyMs: 1, ...a }),
    peerView({ peerId: 'b', role: 'replica', latencyMs: 4, ...b }),
  ]
  const deps = testRouter({ ...rest, local, peers, strategy })
  const { router, balance, clock } = deps
  const sessions = new OpenSessions(deps, router)
  for (const [at, peerId] of ['a', 'b', 'self'].entries())
    Object.assign(balance.at(peerId), { count: counts[at] ?? 0, recentMs })
  const place = (access: 'read' | 'write' = 'read', claim = new Claim()): string => {
    const question = { request: { ...READ, access }, hints: { ...NO_HINTS, ...hints }, tables: [] }
    const decision = router.plan(question, local, claim)
    return decision.kind === 'forward' ? decision.chain.join() : decision.kind
  }
  return {
    balance,
    place,
    local,
    clock,
    leaves: (peerId: string) =>
      sessions.shouldMove({ database: 'db', hints }, { peerId, leavesFor: 'queue' }),
  }
}

describe('the reads of sessions', () => {
  it.each<[string, Setup, string]>([
    ['the nearest copy while it is not busy', { counts: [1, 0], a: { role: 'replica' } }, 'a,b'],
    ['an idle replica beside a busy primary', { counts: [1, 0] }, 'b,a'],
    ['the copy with fewer statements', { counts: [3, 2] }, 'b,a'],
    ['no copy that is far away', { counts: [9, 0], b: { latencyMs: 40 } }, 'a,b'],
    [
      'a near copy whose round trips a busy host has inflated',
      { counts: [9, 0], b: { latencyMs: 40 }, distanceMs: 1 },
      'b,a',
    ],
    [
      'a copy that still counts as overloaded, but has less load',
      { counts: [3, 0], a: { cpuPercent: 75 }, b: { ...hot, cpuPercent: 40, memoryPercent: 20 } },
      'b,a',
    ],
    [
      'a far copy if the queue takes longer',
      { counts: [9, 0], recentMs: 500, b: { latencyMs: 40 } },
      'b,a',
    ],
    ['no copy that is not ready', { counts: [9, 0], b: { ready: false } }, 'a'],
    ['no copy without a primary', { counts: [9, 0], b: { isOrphaned: true } }, 'a,b'],
    ['no overloaded copy', { counts: [7, 0], b: hot }, 'a,b'],
    ['an overloaded copy when the others are crowded', { counts: [8, 0], b: hot }, 'b,a'],
    ['the least busy of overloaded copies', { counts: [2, 0], a: hot, b: hot }, 'b,a'],
    ['the choice of another strategy', { counts: [9, 0], strategy: 'locality' }, 'a,b'],
    ['a local copy with a core for each', { counts: [1, 0, 3], cores: 4, local: warm }, 'local'],
    [
      'a busy peer while an overloaded local copy has no free core',
      { counts: [9, 9, 1], cores: 1, a: hot, b: hot, local: { ...calm, ...hot } },
      'b',
    ],
    ['a peer once they wait for a core', { counts: [1, 0, 4], cores: 4, local: warm }, 'b'],
    [
      'an overloaded peer in place of a local queue',
      { counts: [3, 0, 2], cores: 2, a: hot, b: hot, local: warm },
      'b',
    ],
    [
      'no overloaded peer with a longer queue',
      { counts: [3, 3, 2], cores: 2, a: hot, b: hot, local: warm },
      'local',
    ],
    [
      'a peer that only seems far, in place of a local queue',
      { counts: [3, 0, 2], cores: 2, a: late, b: late, distanceMs: 1, local: warm },
      'b',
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
    ['a peer in a burst that no reading shows', { counts: [1, 0, 12], cores: 4, local: calm }, 'b'],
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
    // The primary counts as busier.
    expect(open({ counts: [4, 2] }).leaves('a')).toBe(true)
    expect(open({ counts: [4, 0], recentMs: 1 }).leaves('a')).toBe(false)
  })

  it('count the local copy as three times as busy while it shares', () => {
    const leaves = (counts: Setup['counts']): boolean =>
      open({ counts, local: { ...calm, ...hot } }).leaves('self')
    expect([leaves([0, 0, 0]), leaves([1, 1, 0])]).toEqual([true, false])
    expect([leaves([1, 1, 1]), leaves([2, 2, 1])]).toEqual([true, false])
  })

  it('stay shared after the overload, while reads queue and the CPU is not calm', () => {
    const { balance, leaves, local, clock } = open({
      counts: [1, 0, 3],
      cores: 4,
      local: { ...calm, ...hot },
    })
    expect([balance.isSharing('db'), leaves('self')]).toEqual([false, true])
    Object.assign(local, { overloaded: false, cpuPercent: 60 })
    for (let round = 0; round < 3; round++) {
      clock.advance(20_000)
      expect([balance.isSharing('db'), leaves('self')]).toEqual([true, true])
    }
    expect(balance.isSharing('other')).toBe(false)
    Object.assign(local, { cpuPercent: 10 })
    clock.advance(3_000)
    expect([balance.isSharing('db'), leaves('self')]).toEqual([false, false])
    Object.assign(local, { cpuPercent: 60 })
    clock.advance(30_000)
    expect([balance.isSharing('db'), leaves('self')]).toEqual([false, false])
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

it('spares a primary whose position many reads wait for, unless only it has CPU to spare', () => {
  const placed = (setup: Partial<Setup>) => open({ counts: [1, 6], ...setup }).place()[0]
  expect([placed({ waiting: 1 }), placed({ waiting: 5 })]).toEqual(['a', 'b'])
  expect(placed({ waiting: 5, a: { cpuPercent: 70 }, b: hot })).toBe('b')
  expect(placed({ waiting: 5, a: { cpuPercent: 10 }, b: hot })).toBe('a')
})
