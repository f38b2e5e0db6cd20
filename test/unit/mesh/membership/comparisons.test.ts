import { expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/core/random.ts'
import {
  COMPARED_CONNECTIONS,
  comparesOnConnect,
} from '../../../../src/mesh/membership/comparisons.ts'

/** Counts the comparisons that `selfId` starts when a peer connects 1,000 times. */
function comparisons(selfId: string, connections: number): number {
  const peers = Array.from({ length: connections }, String)
  const deps = { mesh: { connectedPeers: () => peers }, random: createRandom(1) }
  return Array.from({ length: 1000 }).filter(() => comparesOnConnect(selfId, 'b', deps)).length
}

it('lets the smaller PeerId compare at every new connection of a small mesh', () => {
  expect(comparisons('a', COMPARED_CONNECTIONS)).toBe(1000)
  expect(comparisons('c', COMPARED_CONNECTIONS)).toBe(0)
})

it('compares at a share of the new connections of a large mesh', () => {
  expect(comparisons('a', 4 * COMPARED_CONNECTIONS) / 1000).toBeCloseTo(0.25, 1)
})
