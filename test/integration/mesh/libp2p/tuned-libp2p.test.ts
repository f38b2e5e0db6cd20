/**
 * The tuned TCP transport and muxer against each other and against the stock ones, over real
 * sockets.
 */
import { Socket } from 'node:net'
import { noise } from '@chainsafe/libp2p-noise'
import type { Libp2p, Stream, StreamMuxer } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { closeWithMuxer } from '../../../../src/mesh/transport/libp2p/transport/close-with-muxer.ts'
import { joinWrites } from '../../../../src/mesh/transport/libp2p/transport/joined-writes.ts'
import {
  keepAlive,
  SILENCE_CHECK_MS,
} from '../../../../src/mesh/transport/libp2p/transport/keep-alive.ts'
import { readLengthsQuietly } from '../../../../src/mesh/transport/libp2p/transport/noise-lengths.ts'
import { thinWindowUpdates } from '../../../../src/mesh/transport/libp2p/transport/thin-window-updates.ts'
import { wrapTransport } from '../../../../src/mesh/transport/libp2p/transport/wrapped-transport.ts'
import { VirtualClock } from '../../../support/clock.ts'

const echo = '/test/echo/1.0'
const nodes: Libp2p[] = []

afterEach(async () => {
  await Promise.all(
    nodes.splice(0).map(async (node) => {
      await node.stop()
    }),
  )
})

async function start(tuned: boolean, clock = new VirtualClock()): Promise<Libp2p> {
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tuned ? wrapTransport(tcp(), { connection: joinWrites }) : tcp()],
    streamMuxers: [
      tuned
        ? closeWithMuxer(thinWindowUpdates(readLengthsQuietly(keepAlive(yamux(), clock))))
        : yamux(),
    ],
    connectionEncrypters: [noise()],
    connectionMonitor: { enabled: false },
  })
  nodes.push(node)
  await node.handle(echo, (stream) => {
    stream.addEventListener('message', (event) => {
      if (!stream.send(event.data.subarray())) stream.pause()
    })
    stream.addEventListener('drain', () => stream.resume())
  })
  return node
}

async function echoed(stream: Stream, totalBytes: number): Promise<boolean> {
  let got = 0
  let intact = true
  const done = new Promise<void>((resolve, reject) => {
    stream.addEventListener('message', (event) => {
      for (const byte of event.data.subarray()) if (byte !== (got++ & 0xff)) intact = false
      if (got === totalBytes) resolve()
    })
    stream.addEventListener('close', () => reject(new Error(`closed after ${got} bytes`)))
  })
  for (let sent = 0; sent < totalBytes; sent += 65_536) {
    const chunk = new Uint8Array(65_536).map((_, i) => (sent + i) & 0xff)
    if (!stream.send(chunk))
      await new Promise<void>((resolve) => {
        stream.addEventListener('drain', () => resolve(), { once: true })
      })
  }
  await done
  return intact
}

describe.each([
  ['tuned', 'tuned'],
  ['tuned', 'stock'],
  ['stock', 'tuned'],
])('a %s node dials a %s one', (from, to) => {
  it('opens streams at once and echoes 4 MiB many windows long', async () => {
    const [dialling, listening] = await Promise.all([
      start(from === 'tuned'),
      start(to === 'tuned'),
    ])
    // At once: the first streams of a connection come before libp2p listens for them, and must not
    // be lost.
    const streams = await Promise.all(
      [1, 2, 3].map(() => dialling.dialProtocol(listening.getMultiaddrs(), echo)),
    )
    expect(await Promise.all(streams.map((stream) => echoed(stream, 4 << 20)))).toEqual([
      true,
      true,
      true,
    ])
  })
})

