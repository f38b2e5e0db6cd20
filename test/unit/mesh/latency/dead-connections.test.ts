import { describe, expect, it } from 'vitest'
import { DeadConnections } from '../../../../src/mesh/latency/dead-connections.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'

const detour = { via: 'relay', totalMs: 2, directMs: null }

/** A peer whose link is cut at time 0, while a third node reaches it. */
function cutLink(changes: Partial<ReturnType<typeof defaults>> = {}) {
  const clock = new VirtualClock()
  const world = { ...defaults(), ...changes }
  const calls: string[] = []
  const connections = new DeadConnections({
    mesh: {
      connectedPeers: () => (calls.includes('hang up') ? [] : ['peer']),
      allReceivedBytes: () => (world.isFlowing ? clock.nowMs() : 0),
      ping: () => (world.answersPings ? Promise.resolve(1) : new Promise(() => undefined)),
      hangUp: () => {
        calls.push('hang up')
        return Promise.resolve()
      },
    },
    twoHop: {
      routeTo: () => (world.hasRoute ? detour : null),
      handlePathDown: () => {
        calls.push('path down')
        world.hasRoute = world.hasRelay
      },
    },
    isAlive: () => world.isAlive,
    pathTo: () => ({
      lastAckMs: world.answersDatagrams ? clock.nowMs() : null,
      lastIndirectMs: world.isReachedByOthers ? clock.nowMs() : null,
    }),
    nameOf: (peerId) => peerId,
    pingTimeoutMs: 5_000,
    failuresMax: 3,
    clock,
    log: silentLog,
  })
  const pass = async (durationMs: number): Promise<void> => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 500) {
      connections.handleLost('peer')
      clock.advance(500)
      await Promise.resolve()
    }
  }
  return { world, calls, connections, pass }
}

const defaults = () => ({
  isAlive: true,
  isFlowing: false,
  isReachedByOthers: true,
  answersPings: false,
  answersDatagrams: false,
  hasRelay: true,
  hasRoute: false,
})

describe('DeadConnections', () => {
  it('finds a detour after one ping timeout, and then closes the connection once', async () => {
    const { calls, pass } = cutLink()
    await pass(4_500)
    expect(calls).toEqual([])
    await pass(1_000)
    expect(calls).toEqual(['path down', 'hang up'])
    await pass(60_000)
    expect(calls).toHaveLength(2)
  })

  it('closes a dead connection to a peer whose queries take a relay already', async () => {
    const { calls, pass } = cutLink({ hasRoute: true })
    await pass(5_000)
    expect(calls).toEqual(['hang up'])
  })

  it.each([
    ['datagrams still pass', { answersDatagrams: true }],
    ['no other member has reached the peer', { isReachedByOthers: false }],
  ])('waits for three ping timeouts if %s', async (_, changes) => {
    const { calls, pass } = cutLink(changes)
    await pass(14_500)
    expect(calls).toEqual([])
    await pass(1_000)
    expect(calls).toEqual(['path down', 'hang up'])
  })

  it.each([
    ['bytes arrive, although pings wait behind them', { isFlowing: true }],
    ['it is idle and answers pings', { answersPings: true }],
    ['the peer is a suspect', { isAlive: false }],
  ])('keeps a connection beside a detour if %s', async (_, changes) => {
    const { calls, pass } = cutLink({ hasRoute: true, ...changes })
    await pass(60_000)
    expect(calls).toEqual([])
  })

  it('keeps the connection until there is a relay', async () => {
    const { world, calls, pass } = cutLink({ hasRelay: false })
    await pass(60_000)
    expect(calls).toEqual(['path down'])
    world.hasRoute = true
    await pass(500)
    expect(calls).toEqual(['path down', 'hang up'])
  })

  it('does nothing after it has stopped', async () => {
    const { calls, connections, pass } = cutLink()
    await pass(4_500)
    connections.stop()
    await pass(60_000)
    expect(calls).toEqual([])
  })
})
