import { describe, expect, it } from 'vitest'
import { retryLimitMs, setWatchdog } from '../../../../src/base/process/watchdog.ts'
import type { CpuUse } from '../../../../src/base/time/clock.ts'
import { VirtualClock } from '../../../support/clock.ts'

function watch(useAt: (ms: number) => CpuUse) {
  const time = new VirtualClock()
  const startedMs = time.nowMs()
  const clock = Object.assign(time, { cpuUseOf: () => useAt(time.nowMs() - startedMs) })
  const expiries: number[] = []
  const watchdog = setWatchdog({ clock, limitMs: 10_000 }, () =>
    expiries.push(clock.nowMs() - startedMs),
  )
  return { clock, watchdog, expiries }
}

describe('a watchdog of 10 s', () => {
  it.each<[string, number, (ms: number) => CpuUse]>([
    ['sleeps, apart from its timers', 10_000, (ms) => ({ state: 'asleep', usedMs: ms / 100 })],
    ['is stopped', 10_000, () => ({ state: 'held', usedMs: 70 })],
    ['loops on four threads', 10_500, (ms) => ({ state: 'runnable', usedMs: 4 * ms })],
    ['gets a twentieth of a CPU', 200_500, (ms) => ({ state: 'runnable', usedMs: ms / 20 })],
    ['is throttled to a tenth', 100_500, (ms) => ({ state: 'held', usedMs: ms / 10 })],
    ['never gets a CPU', 400_000, () => ({ state: 'runnable', usedMs: 0 })],
    ['cannot be seen, on a quiet host', 10_000, () => ({ state: 'unknown', loadPerCpu: 0 })],
    ['cannot be seen, on a busy host', 50_000, () => ({ state: 'unknown', loadPerCpu: 5 })],
  ])('gives a process that %s %i ms', (_, expectedMs, useAt) => {
    const { clock, expiries } = watch(useAt)
    clock.advance(500_000)
    expect(expiries).toEqual([expectedMs])
  })

  it('can be cancelled between samples', () => {
    const { clock, watchdog, expiries } = watch(() => ({ state: 'asleep', usedMs: 0 }))
    clock.advance(5_000)
    watchdog.cancel()
    expect([clock.pending, expiries]).toEqual([0, []])
  })

  it('grows with each retry, up to a bound', () => {
    expect([0, 1, 2, 3, 9].map((count) => retryLimitMs(10, count))).toEqual([10, 20, 40, 80, 80])
  })
})
