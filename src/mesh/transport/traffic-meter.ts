/**
 * Counts the IP bytes between this node and its peers, so that the sum over all nodes has each byte
 * once. The opener of a direct stream counts both directions, because it knows the database. For
 * datagrams and libp2p connections, each node counts what it sends.
 *
 * Sockets tell their bytes exactly, encryption included. Packets are estimated: see `Packets`.
 */
import { Socket } from 'node:net'
import type { Connection } from '@libp2p/interface'
import type { ByteStream, StreamMeter, TrafficKind } from '../../base/streams/streams.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Secured } from './direct/handshake.ts'

/** IPv4, and TCP with timestamps. */
const TCP_HEADER_BYTES = 52
const UDP_HEADER_BYTES = 28
const IPV6_EXTRA_BYTES = 20
/** A small message also pays for a packet, and for a TLS record or the frames of libp2p. */
const MESSAGE_EXTRA_BYTES = 80
/** A side of a request also opens, negotiates and closes a stream of libp2p. */
const REQUEST_EXTRA_BYTES = 250
/** Linux waits this long for data that can carry an acknowledgement. */
const DELAYED_ACK_MS = 40

type Bytes = [sent: number, received: number]
/** `database` is null for the kind `mesh`. */
export type TrafficSink = (
  peerId: string,
  kind: TrafficKind,
  database: string | null,
  bytes: Readonly<Bytes>,
) => void

export class TrafficMeter {
  /** Gets the bytes at each `collect`, and when a stream ends or changes its database. */
  sink: TrafficSink = () => undefined
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #open = new Set<Meter>()
  /** Bytes sent in datagrams and on libp2p connections, without those of metered streams. */
  readonly #shared = new Map<string, number>()

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock
  }

  collect(): void {
    for (const meter of this.#open) meter.settle()
    for (const [peerId, sent] of this.#shared) this.sink(peerId, 'mesh', null, [sent, 0])
    this.#shared.clear()
  }

  handleDatagram(peerId: string, host: string, bytes: number): void {
    this.#addShared(peerId, bytes + UDP_HEADER_BYTES + extraBytes(host))
  }

  /** Gives a database the bytes that this node sends for one request, or for its response. */
  handleRequest(peerId: string, kind: TrafficKind, database: string, bytes: number): void {
    const sent = bytes + REQUEST_EXTRA_BYTES
    this.#addShared(peerId, -sent)
    this.sink(peerId, kind, database, [sent, 0])
  }

  watchConnection(connection: Connection): void {
    const socket = socketOf(connection)
    if (socket === null) return
    const peerId = connection.remotePeer.toString()
    this.#watch({ socket, tcp: socket }, (_kind, _database, [sent]) =>
      this.#addShared(peerId, sent),
    )
  }

  /** Watches a direct stream that this node has opened. */
  watchDirect(peerId: string, secured: Secured): StreamMeter {
    return this.#watch(secured, (...counted) => this.sink(peerId, ...counted))
  }

  /** Takes the bytes of a libp2p stream that replaces a direct one out of its connection's. */
  watchFallback(stream: ByteStream, isOpener: boolean): ByteStream {
    if (stream.remote.kind !== 'peer') return stream
    const { peerId } = stream.remote
    const total: Bytes = [0, 0]
    const meter = new Meter(
      () => [...total],
      (kind, database, bytes) => {
        this.#addShared(peerId, -bytes[0])
        if (isOpener) this.sink(peerId, kind, database, bytes)
      },
    )
    const [send, onBytes] = [stream.send.bind(stream), stream.onBytes.bind(stream)]
    const onClose = stream.onClose.bind(stream)
    stream.send = (bytes) => {
      total[0] += bytes.length + MESSAGE_EXTRA_BYTES
      return send(bytes)
    }
    stream.onBytes = (handler) =>
      onBytes((bytes) => {
        total[1] += bytes.length + MESSAGE_EXTRA_BYTES
        handler(bytes)
      })
    stream.onClose = (handler) => {
      this.#open.add(meter)
      onClose((error) => {
        this.#close(meter)
        handler(error)
      })
    }
    return Object.assign(stream, { meter })
  }

  #watch({ socket, tcp }: { socket: Socket; tcp: Socket }, report: Report): Meter {
    const packets = new Packets(socket, this.#clock)
    const headerBytes = TCP_HEADER_BYTES + extraBytes(tcp.remoteAddress ?? '')
    const read = (): Bytes => [
      tcp.bytesWritten + packets.counts[0] * headerBytes,
      tcp.bytesRead + packets.counts[1] * headerBytes,
    ]
    const meter = new Meter(read, report)
    if (!tcp.destroyed) this.#open.add(meter)
    tcp.once('close', () => this.#close(meter))
    return meter
  }

  #close(meter: Meter): void {
    if (this.#open.delete(meter)) meter.settle()
  }

  #addShared(peerId: string, bytes: number): void {
    this.#shared.set(peerId, (this.#shared.get(peerId) ?? 0) + bytes)
  }
}

