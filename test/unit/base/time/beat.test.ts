import { describe, expect, it } from 'vitest'
import { Beat } from '../../../../src/base/time/beat.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { takeUnexpected } from '../../../support/unexpected-errors.ts'

function setUp() {
  const clock = new VirtualClock()
  const timesMs: number[] = []
  const note = (): void => {
    timesMs.push(clock.nowMs())
  }
  return { clock, beat: new Beat(clock), timesMs, note }
}

describe('the beat', () => {
  it('runs work of nearby times with one timer', () => {
    const { clock, beat, timesMs, note } = setUp()
    for (const delayMs of [1_600, 2_000, 2_400]) beat.setTimer(delayMs, note)
    expect(clock.pending).toBe(1)
    clock.advance(5_000)
    expect(timesMs).toEqual([2_000, 2_000, 2_000])
  })

  it('keeps a delay below one beat exactly', () => {
    const { clock, beat, timesMs, note } = setUp()
    beat.setTimer(20, note)
    clock.advance(5_000)
    expect(timesMs).toEqual([20])
  })

  it('does not drift when work sets its next timer late', () => {
    const { clock, beat, timesMs, note } = setUp()
    const work = (): void => {
      note()
      clock.setTimer(30, () => beat.setTimer(1_000, work))
    }
    beat.setTimer(1_000, work)
    clock.advance(3_500)
    expect(timesMs).toEqual([1_000, 2_000, 3_000])
  })

  it('skips cancelled work, also within its beat, and leaves no timer behind', () => {
    const { clock, beat, timesMs, note } = setUp()
    beat.setTimer(1_000, () => second.cancel())
    const second = beat.setTimer(1_000, note)
    beat.setTimer(2_000, note).cancel()
    expect(clock.pending).toBe(1)
    beat.setTimer(2_000, note)
    clock.advance(5_000)
    expect(timesMs).toEqual([2_000])
  })

  it('reports work that throws, and runs the rest', () => {
    const { clock, beat, timesMs, note } = setUp()
    beat.setTimer(1_000, () => {
      throw new Error('broken')
    })
    beat.setTimer(1_000, note)
    clock.advance(1_000)
    expect(takeUnexpected()).toHaveLength(1)
    expect(timesMs).toEqual([1_000])
  })
})
