import { describe, expect, it } from 'vitest'
import { LoadMonitor } from '../../../../src/mesh/load/core/load-monitor.ts'
import { LoadDriver } from '../../../../src/mesh/load/load-driver.ts'
import {
  OverloadLog,
  overloadConsequence,
} from '../../../../src/queries/routing/overload-consequence.ts'
import { ReadShares } from '../../../../src/queries/routing/read-shares.ts'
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
    [
      'is overloaded or far',
      { status: 'degraded' },
      'its peers are busy or far away, so only reads that they would answer much sooner go to them',
    ],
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
      overloadConsequence(members, null, 'users'),
      overloadConsequence(members, null, 'numbers'),
      overloadConsequence(members, null, 'shop'),
    ]).toEqual(['a share of its reads goes to peers', stays, null])
  })

  it('says that short reads stay, for the databases where they do', () => {
    const [members, cheap] = [[self, memberView('far')], { databases: ['users'], overload: null }]
    expect([
      overloadConsequence(members, cheap),
      overloadConsequence(members, cheap, 'numbers'),
      overloadConsequence([self], cheap),
    ]).toEqual([
      expect.stringMatching(/^its short reads stay/),
      'a share of its reads goes to peers',
      stays,
    ])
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

describe('the log of reads that leave for load', () => {
  function setUp() {
    const [clock, log] = [new VirtualClock(), createRecordingLog()]
    const monitor = new LoadMonitor({ peerId: 'a' })
    const shares = new ReadShares({ clock, nameOf: (peerId) => peerId })
    const host = { hasQueue: false, ready: true, expectsOverload: false }
    const overloads = new OverloadLog({
      totals: () => shares.totals(),
      monitor,
      localView: () => ({
        name: 'a',
        ready: host.ready,
        overloadReason: monitor.overloadReason,
        strain: null,
        expectedOverload: host.expectsOverload
          ? { cpuPercent: 90, lowPercent: 85, highPercent: 95 }
          : null,
      }),
      fullCores: () => (host.hasQueue ? 2 : null),
      clock,
      log,
    })
    /** In each second, one read runs at each of these copies. */
    const pass = (seconds: number, ...copies: readonly string[]): void => {
      for (let second = 0; second < seconds; second++) {
        for (const copy of copies) shares.count('shop', copy, copy === 'a' ? 'has-room' : null)
        clock.advance(1_000)
        overloads.review()
      }
    }
    const overload = (): void => {
      monitor.startDrill(clock.nowMs(), { cpuPercent: 99, memoryPercent: null, forMs: 600_000 })
    }
    return { clock, log, monitor, shares, host, pass, overload }
  }

  it('names the reason and the copies, however late a peer comes, and then the end', () => {
    const { clock, log, monitor, pass, overload } = setUp()
    overload()
    pass(30, 'a')
    expect(log.lines).toEqual([])
    pass(1, 'a', 'b', 'c', 'c')
    pass(30)
    pass(9, 'b')
    monitor.endDrill(clock.nowMs())
    pass(1, 'a')
    expect(log.lines).toEqual([
      'warn The copy of shop at a is overloaded (CPU 99% exceeds threshold 80% (fire drill)), so a share of its reads goes to c and b.',
      'info Reads of shop are back at a, after an overload of 40s.',
    ])
  })

  it('has one pair of lines for a queue that comes and goes, and none for a moment', () => {
    const { log, host, pass } = setUp()
    const queue = (seconds: number, pauseSeconds: number): void => {
      host.hasQueue = true
      pass(seconds, 'a', 'b')
      host.hasQueue = false
      pass(pauseSeconds, 'a')
    }
    queue(1, 5)
    queue(2, 5)
    expect(log.lines).toEqual([])
    for (let round = 0; round < 5; round++) queue(3, 5)
    pass(10, 'a')
    expect(log.lines).toEqual([
      'info The copy of shop at a is overloaded (reads wait for a core), so a share of its reads goes to b.',
      expect.stringContaining('are back at a'),
    ])
  })

  it('names a forecast once reads leave, and also the overload that follows it', () => {
    const { clock, log, monitor, host, pass, overload } = setUp()
    host.expectsOverload = true
    pass(20, 'a')
    expect(log.lines).toEqual([])
    pass(20, 'a', 'b')
    overload()
    pass(10, 'b')
    monitor.endDrill(clock.nowMs())
    pass(10, 'a', 'b')
    host.expectsOverload = false
    pass(20, 'a')
    expect(log.lines).toEqual([
      'info The forecast expects an overload of the copy of shop at a (CPU 90%), and a share of its reads goes to b.',
      expect.stringMatching(/^warn The copy of shop at a is overloaded/),
      'info Reads of shop are back at a, after 39s.',
    ])
  })

  it('is silent about reads that run elsewhere for other reasons', () => {
    const { log, shares, host, pass, overload } = setUp()
    pass(5, 'b')
    overload()
    shares.count('shop', 'primary', 'after-write')
    pass(5, 'a')
    host.ready = false
    pass(5, 'b')
    expect(log.lines).toEqual([])
  })
})
