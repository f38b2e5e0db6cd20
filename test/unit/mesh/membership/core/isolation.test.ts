import { expect, it } from 'vitest'
import { ISOLATION_PERIODS } from '../../../../../src/mesh/membership/core/detection/local-health.ts'
import { advance, createAlive, isPing, packet, recordUpdate } from './fixtures.ts'

it('an isolated node notices it before it declares the others failed', () => {
  const machine = createAlive(Array.from({ length: 30 }, (_, index) => `m${index}`))
  advance(machine, 10_000, (effect, nowMs) => {
    if (isPing(effect))
      machine.handlePacket(
        nowMs,
        effect.to,
        packet({ kind: 'ack', sequence: effect.packet.probe.sequence }),
      )
  })
  expect(machine.isIsolated(10_000)).toBe(false)
  advance(machine, 10_000 + 1000 * (ISOLATION_PERIODS - 1))
  expect(machine.isIsolated(10_000 + 1000 * (ISOLATION_PERIODS - 1))).toBe(false)
  advance(machine, 25_000)
  expect([machine.isIsolated(25_000), machine.countOf('failed')]).toEqual([true, 0])
  machine.handleUpdates(25_001, { from: 'm3', updates: [recordUpdate('m3', 2)] })
  expect(machine.isIsolated(25_001)).toBe(false)
})

it('a stall neither causes nor hides an isolation', () => {
  const machine = createAlive(['a', 'b', 'c'])
  advance(machine, 2_000)
  expect(machine.isIsolated(30_000)).toBe(false)
  expect(machine.handleTimeout(30_000)).toContainEqual(expect.objectContaining({ kind: 'stalled' }))
  expect(machine.isIsolated(30_000)).toBe(false)
  advance(machine, 35_000)
  expect(machine.isIsolated(35_000)).toBe(true)
  machine.handleTimeout(45_000)
  expect(machine.isIsolated(45_000)).toBe(true)
})

it('a node without others is alone, not isolated', () => {
  const machine = createAlive([])
  advance(machine, 60_000)
  expect(machine.isIsolated(60_000)).toBe(false)
})
