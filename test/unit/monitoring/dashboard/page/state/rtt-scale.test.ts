import { describe, expect, it } from 'vitest'
import {
  covering,
  isWithin,
  radiusOf,
  RADIUS_UNKNOWN,
  ringsOf,
  scaleFor,
} from '../../../../../../src/monitoring/dashboard/page/state/rtt-scale.ts'

describe('the scale of round trips', () => {
  it('has round ends, and spans at least about a factor of ten', () => {
    expect(scaleFor([0.31, 362])).toEqual({ fromMs: 0.2, toMs: 500 })
    expect(scaleFor([0.3, 0.31])).toEqual({ fromMs: 0.2, toMs: 2 })
    expect(scaleFor([1, 10])).toEqual({ fromMs: 1, toMs: 10 })
    expect(scaleFor([])).toEqual({ fromMs: 0.1, toMs: 10 })
    expect(scaleFor([0])).toEqual({ fromMs: 0.1, toMs: 10 })
  })

  it('is logarithmic, and puts unmeasured members outside', () => {
    const scale = { fromMs: 1, toMs: 100 }
    expect(radiusOf(scale, 10) - radiusOf(scale, 1)).toBeCloseTo(
      radiusOf(scale, 100) - radiusOf(scale, 10),
    )
    expect(radiusOf(scale, 0.01)).toBe(radiusOf(scale, 1))
    expect(radiusOf(scale, 5000)).toBe(radiusOf(scale, 100))
    expect(radiusOf(scale, null)).toBe(RADIUS_UNKNOWN)
    expect(RADIUS_UNKNOWN).toBeGreaterThan(radiusOf(scale, 5000))
  })

  it('has few rings on any scale', () => {
    expect(ringsOf({ fromMs: 0.2, toMs: 2 }).map(({ rttMs }) => rttMs)).toEqual([0.2, 0.5, 1, 2])
    expect(ringsOf({ fromMs: 1, toMs: 100 }).map(({ rttMs }) => rttMs)).toEqual([1, 3, 10, 30, 100])
    expect(ringsOf({ fromMs: 0.2, toMs: 500 }).map(({ rttMs }) => rttMs)).toEqual([1, 10, 100])
  })

  it('compares and joins scales', () => {
    const [narrow, wide] = [
      { fromMs: 1, toMs: 10 },
      { fromMs: 0.1, toMs: 5 },
    ]
    expect(isWithin(narrow, wide)).toBe(false)
    expect(isWithin(narrow, covering(narrow, wide))).toBe(true)
    expect(isWithin(wide, covering(narrow, wide))).toBe(true)
  })
})
