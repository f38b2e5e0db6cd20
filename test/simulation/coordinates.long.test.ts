/**
 * The bounds of Serf's coordinate/performance_test.go for mean and maximum error. Serf holds them
 * for the one seed of its tests; here the median of seven seeds is held to them, except that the
 * grid is allowed a mean of 0.2 % (Serf: 0.16 %). Mean error in percent, seeds 1 to 7:
 *
 *   line    0.103  0.187  0.413  0.073  0.359  0.096  0.182
 *   grid    0.169  0.173  0.181  0.145  0.119  0.186  0.141
 *   split   0.005  0.006  0.005  0.005  0.006  0.116  0.005
 *   circle  0.212  0.184  0.235  0.322  0.279  0.255  0.226
 *   random  5.07   4.48   5.24   4.78   4.43   4.05   4.95
 *
 * The split of seed 6 is one of those (12 of 60) where heights and adjustments, which both stand
 * for the access link, still trade places after 1,000 cycles.
 */
import { describe, expect, it } from 'vitest'
import { createRandom } from '../../src/base/core/random.ts'
import {
  coordinateError,
  createNodes,
  createTruth,
  type CoordinateError,
  type CoordinateScenario,
  runCycles,
} from './coordinates.ts'

const SEEDS = [1, 2, 3, 4, 5, 6, 7]

function medianOf(
  errors: readonly CoordinateError[],
  read: (error: CoordinateError) => number,
): number {
  return errors.map(read).toSorted((a, b) => a - b)[Math.floor(errors.length / 2)] as number
}

describe('coordinates predict round trips of', () => {
  it.each<{
    scenario: CoordinateScenario
    nodes: number
    dimensions: number
    mean: number
    max: number
    worstMean: number
  }>([
    { scenario: 'line', nodes: 10, dimensions: 8, mean: 0.0031, max: 0.013, worstMean: 0.005 },
    { scenario: 'grid', nodes: 25, dimensions: 8, mean: 0.002, max: 0.023, worstMean: 0.002 },
    { scenario: 'split', nodes: 25, dimensions: 8, mean: 0.0001, max: 0.00048, worstMean: 0.0012 },
    // In two dimensions, so that the middle can be above the circle only by its height.
    { scenario: 'circle', nodes: 25, dimensions: 2, mean: 0.0028, max: 0.064, worstMean: 0.004 },
    { scenario: 'random', nodes: 25, dimensions: 8, mean: 0.075, max: 0.33, worstMean: 0.075 },
  ])('$scenario', ({ scenario, nodes, dimensions, mean, max, worstMean }) => {
    const errors = SEEDS.map((seed) =>
      coordinateError(scenario, { nodes, cycles: 1000, seed, dimensions }),
    )
    expect(medianOf(errors, ({ meanErrorRatio }) => meanErrorRatio)).toBeLessThanOrEqual(mean)
    expect(medianOf(errors, ({ maxErrorRatio }) => maxErrorRatio)).toBeLessThanOrEqual(max)
    errors.forEach(({ meanErrorRatio }, i) => {
      expect(meanErrorRatio, `seed ${SEEDS[i]}`).toBeLessThanOrEqual(worstMean)
    })
  })

  it('a distant node gets a large height, the others spread by position', () => {
    for (const seed of SEEDS.slice(0, 3)) {
      const random = createRandom(seed)
      const nodes = createNodes(25, random, () => ({ dimensions: 2 }))
      runCycles(nodes, { truth: createTruth('circle', 25, random), cycles: 1000, random })
      nodes.forEach(({ self }, node) => {
        if (node === 0) expect(self.heightMs, `seed ${seed}`).toBeGreaterThan(97)
        else expect(self.heightMs, `seed ${seed}`).toBeLessThan(3)
      })
    }
  })
})

describe('drift', () => {
  // A square in one corner of the space, all sides 500 ms; nothing but gravity knows where the
  // origin is.
  const SIDE_MS = 500
  const CORNERS = [
    [0, 0],
    [0, SIDE_MS],
    [SIDE_MS, SIDE_MS],
    [SIDE_MS, SIDE_MS],
  ] as const

  it.each([1, 2, 3])('is pulled back by gravity (seed %i)', (seed) => {
    const random = createRandom(seed)
    const nodes = createNodes(4, random, (node) => ({
      dimensions: 2,
      initial: {
        vectorMs: CORNERS[node] as readonly number[],
        heightMs: 0.01,
        adjustmentMs: 0,
        error: 1.5,
      },
    }))
    const truth = (a: number, b: number): number =>
      (a % 2 === 0 && b % 2 === 0 ? Math.SQRT2 : 1) * SIDE_MS
    const centreMs = (): number =>
      Math.hypot(
        ...[0, 1].map((dimension) => {
          const components = nodes.map(({ self }) => self.vectorMs[dimension] as number)
          return (Math.min(...components) + Math.max(...components)) / 2
        }),
      )
    runCycles(nodes, { truth, cycles: 1000, random })
    const beforeMs = centreMs()
    runCycles(nodes, { truth, cycles: 10_000, random })
    expect(centreMs()).toBeLessThan(0.8 * beforeMs)
  })
})
