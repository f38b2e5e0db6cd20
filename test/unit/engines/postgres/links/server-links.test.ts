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
  const lend = <Receiver extends HeldReceiver>(receiver: Receiver) =>
    links.lend(receiver, new AbortController().signal, () =>
      Promise.resolve({
        client: {},
        session: { lend: () => new EventEmitter() },
        reported: new Map(),
        lent: null,
      } as unknown as PooledConnection),
    )
  return { links, lend }
}

describe('connections for more sessions than there are', () => {
  it('come back from sessions at other nodes, one for each that waits', async () => {
    const { links, lend } = open(3)
    const [one, two, three] = [new FarReceiver(), new FarReceiver(), new FarReceiver()]
    const first = await lend(one)
    await lend(two)
    const third = lend(three)
    expect([one.wanted, two.wanted]).toEqual([1, 0])
    const fourth = lend(new HeldReceiver())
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
    const { links, lend } = open(3)
    const [far, near] = [new FarReceiver(), new HeldReceiver()]
    await lend(far)
    const parked = await lend(near)
    parked.park()
    await lend(new HeldReceiver())
    expect([far.wanted, near.losses]).toEqual([0, ['taken']])
    links.close()
  })
})
