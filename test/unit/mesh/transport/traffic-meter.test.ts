import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { describe, expect, it } from 'vitest'
import type { ByteStream } from '../../../../src/base/streams/streams.ts'
import type { Secured } from '../../../../src/mesh/transport/direct/handshake.ts'
import { TrafficMeter } from '../../../../src/mesh/transport/traffic-meter.ts'

function setUp() {
  const clock = { ms: 0, nowMs: () => clock.ms }
  const traffic = new TrafficMeter(clock)
  let counts: Record<string, number[]> = {}
  traffic.sink = (_peerId, kind, database, [sent, received]) => {
    const [before = 0, beforeIn = 0] = counts[database ?? kind] ?? []
    counts[database ?? kind] = [Math.round(before + sent), Math.round(beforeIn + received)]
  }
  const tcp = Object.assign(new Duplex({ read() {}, write: (_bytes, _encoding, done) => done() }), {
    bytesRead: 0,
    bytesWritten: 0,
    remoteAddress: '10.0.0.1',
  })
  const socket = tcp as unknown as Socket
  const meter = traffic.watchDirect('far', { tcp: socket, socket } as Secured)
  const exchange = (sent: number, received: number): void => {
    tcp.bytesWritten += sent
    tcp.write(Buffer.alloc(sent))
    tcp.bytesRead += received
    tcp.emit('data', Buffer.alloc(received))
  }
  const collect = (): typeof counts => {
    counts = {}
    traffic.collect()
    return counts
  }
  exchange(1, 1)
  collect()
  return { clock, traffic, tcp, meter, exchange, collect, counts: () => counts }
}

describe('the traffic meter', () => {
  it('adds a header to each message, and an acknowledgement after a pause', () => {
    const { clock, meter, exchange, collect } = setUp()
    meter.assign('queries', 'a')
    exchange(100, 200)
    expect(collect()).toEqual({ a: [152, 252] })
    clock.ms += 100
    exchange(100, 200)
    expect(collect()).toEqual({ a: [204, 252] })
  })

  it('moves the bytes of a request from the mesh to its database', () => {
    const { traffic, counts, collect } = setUp()
    traffic.handleDatagram('far', '10.0.0.1', 972)
    traffic.handleRequest('far', 'queries', 'a', 50)
    expect(counts()['a']).toEqual([300, 0])
    expect(collect()).toEqual({ mesh: [700, 0] })
  })

  it('reports the bytes of a stream when its database changes and when it ends', () => {
    const { tcp, meter, exchange, collect, counts } = setUp()
    meter.assign('replication', 'a')
    exchange(48, 948)
    meter.assign('replication', 'b')
    exchange(148, 48)
    tcp.emit('close')
    expect(counts()).toMatchObject({ a: [100, 1_000], b: [200, 100] })
    expect(collect()).toEqual({})
  })

  it('divides a shared stream by the frames of each database', () => {
    const { meter, exchange, collect } = setUp()
    meter.weigh('a', 1, 919)
    meter.weigh('b', 1, 2_919)
    exchange(48, 3_948)
    expect(collect()).toEqual({ a: [50, 1_000], b: [50, 3_000] })
  })

  it.each([true, false])('counts a libp2p stream only at its opener (%s)', (isOpener) => {
    const { traffic, collect } = setUp()
    const ignore = (): boolean => true
    const remote = { kind: 'peer', peerId: 'far' }
    const plain = { remote, send: ignore, onBytes: ignore, onClose: ignore }
    const stream = traffic.watchFallback(plain as unknown as ByteStream, isOpener)
    stream.onClose(ignore)
    stream.meter?.assign('queries', 'a')
    stream.send(Buffer.alloc(20))
    traffic.handleDatagram('far', '10.0.0.1', 972)
    expect(collect()).toEqual({ mesh: [900, 0], ...(isOpener ? { a: [100, 0] } : {}) })
  })
})
