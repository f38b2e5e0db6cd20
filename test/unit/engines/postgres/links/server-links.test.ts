import { EventEmitter } from 'node:events'
import { describe, expect, it } from 'vitest'
import type {
  ClientPool,
  PooledConnection,
} from '../../../../../src/engines/postgres/connections/client-pool.ts'
import { ServerLinks } from '../../../../../src/engines/postgres/links/server-links.ts'
import { HeldReceiver } from '../../../../support/lent-server.ts'

/** Keeps its connection between transactions, as a session at another node does. */
class FarReceiver extends HeldReceiver {
  wanted = 0

  handleWanted(): void {
    this.wanted++
  }
}

function open(connectionsMax: number) {
  const pool = { waiting: 0, reclaim: () => undefined, release: () => undefined }
  const links = new ServerLinks({
    pool: pool as unknown as ClientPool,
    connectionsMax,
    cancel: () => Promise.resolve(true),
  })
  const borrow = <Receiver extends HeldReceiver>(receiver: Receiver) =>
    links.borrow(receiver, new AbortController().signal, () =>
      Promise.resolve({
        client: {},
        session: { handOver: () => new EventEmitter() },
        reported: new Map(),
        linkState: null,
      } as unknown as PooledConnection),
    )
  return { links, borrow }
}

describe('connections for more sessions than there are', () => {
  it('come back from sessions at other nodes, one for each that waits', async () => {
    const { links, borrow } = open(3)
    const [one, two, three] = [new FarReceiver(), new FarReceiver(), new FarReceiver()]
    const first = await borrow(one)
    await borrow(two)
    const third = borrow(three)
    expect([one.wanted, two.wanted]).toEqual([1, 0])
    const fourth = borrow(new HeldReceiver())
    expect([one.wanted, two.wanted]).toEqual([1, 1])
    first.release('clean')
    const last = await third
    // The fourth still waits, and the second session may be busy for long.
    expect(three.wanted).toBe(1)
    last.release('clean')
    await fourth
    links.close()
  })

  it('come from parked sessions first', async () => {
    const { links, borrow } = open(3)
    const [far, near] = [new FarReceiver(), new HeldReceiver()]
    await borrow(far)
    const parked = await borrow(near)
    parked.park()
    await borrow(new HeldReceiver())
    expect([far.wanted, near.losses]).toEqual([0, ['taken']])
    links.close()
  })
})
