import { describe, expect, it } from 'vitest'
import { leaseEvents } from '../../../../src/coordination/leases/events.ts'
import { VirtualClock } from '../../../support/clock.ts'

describe('events of leases', () => {
  it('are limited to 30 a minute', () => {
    const clock = new VirtualClock()
    const reasons: string[] = []
    const report = leaseEvents(clock, ({ reason }) => reasons.push(reason))
    for (let count = 0; count < 40; count++) report('lease-acquired', 'backup', 'nightly')
    expect(reasons).toEqual(Array(30).fill('this node holds the lease backup: nightly'))
    clock.advance(60_000)
    report('lease-lost', 'backup', '')
    expect(reasons.slice(30)).toEqual([
      'this node lost the lease backup, which could not be renewed in time',
    ])
  })
})
