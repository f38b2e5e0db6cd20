import { describe, expect, it } from 'vitest'
import { LoadMonitor } from '../../../../src/mesh/load/core/load-monitor.ts'
import { LoadDriver } from '../../../../src/mesh/load/load-driver.ts'
import { overloadConsequence } from '../../../../src/queries/routing/overload-consequence.ts'
import { memberView } from '../../monitoring/history/recording/measured-node.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { VirtualClock } from '../../../support/clock.ts'

const self = memberView('near', { local: true })
const stays = 'its queries stay, since no peer can take them'
const serving = (...names: string[]) => ({
  record: {
    ...self.record,
    databases: names.map((name) => ({ name, role: 'replica' as const, engine: 'duckdb' })),
  },
})

describe('the consequence of an overload', () => {
  it.each<readonly [string, Parameters<typeof memberView>[1], string]>([
    ['is well', {}, 'a share of its reads goes to peers'],
    ['is overloaded or far', { status: 'degraded' }, stays],
    ['is failed', { state: 'failed', status: 'unhealthy' }, stays],
    ['is suspected', { state: 'suspect' }, stays],
    ['is denied', { denied: true }, stays],
    ['serves another database', serving('shop'), stays],
  ])('with a peer that %s', (_what, peer, consequence) => {
    expect(overloadConsequence([self, memberView('far', peer)])).toBe(consequence)
  })

  it('covers a single database', () => {
    const members = [self, memberView('far', serving('users'))]
    expect([
      overloadConsequence(members, 'users'),
      overloadConsequence(members, 'numbers'),
      overloadConsequence(members, 'shop'),
    ]).toEqual(['a share of its reads goes to peers', stays, null])
  })

  it('is empty for a node without databases', () => {
    expect(
      overloadConsequence([memberView('near', { local: true, ...serving() }), memberView('far')]),
    ).toBeNull()
  })

  it.each([
    [stays, false, `warn overloaded: CPU 99% exceeds threshold 80% (fire drill); ${stays}`],
    [null, false, 'warn overloaded: CPU 99% exceeds threshold 80% (fire drill)'],
    [null, true, 'debug overloaded: CPU 99% exceeds threshold 80% (fire drill)'],
  ])('is logged: %s, alone: %s', (consequence, isAlone, line) => {
    const [clock, log] = [new VirtualClock(), createRecordingLog()]
    const driver = new LoadDriver({
      monitor: new LoadMonitor({ peerId: 'near' }),
      clock,
      log,
      probe: { read: () => new Promise(() => undefined), close: () => undefined },
      publish: () => undefined,
      onDigest: () => undefined,
      onReading: () => undefined,
      overloadConsequence: () => consequence,
      isAlone: () => isAlone,
    })
    driver.startDrill({ cpuPercent: 99, memoryPercent: null, forMs: 60_000 })
    driver.stop()
    expect(log.lines).toEqual([line])
  })
})
