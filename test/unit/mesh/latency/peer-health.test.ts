import { expect, it } from 'vitest'
import { PeerHealth, type PeerHealthDeps } from '../../../../src/mesh/latency/peer-health.ts'
import type { LoadView } from '../../../../src/mesh/load/views.ts'

const health = new PeerHealth({
  monitor: { thresholdsFor: () => ({ cpuPercent: 80, memoryPercent: 90 }) },
} as unknown as PeerHealthDeps)

it.each([
  [39, 89, true],
  [40, 10, false],
  [10, 90, false],
])('at CPU %i and memory %i, a peer is calm: %s', (cpuPercent, memoryPercent, isCalm) => {
  const load = { cpuPercent, memoryPercent, overloaded: true } as LoadView
  expect(health.isCalm(load, 'sales')).toBe(isCalm)
})
