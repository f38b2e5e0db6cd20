import { describe, expect, it, vi } from 'vitest'
import { Chances, DatabaseReview } from '../../../../src/queries/placement/database-review.ts'
import type { Review } from '../../../../src/queries/routing/core/held-copy.ts'
import { VirtualClock } from '../../../support/clock.ts'

function open() {
  const clock = new VirtualClock()
  const owner = { name: 'db', epoch: 0, local: null, hasOtherCopies: true }
  const mesh = { isSplit: false, hasQueue: false, isBusy: false, isSlow: false, isShort: false }
  const ask = vi.fn((): Review => ({ outcome: 'stay', stay: null }))
  const splitOf = vi.fn(() => ({ isSplit: mesh.isSplit, stay: null }))
  const openSessions = {
    hasQueue: () => mesh.hasQueue,
    isBusy: () => mesh.isBusy,
    isShortAway: () => mesh.isShort,
    leavesQueue: () => false,
    review: ask,
  }
  const readTimes = {
    isStarved: false,
    troubleAt: () => (mesh.isSlow ? ({ code: 'slow' } as const) : undefined),
  }
  const review = new DatabaseReview(owner as never, { splitOf, openSessions, readTimes }, clock)
  /** Returns a function that says whether the session's next read leaves the replica. */
  const session = () => {
    const chances = new Chances()
    chances.draw(clock.nowMs())
    let verdict = review.placed({ costMs: 0, statements: undefined }, null, 'login')
    return (costMs = 0) => {
      const reader = { database: 'db', hints: {}, costMs, statements: undefined, chances }
      verdict = review.verdictOn({ ...reader, nowMs: clock.nowMs() }, 'replica', verdict, true)
      return verdict.outcome === 'move'
    }
  }
  const isSplit = (isNew = false) => review.splitFor('{}', {}, isNew, clock.nowMs()).isSplit
  return { clock, owner, mesh, readTimes, ask, splitOf, session, isSplit }
}

describe('the verdict on a copy', () => {
  it('is worked out once a round for all sessions', () => {
    const { clock, ask, session } = open()
    const sessions = Array.from({ length: 100 }, session)
    for (let ms = 0; ms < 1_000; ms += 10, clock.advance(10)) for (const moves of sessions) moves()
    expect(ask).toHaveBeenCalledTimes(4)
  })

  it.each([
    ['the epoch rises', (at: ReturnType<typeof open>) => at.owner.epoch++, 0],
    ['the copy is slow', (at: ReturnType<typeof open>) => (at.mesh.isSlow = true), 0],
    ['the read is much longer', () => undefined, 100],
  ])('ends at once when %s', (_, change, costMs) => {
    const at = open()
    const moves = at.session()
    moves()
    at.ask.mockReturnValue({ outcome: 'move', stay: null })
    expect(moves()).toBe(false)
    change(at)
    expect(moves(costMs)).toBe(true)
  })

  it.each([
    ['a move', { outcome: 'move', stay: null }, false],
    ['a matter of chance', { outcome: 'stay', stay: null, isByChance: true }, false],
    ['about a busy copy', { outcome: 'stay', stay: null }, true],
  ] as const)('is not shared if it is %s', (_, answer, isBusy) => {
    const { mesh, ask, session } = open()
    mesh.isBusy = isBusy
    ask.mockReturnValue(answer)
    for (const moves of [session(), session()]) moves()
    expect(ask).toHaveBeenCalledTimes(2)
  })

  it.each([
    [false, 5, 10],
    [true, 1, 3],
  ])('that is a matter of chance lasts longer for a short read: %s', (isShort, least, most) => {
    const { clock, mesh, ask, session } = open()
    mesh.isShort = isShort
    ask.mockReturnValue({ outcome: 'stay', stay: null, isByChance: true })
    const moves = session()
    for (let ms = 0; ms < 2_500; ms += 10, clock.advance(10)) moves()
    expect(ask.mock.calls.length).toBeGreaterThanOrEqual(least)
    expect(ask.mock.calls.length).toBeLessThanOrEqual(most)
  })

  it('lasts longer for short reads that have left a starved host', () => {
    const { clock, mesh, readTimes, ask, session } = open()
    mesh.isShort = readTimes.isStarved = true
    const moves = session()
    for (let ms = 0; ms < 2_000; ms += 10, clock.advance(10)) moves()
    expect(ask).toHaveBeenCalledTimes(2)
  })

  it('stands once it says to move, since that has used up a turn', () => {
    const { ask, session } = open()
    const moves = session()
    ask.mockReturnValueOnce({ outcome: 'move', stay: null })
    expect([moves(), moves(100)]).toEqual([true, true])
  })
})

describe('the split of reads from writes', () => {
  it.each(['round', 'epoch', 'queue', 'new session'])('begins with the next %s', (event) => {
    const { clock, owner, mesh, isSplit } = open()
    isSplit()
    mesh.isSplit = true
    expect(isSplit()).toBe(false)
    if (event === 'round') clock.advance(250)
    if (event === 'epoch') owner.epoch++
    mesh.hasQueue = event === 'queue'
    expect(isSplit(event === 'new session')).toBe(true)
  })

  it('outlasts a short calm', () => {
    const { clock, mesh, isSplit } = open()
    mesh.isSplit = true
    isSplit()
    mesh.isSplit = false
    clock.advance(2_999)
    expect(isSplit(true)).toBe(true)
    clock.advance(1)
    expect(isSplit()).toBe(false)
  })
})
