import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../src/base/core/random.ts'
import { quietestHour } from '../../../src/monitoring/forecast/core/quiet-hour.ts'
import type { HourOfDay } from '../../../src/monitoring/forecast/core/types.ts'

const HOUR_MS = 3_600_000
const at = (hour: number): number => Date.UTC(2026, 0, 1) + hour * HOUR_MS
type Load = (hour: number, day: number) => number | null

function history(load: Load, days = 7, nowHour = 12): HourOfDay[] {
  return Array.from({ length: 24 }, (_, index) => ({
    fromWallMs: at(nowHour + index),
    cpuPercents: Array.from({ length: 14 }, (_, day) =>
      day < days ? load((nowHour + index) % 24, day) : null,
    ),
  }))
}
const dipAt =
  (quiet: number): Load =>
  (hour) =>
    hour === quiet ? 10 : 50

describe('the quietest hour', () => {
  it('is the next occurrence of a daily dip', () => {
    expect(quietestHour(at(12.1), [history(dipAt(3))])).toMatchObject({
      fromWallMs: at(27),
      cpuPercent: 10,
      quietDays: 7,
      isReliable: true,
    })
  })

  it('is the running hour, unless that is about to end', () => {
    expect(quietestHour(at(12.5), [history(dipAt(12))])?.fromWallMs).toBe(at(12))
    expect(quietestHour(at(12.9), [history(dipAt(12))])?.fromWallMs).toBe(at(36))
  })

  it('needs five days', () => {
    expect(quietestHour(at(12), [history(dipAt(3), 4)])).toBeNull()
    expect(quietestHour(at(12), [])).toBeNull()
  })

  it.each<[string, Load]>([
    ['flat load', () => 40],
    ['an idle host', (hour) => (hour === 3 ? 0.2 : 1)],
    ['a dip that wanders', (hour, day) => (hour === day ? 5 : 50)],
    ['a dip on some days', (hour, day) => (hour === 3 && day > 1 ? 5 : 50)],
  ])('is not reliable with %s', (_, load) => {
    expect(quietestHour(at(12), [history(load)])?.isReliable).toBe(false)
  })

  it('is rarely found in noise', () => {
    const random = createRandom(1)
    const found = Array.from({ length: 100 }, () =>
      quietestHour(at(12), [history(() => 30 + 40 * random())]),
    ).filter((hour) => hour?.isReliable === true)
    expect(found.length).toBeLessThanOrEqual(5)
  })

  it('is that of all nodes together, also if a clock is in another hour', () => {
    const busyAtThree: Load = (hour) => (hour === 3 ? 95 : hour === 5 ? 10 : 50)
    const histories = [history(dipAt(3)), history(busyAtThree, 7, 11)]
    expect(quietestHour(at(12), histories)).toMatchObject({ fromWallMs: at(29), cpuPercent: 30 })
  })

  it('does not take the gap of a busy node for quiet', () => {
    const busy: Load = (hour, day) => (hour === 3 && day > 0 ? null : 90)
    expect(quietestHour(at(12), [history(() => 10), history(busy)])?.isReliable).toBe(false)
  })
})
