import { describe, expect, it } from 'vitest'
import { TwoHopRoutes } from '../../../../src/mesh/latency/core/two-hop.ts'
import type { LatencySummary } from '../../../../src/mesh/latency/core/latency-window.ts'
import type { MemberState, PathFinding } from '../../../../src/mesh/membership/core/types.ts'
import type { PeerLoad } from '../../../../src/mesh/load/core/peer-loads.ts'
import type { MembershipPlane } from '../../../../src/mesh/membership/open-membership.ts'
import { TwoHopDriver } from '../../../../src/mesh/latency/two-hop.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'

interface Peer {
  readonly rttMs: number | null
  readonly state?: MemberState
  readonly failures?: number
  readonly finding?: PathFinding
  readonly isConnected?: boolean
  readonly isAllowed?: boolean
  readonly canRelay?: boolean
  readonly isDead?: boolean
}

const summary = (rttMs: number, consecutiveFailures: number): LatencySummary => ({
  currentMs: rttMs,
  distanceMs: rttMs,
  smoothedMs: rttMs + 100,
  meanMs: rttMs,
  p99Ms: rttMs,
  minMs: rttMs,
  maxMs: rttMs,
  lossRatio: 0,
  quality: 1,
  samples: 9,
  consecutiveFailures,
  lastCheckMs: 0,
})

function setUp(initial: Readonly<Record<string, Peer>>) {
  const peers = new Map(Object.entries(initial))
  const clock = new VirtualClock()
  const log = createRecordingLog()
  const members = () =>
    Array.from(peers, ([peerId, { state = 'alive' }]) => ({
      signed: { record: { peerId, databases: [] } },
      state,
    }))
  const answeredMs = new Map<string, number>()
  const driver: TwoHopDriver = new TwoHopDriver({
    routes: new TwoHopRoutes({ selfPeerId: 'self', options: { relayMs: 0 } }),
    clock,
    log,
    failuresMax: 3,
    vectorIntervalMs: 45_000,
    membership: {
      nameOf: (peerId: string) => peerId.toUpperCase(),
      access: { isAllowed: (peerId: string) => peers.get(peerId)?.isAllowed ?? true },
      members: {
        member: (peerId: string) => members().find(({ signed }) => signed.record.peerId === peerId),
        members,
        get aliveCount() {
          return members().filter(({ state }) => state === 'alive').length
        },
        paths: () =>
          Array.from(peers, ([peerId, { finding = 'direct' }]) => ({
            peerId,
            finding,
            lastAckMs: answeredMs.get(peerId),
          })),
      },
      driver: {
        probe: (peerId: string) => {
          if (peers.get(peerId)?.isDead === true) return driver.handleLost(peerId, 'datagram')
          answeredMs.set(peerId, clock.nowMs())
          driver.handleAnswered(peerId, 'datagram')
        },
      },
      mesh: {
        connectedPeers: () =>
          [...peers].filter(([, { isConnected = true }]) => isConnected).map(([peerId]) => peerId),
      },
    } as unknown as MembershipPlane,
    latencies: {
      summary: (peerId) => {
        const { rttMs = null, failures = 0 } = peers.get(peerId) ?? {}
        return rttMs === null ? null : summary(rttMs, failures)
      },
    },
    loads: {
      get: (peerId) => ({ overloaded: peers.get(peerId)?.canRelay === false }) as PeerLoad,
    },
  })
  driver.start()
  return { peers, clock, log, driver }
}

const DETOUR = 'info queries to TARGET go via RELAY: the direct path is broken'

function onDetour(target: Peer = { rttMs: 5 }): ReturnType<typeof setUp> {
  const world = setUp({ relay: { rttMs: 10 }, target })
  world.driver.handleVector('relay', [{ peerId: 'target', rttMs: 20, lossRatio: 0 }])
  world.driver.handlePathDown('target')
  world.clock.advance(100)
  return world
}

describe('the log of routes', () => {
  it('names no route to a peer that is dead', () => {
    const { driver, log } = onDetour({ rttMs: 5, isDead: true })
    expect(driver.routeTo('target')?.via).toBe('relay')
    driver.removePeer('target')
    expect(log.lines).toEqual([])
  })

  it('does not call a peer reachable that dies behind its detour', () => {
    const { driver, log, peers, clock } = onDetour()
    peers.set('target', { rttMs: 5, isDead: true })
    clock.advance(200_000)
    driver.removePeer('target')
    expect(log.lines).toEqual([DETOUR])
  })

  it('does not call a path direct whose relay is lost', () => {
    const { driver, log, peers, clock } = onDetour()
    peers.set('relay', { rttMs: 10, state: 'failed' })
    driver.removePeer('relay')
    clock.advance(100)
    expect(log.lines).toEqual([
      DETOUR,
      'info queries to TARGET have lost their detour, and the direct path is broken',
    ])
  })

  it('reports a repair at the first answered ping, unless queries alone fail again', () => {
    const { driver, log, clock } = onDetour()
    const reconnect = (): void => {
      driver.handleConnected('target')
      driver.handleAnswered('target', 'ping')
      clock.advance(100)
    }
    reconnect()
    expect(log.lines).toEqual([DETOUR, 'info queries to TARGET go directly again'])
    driver.handlePathDown('target')
    clock.advance(100)
    reconnect()
    expect(driver.routeTo('target')?.via).toBe('relay')
    driver.handleLost('target', 'datagram')
    reconnect()
    expect(driver.routeTo('target')).toBeNull()
  })
})

