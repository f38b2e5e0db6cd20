import type { Connection } from '@libp2p/interface'
import { describe, expect, it } from 'vitest'
import {
  ConnectionTable,
  preferredConnection,
} from '../../../../../../src/mesh/transport/libp2p/connections/connection-table.ts'
import type { ConnectionEvent } from '../../../../../../src/mesh/transport/libp2p/connections/connection-table.ts'
import { createCounters } from '../../../../../../src/mesh/transport/libp2p/counters.ts'
import { VirtualClock } from '../../../../../support/clock.ts'

describe('the connection to keep', () => {
  const kept = (selfIsSmaller: boolean, ...ages: Array<[dialledHere: boolean, openedMs: number]>) =>
    ages.findIndex(
      ([, openedMs]) =>
        openedMs ===
        preferredConnection(
          selfIsSmaller,
          ages.map(([dialledHere, atMs]) => ({ dialledHere, openedMs: atMs })),
        )?.openedMs,
    )

  it('is the one dialled by the smaller PeerId, at both ends', () => {
    // The same two connections, seen from the smaller (dialled the first) and from the larger
    // (dialled the second).
    expect(kept(true, [true, 10], [false, 12])).toBe(0)
    expect(kept(false, [false, 11], [true, 9])).toBe(0)
  })

  it('is the newer one when the other is stale', () => {
    expect(kept(true, [true, 0], [false, 60_000])).toBe(1)
  })

  it('is the newer of two that the same side dialled', () => {
    expect(kept(true, [true, 0], [true, 1])).toBe(1)
    expect(kept(true, [false, 0], [false, 1])).toBe(1)
  })
})

interface FakeConnection {
  status: string
  direction: string
  streams: Array<{ protocol: string }>
  closed: number
  remotePeer: { toString(): string }
  close(): Promise<void>
  abort(): void
}

function setUp(self = 'a') {
  const clock = new VirtualClock()
  const counters = createCounters()
  const events: ConnectionEvent[] = []
  const survivors: unknown[] = []
  const carrying = new Set<unknown>()
  const silent = new Set<unknown>()
  const table = new ConnectionTable({
    self,
    clock,
    counters,
    onEvent: (event) => {
      events.push(event)
    },
    onDuplicateClosed: (survivor) => {
      survivors.push(survivor)
    },
    isSystemProtocol: (protocol) => protocol.startsWith('/system/'),
    isRetiring: () => false,
    isCarrying: (connection) => carrying.has(connection),
    isAnswering: async (connection) => !silent.has(connection),
  })
  const connect = (
    peerId: string,
    direction: 'inbound' | 'outbound',
    protocols: string[] = [],
  ): FakeConnection => {
    const connection: FakeConnection = {
      status: 'open',
      direction,
      streams: protocols.map((protocol) => ({ protocol })),
      closed: 0,
      remotePeer: { toString: () => peerId },
      close: async () => {
        connection.closed += 1
        connection.status = 'closed'
        table.handleClosed(connection as unknown as Connection)
      },
      abort: () => undefined,
    }
    table.handleOpened(connection as unknown as Connection)
    return connection
  }
  return { carrying, clock, counters, events, silent, survivors, table, connect }
}

describe('the connection table', () => {
  it('reports the first connection to a peer and the end of the last', async () => {
    const { counters, events, table, connect } = setUp()
    const first = connect('b', 'outbound')
    const second = connect('b', 'inbound')
    await first.close()
    expect(events).toEqual([{ peerId: 'b', kind: 'opened', clean: true }])
    await second.close()
    expect(events[1]).toEqual({ peerId: 'b', kind: 'closed', clean: false })
    expect(table.peers).toEqual([])
    expect(counters).toMatchObject({
      connections: 0,
      connectionsOpened: 2,
      connectionsClosed: 2,
      connectionsBroken: 1,
    })
  })

  it('forgets a goodbye after a while', async () => {
    const { clock, events, table, connect } = setUp()
    const soon = connect('b', 'inbound')
    table.handleGoodbye('b')
    await clock.pass(9_000)
    await soon.close()
    const late = connect('c', 'inbound')
    table.handleGoodbye('c')
    await clock.pass(11_000)
    await late.close()
    expect(events.filter((event) => event.kind === 'closed').map((event) => event.clean)).toEqual([
      true,
      false,
    ])
  })

  it('closes a duplicate after a grace and names the survivor', async () => {
    const { clock, survivors, table, connect } = setUp('a')
    const ours = connect('b', 'outbound')
    const theirs = connect('b', 'inbound')
    expect(table.best('b')).toBe(ours)
    await clock.pass(499)
    expect(theirs.closed).toBe(0)
    await clock.pass(1)
    expect([ours.closed, theirs.closed]).toEqual([0, 1])
    expect(survivors).toEqual([ours])
    expect(clock.pending).toBe(0)
  })

  it('keeps a duplicate with streams until the peer stops answering on it', async () => {
    const { clock, connect, silent } = setUp('b')
    const ours = connect('a', 'outbound', ['/reedbase/query/1.0'])
    connect('a', 'inbound')
    await clock.pass(60_000)
    expect(ours.closed).toBe(0)
    silent.add(ours)
    await clock.pass(11_000)
    expect(ours.closed).toBe(1)
    expect(clock.pending).toBe(0)
  })

  it('gives a duplicate with only direct streams more time, but not for ever', async () => {
    const { carrying, clock, connect } = setUp('b')
    const ours = connect('a', 'outbound')
    carrying.add(ours)
    connect('a', 'inbound')
    await clock.pass(5_000)
    expect(ours.closed).toBe(0)
    await clock.pass(10_000)
    expect(ours.closed).toBe(1)
  })

  it('does not count system streams as use', async () => {
    const { clock, connect, table } = setUp('b')
    const ours = connect('a', 'outbound', ['/system/ping', ''])
    connect('a', 'inbound', ['/reedbase/query/1.0'])
    await clock.pass(500)
    expect(ours.closed).toBe(1)
    await clock.pass(100_000)
    expect(table.idlePeers(60_000)).toEqual([])
  })

  it('reports idle peers', async () => {
    const { clock, connect, table, carrying } = setUp()
    const used = connect('b', 'inbound', ['/reedbase/query/1.0'])
    connect('c', 'inbound', ['/system/gossip'])
    await clock.pass(60_000)
    expect(table.idlePeers(60_000)).toEqual(['c'])
    used.streams = []
    carrying.add(used)
    await clock.pass(60_000)
    expect(table.idlePeers(60_000)).toEqual(['c'])
    carrying.clear()
    await clock.pass(59_000)
    expect(table.idlePeers(60_000)).toEqual(['c'])
    await clock.pass(1_000)
    expect(table.idlePeers(60_000)).toEqual(['b', 'c'])
  })
})
