/** Maps round trips to distances on the map. Logarithmic: a mesh may span a rack and an ocean. */

export interface RttScale {
  readonly fromMs: number
  readonly toMs: number
}

/** The nearest members keep clear of the node in the middle. */
const radiusMin = 0.26
const radiusMax = 0.92
/** Distance of members without a measured round trip. */
export const RADIUS_UNKNOWN = 1
/** Smallest ratio of a scale, so that microseconds don't separate neighbours in one rack. */
const spanMin = 9

/** Starts and ends at 1, 2 or 5 times a power of ten, so that it rarely changes. */
export function scaleFor(rttsMs: readonly number[]): RttScale {
  const positive = rttsMs.filter((rttMs) => rttMs > 0)
  if (positive.length === 0) return { fromMs: 0.1, toMs: 10 }
  const fromMs = roundDown(Math.min(...positive))
  return { fromMs, toMs: Math.max(roundUp(Math.max(...positive)), roundUp(fromMs * spanMin)) }
}

function roundDown(value: number): number {
  return roundNumbers(value).findLast((round) => round <= value * 1.0001) ?? value
}

function roundUp(value: number): number {
  return roundNumbers(value).find((round) => round >= value * 0.9999) ?? value
}

function roundNumbers(value: number): number[] {
  const decade = 10 ** Math.floor(Math.log10(value) + 1e-9)
  return [1, 2, 5, 10].map((step) => Number((step * decade).toPrecision(1)))
}

export function isWithin(inner: RttScale, outer: RttScale): boolean {
  return inner.fromMs >= outer.fromMs && inner.toMs <= outer.toMs
}

export function covering(one: RttScale, other: RttScale): RttScale {
  return { fromMs: Math.min(one.fromMs, other.fromMs), toMs: Math.max(one.toMs, other.toMs) }
}

/** Returns a part of the map's radius. */
export function radiusOf({ fromMs, toMs }: RttScale, rttMs: number | null): number {
  if (rttMs === null) return RADIUS_UNKNOWN
  const part = Math.log(Math.max(rttMs, fromMs) / fromMs) / Math.log(toMs / fromMs)
  return radiusMin + Math.min(1, part) * (radiusMax - radiusMin)
}

/** Returns the rings to draw: one for each power of ten, and more on a short scale. */
export function ringsOf(
  scale: RttScale,
): Array<{ readonly rttMs: number; readonly radius: number }> {
  const { fromMs, toMs } = scale
  const decades = Math.log10(toMs / fromMs)
  const steps = decades <= 1.4 ? [1, 2, 5] : decades <= 2.4 ? [1, 3] : [1]
  const first = Math.floor(Math.log10(fromMs) + 1e-9)
  return Array.from({ length: Math.ceil(decades) + 2 }, (_, index) =>
    steps.map((step) => Number((step * 10 ** (first + index)).toPrecision(1))),
  )
    .flat()
    .filter((rttMs) => rttMs >= fromMs * 0.9999 && rttMs <= toMs * 1.0001)
    .map((rttMs) => ({ rttMs, radius: radiusOf(scale, rttMs) }))
}
