import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../../../../src/base/core/random.ts'
import { parseRoutingOptions } from '../../../../../../src/queries/routing/core/options.ts'
import { timeBeside } from '../../../../../../src/queries/routing/core/record/pace-fit.ts'
import {
  ReadRecord,
  type AnsweredRead,
} from '../../../../../../src/queries/routing/core/record/read-record.ts'

type More = Partial<AnsweredRead> & { times?: number }

/** The copy `a` has answered the statement `q` 200 times, in 10 ms each. */
function open({ maySuspect = true, usualMs = 10 } = {}) {
  const record = new ReadRecord(parseRoutingOptions(), () => maySuspect)
  const time = { nowMs: 0 }
  const read = (peerId: string, workMs: number, { times = 1, ...more }: More = {}) => {
    for (let count = 0; count < times; count++) {
      time.nowMs += workMs + 1
      const answer = { peerId, outline: 'q', workMs, distanceMs: 0, running: 1, ...more }
      record.handleAnswer(time.nowMs, answer)
    }
  }
  read('a', usualMs, { times: 200 })
  const health = (peerId = 'a') => record.healthOf(time.nowMs, peerId)
  return {
    ...{ record, time, read, health },
    state: (peerId = 'a') => health(peerId)?.state ?? 'healthy',
    msAt: (peerId: string, others = 0) =>
      record.statements.usualMs('q') * timeBeside(others, record.paceAt(time.nowMs, peerId)),
    overdueMs: (outline = 'q') => record.overdueMs(time.nowMs, 'a', [outline]),
    /** Waits for the next trial at `a`, and places it. Returns the wait. */
    trial: () => {
      const sinceMs = time.nowMs
      while (health()?.isTrialDue(time.nowMs) === false) time.nowMs += 100
      health()?.handlePlaced(time.nowMs)
      return time.nowMs - sinceMs
    },
  }
}

describe('the pace of a copy', () => {
  it('tells a copy with free cores from one with a single core', () => {
    const { read, msAt } = open({ maySuspect: false })
    for (let count = 0; count < 300; count++) {
      const running = 1 + (count % 8)
      read('a', 10, { running })
      read('b', 10 * running, { running })
    }
    expect(msAt('a', 7)).toBeCloseTo(10, -0.6)
    expect(msAt('b', 7)).toBeCloseTo(80, -1.3)
  })

  it('holds neither cold answers nor one stall against a copy', () => {
    const { read, msAt, state } = open()
    for (const ms of [900, 10, 10, 10]) read('b', ms)
    expect(msAt('b')).toBeCloseTo(10)
    for (const ms of [10, 5_000, 10]) read('b', ms)
    expect(msAt('b')).toBeLessThan(12)
    expect(state('b')).toBe('healthy')
  })

  it('shows a slower copy, and gives it another chance later', () => {
    const { read, msAt, time } = open()
    read('b', 20, { times: 6 })
    expect(msAt('b') / msAt('a')).toBeGreaterThan(1.7)
    time.nowMs += 60_000
    expect(msAt('b') / msAt('a')).toBeLessThan(1.2)
  })

  it('does not take a copy for slow because it gets the long statements', () => {
    const { read, msAt } = open({ maySuspect: false })
    read('b', 200, { times: 50, outline: 'report' })
    expect(msAt('b')).toBeCloseTo(msAt('a'))
  })
})

