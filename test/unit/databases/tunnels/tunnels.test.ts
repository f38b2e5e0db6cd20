import { describe, expect, it, vi } from 'vitest'
import type { ServerLink } from '../../../../src/engines/postgres/links/server-link.ts'
import { MeshError } from '../../../../src/base/errors.ts'
import { WINDOW_BYTES } from '../../../../src/base/streams/multiplexer/frames.ts'
import { ServedTunnels } from '../../../../src/databases/tunnels/served-tunnels.ts'
import { Tunnel } from '../../../../src/databases/tunnels/tunnel.ts'
import { WaitingSessions } from '../../../../src/databases/tunnels/waiting-sessions.ts'
import { CodeReading } from '../../../../src/engines/postgres/links/code-reading.ts'
import { PINNED_MAX, SLOTS, TunnelSlots } from '../../../../src/databases/tunnels/tunnel-slots.ts'
import { Tunnels } from '../../../../src/databases/tunnels/tunnels.ts'
import {
  readTake,
  takenFrame,
  tunnelFrame,
  TunnelKind,
} from '../../../../src/databases/tunnels/tunnel-frames.ts'
import { ServerMessages } from '../../../../src/postgres-protocol/wire/server-messages.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { silentLog as log } from '../../../support/log.ts'
import { HeldReceiver, type LentLink, lentServer } from '../../../support/lent-server.ts'
import { type MemoryByteStream, memoryStreamPair } from '../../../support/memory-byte-stream.ts'
import { takeUnexpected } from '../../../support/unexpected-errors.ts'

/** A session has this long for its next transaction, whoever waits. */
const GRACE_MS = 2
const READY = new ServerMessages().readyForQuery('I').take()

/** Sessions at one node and the server of another. */
function open(pieceBytes = 1 << 20) {
  const clock = new VirtualClock()
  const engine = lentServer({ database: 'sales' })
  const forbidden = new Set<string>()
  const streams: MemoryByteStream[] = []
  const served = new ServedTunnels({
    engines: new Map([['sales', engine]]),
    permissions: {
      isReadOnly: () => forbidden.has('writes'),
      check: (action) => {
        if (forbidden.has(action)) throw new MeshError('ERR_FORBIDDEN', `no ${action}`)
      },
    },
    refusalOf: () => null,
    selfName: 'db2',
    clock,
  })
  const openMovable = (isAlone: boolean, peerId = 'a') => {
    const { a, b } = memoryStreamPair({
      windowBytes: 1_000,
      pieceBytes,
      remoteOfB: { kind: 'peer', peerId },
    })
    served.accept(Object.assign(b, { isAlone }))
    streams.push(Object.assign(a, { isAlone }))
    return a
  }
  /** Each completes a direct connection, which seems to come from the given peer, or fails it. */
  const dials: Array<(peerId?: string | MeshError) => void> = []
  const openAlone = () =>
    new Promise<MemoryByteStream>((resolve, reject) => {
      dials.push((peerId) =>
        peerId instanceof MeshError ? reject(peerId) : resolve(openMovable(true, peerId)),
      )
    })
  const carriers = () => streams.filter(({ isClosed }) => !isClosed).map(({ isAlone }) => isAlone)
  const tunnels = new Tunnels({
    streams: { open: () => Promise.resolve(openMovable(false)), openAlone },
    log,
    nameOf: (peerId) => peerId,
    clock,
  })
  const take = async (
    receiver = new HeldReceiver(),
    signal = new AbortController().signal,
  ): Promise<{ link: ServerLink; receiver: HeldReceiver; server: LentLink }> => {
    const link = await tunnels.take('db2', { database: 'sales', access: 'read' }, receiver, signal)
    return { link, receiver, server: engine.links.at(-1) as LentLink }
  }
  return { clock, engine, forbidden, served, streams, tunnels, take, dials, carriers }
}

