import { describe, expect, it } from 'vitest'
import { firstOf } from '../../../../src/queries/routing/core/plan-route.ts'
import type { PeerView } from '../../../../src/queries/routing/core/types.ts'
import { NO_HINTS, type RouteHints } from '../../../../src/sql/hints.ts'
import { peerView } from '../../../support/contracts/strategy.ts'
import { CONNECTION, GATEWAY, testRouter } from '../../../support/routing.ts'

interface Setup {
  readonly primary?: Partial<PeerView>
  readonly replica?: Partial<PeerView>
  readonly hints?: Partial<RouteHints>
}

function open({ primary, replica, hints }: Setup = {}) {
  const near = peerView({ peerId: 'replica', latencyMs: 0.2, ...replica })
  const far = peerView({ peerId: 'primary', role: 'primary', latencyMs: 70, ...primary })
  const { router, readTimes, balance } = testRouter({ local: GATEWAY, peers: [near, far] })
  const run = (sql: string, workMs: number, times: number) => {
    const read = { database: 'db', peerId: 'replica', sql, isRead: true, running: 1 }
    while (times-- > 0)
      readTimes.handleEnd({ ...read, durationMs: Number(near.latencyMs) + workMs })
  }
  const question = (sql: string, statements?: number) => ({
    request: CONNECTION,
    hints: { ...NO_HINTS, ...hints },
    tables: [],
    costMs: readTimes.costMsOf('db', () => [sql], statements),
    statements,
  })
  run('report', 20, 10)
  run('look-up', 0.5, 100)
  return {
    balance,
    run,
    placeOf: (sql: string, statements?: number) =>
      firstOf(router.plan(question(sql, statements), GATEWAY), 'self'),
    leaves: (peerId: string, sql: string) =>
      router.review(question(sql), { peerId, leavesFor: 'better' }).outcome === 'move',
  }
}

describe('a read that must ask a far primary', () => {
  it.each<[string, string, string, Setup]>([
    ['primary', 'is short', 'look-up', {}],
    ['primary', 'is new, and most are short', 'other', {}],
    ['replica', 'is long', 'report', {}],
    ['primary', 'is shorter than the way to the replica', 'report', { replica: { latencyMs: 30 } }],
    ['primary', 'would wait for the lag', 'report', { replica: { lagMs: 150 } }],
    ['replica', 'need not see every commit', 'look-up', { hints: { consistency: 'node' } }],
    ['replica', 'names a strategy', 'look-up', { hints: { strategy: 'locality' } }],
    ['replica', 'would meet a busy host', 'look-up', { primary: { cpuPercent: 60 } }],
    ['replica', 'would meet a drill', 'look-up', { primary: { overloaded: true } }],
    ['replica', 'would meet a slow server', 'look-up', { primary: { isSlowed: true } }],
  ])('runs at the %s if it %s', (place, _if, sql, setup) => {
    expect(open(setup).placeOf(sql)).toBe(place)
  })

  it('leaves the primary while the short reads of this node would queue there', () => {
    const { placeOf, balance } = open()
    balance.at('primary').count = 60
    expect(placeOf('look-up')).toBe('replica')
    balance.at('primary').count = 1
    expect(placeOf('look-up')).toBe('primary')
  })

  it('begins a transaction at the replica if BEGIN and COMMIT save more than the reads lose', () => {
    expect(open().placeOf('BEGIN', 20)).toBe('replica')
    const { placeOf } = open({ primary: { latencyMs: 2.5 } })
    expect([placeOf('BEGIN', 1), placeOf('BEGIN', 20)]).toEqual(['replica', 'primary'])
  })

  it('begins a transaction at the replica while reports may follow', () => {
    const { run, placeOf } = open({ replica: { latencyMs: 50 } })
    expect(placeOf('BEGIN', 1)).toBe('primary')
    run('export', 400, 2)
    run('look-up', 0.5, 200)
    expect([placeOf('BEGIN', 1), placeOf('look-up')]).toEqual(['replica', 'primary'])
  })

  it('takes its session along', () => {
    const { leaves } = open()
    expect([leaves('replica', 'look-up'), leaves('primary', 'look-up')]).toEqual([true, false])
    expect([leaves('replica', 'report'), leaves('primary', 'report')]).toEqual([false, true])
  })
})

describe('a read beside a near primary', () => {
  it.each<[string, string, number, Setup?]>([
    ['replica', 'look-up', 0],
    ['primary', 'look-up', 3],
    ['replica', 'report', 3],
    ['primary', 'report', 50],
    ['replica', 'look-up', 50, { hints: { preferRemote: true } }],
  ])('runs at the %s if it is a %s and the lag is %i ms', (place, sql, lagMs, setup = {}) => {
    const { placeOf, leaves } = open({ primary: { latencyMs: 0.2 }, replica: { lagMs }, ...setup })
    expect(placeOf(sql)).toBe(place)
    expect(leaves(place === 'primary' ? 'replica' : 'primary', sql)).toBe(true)
  })
})

it('a report leaves the primary for a lagging replica, also beside another report', () => {
  const { leaves, balance } = open({ primary: { latencyMs: 0.2 }, replica: { lagMs: 3 } })
  balance.at('primary').count = 1
  expect(leaves('primary', 'report')).toBe(true)
})