describe('a copy that turns slow', () => {
  it('is sick once another copy is quicker, also with reads of 5 ms, until a trial is quick', () => {
    const { read, state, health, trial, time, record } = open({ usualMs: 5 })
    read('a', 40, { times: 3 })
    expect(state()).toBe('suspected')
    read('b', 5, { times: 2 })
    expect(health()?.trouble).toEqual({ code: 'slow', hereMs: 40, elsewhereMs: 5 })
    const pausesMs = Array.from({ length: 6 }, () => {
      const waitedMs = trial()
      expect(health()?.isAvoided(time.nowMs)).toBe(true)
      read('a', 40)
      return waitedMs
    })
    expect(pausesMs).toEqual([1_000, 2_000, 4_000, 8_000, 8_000, 8_000])
    expect(record.statements.usualMs('q')).toBeLessThan(6)
    trial()
    read('a', 5)
    expect(state()).toBe('recovering')
    time.nowMs += 5_000
    expect(state()).toBe('healthy')
  })

  it('is acquitted if the statement has become as slow everywhere', () => {
    const { read, state } = open()
    read('a', 80, { times: 3 })
    read('b', 80, { times: 4 })
    expect([state('a'), state('b')]).toEqual(['healthy', 'healthy'])
  })

  it('is not left for a copy whose distance costs more', () => {
    const { read, state } = open()
    read('a', 80, { times: 3 })
    read('b', 10, { times: 4, distanceMs: 70 })
    expect(state()).toBe('healthy')
  })

  it('is found behind its own queue only if its host is idle', () => {
    for (const isHostIdle of [true, false]) {
      const { read, state } = open({ usualMs: 2 })
      read('a', 20, { times: 3, running: 10, isHostIdle })
      expect(state()).toBe(isHostIdle ? 'suspected' : 'healthy')
    }
  })

  it('is compared if its reads have been long from the start', () => {
    const { read, state } = open({ usualMs: 1 })
    read('a', 300, { times: 4, outline: 'report' })
    read('b', 20, { times: 2, outline: 'report' })
    expect(state()).toBe('sick')
  })

  it('is hardly ever suspected for a statement that is slow with some parameters', () => {
    const { read, health, time } = open({ usualMs: 1 })
    const random = createRandom(1)
    let suspected = 0
    for (let count = 0; count < 20_000; count++) {
      const isAway = health()?.isAvoided(time.nowMs) === true
      health()?.handlePlaced(time.nowMs)
      time.nowMs += 20
      read(isAway ? 'b' : 'a', random() < 0.15 ? 20 : 1)
      suspected += Number(isAway)
    }
    expect(suspected).toBeLessThan(200)
  })

  it('is suspected ever more rarely for a statement that cannot move', () => {
    const { read, state, time } = open({ usualMs: 1 })
    read('a', 1, { times: 50, outline: 'for update' })
    let suspectedMs = 0
    for (let round = 0; round < 600; round++) {
      read('a', round % 20 < 5 ? 20 : 1, { outline: 'for update' })
      time.nowMs += 200
      if (state() !== 'healthy') suspectedMs += 200
    }
    expect(suspectedMs).toBeLessThan(10_000)
  })

  it('gets a new chance if no trial comes', () => {
    const { read, state, time } = open()
    read('a', 80, { times: 3 })
    read('b', 10, { times: 2 })
    time.nowMs += 61_000
    expect(state()).toBe('healthy')
  })
})

describe('an overdue read', () => {
  const overdue = { peerId: 'a', code: 'overdue', hereMs: 600 } as const

  it('is one that is far later than usual, and never one of an unknown statement', () => {
    const { read, overdueMs } = open()
    read('a', 200, { times: 3, outline: 'report' })
    expect([overdueMs(), overdueMs('report'), overdueMs('new')]).toEqual([500, 2_000, Infinity])
  })

  it('makes its copy sick if another copy answers it quickly, and the waiting reads then follow', () => {
    const { record, time, state, overdueMs } = open()
    record.handleOverdue(time.nowMs, 'a', ['q'], 600)
    expect(record.mayDepart(time.nowMs, 'a', false)).toBe(false)
    record.handleRescue(time.nowMs, overdue, 10, 'q')
    expect(state()).toBe('sick')
    expect(record.mayDepart(time.nowMs, 'a', false)).toBe(true)
    expect([Math.round(overdueMs()), overdueMs('new')]).toEqual([100, 500])
  })

  it('is one that is merely slow, once its copy is sick', () => {
    const { record, time, overdueMs } = open({ usualMs: 200 })
    expect(Math.round(overdueMs())).toBe(2_000)
    record.handleRescue(time.nowMs, { ...overdue, hereMs: 2_000 }, 200, 'q')
    expect(Math.round(overdueMs())).toBe(600)
  })

  it('gets more time from then on if it is as slow there', () => {
    const { record, time, state, overdueMs } = open()
    record.handleOverdue(time.nowMs, 'a', ['q'], 600)
    expect(overdueMs()).toBe(1_200)
    record.handleRescue(time.nowMs, overdue, 2_000, 'q')
    expect([state(), overdueMs()]).toEqual(['healthy', 4_000])
    expect(record.mayDepart(time.nowMs + 1_000, 'b', true)).toBe(false)
  })
})

it('does not take a slow run for overdue if it recurs within a thousand runs', () => {
  const { read, overdueMs } = open({ maySuspect: false })
  read('a', 910)
  for (let round = 0; round < 3; round++) {
    read('a', 10, { times: 1_000 })
    expect(overdueMs()).toBeGreaterThan(900)
    read('a', 900)
  }
  read('a', 10, { times: 1_500 })
  expect(overdueMs()).toBe(500)
})

describe('a read that times out', () => {
  it('counts against its copy only if it is far longer than usual', () => {
    const { record, time, read, state } = open({ maySuspect: false })
    record.handleTimedOut(time.nowMs, 'a', 'q', 15)
    record.handleTimedOut(time.nowMs, 'a', 'new', 250)
    expect(state()).toBe('healthy')
    record.handleTimedOut(time.nowMs, 'a', 'q', 250)
    read('b', 10, { times: 2 })
    expect(state()).toBe('sick')
  })

  it('no longer counts once it has timed out at two copies', () => {
    const { record, time, state } = open()
    for (const peerId of ['a', 'b']) record.handleTimedOut(time.nowMs, peerId, 'q', 250)
    expect([state(), state('b')]).toEqual(['suspected', 'healthy'])
    time.nowMs += 10_000
    record.handleTimedOut(time.nowMs, 'a', 'q', 255)
    expect(state()).toBe('healthy')
  })
})

