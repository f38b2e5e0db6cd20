import { expect, it } from 'vitest'
import { timeSteps } from '../../../../src/base/core/time-steps.ts'

const HOUR_MS = 3_600_000
const toWallMs = Date.parse('2026-11-20T12:34:56Z')

it.each([
  [0.25, '00:01:00', 16],
  [1, '00:01:00', 61],
  [24, '00:05:00', 289],
  [24 * 7, '00:30:00', 337],
  [24 * 90, '12:00:00', 181],
])('divides %s hours into steps of %s', (hours, step, count) => {
  const fromWallMs = toWallMs - hours * HOUR_MS
  const steps = timeSteps({ fromWallMs, toWallMs }, 360)
  expect(new Date(steps.stepMs).toISOString().slice(11, 19)).toBe(step)
  expect(steps.count).toBe(count)
  expect(steps.fromWallMs % steps.stepMs).toBe(0)
  expect(steps.fromWallMs).toBeLessThanOrEqual(fromWallMs)
  expect(steps.fromWallMs + steps.count * steps.stepMs).toBeGreaterThanOrEqual(toWallMs)
})

it('keeps the number of steps within its limit for ten years', () => {
  const range = { fromWallMs: toWallMs - 3_652 * 24 * HOUR_MS, toWallMs }
  for (const pointsMax of [10, 11, 100, 1_000])
    expect(timeSteps(range, pointsMax).count).toBeLessThanOrEqual(pointsMax)
})

it('uses the same steps for requests a moment apart', () => {
  const at = (wallMs: number) =>
    timeSteps({ fromWallMs: wallMs - 24 * HOUR_MS, toWallMs: wallMs }, 360)
  expect(at(toWallMs + 1_000)).toEqual(at(toWallMs))
})
