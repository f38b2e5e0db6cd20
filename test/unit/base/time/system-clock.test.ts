import { performance } from 'node:perf_hooks'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { systemClock, watchTimerDelays } from '../../../../src/base/time/system-clock.ts'

let nowMs = 0
beforeEach(() => {
  vi.useFakeTimers()
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.useRealTimers()
})

const pass = (ms: number): void => {
  for (let passed = 0; passed < ms; passed++) {
    nowMs++
    vi.advanceTimersByTime(1)
  }
}

it('never fires before its time, so that nobody has to wait again', () => {
  const startMs = nowMs
  const firedMs: number[] = []
  for (const delayMs of [0, 0.4, 10, 10.6])
    systemClock.setTimer(delayMs, () => firedMs.push(nowMs - startMs))
  pass(20)
  expect(firedMs).toEqual([1, 2, 11, 12])
})

it('reports by how much its timers were late, until it is no longer watched', () => {
  const delays = watchTimerDelays()
  const beLate = (byMs: number): void => {
    systemClock.setTimer(10, () => undefined)
    nowMs += byMs
    pass(11)
  }
  beLate(30)
  beLate(5)
  expect(delays.takeLongestMs()).toBe(30)
  expect(delays.takeLongestMs()).toBe(0)
  delays.close()
  beLate(30)
  expect(delays.takeLongestMs()).toBe(0)
})
