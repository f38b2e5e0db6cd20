import { describe, expect, it } from 'vitest'
import {
  capacityOf,
  distanceTo,
  inFlightFigures,
  leftAfter,
  resourceUse,
  warmthOf,
} from '../../../../../../src/queries/routing/core/strategies/figures.ts'
import { feedback, peerView } from '../../../../../support/contracts/strategy.ts'

function figures(
  ...reports: ReadonlyArray<
    readonly [inFlightThere: number, loadAgeMs: number | null, inFlightFromHere?: number]
  >
): number[] {
  return Array.from(
    inFlightFigures(
      reports.map(([inFlightThere, loadAgeMs, inFlightFromHere = 0], index) =>
        peerView({ peerId: String(index), inFlightThere, loadAgeMs, inFlightFromHere }),
      ),
      { loadHalfLifeMs: 5_000 },
    ),
  )
}

describe('queries in flight', () => {
  it('are the reported plus the local ones while the report is new', () => {
    expect(figures([3, 0, 2], [0, 0, 1])).toEqual([5, 1])
  })

  it('approach the mean with each half-life', () => {
    // Mean 4 of 8 and 0.
    expect(figures([8, 5_000], [0, 5_000])).toEqual([6, 2])
  })

  it('are the mean plus the local ones once the report is outdated', () => {
    expect(figures([8, 60_000, 1], [0, 60_000])).toEqual([5, 4])
  })

  it('weigh newer reports more in the mean', () => {
    const [, , unknown] = figures([2, 0], [4, 5_000], [0, null])
    expect(unknown).toBeCloseTo((2 + 0.5 * 4) / 1.5)
  })

  it('are the mean of the others for a peer without a report', () => {
    expect(figures([4, 0], [2, 0], [0, null, 7])).toEqual([4, 2, 10])
    expect(figures([0, null], [0, null, 2])).toEqual([0, 2])
  })

  it('still differ when one report is absurd', () => {
    const [idle, busy] = figures([0, 500], [3, 500], [4_294_967_295, 500]) as [number, number]
    expect(busy - idle).toBeGreaterThan(2.5)
    expect(busy).toBeLessThan(4)
  })

  it('ignore reports from the future', () => {
    expect(figures([8, -5_000], [0, 0])).toEqual([8, 0])
  })
})

it('support a capacity close to zero', () => {
  expect(capacityOf(peerView({ peerId: 'a', capacity: 5e-324 }))).toBe(0.001)
  expect(capacityOf(peerView({ peerId: 'a', capacity: 3 }))).toBe(3)
})

it.each([
  [40, 70, 0.7],
  [90, 10, 0.9],
  [null, 10, 1],
  [10, null, 1],
  [150, 0, 1],
])('resource use of CPU %s and memory %s is %d', (cpuPercent, memoryPercent, expected) => {
  expect(resourceUse(peerView({ peerId: 'a', cpuPercent, memoryPercent }))).toBeCloseTo(expected)
})

it('an unknown peer counts as warm', () => {
  expect(
    [null, feedback({ warmth: 0.3 })].map((known) =>
      warmthOf(peerView({ peerId: 'a', feedback: known })),
    ),
  ).toEqual([1, 0.3])
})

it.each([
  [{ datacenter: 'a', rack: '1' }, { datacenter: 'a', rack: '1' }, 0],
  [{ datacenter: 'a', rack: '2' }, { datacenter: 'a', rack: '1' }, 1],
  [{ datacenter: 'b', rack: '1' }, { datacenter: 'a', rack: '1' }, 2],
  [{ datacenter: 'a', rack: '' }, { datacenter: 'a', rack: '' }, 1],
  [{ datacenter: '', rack: '' }, { datacenter: '', rack: '' }, 2],
] as const)('%j is from %j at distance %d', (there, here, expected) => {
  expect(distanceTo(there, here)).toBe(expected)
})

describe('the share that is left after some half-lives', () => {
  it('is exact at whole half-lives', () => {
    expect([0, 1, 2, 10, 1_074].map(leftAfter)).toEqual([1, 0.5, 0.25, 2 ** -10, 2 ** -1_074])
  })

  it('is exact to one part in a million in between', () => {
    for (let halfLives = 0; halfLives < 40; halfLives += 0.000_97)
      expect(Math.abs(leftAfter(halfLives) / 2 ** -halfLives - 1)).toBeLessThan(1e-6)
  })

  it('never grows', () => {
    for (let step = 1; step <= 5_000; step++)
      expect(leftAfter(step / 1_000)).toBeLessThan(leftAfter((step - 1) / 1_000))
  })

  it.each([1_074.999, 1_075, 1e300, Infinity])('is 0 after %d', (halfLives) => {
    expect(leftAfter(halfLives)).toBeCloseTo(0, 300)
  })
})
