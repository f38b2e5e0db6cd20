import { describe, expect, it } from 'vitest'
import type { Trouble } from '../../../../src/databases/copies/core/trouble.ts'
import type { Database } from '../../../../src/databases/database.ts'
import { AvoidedCopies } from '../../../../src/queries/routing/avoided-copies.ts'
import { parseRoutingOptions } from '../../../../src/queries/routing/core/options.ts'
import { ReadRecord } from '../../../../src/queries/routing/core/record/read-record.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'

const outline = 'SELECT count(*) FROM t'
const overdue: Trouble = { code: 'overdue', hereMs: 500 }
const damaged: Trouble = { code: 'damaged', error: 'error 58P01' }

/** The node `a` with its peers `b`, `c` and `d`, and a real record of reads. */
function setUp({ isOverloaded = false } = {}) {
  const [clock, log] = [new VirtualClock(), createRecordingLog()]
  const record = new ReadRecord(parseRoutingOptions({}), () => true)
  const copies = new Map(
    ['a', 'b', 'c', 'd'].map((id) => [id, { ready: true, lagMs: 0, isSilent: false }]),
  )
  const peers = () =>
    [...copies]
      .filter(([peerId]) => peerId !== 'a')
      .map(([peerId, { ready }]) => ({ peerId, ready, state: 'alive' }))
  const database = {
    name: 'shop',
    listed: [],
    get hasOtherCopies() {
      return copies.size > 1
    },
    get local() {
      return copies.get('a') ?? null
    },
    copyAt: (id: string) => copies.get(id) ?? null,
    engineAt: () => undefined,
    isOverloadedAt: () => false,
    kindAt: () => ({ otherSettings: [] }),
    candidates: peers,
    reads: {
      isFrozen: (id: string) => copies.get(id)?.isSilent === true,
      progress: { isLagging: (id: string) => (copies.get(id)?.lagMs ?? 0) > 0 },
    },
  } as unknown as Database
  const names = ['shop']
  const avoided = new AvoidedCopies({
    selfPeerId: 'a',
    databases: { names: () => names, get: () => database },
    readTimes: { recordOf: () => record },
    nameOf: (id) => id,
    isOverloadedHere: () => isOverloaded,
    clock,
    log,
  })
  const answer = (peerId: string): void => {
    record.healthOf(clock.nowMs(), peerId)?.handlePlaced(clock.nowMs())
    clock.advance(5)
    record.handleAnswer(clock.nowMs(), { peerId, outline, workMs: 5, distanceMs: 0, running: 1 })
  }
  /** Each second has `reads`, and ends with a review. */
  const pass = (seconds: number, reads: () => void = () => undefined): void => {
    for (let second = 0; second < seconds; second++) {
      const endMs = clock.nowMs() + 1_000
      clock.advance(500)
      reads()
      clock.advance(endMs - clock.nowMs())
      avoided.review()
    }
  }
  /** A read leaves a copy, and others answer. */
  const leave = (peerId: string, trouble: Trouble, to = ['b']) => {
    return (): void => {
      record.handleRescue(clock.nowMs(), { peerId, ...trouble }, 5, outline)
      to.forEach(answer)
    }
  }
  const change = (id: string, changes: object): void => {
    Object.assign(copies.get(id) ?? {}, changes)
  }
  return { avoided, record, copies, names, clock, log, answer, pass, leave, change }
}