it('writes a small message with one system call', async () => {
  const callsFor = async (tuned: boolean): Promise<number> => {
    const [dialling, listening] = await Promise.all([start(tuned), start(tuned)])
    const stream = await dialling.dialProtocol(listening.getMultiaddrs(), echo)
    const prototype = Socket.prototype as unknown as {
      _write: (...args: unknown[]) => void
      _writev: (...args: unknown[]) => void
    }
    const { _write, _writev } = prototype
    let calls = 0
    prototype._write = function (...args) {
      calls++
      _write.apply(this, args)
    }
    prototype._writev = function (...args) {
      calls++
      _writev.apply(this, args)
    }
    try {
      for (let i = 0; i < 50; i++) {
        const answered = new Promise<void>((resolve) => {
          stream.addEventListener('message', () => resolve(), { once: true })
        })
        stream.send(new Uint8Array(100))
        await answered
      }
    } finally {
      Object.assign(prototype, { _write, _writev })
    }
    return calls
  }
  // 50 messages each way; identify and pings may add a few.
  expect(await callsFor(true)).toBeLessThan(130)
  expect(await callsFor(false)).toBeGreaterThan(300)
})

describe('a connection whose multiplexer ends alone', () => {
  it.each([
    ['in order', (muxer: StreamMuxer) => muxer.close()],
    ['with an error', (muxer: StreamMuxer) => Promise.resolve(muxer.abort(new Error('failed')))],
  ])('is closed when the peer ends it %s', async (_how, end) => {
    const [stock, tuned] = await Promise.all([start(false), start(true)])
    const connection = await stock.dial(tuned.getMultiaddrs())
    await vi.waitFor(() => expect(tuned.getConnections()).toHaveLength(1), 20_000)
    await end((connection as unknown as { muxer: StreamMuxer }).muxer)
    await vi.waitFor(() => expect(tuned.getConnections()).toEqual([]), 20_000)
  })
})

it('aborts a stream whose connection ends before the stream is announced', async () => {
  const [tuned, stock] = await Promise.all([start(true), start(false)])
  const connection = await tuned.dial(stock.getMultiaddrs())
  const { muxer } = connection as unknown as {
    muxer: StreamMuxer & { maConn: { writeStatus: string } }
  }
  // The connection takes no more bytes, and has not notified its multiplexer yet.
  muxer.maConn.writeStatus = 'closed'
  const stream = await muxer.createStream()
  await vi.waitFor(() => expect(stream.status).toBe('aborted'), 20_000)
  connection.abort(new Error('the peer is denied'))
  await vi.waitFor(() => expect(tuned.getConnections()).toEqual([]), 20_000)
  const again = await tuned.dialProtocol(stock.getMultiaddrs(), echo)
  expect(await echoed(again, 65_536)).toBe(true)
})

describe("hooks into libp2p's private fields", () => {
  interface Internals {
    readonly muxer: {
      readonly maConn: { readonly decoder: { lengthDecoder(buffered: Uint8Array): number } }
      ping(): Promise<number>
    }
  }

  async function connect(clock?: VirtualClock) {
    const [tuned, stock] = await Promise.all([start(true, clock), start(false)])
    const connection = await tuned.dial(stock.getMultiaddrs())
    return { connection, muxer: (connection as unknown as Internals).muxer }
  }

  it('let Noise look for a length without an exception', async () => {
    const { decoder } = (await connect()).muxer.maConn
    expect(decoder.lengthDecoder(Uint8Array.of(1))).toBe(0)
    expect(decoder.lengthDecoder(Uint8Array.of(1, 2))).toBe(258)
  })

  it('ping a silent connection until it closes', async () => {
    const clock = new VirtualClock()
    const { connection, muxer } = await connect(clock)
    const ping = vi.spyOn(muxer, 'ping')
    clock.advance(2 * SILENCE_CHECK_MS)
    await expect(ping.mock.results[0]?.value).resolves.toBeGreaterThanOrEqual(0)
    await connection.close()
    await vi.waitUntil(() => clock.pending === 0, { timeout: 20_000 })
  })
})
