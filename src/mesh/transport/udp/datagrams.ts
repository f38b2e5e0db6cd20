/** The UDP socket: sends, receives and counts sealed datagrams. */
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { isIP } from 'node:net'
import { MeshError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type {
  DatagramCounters,
  DatagramHandler,
  DatagramPeer,
  Datagrams,
  MovableDatagrams,
} from '../datagrams.ts'
import { listenError } from '../../../base/streams/listen-error.ts'
import type { TrafficMeter } from '../traffic-meter.ts'
import { payloadBytesMax } from './datagram-header.ts'
import { createLocalKeys, type LocalKeys } from './key-agreement.ts'
import { Sealing } from './sealing.ts'
import { guarded } from '../../../base/background.ts'

export interface OpenDatagramsOptions {
  /** An IP address of this host, or a name that resolves to one. */
  readonly host: string
  /** 0 picks a free one. */
  readonly port: number
  readonly peerId: string
  /** Cluster keys, the one in use first. Empty for an open cluster. */
  readonly clusterKeys: readonly Uint8Array[]
  /** Label of the cluster. Default `reedbase`. */
  readonly cluster?: string
  readonly clock: Pick<Clock, 'wallMs'>
  readonly traffic?: TrafficMeter
}

/** Bytes queued in the kernel above which datagrams are dropped. Gossip repeats itself. */
const sendQueueBytesMax = 4 << 20
/**
 * Room for a burst of a few hundred datagrams while the event loop is busy. The kernel may grant
 * less.
 */
const receiveBufferBytes = 1 << 20

/**
 * Opens the socket and creates the datagram keys of this start.
 * @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE
 */
export async function openDatagrams(options: OpenDatagramsOptions): Promise<MovableDatagrams> {
  const local = createLocalKeys({
    peerId: options.peerId,
    epoch: nextEpoch(options.clock.wallMs()),
  })
  const socket = await bindSocket(options.host, options.port)
  return new UdpDatagrams(
    socket,
    local,
    new Sealing(local, {
      clusterKeys: options.clusterKeys,
      ...(options.cluster === undefined ? {} : { label: options.cluster }),
    }),
    options.traffic,
  )
}

let lastEpoch = 0

/** Rises with each start in one process, even when the wall clock steps back. */
function nextEpoch(wallMs: number): number {
  lastEpoch = Math.max(lastEpoch + 1, Math.floor(wallMs))
  return lastEpoch
}

async function bindSocket(host: string, port: number): Promise<Socket> {
  const where = isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`
  try {
    const address = isIP(host) === 0 ? (await lookup(host)).address : host
    const family = isIP(address)
    const socket = createSocket({
      type: family === 6 ? 'udp6' : 'udp4',
      recvBufferSize: receiveBufferBytes,
      // Member records hold IP addresses. Skipping the resolver saves one turn of the event loop
      // per datagram.
      lookup: (name, _options, callback) => callback(null, name, family),
    })
    try {
      // With this lookup, `bind` may emit the event before it returns.
      const listening = once(socket, 'listening')
      socket.bind({ address, port, exclusive: true })
      await listening
    } catch (error) {
      socket.close()
      throw error
    }
    return socket
  } catch (error) {
    throw (
      listenError('UDP', where, error as Error) ??
      new MeshError(
        'ERR_ADDRESS_UNAVAILABLE',
        `Cannot listen on ${where}: ${(error as Error).message}.`,
        { cause: error, details: { address: where } },
      )
    )
  }
}

class UdpDatagrams implements MovableDatagrams {
  local: Datagrams['local']
  readonly payloadBytesMax = payloadBytesMax
  #socket: Socket
  readonly #sealing: Sealing
  #isIpv6 = false
  readonly #traffic: TrafficMeter | undefined
  #handler: DatagramHandler = () => false
  #closed: Promise<void> | null = null
  readonly #counters = {
    sent: 0,
    sentBytes: 0,
    received: 0,
    receivedBytes: 0,
    sendErrors: 0,
    sendsDenied: 0,
    dropped: {
      truncated: 0,
      oversized: 0,
      version: 0,
      'unknown-sender': 0,
      denied: 0,
      epoch: 0,
      replayed: 0,
      forged: 0,
      malformed: 0,
    },
  } satisfies DatagramCounters

  constructor(socket: Socket, keys: LocalKeys, sealing: Sealing, traffic?: TrafficMeter) {
    const { address, port } = socket.address()
    this.local = { host: address, port, publicKey: keys.publicKey, epoch: keys.epoch }
    this.#socket = socket
    this.#sealing = sealing
    this.#traffic = traffic
    this.#use(socket)
  }

  async moveTo(host: string): Promise<void> {
    const socket = await bindSocket(host, this.local.port)
    if (this.#closed !== null) {
      socket.close()
      return
    }
    this.#socket.close()
    this.#socket = socket
    this.local = { ...this.local, host: socket.address().address }
    this.#use(socket)
  }

  #use(socket: Socket): void {
    this.#isIpv6 = socket.address().family === 'IPv6'
    socket.on(
      'message',
      guarded((datagram, source) => this.#receive(datagram, source)),
    )
    // After binding, the socket reports errors of earlier sends here.
    socket.on('error', () => {
      this.#counters.sendErrors++
    })
  }

  setPeer(peer: DatagramPeer): void {
    this.#sealing.setPeer(peer)
  }

  removePeer(peerId: string): void {
    this.#sealing.removePeer(peerId)
  }

  setClusterKeys(keys: readonly Uint8Array[]): void {
    this.#sealing.setClusterKeys(keys)
  }

  setAllowed(isAllowed: (peerId: string) => boolean): void {
    this.#sealing.setAllowed(isAllowed)
  }

  send(peerId: string, payload: Uint8Array): void {
    if (this.#sealing.isDenied(peerId)) {
      this.#counters.sendsDenied++
      return
    }
    const peer = this.#sealing.peer(peerId)
    const host = peer === undefined ? null : this.#reachableHost(peer.host)
    const canSend =
      this.#closed === null &&
      host !== null &&
      isPort(peer?.port ?? 0) &&
      this.#socket.getSendQueueSize() <= sendQueueBytesMax
    const copies: Buffer[] = []
    const datagram = canSend ? this.#sealing.seal(peerId, payload, copies) : null
    if (datagram === null || peer === undefined || host === null) {
      this.#counters.sendErrors++
      return
    }
    for (const sealed of [datagram, ...copies]) {
      this.#transmit(peerId, sealed, peer.port, host)
      for (const other of peer.alternatives ?? []) {
        const otherHost = this.#reachableHost(other.host)
        if (otherHost !== null && isPort(other.port))
          this.#transmit(peerId, sealed, other.port, otherHost)
      }
    }
  }

  onReceive(handler: DatagramHandler): void {
    this.#handler = handler
  }

  counters(): DatagramCounters {
    return { ...this.#counters, dropped: { ...this.#counters.dropped } }
  }

  close(): Promise<void> {
    this.#closed ??= new Promise((resolve) => this.#socket.close(resolve))
    return this.#closed
  }

  #transmit(peerId: string, datagram: Buffer, port: number, host: string): void {
    this.#traffic?.handleDatagram(peerId, host, datagram.length)
    this.#counters.sent++
    this.#counters.sentBytes += datagram.length
    this.#socket.send(datagram, 0, datagram.length, port, host, this.#countSendError)
  }

  #receive(datagram: Buffer, { address, port }: RemoteInfo): void {
    this.#counters.received++
    this.#counters.receivedBytes += datagram.length
    const opened = this.#sealing.open(datagram)
    if (!opened.ok) {
      this.#counters.dropped[opened.drop]++
      return
    }
    // An IPv6 socket reports an IPv4 sender by its mapped address.
    const host = this.#isIpv6 ? address.replace(/^::ffff:(?=\d+\.)/, '') : address
    if (!this.#handler(opened.from, opened.payload, { host, port }))
      this.#counters.dropped.malformed++
  }

  /**
   * The host as this socket can address it, or null. An IPv6 socket reaches IPv4 through mapped
   * addresses; an IPv4 socket does not reach IPv6.
   */
  #reachableHost(host: string): string | null {
    const family = isIP(host)
    if (family === 0) return null
    if (this.#isIpv6) return family === 4 ? `::ffff:${host}` : host
    return family === 4 ? host : null
  }

  readonly #countSendError = (error: Error | null): void => {
    if (error !== null) this.#counters.sendErrors++
  }
}

function isPort(port: number): boolean {
  return Number.isInteger(port) && port > 0 && port < 65_536
}
