/** Two load planes that share only gossip: no datagram and no answer carries a digest. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createRandom } from '../../../../src/base/core/random.ts'
import { Listeners } from '../../../../src/base/listeners.ts'
import { peerStatus } from '../../../../src/mesh/latency/core/peer-status.ts'
import {
  createLoadMonitor,
  type LoadDeps,
  type LoadPlane,
  openLoad,
} from '../../../../src/mesh/load/open-load.ts'
import type { MemberState } from '../../../../src/mesh/membership/core/types.ts'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'
import { createTestSigner } from '../../../support/member-records.ts'

type Mesh = LoadDeps['membership']['mesh']
type GossipHandler = Parameters<Mesh['onGossip']>[1]

const options = parseNodeOptions({}, '/')
const { peerId: SENDER } = await createTestSigner(1)
const { peerId: RECEIVER } = await createTestSigner(2)

/** @param senderState the state of the sender in the receiver's member table */
async function openPair(senderState: MemberState = 'alive') {
  const clock = new VirtualClock()
  const handlers = new Map<string, GossipHandler>()
  const open = async (peerId: string, other: string, state: MemberState): Promise<LoadPlane> => {
    const mesh: Pick<Mesh, 'onGossip' | 'subscribers' | 'publish'> = {
      onGossip: (_topic, handler) => void handlers.set(peerId, handler),
      subscribers: () => [other],
      publish: (_topic, bytes) => {
        handlers.get(other)?.(peerId, bytes, peerId)
        return Promise.resolve()
      },
    }
    const members = {
      aliveCount: 1,
      topology: { isFellowLeaf: () => false },
      stateOf: () => state,
      member: () => undefined,
      members: () => [{ state }],
      // A real member table would put this digest on its datagrams.
      setLoad: () => undefined,
    }
    const membership = { mesh, members, listeners: new Listeners(silentLog) }
    const plane = await openLoad({
      dataDir: '/',
      startedWallMs: 0,
      clock,
      random: createRandom(1),
      log: silentLog,
      monitor: createLoadMonitor({ peerId, options, plugins: { thresholdsOf: new Map() } }),
      membership: membership as unknown as LoadDeps['membership'],
      onReading: () => undefined,
    })
    onTestFinished(() => plane.stop())
    return plane
  }
  const sender = await open(SENDER, RECEIVER, 'alive')
  const receiver = await open(RECEIVER, SENDER, senderState)
  const report = (cpuPercent: number): void => {
    sender.driver.startDrill({ cpuPercent, memoryPercent: 20, forMs: 60_000 })
    sender.publish()
  }
  return { sender, receiver, report }
}

function statusAt(receiver: LoadPlane): string {
  const thresholds = { cpuPercent: 80, memoryPercent: 90, latencyMs: 200, failures: 3 }
  const load = receiver.peers.get(SENDER)
  return peerStatus({ state: 'alive', latency: null, load, thresholds }).status
}

describe("a peer's load that arrives by gossip alone", () => {
  it('shows that the peer is overloaded, and later that it has recovered', async () => {
    const { receiver, report } = await openPair()
    expect(receiver.peers.get(SENDER)).toBeNull()
    report(95)
    expect(receiver.peers.get(SENDER)).toMatchObject({ cpuPercent: 95, overloaded: true })
    expect(statusAt(receiver)).toBe('degraded')
    report(10)
    expect(receiver.peers.get(SENDER)).toMatchObject({ cpuPercent: 10, overloaded: false })
    expect(statusAt(receiver)).toBe('healthy')
  })

  it('names the databases that are ready at the peer, which no digest does', async () => {
    const { sender, receiver, report } = await openPair()
    sender.monitor.setReadyDatabases(['shop'])
    report(10)
    expect(receiver.peers.get(SENDER)?.readyDatabases).toEqual(['shop'])
  })

  it('is ignored after the peer has left', async () => {
    const { receiver, report } = await openPair('left')
    report(95)
    expect(receiver.peers.get(SENDER)).toBeNull()
  })
})
