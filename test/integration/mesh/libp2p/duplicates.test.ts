/** A second connection to a peer, while the first carries a stream. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { afterEach, describe, expect, it, onTestFinished } from 'vitest'
import type { ByteStream } from '../../../../src/base/streams/streams.ts'
import { addressOf, createRig, createTurnableClock, until } from './rig.ts'

const rig = createRig()
const echo = '/test/echo/1.0'

afterEach(() => rig.stop())

/** Passes connections on to a port. After `silence` it loses all bytes, like a dead router. */
async function startRelay(port: number) {
  const sockets: Socket[] = []
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    for (const socket of [near, far]) socket.setNoDelay().on('error', () => undefined)
    sockets.push(near, far)
    near.pipe(far).pipe(near)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return {
    port: (server.address() as AddressInfo).port,
    silence: () => {
      for (const socket of sockets) socket.unpipe().resume()
    },
  }
}

/** Returns a node with an old and a new connection to one PeerId, and a stream on the old one. */
async function setUp() {
  const clock = createTurnableClock()
  const privateKey = await generateKeyPair('Ed25519')
  const node = await rig.mesh({ clock })
  const [first, second] = [await rig.mesh({ privateKey }), await rig.mesh({ privateKey })]
  await first.handle(echo, (stream) => stream.onBytes((bytes) => stream.send(bytes)), {
    inboundStreamsMax: 1,
  })
  const relay = await startRelay(node.port)
  await first.dial(`127.0.0.1:${relay.port}`)
  await until(() => node.counters().connections === 1)
  const stream = await node.open(first.peerId, echo)
  clock.turn(6_000)
  await second.dial(`127.0.0.1:${node.port}`)
  await until(() => node.counters().connections === 2)

  /** Turns the clock in steps, each as long as a round trip on the connection of `peer`. */
  const pass = async (ms: number, peer: typeof first) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) {
      clock.turn(500)
      await peer.ping(node.peerId)
    }
  }
  return { node, first, second, relay, stream, pass }
}

function echoed(stream: ByteStream): Promise<boolean> {
  return new Promise((resolve) => {
    stream.onBytes(() => resolve(true))
    stream.onClose(() => resolve(false))
    stream.send(new Uint8Array(1))
  })
}

describe('a duplicate connection with a stream', () => {
  it('stays while the peer answers on it, and closes after the stream', async () => {
    const { node, first, second, stream, pass } = await setUp()
    await pass(60_000, first)
    expect(node.counters()).toMatchObject({ connections: 2, streamResets: 0 })
    expect(await echoed(stream)).toBe(true)
    stream.abort(new Error('the work is done'))
    await pass(1_000, second)
    await until(() => node.counters().connections === 1)
  })

  it('closes when the peer does not answer on it', async () => {
    const { node, second, relay, stream, pass } = await setUp()
    relay.silence()
    const isEchoed = echoed(stream)
    await pass(20_000, second)
    expect(await isEchoed).toBe(false)
    await until(() => node.counters().connections === 1)
  })
})

describe('a connection that may have stalled', () => {
  /** Returns a node that is connected to a member through a relay, with a direct stream. */
  async function connectThroughRelay() {
    const [node, member] = [await rig.mesh(), await rig.mesh()]
    await member.handle(echo, (stream) => stream.onBytes((bytes) => stream.send(bytes)), {
      inboundStreamsMax: 2,
      isDirect: true,
    })
    const relay = await startRelay(member.port)
    await node.dial(`127.0.0.1:${relay.port}`)
    node.setMembers([addressOf(member)])
    return { node, member, relay, stream: await node.openDirect(member.peerId, echo) }
  }

  it('stays with its streams if the member answers on it', async () => {
    const { node, member, stream } = await connectThroughRelay()
    await node.replaceStalled(member.peerId)
    expect(await echoed(stream)).toBe(true)
    expect(node.counters().connectionsOpened).toBe(1)
  })

  it('is replaced otherwise, which ends its streams and reports no crash', async () => {
    const { node, member, relay, stream } = await connectThroughRelay()
    relay.silence()
    const isEchoed = echoed(stream)
    await node.replaceStalled(member.peerId)
    expect(await isEchoed).toBe(false)
    expect(await echoed(await node.openDirect(member.peerId, echo))).toBe(true)
    expect(node.counters()).toMatchObject({ connections: 1, connectionsBroken: 0 })
  })
})
