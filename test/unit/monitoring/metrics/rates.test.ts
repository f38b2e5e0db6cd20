import { expect, it } from 'vitest'
import { RateWindow } from '../../../../src/monitoring/metrics/rates.ts'

it('keeps a limited number of readings', () => {
  const window = new RateWindow(0)
  for (let nowMs = 100; nowMs <= 300_000; nowMs += 100)
    window.read(nowMs, { datagramsSent: nowMs / 50 })
  expect(window.size).toBeLessThanOrEqual(14)
  expect(window.read(300_050, { datagramsSent: 300_050 / 50 }).messagesPerSecond).toBeCloseTo(20, 6)
})

it('returns 0 at the start', () => {
  expect(new RateWindow(5).read(5, { datagramsSent: 3 })).toEqual({
    messagesPerSecond: 0,
    queriesPerSecond: 0,
    forwardRatio: null,
  })
})