export function socketOf(connection: Connection): Socket | null {
  const { socket } = (connection as { maConn?: { socket?: unknown } }).maConn ?? {}
  return socket instanceof Socket ? socket : null
}

function extraBytes(host: string): number {
  return host.includes('.') ? 0 : IPV6_EXTRA_BYTES
}

type Report = (kind: TrafficKind, database: string | null, bytes: Readonly<Bytes>) => void

class Meter implements StreamMeter {
  readonly #read: () => Bytes
  readonly #report: Report
  readonly #weights = new Map<string | null, Bytes>()
  #settled: Bytes = [0, 0]
  #kind: TrafficKind = 'mesh'
  #database: string | null = null

  constructor(read: () => Bytes, report: Report) {
    this.#read = read
    this.#report = report
  }

  assign(kind: TrafficKind, database: string): void {
    if (database === this.#database) return
    this.settle()
    this.#kind = kind
    this.#database = database
  }

  weigh(database: string, side: 0 | 1, frameBytes: number): void {
    if (this.#database === null) this.assign('queries', database)
    this.#database = database
    let weight = this.#weights.get(database)
    // A weight above 0 gives acknowledgements an owner where no frame went their way.
    if (weight === undefined) this.#weights.set(database, (weight = [1, 1]))
    weight[side] += frameBytes + MESSAGE_EXTRA_BYTES
  }

  settle(): void {
    const now = this.#read()
    if (this.#weights.size === 0) this.#weights.set(this.#database, [1, 1])
    const perWeight = (side: 0 | 1): number =>
      (now[side] - this.#settled[side]) /
      [...this.#weights.values()].reduce((sum, weight) => sum + weight[side], 0)
    const [sent, received] = [perWeight(0), perWeight(1)]
    for (const [database, weight] of this.#weights)
      this.#report(this.#kind, database, [weight[0] * sent, weight[1] * received])
    this.#weights.clear()
    this.#settled = now
  }
}

/**
 * Estimates the packets of a TCP connection, which Node cannot ask the kernel for: one for each
 * write and read, and an acknowledgement where no prompt answer can have carried it.
 */
class Packets {
  /** Sent and received, beginning with those that open a connection. */
  readonly counts: Bytes = [4, 3]
  readonly #clock: Pick<Clock, 'nowMs'>
  #lastSide: 0 | 1 = 0
  #lastMs = 0

  constructor(socket: Socket, clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock
    const [write, writev] = [socket._write.bind(socket), socket._writev?.bind(socket)]
    socket._write = (chunk, encoding, done) => {
      this.#add(0)
      write(chunk, encoding, done)
    }
    socket._writev = (chunks, done) => {
      this.#add(0)
      writev?.(chunks, done)
    }
    // Unlike `on`, this does not start the flow of data.
    socket.prependListener('data', () => this.#add(1))
  }

  #add(side: 0 | 1): void {
    const nowMs = this.#clock.nowMs()
    const isLate = nowMs - this.#lastMs > DELAYED_ACK_MS
    // TCP acknowledges every second packet of a burst.
    this.counts[this.#lastSide === 0 ? 1 : 0] += isLate ? 1 : side === this.#lastSide ? 0.5 : 0
    this.counts[side]++
    this.#lastSide = side
    this.#lastMs = nowMs
  }
}