describe('a session with its own role', () => {
  const plain = { database: 'sales', access: 'read' } as const
  const body = { ...plain, role: { user: 'ann', password: () => 'pencil', mayBeTrusted: true } }
  const { signal } = new AbortController()

  it('gives the peer its password, but not the trust of its own node', async () => {
    const { tunnels, engine } = open()
    const borrow = vi.spyOn(engine, 'borrow')
    await tunnels.take('db2', body, new HeldReceiver(), signal)
    const role = borrow.mock.calls[0]?.[3]
    expect([role?.user, role?.password?.(), role?.mayBeTrusted]).toEqual(['ann', 'pencil', false])
  })

  it.each([body, plain])('passes its connection to no waiting session', async (other) => {
    const { tunnels, engine, clock } = open()
    const receiver = new HeldReceiver()
    const link = await tunnels.take('db2', body, receiver, signal)
    vi.spyOn(engine, 'borrow').mockReturnValue(new Promise(() => undefined))
    const taken = vi.fn()
    void tunnels.take('db2', other, new HeldReceiver(), signal).then(taken)
    await settle()
    link.park()
    clock.advance(30_000)
    await settle()
    expect(receiver.losses).toEqual(['taken'])
    expect(taken).not.toHaveBeenCalled()
  })

  it('refuses a connection that the peer has opened as a different role', async () => {
    const { a, b } = memoryStreamPair({ windowBytes: 1_000, pieceBytes: 1_000 })
    const deps = { clock: new VirtualClock(), others: new WaitingSessions<Tunnel>() }
    const slot = await new TunnelSlots(() => undefined).acquire(signal)
    const session = { receiver: new HeldReceiver(), slot, code: new CodeReading() }
    const taking = new Tunnel(a, deps, () => undefined).take(body, session, signal)
    b.send(takenFrame({ id: 1, reported: new Map(), user: 'mesh' }))
    await expect(taking).rejects.toThrow('as a different role')
  })

  it.each([
    null,
    {},
    { user: '', password: 'a' },
    { user: 'ann' },
    { user: 'a\0b', password: 'a' },
  ])('is no valid request with the role %j', (role) => {
    expect(readTake(Buffer.from(JSON.stringify({ ...plain, id: 1, role })))).toBeNull()
  })
})