describe('the copies that reads avoid', () => {
  it('get one line with the reason and the busiest other copies, and one when reads are back', () => {
    const { avoided, log, answer, pass, leave } = setUp()
    pass(5, () => answer('a'))
    pass(5, leave('a', overdue, ['d', 'c', 'c', 'b', 'b', 'b']))
    expect(avoided.list()).toMatchObject([{ database: 'shop', name: 'a', code: 'overdue' }])
    pass(20, leave('a', overdue))
    expect(avoided.counters).toEqual({ slowHereEntered: 1, slowHere: 1 })
    pass(30, () => answer('a'))
    expect(log.lines).toEqual([
      'warn The copy of shop at a keeps reads waiting (500ms, against 5ms elsewhere), so reads go to b, c and d. Check its locks and its disk, and whether its process is running.',
      expect.stringMatching(/^info Reads of shop are back at a, after \d+s\.$/),
    ])
    expect([avoided.list(), avoided.counters.slowHere]).toEqual([[], 0])
  })

  it('do not claim that reads are back at a host that is overloaded', () => {
    const { log, answer, pass, leave } = setUp({ isOverloaded: true })
    pass(5, () => answer('a'))
    pass(5, leave('a', overdue))
    pass(30, () => answer('a'))
    expect(log.lines[1]).toMatch(/at a works again, after \d+s, but its host is overloaded\.$/)
  })

  it('do not include a slow copy that keeps its share of a flood', () => {
    const { log, record, clock, pass, answer } = setUp()
    const slow = { code: 'slow', hereMs: 50 } as const
    const flood = (to: string[]) => () => {
      for (let count = 0; count < 10; count++) to.forEach(answer)
      record.handleRescue(clock.nowMs(), { peerId: 'a', ...slow }, 5, outline)
    }
    pass(10, flood(['a', 'b', 'c']))
    expect(log.lines).toEqual([])
    pass(5, flood(['b', 'c']))
    expect(log.lines).toEqual([expect.stringContaining('at a answers slowly')])
  })

  it('get no line for a hiccup, nor for another one some seconds later', () => {
    const { log, answer, pass, leave, change } = setUp()
    pass(1, leave('a', overdue))
    pass(4, () => answer('a'))
    change('a', { isSilent: true })
    pass(1, () => answer('b'))
    change('a', { isSilent: false })
    pass(20, () => answer('a'))
    expect(log.lines).toEqual([])
  })

  it('get no line for a suspicion', () => {
    const { avoided, record, clock, log, answer, pass } = setUp()
    record.handleStuck(clock.nowMs(), { peerId: 'a', code: 'overdue', hereMs: 500 }, 'other')
    pass(3, () => answer('b'))
    expect(record.healthOf(clock.nowMs(), 'a')?.state).toBe('suspected')
    expect([avoided.list(), log.lines]).toEqual([[], []])
  })

  it('name damage at once, and only once', () => {
    const { log, answer, pass, leave } = setUp()
    pass(1, leave('c', damaged))
    expect(log.lines).toEqual([
      'warn The copy of shop at c is damaged (error 58P01), so reads go to b. Check its log and its disk, and then rebuild it from a healthy copy.',
    ])
    pass(5, leave('c', overdue))
    pass(30, leave('c', damaged))
    pass(5, () => answer('b'))
    expect(log.lines).toHaveLength(1)
  })

  it('name damage that a slow copy turns out to have', () => {
    const { log, pass, leave } = setUp()
    pass(5, leave('a', overdue))
    pass(10, leave('a', damaged))
    expect(log.lines).toEqual([
      expect.stringContaining('keeps reads waiting'),
      expect.stringContaining('is damaged'),
    ])
  })

  it('name damage although no read has been timed yet', () => {
    const { avoided, pass, leave } = setUp()
    pass(2, leave('a', damaged, []))
    expect(avoided.list()[0]?.reason).toBe('is damaged (error 58P01), so reads go to other copies')
  })

  it('include a replica whose lag lasts', () => {
    const { avoided, answer, pass, change } = setUp()
    change('a', { lagMs: 1_000 })
    pass(5, () => answer('b'))
    expect(avoided.list()).toEqual([])
    change('a', { lagMs: 4_000 })
    pass(3, () => answer('b'))
    expect(avoided.list()[0]?.reason).toBe('is behind its primary (4s), so reads go to b')
  })

  it('do not claim that reads are back before one has run there', () => {
    const { log, answer, pass, leave } = setUp()
    pass(5, leave('c', overdue))
    pass(80, () => answer('b'))
    expect(log.lines[1]).toMatch(/^info Reads of shop may go back to c, after /)
  })

  it('name only copies that are still there', () => {
    const { avoided, copies, pass, leave } = setUp()
    pass(3, leave('a', damaged))
    copies.delete('b')
    pass(1, leave('a', damaged, ['c']))
    expect(avoided.list()[0]?.reason).toMatch(/so reads go to c$/)
    copies.delete('c')
    copies.delete('d')
    pass(1)
    expect(avoided.list()[0]?.reason).toMatch(/and no other copy can take its reads$/)
  })

  it('leave out a copy while it is down, and say when reads are back', () => {
    const { avoided, log, answer, pass, change } = setUp()
    change('a', { isSilent: true })
    pass(3, () => answer('b'))
    change('a', { ready: false })
    pass(1, () => answer('b'))
    expect(avoided.list()).toEqual([])
    change('a', { isSilent: false })
    pass(10, () => answer('b'))
    change('a', { ready: true })
    pass(5, () => answer('a'))
    expect(log.lines).toEqual([
      expect.stringContaining('does not respond'),
      expect.stringContaining('are back at a'),
    ])
  })

  it.each(['copy', 'database'])('forget a %s that goes away, without a line', (what) => {
    const { avoided, copies, names, log, pass, leave } = setUp()
    pass(3, leave('c', damaged))
    if (what === 'copy') copies.delete('c')
    else names.pop()
    pass(1)
    expect(avoided.list()).toEqual([])
    pass(400)
    expect(log.lines).toHaveLength(1)
  })
})
