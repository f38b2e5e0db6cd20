import { expect, it } from 'vitest'
import { grantedCores, grantedMemoryBytes } from '../../../../src/base/process/granted.ts'
import { nextNice } from '../../../../src/base/process/priority.ts'

it('grants the lowest limit of all enclosing groups', () => {
  const reading = {
    memory: [9e8, 3e8, 6e8].map((limitBytes) => ({ path: '', limitBytes, usedBytes: 0 })),
    cpu: [4, 0.5].map((cores) => ({ path: '', cores, usedUs: 0 })),
  }
  expect([grantedMemoryBytes(reading), grantedCores(reading)]).toEqual([3e8, 0.5])
})

it.each([1, 4])('a node that never rests leaves its share to %i busy processes', (others) => {
  let [nice, sum] = [-10, 0]
  for (let second = 0; second < 100; second++) {
    const weight = 1.25 ** -nice
    const share = weight / (weight + others)
    nice = nextNice(nice, share)
    sum += share
  }
  expect(sum / 100).toBeGreaterThan(0.55)
  expect(sum / 100).toBeLessThan(0.7)
})
