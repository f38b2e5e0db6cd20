import { describe, expect, it } from 'vitest'
import {
  FIRST_FORWARD_MS,
  ForwardingCost,
} from '../../../../../../src/queries/routing/core/record/forwarding-cost.ts'

/** Returns a function that plays some seconds, and gives the cost after them. */
function open() {
  const cost = new ForwardingCost()
  let nowMs = 0
  cost.handleReading(nowMs, 0)
  return (seconds: number, { forwarded = 0, local = 0, cpuPercent = 1 }) => {
    for (let second = 0; second < seconds; second++) {
      for (let read = 0; read < forwarded + local; read++) cost.handleRead(read < forwarded)
      cost.handleReading((nowMs += 1_000), cpuPercent)
    }
    return cost.ms
  }
}

describe('the cost of forwarding', () => {
  it('falls with the first second that shows it', () => {
    expect(open()(1, { forwarded: 1_000, cpuPercent: 10 })).toBe(0.1)
  })

  it('rises only after ten expensive seconds, since the first ones compile code', () => {
    const play = open()
    expect(play(9, { forwarded: 500, cpuPercent: 50 })).toBe(FIRST_FORWARD_MS)
    expect(play(1, { forwarded: 500, cpuPercent: 50 })).toBe(1)
  })

  it.each([
    ['few reads', { forwarded: 20, cpuPercent: 50 }],
    ['mostly local reads', { forwarded: 300, local: 400, cpuPercent: 90 }],
  ])('is not measured in seconds with %s', (_, second) => {
    expect(open()(20, second)).toBe(FIRST_FORWARD_MS)
  })

  it('is measured again after it has kept the reads local for two minutes', () => {
    const play = open()
    play(10, { forwarded: 500, cpuPercent: 50 })
    expect([play(100, { local: 500 }), play(30, { local: 500 })]).toEqual([1, FIRST_FORWARD_MS])
  })
})
