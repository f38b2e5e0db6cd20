import { describe, expect, it } from 'vitest'
import { PeerLatencies } from '../../../../src/mesh/latency/core/peer-latencies.ts'
import { createRandom } from '../../../../src/base/core/random.ts'
import { LatencyDriver } from '../../../../src/mesh/latency/latency-driver.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'

function setUp() {
  const clock = new VirtualClock()
  const connected = new Set<string>()
  const pinged: string[] = []
  const driver = new LatencyDriver({
    latencies: new PeerLatencies({}, createRandom(1)),
    isConnected: (peerId) => connected.has(peerId),
    ping: (peerId) => {
      pinged.push(peerId)
      return Promise.resolve(1)
    },
    onRtt: () => undefined,
    onLost: () => undefined,
    clock,
    log: silentLog,
  })
  return { clock, connected, pinged, driver }
}

describe('the first ping of a member', () => {
  it('waits for its connection', async () => {
    const { clock, connected, pinged, driver } = setUp()
    driver.addPeer('b')
    await clock.pass(1_000)
    expect(pinged).toEqual([])
    connected.add('b')
    driver.addPeer('b')
    await clock.pass(250)
    expect(pinged).toEqual(['b'])
  })

  it('goes out without a connection if none opens', async () => {
    const { clock, pinged, driver } = setUp()
    driver.addPeer('b')
    await clock.pass(3_250)
    expect(pinged).toEqual(['b'])
  })
})
