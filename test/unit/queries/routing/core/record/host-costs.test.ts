import { describe, expect, it, vi } from 'vitest'
import {
  FIRST_FORWARD_MS,
  HostCosts,
} from '../../../../../../src/queries/routing/core/record/host-costs.ts'

/** Returns a function that plays some seconds on one core, and gives the costs after them. */
function open(statement = { handleMeasured: vi.fn() }) {
  const costs = new HostCosts()
  let nowMs = 0
  costs.handleReading(nowMs, { cpuPercent: 0, cores: 1, processCpuPercent: 0 })
  return (seconds: number, { forwarded = 0, local = 0, ms = 1, node = 1, host = 100 }) => {
    for (let second = 0; second < seconds; second++) {
      for (let read = 0; read < forwarded; read++) costs.handleForwarded()
      for (let read = 0; read < local; read++) costs.handleLocal(statement, ms, false)
      costs.handleReading((nowMs += 1_000), { cpuPercent: host, cores: 1, processCpuPercent: node })
    }
    return costs
  }
}

describe('the cost of forwarding', () => {
  it('falls with the first second that shows it', () => {
    expect(open()(1, { forwarded: 1_000, node: 10 }).forwardMs).toBe(0.1)
  })

  it('rises only after ten expensive seconds, since the first ones compile code', () => {
    const play = open()
    expect(play(9, { forwarded: 500, node: 50 }).forwardMs).toBe(FIRST_FORWARD_MS)
    expect(play(1, { forwarded: 500, node: 50 }).forwardMs).toBe(1)
  })

  it.each([
    ['few reads', { forwarded: 20, node: 50 }],
    ['mostly local reads', { forwarded: 300, local: 400, node: 90 }],
  ])('is not measured in seconds with %s', (_, second) => {
    expect(open()(20, second).forwardMs).toBe(FIRST_FORWARD_MS)
  })

  it('is measured again after it has kept the reads local for two minutes', () => {
    const play = open()
    play(10, { forwarded: 500, node: 50 })
    expect([play(100, { local: 500 }).forwardMs, play(30, { local: 500 }).forwardMs]).toEqual([
      1,
      FIRST_FORWARD_MS,
    ])
  })
})

describe('the cost of answering', () => {
  it.each([
    ['look-ups, which leave most of the CPU to the node', { local: 4_000, node: 80 }, 0.05],
    ['reads that keep the server busy', { local: 1_000, node: 20 }, 0.8],
    ['a few reads beside a busy neighbour', { local: 20, node: 2 }, 1],
  ])('is what the host has used outside the node, in a second of %s', (_, second, costMs) => {
    const statement = { handleMeasured: vi.fn() }
    open(statement)(1, second)
    expect(statement.handleMeasured.mock.calls).toEqual([
      [1_000, expect.closeTo(costMs), second.local],
    ])
  })

  it.each([
    ['a calm second', { local: 20, host: 5 }],
    ['a second in which most reads have left', { local: 300, forwarded: 900 }],
  ])('is not taken from disturbed reads in %s', (_, second) => {
    const statement = { handleMeasured: vi.fn() }
    expect(open(statement)(1, second).handleLocal(statement, 5, false)).toBeUndefined()
    expect(statement.handleMeasured).not.toHaveBeenCalled()
  })

  it('is the time of an undisturbed read, without the time to wake up', () => {
    const costs = open()(1, { host: 5 })
    expect(
      [0.4, 1.6].map((ms) => costs.handleLocal({ handleMeasured: vi.fn() }, ms, true)),
    ).toEqual([0, 1])
  })
})
