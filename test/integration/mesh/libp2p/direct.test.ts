/** Direct streams over real sockets: what they carry, who gets none, and when they end. */
import { randomBytes } from 'node:crypto'
import { connect as connectTcp, createServer, type AddressInfo } from 'node:net'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import { afterEach, describe, expect, it } from 'vitest'
import {
  DIRECT_PROTOCOL,
  TICKETS_PER_CONNECTION_MAX,
} from '../../../../src/mesh/transport/direct/direct-streams.ts'
import { decodeTicket, secureOutbound } from '../../../../src/mesh/transport/direct/handshake.ts'
import { TICKET_LIFE_MS } from '../../../../src/mesh/transport/direct/tickets.ts'
import type { Mesh } from '../../../../src/mesh/transport/libp2p/mesh.ts'
import type { MeshOptions } from '../../../../src/mesh/transport/libp2p/network.ts'
import {
  REKEY_DEADLINE_MS,
  REKEY_WAIT_MS,
} from '../../../../src/mesh/transport/libp2p/connections/rekeying.ts'
import { MovableStream } from '../../../../src/base/streams/multiplexer/movable-stream.ts'
import type { CarrierStream } from '../../../../src/base/streams/multiplexer/multiplexer.ts'
import type { ByteStream } from '../../../../src/base/streams/streams.ts'
import { certificate, certificateKey } from './certificate.ts'
import { addressOf, createRig, createTurnableClock, until } from './rig.ts'

const rig = createRig()
const A = new Uint8Array(32).fill(1)
const B = new Uint8Array(32).fill(2)
const echo = '/test/echo/1.0'

afterEach(() => rig.stop())

interface Pair {
  readonly one: Mesh
  readonly two: Mesh
  /** What the second was asked to serve. */
  readonly served: ByteStream[]
}

async function pair(options: Partial<MeshOptions> = {}, inboundStreamsMax = 4): Promise<Pair> {
  const [one, two] = [
    await rig.mesh({ clusterKeys: [A], ...options }),
    await rig.mesh({ clusterKeys: [A], ...options }),
  ]
  const served = await serveEcho(two, inboundStreamsMax)
  await one.dial(`127.0.0.1:${two.port}`)
  await until(() => two.connectedPeers().length === 1)
  one.setMembers([addressOf(two)])
  two.setMembers([addressOf(one)])
  return { one, two, served }
}

async function serveEcho(
  mesh: Mesh,
  inboundStreamsMax = 4,
  isDirect = true,
): Promise<ByteStream[]> {
  const served: ByteStream[] = []
  await mesh.handle(
    echo,
    (stream) => {
      served.push(stream)
      stream.onBytes((bytes) => {
        if (stream.send(bytes)) return
        stream.pause()
        stream.drained().then(
          () => {
            stream.resume()
          },
          () => undefined,
        )
      })
      stream.onEnd(() => {
        void stream.close()
      })
    },
    { inboundStreamsMax, isDirect },
  )
  return served
}

async function answers(stream: ByteStream): Promise<boolean> {
  let got = 0
  stream.onBytes((bytes) => {
    got += bytes.length
  })
  stream.send(new Uint8Array(3))
  await until(() => got === 3)
  return true
}

/** How it ends: null cleanly. */
function end(stream: CarrierStream): Promise<Error | null> {
  return new Promise((resolve) => {
    stream.onClose(resolve)
  })
}

async function ticket(
  from: Mesh,
  to: Mesh,
  protocol = echo,
): Promise<{ id: string; secret: Buffer }> {
  const decoded = decodeTicket(
    await from.request(to.peerId, DIRECT_PROTOCOL, Buffer.from(protocol), {
      timeoutMs: 5_000,
      responseBytesMax: 48,
    }),
  )
  if (decoded === null) throw new Error('no ticket was given')
  return decoded
}

function present(to: Mesh, { id, secret }: { id: string; secret: Buffer }): Promise<unknown> {
  return secureOutbound(
    { host: '127.0.0.1', port: to.port, id, secret },
    AbortSignal.timeout(5_000),
  )
}

