import { describe, expect, it } from 'vitest'
import { LoadMonitor } from '../../../../src/mesh/load/core/load-monitor.ts'
import { CheapReads } from '../../../../src/queries/routing/cheap-reads.ts'
import { ReadShares } from '../../../../src/queries/routing/read-shares.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'

/** One second of a host that look-ups fill. */
const FLOOD = {
  cores: 1,
  cpuPercent: 100,
  memoryPercent: 10,
  processCpuPercent: 50,
  lookUps: { shop: 2_000 } as Readonly<Record<string, number>>,
  lookUpMs: 0.2,
  movedReads: 0,
  hasRoomElsewhere: true,
}
type Second = Partial<typeof FLOOD>
const CALM: Second = { cpuPercent: 5, lookUps: {} }

function setUp() {
  const [clock, log] = [new VirtualClock(), createRecordingLog()]
  const monitor = new LoadMonitor({ peerId: 'a' })
  const shares = new ReadShares({ clock, nameOf: (peerId) => peerId })
  let now = FLOOD
  const cheapReads = new CheapReads({
    totals: () => shares.totals(),
    monitor,
    readMsOf: () => now.lookUpMs,
    hasRoomElsewhere: () => now.hasRoomElsewhere,
    clock,
    log,
  })
  const pass = (seconds: number, changes: Second = {}): void => {
    now = { ...FLOOD, ...changes }
    for (let second = 0; second < seconds; second++) {
      for (const [database, reads] of Object.entries(now.lookUps))
        for (let read = 0; read < reads; read++) shares.count(database, 'a', 'cheap')
      for (let read = 0; read < now.movedReads; read++) shares.count('shop', 'b', null)
      clock.advance(1_000)
      const reading = { ...now, memoryBytes: 0, eventLoopDelayMs: 0 }
      cheapReads.review(reading)
      monitor.handleReading(clock.nowMs(), reading)
    }
  }
  return { clock, log, monitor, cheapReads, pass }
}

describe('an overload by reads that are too cheap to forward', () => {
  it('is logged once for each spell, and remembered for five minutes', () => {
    const { log, cheapReads, pass } = setUp()
    pass(8)
    pass(4, CALM)
    pass(5, { lookUps: { shop: 3_000 } })
    pass(5)
    expect(log.lines).toEqual([
      "warn This node cannot help: short reads of shop (up to 2,000 a second) overload this host, and forwarding them would cost it more than answering them. Connect the application to a node on its own host, with servers=all: rdb start --seed … --db 'shop=postgres://USER@HOST1,HOST2/shop?servers=all'",
    ])
    const overload = { databases: ['shop'], readsPerSecond: 3_000, endedAgoMs: null }
    expect(cheapReads.view()).toEqual({ databases: ['shop'], overload })
    pass(40, CALM)
    expect(cheapReads.view()).toEqual({
      databases: [],
      overload: { ...overload, endedAgoMs: 40_000 },
    })
    pass(260, CALM)
    expect(cheapReads.view()).toBeNull()
    pass(8)
    expect(log.lines).toHaveLength(2)
  })

  it.each<readonly [string, Second, readonly string[]]>([
    ['beside a few reports that move', { movedReads: 20 }, ['shop']],
    ['on a large host', { cores: 8, processCpuPercent: 95, lookUpMs: 2 }, ['shop']],
    ['of several databases together', { lookUps: { shop: 600, blog: 900 } }, ['blog', 'shop']],
  ])('is found %s', (_where, second, databases) => {
    const { cheapReads, pass } = setUp()
    pass(8, second)
    expect(cheapReads.view()?.overload?.databases).toEqual(databases)
  })

  const few = { lookUps: { shop: 100 } }
  it.each<readonly [string, Second]>([
    ['a busy neighbour stretches a few look-ups', { ...few, lookUpMs: 4, processCpuPercent: 8 }],
    ['the node is busy with reports that move', { ...few, lookUpMs: 4, movedReads: 300 }],
    ['the node is busy with writes', few],
    ['no other copy has room', { hasRoomElsewhere: false }],
    ['the host is not overloaded', { cpuPercent: 70 }],
    ['only its memory is full', { cpuPercent: 70, memoryPercent: 99 }],
  ])('is not claimed if %s', (_what, second) => {
    const { log, cheapReads, pass } = setUp()
    pass(8, second)
    expect([log.lines, cheapReads.view()]).toEqual([[], { databases: ['shop'], overload: null }])
  })

  it('is not claimed for a burst, or in a drill', () => {
    const { clock, log, monitor, cheapReads, pass } = setUp()
    pass(5, few)
    pass(2)
    pass(1, few)
    monitor.startDrill(clock.nowMs(), { cpuPercent: 99, memoryPercent: null, forMs: 60_000 })
    pass(8)
    expect([log.lines, cheapReads.view()]).toEqual([[], null])
  })
})
