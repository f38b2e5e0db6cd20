import { describe, expect, it } from 'vitest'
import { LoadMonitor } from '../../../../../src/mesh/load/core/load-monitor.ts'

const quiet = { memoryPercent: 20, memoryBytes: 1e9, processCpuPercent: 5, eventLoopDelayMs: 0.5 }

function loaded(cpuPercent: number, readings = 3): LoadMonitor {
  const monitor = new LoadMonitor({ peerId: 'self' })
  for (let index = 1; index <= readings; index++)
    monitor.handleReading(index * 1000, { ...quiet, cpuPercent })
  return monitor
}

describe('thresholds that change', () => {
  it('apply to the current load at once, for that database only', () => {
    const monitor = loaded(60)
    expect(
      monitor.setThresholds(3_100, { database: 'users', thresholds: { cpuPercent: 50 } }),
    ).toEqual([
      { kind: 'overload-entered', reason: 'CPU 60% exceeds threshold 50%', database: 'users' },
    ])
    expect([
      monitor.loadFor('users').overloaded,
      monitor.loadFor('orders').overloaded,
      monitor.overloaded,
    ]).toEqual([true, false, false])
    expect(monitor.thresholdsFor('users')).toMatchObject({ cpuPercent: 50, memoryPercent: 90 })
  })

  it('end an overload without a dwell when they are raised', () => {
    const monitor = loaded(60)
    monitor.setThresholds(3_100, { database: 'users', thresholds: { cpuPercent: 50 } })
    expect(
      monitor.setThresholds(3_200, { database: 'users', thresholds: { cpuPercent: 70 } }),
    ).toMatchObject([{ kind: 'overload-left', database: 'users' }])
    expect(monitor.loadFor('users').overloaded).toBe(false)
  })

  it('report no overload before there are enough readings', () => {
    const monitor = loaded(100, 2)
    expect(
      monitor.setThresholds(2_100, { database: 'users', thresholds: { cpuPercent: 50 } }),
    ).toEqual([])
    monitor.handleReading(3_000, { ...quiet, cpuPercent: 100 })
    expect(monitor.loadFor('users').overloaded).toBe(true)
  })

  it("fall back to the node's when removed", () => {
    const monitor = loaded(60)
    monitor.setThresholds(3_100, { database: 'users', thresholds: { cpuPercent: 50 } })
    expect(monitor.setThresholds(3_200, { database: 'users', thresholds: null })).toMatchObject([
      { kind: 'overload-left', database: 'users' },
    ])
    expect(monitor.thresholdsFor('users')).toBe(monitor.options)
    expect(monitor.setThresholds(3_300, { database: 'users', thresholds: {} })).toEqual([])
  })

  it('change nothing when they are invalid', () => {
    const monitor = loaded(60)
    monitor.setThresholds(3_100, { database: 'users', thresholds: { cpuPercent: 50 } })
    expect(() =>
      monitor.setThresholds(3_200, { database: 'users', thresholds: { cpuPercent: 0 } }),
    ).toThrow(expect.objectContaining({ code: 'ERR_OPTION_INVALID' }))
    expect(monitor.thresholdsFor('users').cpuPercent).toBe(50)
  })

  it('of the node apply to all databases without their own', () => {
    const monitor = loaded(60)
    monitor.setThresholds(3_100, { database: 'users', thresholds: { cpuPercent: 90 } })
    const thresholds = { cpuPercent: 50, memoryPercent: 70, leaveMarginPercent: 5, dwellMs: 0 }
    expect(monitor.setNodeThresholds(3_200, thresholds)).toMatchObject([
      { kind: 'overload-entered', database: null },
      { kind: 'publish' },
    ])
    expect(monitor.thresholdsFor('orders')).toMatchObject(thresholds)
    expect(monitor.thresholdsFor('users')).toMatchObject({ ...thresholds, cpuPercent: 90 })
    expect(() => monitor.setNodeThresholds(3_300, { ...thresholds, cpuPercent: 0 })).toThrow(
      expect.objectContaining({ code: 'ERR_OPTION_INVALID' }),
    )
    expect(monitor.options.cpuPercent).toBe(50)
  })
})
