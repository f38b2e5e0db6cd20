import { PassThrough } from 'node:stream'
import { afterEach, describe, expect, it, vi } from 'vitest'
import type {
  ClientPool,
  PooledConnection,
} from '../../../../../src/engines/postgres/connections/client-pool.ts'
import { ServerLife } from '../../../../../src/engines/postgres/links/server-life.ts'
import type { ServerState } from '../../../../../src/engines/postgres/server-watch.ts'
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
  const pool = {
    waiting: 0,
    size: 0,
    shrink: () => undefined,
    reclaim: () => undefined,
    release: () => undefined,
  }
  const watch = {
    state: { ready: true, role: 'primary', report: null } as ServerState,
    cause: null as unknown,
    tryLogin: () => Promise.resolve<unknown>(null),
    poll: () => Promise.resolve(),
    query: () => Promise.resolve(null),
  }
  const links = new ServerLinks({
    server: new ServerLife(() => watch),
    pool: pool as unknown as ClientPool,
    connectionsMax,
    isForSession: false,
    cancel: () => Promise.resolve(true),
  })
  const borrow = <Receiver extends HeldReceiver>(receiver: Receiver) =>
    links.borrow(receiver, new AbortController().signal, () =>
      Promise.resolve({
        client: { connection: { stream: new PassThrough() } },
        session: { handOver: () => new PassThrough() },
        reported: new Map(),
        linkState: null,
      } as unknown as PooledConnection),
    )
  return { links, borrow, watch }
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
    await vi.waitFor(() => expect([one.wanted, two.wanted]).toEqual([1, 1]))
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

describe('when the watch loses the server', () => {
  afterEach(() => vi.useRealTimers())

  it.each([
    ['sessions end if it stays silent', false, new Error('timeout'), ['stopped']],
    ['they go on if it answers again', true, new Error('timeout'), []],
    ['or only refuses logins', false, Object.assign(new Error('full'), { severity: 'FATAL' }), []],
  ])('%s', async (_, ready, cause, losses) => {
    vi.useFakeTimers()
    const { links, borrow, watch } = open(3)
    const receiver = new HeldReceiver()
    await borrow(receiver)
    links.handleServerLost()
    Object.assign(watch, { state: { ...watch.state, ready }, cause })
    vi.advanceTimersByTime(3_000)
    expect(receiver.losses).toEqual(losses)
    links.close()
  })
})

describe('when the server ends a session', () => {
  const said = (code: string) => Object.assign(new Error(code), { severity: 'FATAL', code })

  it.each([
    ['it has stopped if it is shutting down, although the watch is answered', said('57P03'), true],
    ['or if its port is closed', new Error('ECONNREFUSED'), true],
    ['it runs on if it takes a login', null, false],
    ['or is only full', said('53300'), false],
  ])('%s', async (_, refusal, hasStopped) => {
    const { links, watch } = open(3)
    watch.tryLogin = () => Promise.resolve(refusal)
    expect(await new ServerLife(() => watch).hasStopped(undefined)).toBe(hasStopped)
    links.close()
  })
})