describe('a session with the PostgreSQL server of a peer', () => {
  it.each([1, 7, 1 << 20])('exchanges messages in pieces of %i bytes', async (pieceBytes) => {
    const { take } = open(pieceBytes)
    const { link, receiver, server } = await take()
    expect([...link.state.reported]).toEqual([['TimeZone', 'UTC']])
    link.write(Buffer.from('select 1'))
    link.write(Buffer.from(', select 2'))
    await settle()
    expect(server.sent).toBe('select 1, select 2')
    server.answer(Buffer.from('one, two'))
    await settle()
    expect(receiver.received).toBe('one, two')
    await link.cancel()
    link.pin()
    link.unpin()
    await settle()
    expect(server.calls).toEqual(['cancel', 'pin', 'unpin'])
  })

  it("reports the server's time for a lone request, and none for a pipeline", async () => {
    const { take, clock } = open()
    const { link, server, receiver } = await take()
    const timeOf = async (...requests: string[]) => {
      for (const request of requests) {
        link.write(Buffer.from(request))
        await settle()
        clock.advance(4)
      }
      server.answer(Buffer.from('rows'))
      await settle()
      const early = receiver.serverTimesMs.at(-1)
      server.answer(READY)
      await settle()
      return [early, receiver.serverTimesMs.at(-1)]
    }
    expect(await timeOf('one')).toEqual([undefined, 4])
    expect(await timeOf('one', 'two')).toEqual([undefined, undefined])
    expect(await timeOf('three')).toEqual([undefined, 4])
  })

  describe('with a read that the peer must check', () => {
    async function sendRead() {
      const { served, take, clock } = open(3)
      const checks: Array<{ about: string; finish: (isLevel: boolean) => void }> = []
      served.whenLevel = (database, history, finish) =>
        void checks.push({ about: `${database} ${history}`, finish })
      const events: string[] = []
      const taken = await take(
        Object.assign(new HeldReceiver(), {
          handleNotLevel: () => events.push('not level'),
        }),
      )
      taken.link.writeIfLevel?.(Buffer.from('read'), '7/1')
      await settle()
      expect([checks.map(({ about }) => about), taken.server.sent]).toEqual([['sales 7/1'], ''])
      const finish = async (isLevel: boolean) => {
        checks[0]?.finish(isLevel)
        await settle()
      }
      return { ...taken, clock, events, finish }
    }

    it('runs it once the replica is level, and leaves the check out of its time', async () => {
      const { server, receiver, clock, events, finish } = await sendRead()
      clock.advance(3)
      await finish(true)
      clock.advance(2)
      server.answer(READY)
      await settle()
      expect([server.sent, events, receiver.serverTimesMs.at(-1)]).toEqual(['read', [], 2])
      expect(receiver.received).toBe(READY.toString('latin1'))
    })

    it('gives it back otherwise, and keeps the connection', async () => {
      const { link, server, events, finish } = await sendRead()
      await finish(false)
      link.write(Buffer.from('next'))
      await settle()
      expect([server.sent, events]).toEqual(['next', ['not level']])
    })

    it('drops a peer that gives back a read after it has begun to answer', async () => {
      const { a, b } = memoryStreamPair({ windowBytes: 1_000, pieceBytes: 1_000 })
      const tunnel = new Tunnel(
        a,
        { clock: new VirtualClock(), others: new WaitingSessions() },
        () => undefined,
      )
      const [receiver, { signal }] = [new HeldReceiver(), new AbortController()]
      const slot = await new TunnelSlots(() => undefined).acquire(signal)
      const session = { receiver, slot, code: new CodeReading() }
      const taking = tunnel.take({ database: 'sales', access: 'read' }, session, signal)
      b.send(takenFrame({ id: 1, reported: new Map() }))
      ;(await taking).writeIfLevel?.(Buffer.from('read'), '7/1')
      b.send(tunnelFrame(TunnelKind.data, Buffer.from('row')))
      b.send(tunnelFrame(TunnelKind.notLevel))
      await settle()
      expect([receiver.received, receiver.losses]).toEqual(['row', ['failed']])
    })

    it('cancels it only when the server has it', async () => {
      const { link, server, finish } = await sendRead()
      void link.cancel()
      await settle()
      expect(server.calls).toEqual([])
      await finish(true)
      expect([server.sent, server.calls]).toEqual(['read', ['cancel']])
    })

    it.each([
      ['has released the connection', (link: ServerLink) => link.release('clean')],
      ['sends more', (link: ServerLink) => link.write(Buffer.from('more'))],
    ])('never runs it if the session %s meanwhile', async (_, act) => {
      const { link, server, finish } = await sendRead()
      act(link)
      await settle()
      await finish(true)
      expect(server.sent).toBe('')
    })
  })

  it('waits for the server to have a cancel request, and so does its next statement', async () => {
    const { link, server } = await open().take()
    const arrival = Promise.withResolvers<void>()
    server.cancelArrival = arrival.promise
    const cancelled = vi.fn()
    void link.cancel().then(cancelled)
    link.write(Buffer.from('next'))
    await settle()
    expect([server.calls, server.sent, cancelled.mock.calls]).toEqual([['cancel'], '', []])
    arrival.resolve()
    await settle()
    expect([server.sent, cancelled.mock.calls.length]).toEqual(['next', 1])
  })

  it('learns whether the replica allows long reads', async () => {
    const { link, server } = await open().take()
    expect(link.state.allowsLongReads).toBe(false)
    for (const allowsLongReads of [true, false]) {
      server.state.allowsLongReads = allowsLongReads
      server.receiver.handleServerChange?.()
      await settle()
      expect(link.state.allowsLongReads).toBe(allowsLongReads)
    }
  })

  it('holds back whoever sends too fast', async () => {
    const { take } = open()
    const { link, receiver, server } = await take()
    server.takesMore = false
    expect(link.write(Buffer.alloc(2 * WINDOW_BYTES, 'x'))).toBe(false)
    await settle()
    expect(link.write(Buffer.alloc(2 * WINDOW_BYTES, 'y'))).toBe(false)
    await settle()
    expect(server.sent.length).toBeLessThan(3 * WINDOW_BYTES)
    server.takesMore = true
    server.receiver.handleDrained()
    await settle()
    await expect.poll(() => server.sent.length).toBe(4 * WINDOW_BYTES)
    expect(receiver.drained).toBeGreaterThan(0)
    link.pause()
    server.answer(Buffer.alloc(2 * WINDOW_BYTES, 'z'))
    await settle()
    expect([server.calls, receiver.received]).toEqual([['pause'], ''])
    link.resume()
    await settle()
    expect([server.calls, receiver.received.length]).toEqual([
      ['pause', 'resume'],
      2 * WINDOW_BYTES,
    ])
  })

  it('leaves nothing on the connection, and the next one uses the same stream', async () => {
    const { take, streams, engine } = open()
    const { link, server } = await take()
    link.state.prepared.set('a', null)
    link.release('clean')
    await settle()
    expect([server.discards, server.calls]).toEqual([1, ['clean']])
    server.receiver.handleData(Buffer.from('late'))
    const next = await take()
    expect(next.receiver.received).toBe('')
    expect(next.link.state.prepared.size).toBe(0)
    expect([engine.links.length, streams.length]).toEqual([2, 1])
  })

  it('finds nothing of local sessions', async () => {
    const { take, engine } = open()
    const borrow = engine.borrow.bind(engine)
    engine.borrow = async (...args) => {
      const link = await borrow(...args)
      link.state.settings = 'SET x = 1'
      return link
    }
    const { server } = await take()
    expect([server.discards, server.state.settings]).toEqual([1, ''])
  })

  it('keeps its connection between transactions until others want it, or for 10 s', async () => {
    const { take, clock, served } = open()
    const one = await take()
    one.link.park()
    clock.advance(9_900)
    expect(one.link.unpark()).toBe(true)
    one.link.park()
    clock.advance(10_100)
    expect([one.link.unpark(), one.receiver.losses]).toEqual([false, ['taken']])
    const two = await take()
    void served.drain(1_000)
    await settle()
    expect(two.receiver.losses).toEqual([])
    two.link.park()
    clock.advance(GRACE_MS)
    expect(two.receiver.losses).toEqual(['taken'])
    await settle()
    expect([served.borrowed, two.server.calls]).toEqual([0, ['clean']])
    await expect(take()).rejects.toMatchObject({ code: 'ERR_DRAINING' })
  })

  it('keeps it for a second only, while the peer is short of connections', async () => {
    const { take, clock } = open()
    const [one, two] = [await take(), await take()]
    one.server.receiver.handleWanted?.()
    await settle()
    two.link.park()
    clock.advance(1_100)
    expect(two.receiver.losses).toEqual(['taken'])
  })

  it('gives an unused connection back without waiting for a timer, if the peer asks', async () => {
    const { clock, take } = open()
    const { link, receiver, server } = await take()
    link.park()
    clock.advance(GRACE_MS)
    server.receiver.handleWanted?.()
    await settle()
    expect([receiver.losses, server.calls]).toEqual([['taken'], ['clean']])
  })

  it('passes its connection on to a session here that waits, with what is on it', async () => {
    const { clock, take, engine, streams } = open()
    const one = await take()
    one.link.state.prepared.set('a', null)
    const borrow = engine.borrow.bind(engine)
    const free = Promise.withResolvers<void>()
    engine.borrow = async (...args) => {
      await free.promise
      return await borrow(...args)
    }
    const second = take()
    one.server.receiver.handleWanted?.()
    await settle()
    one.link.park()
    clock.advance(GRACE_MS)
    const two = await second
    expect([one.receiver.losses, one.server.discards]).toEqual([['taken'], 0])
    expect(two.link.state.prepared.has('a')).toBe(true)
    one.server.receiver.handleData(Buffer.from('row'))
    await settle()
    expect([one.receiver.received, two.receiver.received]).toEqual(['', 'row'])
    // The peer has been asked for one more already.
    const opened = streams.length
    const third = take()
    free.resolve()
    expect((await third).link.state.prepared.size).toBe(0)
    expect(streams).toHaveLength(opened)
  })

  it('keeps the connection of its currval() while the peer has another for a newcomer', async () => {
    const { clock, take, engine } = open()
    const { link, receiver, server } = await take()
    link.state.mayHaveTraces = true
    vi.spyOn(engine, 'borrow').mockReturnValue(new Promise(() => undefined))
    const second = take()
    await settle()
    link.park()
    clock.advance(GRACE_MS)
    expect(receiver.losses).toEqual([])
    server.receiver.handleWanted?.()
    expect((await second).link.state).toBe(link.state)
  })

  it('lets others at the peer have their turn', async () => {
    const { take, engine, clock } = open()
    const one = await take()
    const borrow = engine.borrow.bind(engine)
    engine.borrow = async (...args) => {
      await new Promise<void>((resolve) => {
        one.server.release = () => resolve()
      })
      return await borrow(...args)
    }
    const second = take()
    await settle()
    one.server.receiver.handleWanted?.()
    await settle()
    clock.advance(60)
    one.link.park()
    expect((await second).server).not.toBe(one.server)
    expect(one.server.discards).toBe(1)
  })

  it('hears that the server has gone, and the stream serves others', async () => {
    const { take, streams } = open()
    const { link, receiver, server } = await take()
    link.write(Buffer.from('select'))
    server.receiver.handleLost('failed')
    link.write(Buffer.from('lost'))
    await settle()
    expect(receiver.losses).toEqual(['failed'])
    const next = await take()
    expect([next.server.sent, streams.length]).toEqual(['', 1])
  })

  it('ends with the peer, and what it had under way there ends too', async () => {
    const { take, tunnels, served } = open()
    const { receiver, server } = await take()
    tunnels.handlePeerDown('db2')
    await settle()
    expect([receiver.losses, server.calls, served.borrowed]).toEqual([['failed'], ['broken'], 0])
  })

  it('cuts the connection of a session that leaves in the middle', async () => {
    const { take } = open()
    const { link, server } = await take()
    link.release('broken')
    await settle()
    expect(server.calls).toEqual(['broken'])
  })

  it('knows when the server waits for the session', async () => {
    const { take } = open()
    const { link, server } = await take()
    link.write(Buffer.from('select'))
    await settle()
    expect(server.receiver.isQuiet()).toBe(false)
    server.receiver.handleData(Buffer.concat([Buffer.from('rows'), READY]))
    expect(server.receiver.isQuiet()).toBe(true)
  })
})

