import { describe, expect, it } from 'vitest'
import { LoadMonitor } from '../../../../../src/mesh/load/core/load-monitor.ts'
import { PeerLoads } from '../../../../../src/mesh/load/core/peer-loads.ts'
import type { ReportedForecast } from '../../../../../src/mesh/load/core/types.ts'
import { decodeLoadSnapshot, encodeLoadSnapshot } from '../../../../../src/mesh/load/wire/load.ts'
import * as wire from '../../../../../src/mesh/membership/wire/generated/membership.ts'
import { createTestSigner } from '../../../../support/member-records.ts'

const { peerId } = await createTestSigner(1)

function received(bytes: Uint8Array, loads = new PeerLoads()): ReportedForecast | null | undefined {
  const decoded = decodeLoadSnapshot(bytes)
  if (decoded.ok) loads.handleSnapshot(0, decoded.value)
  return loads.get(peerId)?.expected
}

describe('the expected load in gossip', () => {
  it('reaches peers, judged by the threshold of its node, until it is withdrawn', () => {
    const monitor = new LoadMonitor({ peerId, thresholds: { cpuPercent: 60 } })
    const loads = new PeerLoads()
    const gossip = (): unknown => received(encodeLoadSnapshot(monitor.snapshot(0, 1)), loads)
    expect(gossip()).toBeNull()
    monitor.setExpected({ cpuPercent: 70.4, lowPercent: -3, highPercent: 120 })
    expect(gossip()).toEqual({ cpuPercent: 70, lowPercent: 0, highPercent: 100, overloaded: true })
    monitor.setExpected({ cpuPercent: 20, lowPercent: 10, highPercent: 30 })
    expect(gossip()).toMatchObject({ cpuPercent: 20, overloaded: false })
    monitor.setExpected(null)
    expect(gossip()).toBeNull()
    monitor.setExpected({ cpuPercent: NaN, lowPercent: 10, highPercent: 30 })
    expect(gossip()).toBeNull()
  })

  it.each([[[50, 40]], [[200, 40, 60, 1]]])('is skipped if it is %j', (bytes) => {
    const sent = encodeLoadSnapshot(new LoadMonitor({ peerId }).snapshot(0, 1))
    const message = { ...wire.LoadSnapshot.decode(sent), expectedLoad: Uint8Array.from(bytes) }
    expect(received(wire.LoadSnapshot.encode(message))).toBeNull()
  })
})
