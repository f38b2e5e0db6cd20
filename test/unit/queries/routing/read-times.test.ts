import { describe, expect, it } from 'vitest'
import type { LocalView } from '../../../../src/queries/routing/core/types.ts'
import type { TimedStatement } from '../../../../src/queries/routing/read-times.ts'
import { peerView } from '../../../support/contracts/strategy.ts'
import { GATEWAY, testRouter } from '../../../support/routing.ts'

/** The local replica has answered `short` in 1 ms, and `report` in 20 ms. */
function open(changes: Partial<LocalView> = {}) {
  const local: LocalView = { ...GATEWAY, role: 'replica', ready: true, ...changes }
  const peers = [peerView({ peerId: 'peer', latencyMs: 0 })]
  const { readTimes, databases, clock, monitor } = testRouter({ local, peers })
  const run = (times: number, durationMs: number, more: Partial<TimedStatement> = {}) => {
    const read = { database: 'db', peerId: 'self', sql: 'short', isRead: true, running: 1 }
    while (times-- > 0) readTimes.handleEnd({ ...read, durationMs, ...more })
  }
  run(20, 20, { sql: 'report' })
  run(200, 1)
  const record = readTimes.recordOf(databases.get())
  return {
    ...{ run, monitor },
    costMsOf: (sql: string, needsMove: boolean) =>
      Math.round(readTimes.costMsOf('db', () => [sql], undefined, needsMove)),
    paceAt: (peerId: string) => record.paceAt(clock.nowMs(), peerId).alone,
    localState: () => record.healthOf(clock.nowMs(), 'self')?.state ?? 'healthy',
  }
}

describe('a session at the local copy', () => {
  it('keeps its short reads there, unless the host needs relief', () => {
    expect(open().costMsOf('short', true)).toBe(0)
    expect(open({ overloaded: true }).costMsOf('short', true)).toBe(1)
  })

  it('may leave for a report or a new statement, and stay away for short reads', () => {
    const { costMsOf } = open()
    expect([costMsOf('report', true), costMsOf('short', false)]).toEqual([20, 1])
    expect(costMsOf('new', true)).toBeGreaterThan(0)
  })
})

describe('a node that waits for its CPU', () => {
  it("judges a peer by the peer's own timing", () => {
    const { run, paceAt } = open({ cpuWaitMs: 10 })
    run(50, 9, { peerId: 'peer', serverMs: 1 })
    expect(paceAt('peer')).toBeCloseTo(1, 1)
  })

  it('does not expect an unused peer to be as slow as the local copy', () => {
    const { run, paceAt, monitor } = open()
    monitor.strain.waitMs = 10
    run(100, 8)
    expect([paceAt('self') > 4, paceAt('peer') < 1.5]).toEqual([true, true])
  })

  it.each([
    ['healthy', 100],
    ['sick', 1],
  ])('finds a suspected local copy %s if it waits %d ms for the peer', (state, durationMs) => {
    const { run, localState } = open()
    run(3, 100)
    expect(localState()).toBe('suspected')
    run(20, durationMs, { peerId: 'peer', serverMs: 1 })
    expect(localState()).toBe(state)
  })
})

it.each([
  ['healthy', true],
  ['suspected', false],
])('calls a late local copy %s if the node may stall itself: %s', (state, mayStallItself) => {
  const { run, localState, monitor } = open()
  monitor.mayStallItself = mayStallItself
  run(3, 100)
  expect(localState()).toBe(state)
})
