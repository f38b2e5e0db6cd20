import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { glanceReader } from '../../../../../src/mesh/load/host/glances.ts'
import { fixtureFolder } from '../../../../support/fixture-folder.ts'

it('reads the fullest of the host and its quotas, and the wait of each wake-up', () => {
  const usageFile = join(fixtureFolder({ 'cpu.stat': 'usage_usec 0' }), 'cpu.stat')
  let now = { ms: 0, ticks: { total: 100, idle: 100 }, schedule: '0 0 0' }
  const glance = glanceReader({
    nowMs: () => now.ms,
    hostCpu: () => now.ticks,
    quotas: () => [{ path: 'pod', cores: 0.5, usedUs: 0, usageFile }],
    schedule: () => now.schedule,
    ownUs: () => 250 * now.ms,
  })
  expect(glance()).toBeNull()

  writeFileSync(usageFile, 'usage_usec 90000')
  now = { ms: 200, ticks: { total: 140, idle: 130 }, schedule: '1 12000000 4' }
  expect(glance()).toEqual({ cpuPercent: 90, waitMs: 3, ownCores: 0.25 })

  now = { ...now, ms: 400, ticks: { total: 180, idle: 150 } }
  expect(glance()).toEqual({ cpuPercent: 50, waitMs: null, ownCores: 0.25 })

  now = { ...now, ms: 9_000 }
  expect(glance()).toBeNull()
})