describe('a peer that may not', () => {
  it('query gets no connection', async () => {
    const { take, forbidden } = open()
    forbidden.add('queries')
    await expect(take()).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  })

  it('write gets only a standby, and loses it when that becomes the primary', async () => {
    const { take, forbidden, engine, served } = open()
    forbidden.add('writes')
    Object.assign(engine, { role: 'primary' })
    await expect(take()).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
    Object.assign(engine, { role: 'replica' })
    const { receiver, server } = await take()
    Object.assign(engine, { role: 'primary' })
    served.recheck()
    await settle()
    expect([receiver.losses, server.calls]).toEqual([['failed'], ['broken']])
  })
})

describe('a bug', () => {
  const bug = new TypeError('a bug')
  const throwBug = (): never => {
    throw bug
  }
  type Taken = Awaited<ReturnType<ReturnType<typeof open>['take']>>

  it.each<[string, (taken: Taken) => void]>([
    [
      'while the peer handles a frame',
      ({ link, server }) => {
        server.write = throwBug
        link.write(Buffer.from('select'))
      },
    ],
    [
      'while the peer handles an answer of its server',
      ({ server }) =>
        server.answer(Object.defineProperty(Buffer.from('row'), 'length', { get: throwBug })),
    ],
    [
      'while this node handles a frame',
      ({ receiver, server }) => {
        receiver.handleData = throwBug
        server.answer(Buffer.from('row'))
      },
    ],
    [
      'in a timer of the tunnel',
      ({ link, receiver }) => {
        Object.assign(receiver, { letGo: throwBug })
        link.park()
      },
    ],
  ])('%s ends only its own session, as an unexpected error', async (_, cause) => {
    const { take, clock, served } = open()
    const endings: Error[] = []
    const handleUnexpected = (error: Error): number => endings.push(error)
    const other = await take()
    const failing = await take(Object.assign(new HeldReceiver(), { handleUnexpected }))
    cause(failing)
    clock.advance(10_100)
    await settle()
    expect(takeUnexpected()).toEqual([bug])
    expect([endings.length, failing.server.calls, served.borrowed]).toEqual([1, ['broken'], 1])
    other.server.answer(Buffer.from('row'))
    await settle()
    expect([other.receiver.received, other.receiver.losses]).toEqual(['row', []])
    expect((await take()).server.calls).toEqual([])
  })
})