describe('a direct stream', () => {
  it('uses a separate connection to the same port and authenticates both ends', async () => {
    const { one, two, served } = await pair()
    const stream = await one.openDirect(two.peerId, echo)
    expect(await answers(stream)).toBe(true)
    expect(stream.remote).toEqual({ kind: 'peer', peerId: two.peerId })
    expect(served.map(({ remote }) => remote)).toEqual([{ kind: 'peer', peerId: one.peerId }])
    expect([
      one.counters().direct.opened,
      two.counters().direct.accepted,
      one.counters().connections,
      two.counters().handshakesFailed,
    ]).toEqual([1, 1, 1, 0])
    // Whoever was dialled may open one, too, at the address that the member gives.
    await serveEcho(one)
    expect(await answers(await two.openDirect(one.peerId, echo))).toBe(true)
    expect([two.counters().direct.opened, one.counters().direct.accepted]).toEqual([1, 1])
  })

  it('carries megabytes intact with backpressure', async () => {
    const { one, two } = await pair()
    const stream = await one.openDirect(two.peerId, echo)
    const sent = randomBytes(8 << 20)
    const received: Uint8Array[] = []
    let bytes = 0
    stream.onBytes((chunk) => {
      received.push(Buffer.from(chunk))
      bytes += chunk.length
    })
    let waits = 0
    for (let at = 0; at < sent.length; at += 256 << 10) {
      if (stream.send(sent.subarray(at, at + (256 << 10)))) continue
      waits++
      await stream.drained()
    }
    await until(() => bytes === sent.length)
    expect(Buffer.concat(received).equals(sent)).toBe(true)
    expect(waits).toBeGreaterThan(0)
  })

  it('ends cleanly when both sides end it, and with an error when one aborts', async () => {
    const { one, two, served } = await pair()
    const ended = await one.openDirect(two.peerId, echo)
    await answers(ended)
    const ends = [end(ended), end(served[0] as ByteStream)]
    await ended.close()
    expect(await Promise.all(ends)).toEqual([null, null])
    const aborted = await one.openDirect(two.peerId, echo)
    await answers(aborted)
    const far = end(served[1] as ByteStream)
    aborted.abort(new Error('enough'))
    expect(await far).toMatchObject({
      message: expect.stringMatching(/broke|ECONNRESET/) as string,
    })
  })

  it('is limited in number per peer', async () => {
    const { one, two } = await pair({}, 2)
    for (let count = 0; count < 2; count++) await answers(await one.openDirect(two.peerId, echo))
    await expect(ticket(one, two)).rejects.toThrow('no ticket was given')
    expect(two.counters().direct).toMatchObject({ accepted: 2, ticketsRefused: 1 })
  })

  it('falls back to a multiplexed stream when the peer offers no direct ones, and does not ask again', async () => {
    const { one, two } = await pair()
    await serveEcho(one, 4, false)
    for (let count = 0; count < 3; count++)
      expect(await answers(await two.openDirect(one.peerId, echo))).toBe(true)
    expect([one.counters().direct.ticketsRefused, two.counters().direct.fallbacks]).toEqual([1, 1])
  })

  it('falls back to a multiplexed stream when a second connection to the peer fails', async () => {
    const nobody = createServer()
    await new Promise<void>((resolve) => {
      nobody.listen(0, '127.0.0.1', resolve)
    })
    const { port } = nobody.address() as AddressInfo
    await new Promise((resolve) => {
      nobody.close(resolve)
    })
    const { one, two } = await pair()
    await serveEcho(one)
    two.setMembers([{ peerId: one.peerId, multiaddrs: [`/ip4/127.0.0.1/tcp/${port}`] }])
    expect(await answers(await two.openDirect(one.peerId, echo))).toBe(true)
    expect(two.counters().direct).toMatchObject({ opened: 0, fallbacks: 1 })
  })
})