describe('a damaged copy', () => {
  const damaged = { peerId: 'a', code: 'damaged', error: 'error XX001' } as const

  it('is remembered for long, unless the statement that failed succeeds', () => {
    for (const [outline, later] of [
      ['q', 'healthy'],
      ['other', 'recovering'],
    ] as const) {
      const { record, time, state, trial, read } = open()
      record.handleRescue(time.nowMs, damaged, 10, 'q')
      trial()
      read('a', 10, { outline })
      time.nowMs += 20_000
      expect(state()).toBe(later)
    }
  })

  it('is found by a read that could not leave, once that statement succeeds elsewhere', () => {
    const { record, time, health, read } = open()
    record.handleStuck(time.nowMs, damaged, 'q')
    read('b', 10, { times: 2 })
    expect(health()).toMatchObject({ state: 'sick', trouble: { code: 'damaged' } })
  })
})

describe('on a starved host, the usual time of a statement', () => {
  it.each([
    ['does not take in the waits of the node', 1, 30, [1, 1]],
    ['still falls', 30, 1, [1, 5]],
    ['still rises if the statement has become much longer', 20, 190, [80, 190]],
  ])('%s', (_, usualMs, ms, [least, most]) => {
    const { record, read } = open({ maySuspect: false, usualMs })
    read('a', ms, { times: 3_000, isStarved: true })
    expect(record.statements.usualMs('q')).toBeGreaterThanOrEqual(least as number)
    expect(record.statements.usualMs('q')).toBeLessThanOrEqual(most as number)
  })
})

describe('a cheap statement', () => {
  it('is one that costs the local copy little in a good part of its runs', () => {
    const { record, time, read } = open()
    const isCheap = (outline: string) => record.statements.isCheap(time.nowMs, outline, 0.3)
    for (const costMs of [30, 0.1, 30, 0.1, 30, 0.1])
      read('a', costMs, { outline: 'look-up', costMs })
    read('a', 8, { times: 6, costMs: 8 })
    expect(['look-up', 'q', 'new'].map(isCheap)).toEqual([true, false, false])
  })

  it('is one that costs less than forwarding does, whatever that is', () => {
    const { record, time, read } = open()
    read('a', 1, { times: 40, costMs: 1 })
    const isCheap = (forwardMs: number) => record.statements.isCheap(time.nowMs, 'q', forwardMs)
    expect([0.1, 0.3, 2, 3].map(isCheap)).toEqual([false, false, true, true])
  })

  it('is not one whose first runs of a burst seem to cost nothing', () => {
    const { record, time, read } = open()
    read('a', 1, { times: 10, costMs: 1 })
    for (let bursts = 0; bursts < 50; bursts++)
      for (const costMs of [0.05, 0.3, 1, 1.5, 2]) read('a', 1, { costMs, running: 8 })
    expect(record.statements.isCheap(time.nowMs, 'q', 0.3)).toBe(false)
  })

  it('ceases to be one soon after its plan has changed', () => {
    const { record, time, read } = open({ maySuspect: false })
    read('a', 0.1, { times: 100, costMs: 0.1 })
    read('a', 50, { times: 30, costMs: 25, running: 2, isStarved: true })
    expect(record.statements.isCheap(time.nowMs, 'q', 0.3)).toBe(false)
  })

  it('may be one that is quick elsewhere, until it has had some runs here', () => {
    const { record, time, read } = open({ usualMs: 2 })
    read('b', 100, { outline: 'report' })
    const isCheap = (outline: string) => record.statements.isCheap(time.nowMs, outline, 0.3)
    expect(['q', 'report'].map(isCheap)).toEqual([true, false])
  })
})

describe('a statement that is slow for some parameters', () => {
  /** The slow ones come in a row, so the copy is blamed at first. */
  function blamed() {
    const opened = open()
    opened.read('a', 130, { times: 3 })
    opened.read('b', 10, { times: 20 })
    expect(opened.state()).toBe('sick')
    opened.read('b', 120, { times: 3 })
    return opened
  }

  it('clears a copy once it has been as slow at another, and raises no new suspicion', () => {
    const { read, state } = blamed()
    expect(state()).toBe('healthy')
    read('a', 150, { times: 16 })
    expect(state()).toBe('healthy')
  })

  it('still shows a copy at which it takes far longer than that', () => {
    const { read, state } = blamed()
    read('a', 1_000, { times: 3 })
    expect(state()).toBe('suspected')
  })
})

it('remembers for a minute the one error that a statement has met everywhere', () => {
  const { record } = open()
  const error = { code: 'failing', error: 'error XX000' } as const
  record.handleFailsEverywhere(0, 'q', error)
  expect([
    record.failsEverywhere(59_000, 'q', error),
    record.failsEverywhere(61_000, 'q', error),
    record.failsEverywhere(0, 'other', error),
    record.failsEverywhere(0, 'q', { code: 'damaged', error: 'error XX001' }),
  ]).toEqual([true, false, false, false])
})
