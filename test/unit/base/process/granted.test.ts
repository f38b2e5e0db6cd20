import { expect, it } from 'vitest'
import { grantedCores, grantedMemoryBytes } from '../../../../src/base/process/granted.ts'

it('grants the lowest limit of all enclosing groups', () => {
  const reading = {
    memory: [9e8, 3e8, 6e8].map((limitBytes) => ({ path: '', limitBytes, usedBytes: 0 })),
    cpu: [4, 0.5].map((cores) => ({ path: '', cores, usedUs: 0 })),
  }
  expect([grantedMemoryBytes(reading), grantedCores(reading)]).toEqual([3e8, 0.5])
})

it.each([
  { quota: 1.5, wholeCores: 1, allowed: 8, cores: 1.5 },
  { quota: 1.5, wholeCores: 1, allowed: 1, cores: 1 },
  // The affinity may list CPUs that are offline.
  { quota: 4, wholeCores: 2, allowed: 128, cores: 2 },
])('grants the fraction of a quota if the CPUs can deliver it: %o', (given) => {
  const reading = { memory: [], cpu: [{ path: '', cores: given.quota, usedUs: 0 }] }
  const cpuNumbers = () => Array.from({ length: given.allowed }, (_, cpu) => cpu)
  expect(grantedCores(reading, given.wholeCores, cpuNumbers)).toBe(given.cores)
})