describe('a caller without a valid ticket', () => {
  it.each<[string, Partial<MeshOptions>]>([
    ['another key', { clusterKeys: [B] }],
    ['no key', { clusterKeys: [] }],
    ['another label', { clusterKeys: [A], cluster: 'staging' }],
  ])('is refused with %s', async (_case, theirs) => {
    const to = await rig.mesh({ clusterKeys: [A] })
    const served = await serveEcho(to)
    const from = await rig.mesh(theirs)
    from.setMembers([addressOf(to)])
    await expect(from.openDirect(to.peerId, echo)).rejects.toMatchObject({
      code: 'ERR_CLUSTER_KEY',
    })
    await expect(
      present(to, { id: randomBytes(16).toString('hex'), secret: randomBytes(32) }),
    ).rejects.toThrow()
    await until(() => to.counters().direct.handshakesRefused === 1)
    expect([served.length, to.counters().direct.accepted, to.counters().refused.junk]).toEqual([
      0, 0, 1,
    ])
  })

  it('cannot use a ticket by its name alone, and does not consume it', async () => {
    const { one, two, served } = await pair()
    const given = await ticket(one, two)
    await expect(present(two, { id: given.id, secret: randomBytes(32) })).rejects.toThrow()
    await until(() => two.counters().direct.handshakesRefused === 1)
    expect(served).toEqual([])
    await present(two, given)
    await until(() => served.length === 1)
  })

  it('cannot use a ticket that is used, expired or from a closed connection', async () => {
    const clock = createTurnableClock()
    const { one, two, served } = await pair({ clock })
    const used = await ticket(one, two)
    await present(two, used)
    await until(() => served.length === 1)
    await expect(present(two, used)).rejects.toThrow()
    const expired = await ticket(one, two)
    clock.turn(TICKET_LIFE_MS)
    await expect(present(two, expired)).rejects.toThrow()
    const orphaned = await ticket(one, two)
    await one.hangUp(two.peerId)
    await until(() => two.connectedPeers().length === 0)
    await expect(present(two, orphaned)).rejects.toThrow()
    expect(served).toHaveLength(1)
  })

  it('cannot resume a session in place of a ticket', async () => {
    const { one, two, served } = await pair()
    const { id, secret } = await ticket(one, two)
    const tls = {
      host: '127.0.0.1',
      port: two.port,
      ciphers: 'TLS_AES_128_GCM_SHA256',
      minVersion: 'TLSv1.3',
      checkServerIdentity: () => undefined,
      rejectUnauthorized: false,
    } as const
    const first = connectTls({ ...tls, pskCallback: () => ({ psk: secret, identity: id }) })
    const sessions: Buffer[] = []
    first.on('session', (session: Buffer) => {
      sessions.push(session)
    })
    first.on('error', () => undefined)
    first.write('x')
    await until(() => served.length === 1 && sessions.length > 0)
    const again = connectTls({ ...tls, session: sessions.at(-1) as Buffer })
    const refused = new Promise((resolve) => {
      again.once('close', resolve)
    })
    again.on('error', () => undefined)
    await refused
    await until(() => two.counters().direct.handshakesRefused === 1)
    first.destroy()
    expect(served).toHaveLength(1)
  })

  it('cannot impersonate the listener with its certificate', async () => {
    const impostor = createTlsServer({
      key: certificateKey,
      cert: certificate,
      minVersion: 'TLSv1.3',
    })
    impostor.on('tlsClientError', () => undefined)
    await new Promise<void>((resolve) => {
      impostor.listen(0, '127.0.0.1', resolve)
    })
    try {
      const { port } = impostor.address() as AddressInfo
      await expect(
        secureOutbound(
          { host: '127.0.0.1', port, id: randomBytes(16).toString('hex'), secret: randomBytes(32) },
          AbortSignal.timeout(5_000),
        ),
      ).rejects.toThrow()
    } finally {
      impostor.close()
    }
  })

  it('holds a limited number of tickets', async () => {
    const { one, two } = await pair()
    for (let count = 0; count < TICKETS_PER_CONNECTION_MAX; count++) await ticket(one, two)
    await expect(ticket(one, two)).rejects.toThrow('no ticket was given')
    await expect(ticket(one, two, '/unknown/1.0')).rejects.toThrow('no ticket was given')
  })

  it('is disconnected when its handshake does not finish', async () => {
    const to = await rig.mesh({ clusterKeys: [A], limits: { handshakeTimeoutMs: 300 } })
    const socket = connectTcp(to.port, '127.0.0.1')
    socket.on('error', () => undefined)
    const ended = new Promise((resolve) => {
      socket.once('close', resolve)
    })
    socket.write(Buffer.from([0x16, 3, 1]))
    await ended
    await until(
      () => to.counters().handshakesFailed === 1 && to.counters().direct.handshakesRefused === 1,
    )
  })
})