describe('a session that finds all slots in use', () => {
  async function crowded() {
    const opened = open()
    const first = await opened.take()
    for (let count = 1; count < SLOTS; count++) await opened.take()
    return { ...opened, first }
  }

  it.each(['park', 'pin'] as const)('waits until another one calls %s', async (method) => {
    const { clock, take, first, engine } = await crowded()
    const waiting = take()
    await settle()
    expect(engine.links).toHaveLength(SLOTS)
    first.link[method]()
    clock.advance(GRACE_MS)
    await waiting
    expect(first.receiver.losses).toEqual(method === 'park' ? ['taken'] : [])
  })

  it('gets the slot of one that is between transactions', async () => {
    const { clock, take, first } = await crowded()
    first.link.park()
    clock.advance(GRACE_MS)
    await take()
    expect(first.receiver.losses).toEqual(['taken'])
  })

  it('stops waiting when it is cancelled, or the peer fails', async () => {
    const { take, tunnels } = await crowded()
    const cancel = new AbortController()
    const [cancelled, waiting] = [take(undefined, cancel.signal), take()]
    cancel.abort()
    await expect(cancelled).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    tunnels.handlePeerDown('db2')
    await expect(waiting).rejects.toMatchObject({ details: { started: 'no' } })
  })
})

describe('tunnels', () => {
  it('let a bounded number of sessions pin, and leave slots for others', async () => {
    const { take } = open()
    let pinned = 0
    for (let { link } = await take(); link.mayPin(); { link } = await take()) {
      link.pin()
      pinned++
    }
    expect(pinned).toBe(PINNED_MAX)
    expect((await take()).link.mayPin()).toBe(false)
  })

  it('of 20 sessions share one connection', async () => {
    const { take, streams } = open()
    await Promise.all(Array.from({ length: 20 }, () => take()))
    await settle()
    expect(streams.filter(({ isClosed }) => !isClosed)).toHaveLength(1)
  })

  it('take a new connection after theirs has broken', async () => {
    const { take, streams } = open()
    const sessions = [await take(), await take()]
    streams.at(-1)?.abort(new Error('cut'))
    await settle()
    expect(sessions.map(({ receiver }) => receiver.losses)).toEqual([['failed'], ['failed']])
    const { link, server } = await take()
    link.write(Buffer.from('select 1'))
    await settle()
    expect(server.sent).toBe('select 1')
  })

  it.each([1, 1 << 20])(
    'begin on libp2p, and move amid a session (pieces of %i)',
    async (bytes) => {
      const { take, dials, carriers, streams } = open(bytes)
      const { link, server, receiver } = await take()
      expect(carriers()).toEqual([false])
      dials.shift()?.()
      for (const digit of '0123456789') {
        link.write(Buffer.from(digit))
        server.answer(Buffer.from(digit))
        await new Promise(setImmediate)
      }
      await settle()
      expect([server.sent, receiver.received]).toEqual(['0123456789', '0123456789'])
      expect(carriers()).toEqual([true])
      streams.at(-1)?.abort(new Error('cut'))
      await settle()
      expect(receiver.losses).toEqual(['failed'])
    },
  )

  it.each([
    ["the direct connection is another peer's", 'another'],
    ['no direct connection opens', new MeshError('ERR_PEER_UNREACHABLE', 'it takes none')],
  ])('stay on libp2p if %s, and try again', async (_why, outcome) => {
    const { take, dials, carriers, clock } = open()
    const { receiver } = await take()
    dials.shift()?.(outcome)
    await settle()
    expect([carriers(), takeUnexpected()]).toEqual([[false], []])
    clock.advance(61_000)
    await take()
    dials.shift()?.()
    await settle()
    expect([carriers(), receiver.losses]).toEqual([[true], []])
  })

  it.each([0, 1, 2, 3])('leave no stream open if they end in turn %i of a move', async (turns) => {
    const { take, dials, carriers, served } = open()
    const { link } = await take()
    dials.shift()?.()
    for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate)
    link.release('broken')
    await settle()
    expect([carriers(), served.borrowed]).toEqual([[], 0])
  })

  it('close when no session needs them', async () => {
    const { take, clock, streams } = open()
    const { link } = await take()
    link.release('clean')
    clock.advance(61_000)
    await settle()
    expect(streams.every(({ isClosed }) => isClosed)).toBe(true)
  })
})
