import { describe, expect, it } from 'vitest'
import { ServiceTimes } from '../../../../../src/mesh/load/core/service-times.ts'

function completed(times: ServiceTimes, count: number, ms: number, fromMs = 0): void {
  for (let i = 1; i <= count; i++) times.handleRead(fromMs + i * ms, 'd', ms)
}

describe('the typical service time', () => {
  it('is unknown until enough queries have ended, and after a long pause', () => {
    const times = new ServiceTimes()
    completed(times, 9, 100)
    expect(times.typicalMs(1_000, 'd')).toBeNull()
    completed(times, 1, 100, 1_000)
    expect(times.typicalMs(1_100 + 300_000, 'd')).toBeCloseTo(100, 5)
    expect(times.typicalMs(1_101 + 300_000, 'd')).toBeNull()
  })

  it('hardly changes for one slow query among a hundred', () => {
    const times = new ServiceTimes()
    completed(times, 99, 1)
    // The report came alone after a long pause, and so weighs the most that one can.
    times.handleRead(60_100, 'd', 60_000)
    completed(times, 99, 1, 60_100)
    expect(times.typicalMs(60_200, 'd')).toBeLessThan(3)
  })

  it('follows a lasting change within dozens of queries', () => {
    const times = new ServiceTimes()
    completed(times, 200, 10)
    completed(times, 100, 80, 2_000)
    expect(times.typicalMs(10_000, 'd')).toBeGreaterThan(60)
  })

  it('is reported with the wait in the queue', () => {
    const times = new ServiceTimes()
    completed(times, 20, 10)
    expect(times.expected(200, 2)['d']).toBeCloseTo(30, 5)
  })
})