describe('the two-hop driver', () => {
  it('checks its paths each minute, and logs when it takes and leaves a route', () => {
    const { peers, clock, log, driver } = setUp({ relay: { rttMs: 10 }, target: { rttMs: 100 } })
    const tellBoth = (): void => {
      driver.handleVector('relay', [{ peerId: 'target', rttMs: 20, lossRatio: 0 }])
      driver.handleVector('target', [{ peerId: 'relay', rttMs: 20, lossRatio: 0 }])
    }
    tellBoth()
    clock.advance(59_999)
    expect(driver.routeTo('target')).toBeNull()
    clock.advance(1)
    expect(driver.routeTo('target')).toEqual({ via: 'relay', totalMs: 30, directMs: 100 })
    peers.set('target', { rttMs: 25 })
    tellBoth()
    clock.advance(60_000)
    expect(driver.routeTo('target')).toBeNull()
    expect(log.lines).toEqual([
      'info queries to TARGET go via RELAY: 30 ms instead of 100 ms',
      'info queries to TARGET go directly again',
    ])
    expect(driver.counters).toEqual({
      vectors: 2,
      routes: 0,
      looks: 2,
      routesTaken: 1,
      routesLeft: 1,
    })
  })

  it('reacts to a failed path at once', () => {
    const { clock, log, driver } = setUp({ relay: { rttMs: 10 }, target: { rttMs: 5 } })
    clock.advance(60_000)
    driver.handleVector('relay', [{ peerId: 'target', rttMs: 20, lossRatio: 0 }])
    driver.handlePathDown('target')
    clock.advance(100)
    expect(driver.routeTo('target')).toEqual({ via: 'relay', totalMs: 30, directMs: null })
    expect(log.lines).toEqual(['info queries to TARGET go via RELAY: the direct path is broken'])
    driver.stop()
    driver.removePeer('relay')
    clock.advance(100_000)
    expect([driver.routeTo('target'), log.lines.length]).toEqual([null, 1])
    expect(driver.counters.looks).toBe(2)
  })

  it('leaves a relay as soon as it is suspected', () => {
    const { peers, clock, driver } = setUp({ relay: { rttMs: 10 }, target: { rttMs: 5 } })
    driver.handleVector('relay', [{ peerId: 'target', rttMs: 20, lossRatio: 0 }])
    driver.handlePathDown('target')
    clock.advance(100)
    expect(driver.routeTo('target')?.via).toBe('relay')
    peers.set('relay', { rttMs: 10, state: 'suspect' })
    driver.handleSuspected('relay')
    clock.advance(100)
    expect(driver.routeTo('target')).toBeNull()
  })

  it('reacts to the ping that marks a path as broken', () => {
    const { peers, clock, driver } = setUp({
      relay: { rttMs: 10 },
      target: { rttMs: 5, failures: 2 },
    })
    driver.handleVector('relay', [{ peerId: 'target', rttMs: 20, lossRatio: 0 }])
    driver.handleLost('target')
    clock.advance(1_000)
    expect(driver.counters.looks).toBe(0)
    peers.set('target', { rttMs: 5, failures: 3 })
    driver.handleLost('target')
    clock.advance(0)
    expect(driver.routeTo('target')?.via).toBe('relay')
    driver.handleRouteDown('target', 'relay')
    expect(driver.routeTo('target')).toBeNull()
  })

  it.each<[string, Peer, boolean]>([
    ['whose pings are answered', { rttMs: 1 }, true],
    [
      'whose datagrams are blocked while its connection works',
      { rttMs: 1, finding: 'stream-only' },
      true,
    ],
    ['that does not hear datagrams, but is connected', { rttMs: 1, finding: 'inbound-only' }, true],
    ['that only others reach', { rttMs: 1, finding: 'indirect-only', isConnected: false }, false],
    ['that was not dialled yet', { rttMs: null, finding: 'unknown', isConnected: false }, true],
    ['whose pings fail', { rttMs: 1, failures: 3 }, false],
    ['that is suspected', { rttMs: 1, state: 'suspect' }, true],
    ['that failed', { rttMs: 1, state: 'failed' }, false],
    ['that is denied', { rttMs: 1, isAllowed: false }, false],
  ])('reaches a peer %s: %j %s', (_what, peer, isReachable) => {
    expect(setUp({ peer }).driver.isReachable('peer')).toBe(isReachable)
  })

  it('does not reach unknown peers', () => {
    expect(setUp({}).driver.isReachable('stranger')).toBe(false)
  })

  it('reports working paths to admitted members', () => {
    const { driver, clock } = setUp({
      far: { rttMs: 9 },
      near: { rttMs: 1, canRelay: false },
      new: { rttMs: null },
      denied: { rttMs: 2, isAllowed: false },
      failed: { rttMs: 3, state: 'failed' },
      broken: { rttMs: 4, failures: 3 },
    })
    expect(driver.vector()).toEqual([
      { peerId: 'near', rttMs: 1, lossRatio: 0 },
      { peerId: 'far', rttMs: 9, lossRatio: 0 },
    ])
    // Not in every snapshot: it is several times the size of the rest.
    expect(driver.vector()).toEqual([])
    clock.advance(45_000)
    expect(driver.vector()).toHaveLength(2)
  })

  it.each<[string, Peer]>([
    ['overloaded', { rttMs: 1, canRelay: false }],
    ['suspected', { rttMs: 1, state: 'suspect' }],
    ['denied', { rttMs: 1, isAllowed: false }],
  ])('uses no relay that is %s', (_what, relay) => {
    const { clock, driver } = setUp({ relay, target: { rttMs: 100 } })
    driver.handleVector('relay', [{ peerId: 'target', rttMs: 1, lossRatio: 0 }])
    driver.handleVector('target', [{ peerId: 'relay', rttMs: 1, lossRatio: 0 }])
    clock.advance(60_000)
    expect(driver.routeTo('target')).toBeNull()
  })
})