describe('an open direct stream', () => {
  it('gives back its socket when it is cut while this side ends it', async () => {
    const sockets = (): number =>
      process.getActiveResourcesInfo().filter((name) => name === 'TCPSocketWrap').length
    const before = sockets()
    const { one, two, served } = await pair()
    const stream = await one.openDirect(two.peerId, echo)
    await answers(stream)
    const ended = end(served[0] as ByteStream)
    void served[0]?.close()
    two.setAllowed(() => false)
    await ended
    await rig.stop()
    await until(() => sockets() <= before)
  })

  it('is closed at both ends when the peer is denied', async () => {
    const { one, two, served } = await pair()
    const stream = await one.openDirect(two.peerId, echo)
    await answers(stream)
    const unused = await ticket(one, two)
    const ends = [end(stream), end(served[0] as ByteStream)]
    two.setAllowed((peerId) => peerId !== one.peerId)
    for (const error of await Promise.all(ends)) expect(error).toBeInstanceOf(Error)
    await expect(present(two, unused)).rejects.toThrow()
    await expect(one.openDirect(two.peerId, echo)).rejects.toMatchObject({
      code: expect.stringContaining('ERR_') as string,
    })
    expect(served).toHaveLength(1)
  })

  it('ends with the connection that issued its ticket', async () => {
    const { one, two, served } = await pair()
    const stream = await one.openDirect(two.peerId, echo)
    await answers(stream)
    const ends = [end(stream), end(served[0] as ByteStream)]
    await two.hangUp(one.peerId)
    for (const error of await Promise.all(ends)) expect(error).toBeInstanceOf(Error)
  })

  it('survives a key rotation, while new ones use the new key', async () => {
    const clock = createTurnableClock()
    const { one, two, served } = await pair({ clock })
    const old = await one.openDirect(two.peerId, echo)
    await answers(old)
    for (const mesh of [one, two]) mesh.setClusterKeys([B])
    clock.turn(REKEY_WAIT_MS)
    await until(() => one.hasCurrentKey(two.peerId) && two.hasCurrentKey(one.peerId))
    await until(() => old.replaced?.aborted === true)
    clock.turn(REKEY_DEADLINE_MS)
    expect(await answers(old)).toBe(true)
    const fresh = await one.openDirect(two.peerId, echo)
    expect(await answers(fresh)).toBe(true)
    expect([served.length, one.counters().direct.opened, one.counters().connections]).toEqual([
      2, 2, 2,
    ])
    old.abort(new Error('done'))
    await until(() => one.counters().connections === 1)
    expect(await answers(fresh)).toBe(true)
    expect(one.hasCurrentKey(two.peerId)).toBe(true)
  })

  it('belongs to the remaining connection when a duplicate is closed', async () => {
    const clock = createTurnableClock()
    const [one, two] = [
      await rig.mesh({ clusterKeys: [A], clock }),
      await rig.mesh({ clusterKeys: [A], clock }),
    ]
    const served = [...(await Promise.all([serveEcho(one), serveEcho(two)]))]
    await Promise.all([one.dial(`127.0.0.1:${two.port}`), two.dial(`127.0.0.1:${one.port}`)])
    await until(() => one.counters().connections === 2 && two.counters().connections === 2)
    const streams = [await one.openDirect(two.peerId, echo), await two.openDirect(one.peerId, echo)]
    for (const stream of streams) await answers(stream)
    while (one.counters().connections > 1 || two.counters().connections > 1) {
      clock.turn(500)
      await new Promise((resolve) => {
        setImmediate(resolve)
      })
    }
    for (const stream of streams) expect(await answers(stream)).toBe(true)
    expect(served.flat()).toHaveLength(2)
  })
})

describe('a stream that moves from libp2p', () => {
  const protocol = '/test/movable/1.0'
  const sent = randomBytes(12 << 20)

  async function exchange(stream: CarrierStream, midway = (_at: number) => {}) {
    const chunks: Uint8Array[] = []
    let bytes = 0
    stream.onBytes((chunk) => {
      chunks.push(chunk)
      bytes += chunk.length
    })
    stream.onEnd(() => void stream.close())
    const ended = end(stream)
    for (let at = 0; at < sent.length; at += 1 << 16) {
      midway(at)
      if (!stream.send(sent.subarray(at, at + (1 << 16)))) await stream.drained()
    }
    await until(() => bytes >= sent.length)
    return { isWhole: Buffer.concat(chunks).equals(sent), ended }
  }

  it.each([0, 1 << 20, 4 << 20])('keeps the order of both sides, from byte %i on', async (from) => {
    const { one, two } = await pair()
    const far: Array<ReturnType<typeof exchange>> = []
    const accept = MovableStream.accepting((stream) => far.push(exchange(stream)))
    await two.handle(protocol, accept, { inboundStreamsMax: 1, isDirect: true })
    const stream = MovableStream.open(await one.openShared(two.peerId, protocol))
    await until(() => far.length === 1)
    const direct = await one.openAlone(two.peerId, protocol)
    const near = exchange(stream, (at) => {
      if (at === from) stream.moveTo(direct)
    })
    const sides = await Promise.all([near, ...far])
    expect(sides.map(({ isWhole }) => isWhole)).toEqual([true, true])
    expect(stream.meter).toBe(direct.meter)
    await stream.close()
    expect(await Promise.all(sides.map(({ ended }) => ended))).toEqual([null, null])
  })
})
