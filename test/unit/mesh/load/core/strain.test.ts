import { expect, it } from 'vitest'
import { LoadMonitor } from '../../../../../src/mesh/load/core/load-monitor.ts'
import { GLANCE_MS, Strain } from '../../../../../src/mesh/load/core/strain.ts'

/** Returns the times of the glances that show a strain, with a CPU that is full for a while. */
function strainedAt(fromMs: number, toMs: number) {
  const strain = new Strain()
  const times = []
  for (let endMs = GLANCE_MS; endMs < 5_000; endMs += GLANCE_MS) {
    const fullMs = Math.max(0, Math.min(endMs, toMs) - Math.max(endMs - GLANCE_MS, fromMs))
    strain.handleGlance({ cpuPercent: 25 + (75 * fullMs) / GLANCE_MS, waitMs: null })
    if (strain.leastPercent > 80) times.push(endMs)
  }
  return times
}

const STARTS_MS = Array.from({ length: GLANCE_MS }, (_, offset) => 1_000 + offset)

it('notices a full CPU within a second, and its end with the next glances', () => {
  for (const fromMs of STARTS_MS) {
    const times = strainedAt(fromMs, 3_000)
    expect(times[0]).toBeLessThan(fromMs + 1_000)
    expect(times.at(-1)).toBeLessThan(3_000 + GLANCE_MS)
  }
})

it('overlooks a peak of half a second, whenever it begins', () => {
  expect(STARTS_MS.flatMap((fromMs) => strainedAt(fromMs, fromMs + 500))).toEqual([])
})

it('keeps the wait for the CPU through a glance in which the node has slept', () => {
  const strain = new Strain()
  for (let glance = 0; glance < 30; glance++) strain.handleGlance({ cpuPercent: 100, waitMs: 8 })
  strain.handleGlance({ cpuPercent: 100, waitMs: null })
  expect(strain.waitMs).toBeCloseTo(8)
  strain.clear()
  expect(strain).toMatchObject({ leastPercent: 0, peakPercent: null, waitMs: 0 })
})

it.each([
  { threshold: 80, readings: 3, strain: 95 },
  { threshold: 96, readings: 3, strain: null },
  { threshold: 100, readings: 3, strain: null },
  { threshold: 80, readings: 1, strain: null },
])('heeds the threshold, and not the start of the node: %o', ({ threshold, readings, strain }) => {
  const monitor = new LoadMonitor({ peerId: 'a', thresholds: { cpuPercent: threshold } })
  const calm = { cpuPercent: 5, memoryPercent: 5, memoryBytes: 1, cores: 1 }
  for (let second = 0; second < readings; second++)
    monitor.handleReading(second * 1_000, { ...calm, processCpuPercent: 0, eventLoopDelayMs: 0 })
  for (let glance = 0; glance < 4; glance++)
    monitor.strain.handleGlance({ cpuPercent: 95, waitMs: 0 })
  expect(monitor.strainFor('shop')).toBe(strain)
})

it.each([
  { cpuPercent: 100, ownCores: 0.2, by: 'others' },
  { cpuPercent: 100, ownCores: 0.4, by: 'the node' },
  { cpuPercent: 70, ownCores: 0.1, by: 'nobody' },
  { cpuPercent: 70, ownCores: 0.3, by: 'nobody' },
])('tells whether others fill half a core, or the node itself: %o', ({ by, ...glance }) => {
  const monitor = new LoadMonitor({ peerId: 'a' })
  const calm = { cpuPercent: 5, memoryPercent: 5, memoryBytes: 1, cores: 0.5 }
  monitor.handleReading(0, { ...calm, processCpuPercent: 0, eventLoopDelayMs: 0 })
  monitor.strain.handleGlance({ cpuPercent: 0, waitMs: 0, ownCores: 1 })
  for (let count = 0; count < 4; count++) monitor.strain.handleGlance({ ...glance, waitMs: 0 })
  expect(monitor.needsRelief('shop')).toBe(by === 'others')
  expect(monitor.mayStallItself).toBe(by === 'the node')
})

it('needs relief for a long queue at a server whose load it does not see', () => {
  const monitor = new LoadMonitor({ peerId: 'a' })
  const calm = { cpuPercent: 5, memoryPercent: 5, memoryBytes: 1, cores: 2 }
  monitor.handleReading(0, { ...calm, processCpuPercent: 0, eventLoopDelayMs: 0 })
  monitor.strain.handleGlance({ cpuPercent: 20, waitMs: 0, ownCores: 0.4 })
  monitor.setRelayed(7)
  expect(monitor.needsRelief('shop')).toBe(false)
  monitor.setRelayed(8)
  expect(monitor.needsRelief('shop')).toBe(true)
})

it('needs relief ahead of an overload that is forecast', () => {
  const monitor = new LoadMonitor({ peerId: 'a' })
  expect(monitor.needsRelief('shop')).toBe(false)
  monitor.setExpected({ cpuPercent: 90, lowPercent: 85, highPercent: 95 })
  expect(monitor.needsRelief('shop')).toBe(true)
})

it('takes concurrent statements for a burst until the first glance', () => {
  const monitor = new LoadMonitor({ peerId: 'a' })
  monitor.strain.isAwaited = true
  monitor.setRelayed(1)
  expect(monitor.mayStallItself).toBe(false)
  monitor.setRelayed(2)
  expect(monitor.mayStallItself).toBe(true)
})
