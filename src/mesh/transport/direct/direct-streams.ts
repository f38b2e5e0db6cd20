/**
 * Direct streams: each is a TCP connection of its own under TLS 1.3, run by Node's native code and
 * without a multiplexer or protocol negotiation, which cost most of a small query over libp2p
 * (`npm run bench -- hop`).
 *
 * A stream is authorised on the peer's libp2p connection, which has proved cluster key, label, wire
 * version and PeerId. `/reedbase/direct/1.0` is a request there with the name of the wanted
 * protocol, at most 128 bytes. The response is a ticket: an id of 16 bytes and a secret of 32, or
 * nothing. The stream lives only as long as such a connection, so whatever ends that (a denial, a
 * goodbye, a removed key) also ends the stream. When a direct stream cannot be opened, the caller
 * uses a libp2p stream.
 */
import type { HostPort } from '../../../base/options/values.ts'
import type { Connection } from '@libp2p/interface'
import type { Socket } from 'node:net'
import { anySignal } from '../../../base/any-signal.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { ByteStream } from '../../../base/streams/streams.ts'
import { SocketByteStream } from '../../../base/streams/socket-byte-stream.ts'
import type { TrafficMeter } from '../traffic-meter.ts'
import {
  decodeTicket,
  encodeTicket,
  reset,
  type Secured,
  secureInbound,
  secureOutbound,
} from './handshake.ts'
import { type Ticket, Tickets } from './tickets.ts'

export const DIRECT_PROTOCOL = '/reedbase/direct/1.0'
/** Size of a ticket request: the name of a protocol. */
export const DIRECT_REQUEST_BYTES_MAX = 128
/** Maximum unused tickets of one connection. */
export const TICKETS_PER_CONNECTION_MAX = 32
/** Time before a direct stream to a peer is tried again after a failure. */
export const DIRECT_RETRY_MS = 60_000
/** Time for one dial, so that a firewall that drops packets delays a query only once. */
export const DIRECT_DIAL_TIMEOUT_MS = 1_000

export interface DirectStreamsDeps {
  readonly clock: Clock
  readonly log: Log
  readonly meter?: TrafficMeter
  readonly isAllowed: (peerId: string) => boolean
  /** Requests a ticket from the peer on this connection. */
  readonly ask: (
    connection: Connection,
    question: Uint8Array,
    signal: AbortSignal,
  ) => Promise<Uint8Array>
  /** Known addresses of the peer's listener. */
  readonly addresses: (connection: Connection) => readonly HostPort[]
  /** Other open connections to the peer that were made with the same key. */
  readonly siblings: (connection: Connection) => readonly Connection[]
}

export interface DirectCounters {
  opened: number
  accepted: number
  /** Ticket requests refused: unknown protocol, or too many streams or tickets. */
  ticketsRefused: number
  /** Handshakes refused because they had no valid ticket. */
  handshakesRefused: number
  /** Streams that fell back to libp2p. */
  fallbacks: number
}

/** Traffic of the direct streams, handshakes included. */
export interface DirectTraffic {
  readonly open: number
  readonly sentBytes: number
  readonly receivedBytes: number
}

interface Offer {
  readonly handler: (stream: ByteStream) => void
  readonly streamsMax: number
}

interface Live {
  readonly secured: Secured
  readonly peerId: string
  readonly protocol: string
  readonly isInbound: boolean
  owner: Connection
}

export class DirectStreams {
  readonly counters: DirectCounters = {
    opened: 0,
    accepted: 0,
    ticketsRefused: 0,
    handshakesRefused: 0,
    fallbacks: 0,
  }
  readonly #deps: DirectStreamsDeps
  readonly #offers = new Map<string, Offer>()
  readonly #tickets = new Tickets<Connection>(TICKETS_PER_CONNECTION_MAX)
  readonly #live = new Set<Live>()
  readonly #endedBytes = { sent: 0, received: 0 }
  /** Time of the next attempt, by connection, after a failure. */
  readonly #notBeforeMs = new WeakMap<Connection, number>()
  #stopped = false

  constructor(deps: DirectStreamsDeps) {
    this.#deps = deps
  }

  get traffic(): DirectTraffic {
    let { sent, received } = this.#endedBytes
    for (const { secured } of this.#live) {
      sent += secured.tcp.bytesWritten
      received += secured.tcp.bytesRead
    }
    return { open: this.#live.size, sentBytes: sent, receivedBytes: received }
  }

  /** Bytes that have arrived on the open direct streams of a peer. */
  receivedBytes(peerId: string): number {
    let bytes = 0
    for (const live of this.#live) if (live.peerId === peerId) bytes += live.secured.tcp.bytesRead
    return bytes
  }

  offer(protocol: string, handler: (stream: ByteStream) => void, streamsMax: number): void {
    this.#offers.set(protocol, { handler, streamsMax })
  }

  /** Answers a ticket request. An empty answer refuses it. */
  answer(connection: Connection, question: Uint8Array): Uint8Array {
    const protocol = Buffer.from(question).toString('utf8')
    const offer = this.#offers.get(protocol)
    const ticket =
      offer === undefined ||
      this.#stopped ||
      connection.status !== 'open' ||
      this.#inbound(connection, protocol) >= offer.streamsMax
        ? null
        : this.#tickets.issue(connection, protocol, this.#deps.clock.nowMs())
    if (ticket !== null) return encodeTicket(ticket.id, ticket.secret)
    this.counters.ticketsRefused++
    return new Uint8Array(0)
  }

  async accept(tcp: Socket): Promise<void> {
    const { clock } = this.#deps
    let ticket: Ticket<Connection> | null = null
    let secured: Secured | null = null
    try {
      secured = await secureInbound(tcp, (id) => {
        ticket = this.#tickets.find(id, clock.nowMs())
        return ticket?.secret ?? null
      })
      this.#serve(secured, ticket)
    } catch (error) {
      this.counters.handshakesRefused++
      secured?.socket.destroy()
      tcp.destroy()
      throw error
    }
  }

  /** Opens a stream; null if that fails. Rejects only with the reason of the caller's signal. */
  async open(
    connection: Connection,
    protocol: string,
    signal: AbortSignal,
  ): Promise<ByteStream | null> {
    const { clock, log } = this.#deps
    if (this.#stopped || clock.nowMs() < (this.#notBeforeMs.get(connection) ?? 0)) return null
    const peerId = connection.remotePeer.toString()
    try {
      const secured = await this.#dial(connection, protocol, signal)
      if (connection.status !== 'open' || this.#isStopped()) {
        reset(secured)
        return null
      }
      this.counters.opened++
      const stream = this.#adopt({ secured, peerId, protocol, isInbound: false, owner: connection })
      return Object.assign(stream, { meter: this.#deps.meter?.watchDirect(peerId, secured) })
    } catch (error) {
      signal.throwIfAborted()
      this.#notBeforeMs.set(connection, clock.nowMs() + DIRECT_RETRY_MS)
      this.counters.fallbacks++
      log.debug(
        { peerId, protocol, error: String(error) },
        'direct TLS stream failed; falling back to libp2p',
      )
      return null
    }
  }

  isUsed(connection: Connection): boolean {
    for (const live of this.#live) if (live.owner === connection) return true
    return false
  }

  /** Moves the streams of a closed connection to another one with the same key, or ends them. */
  handleClosed(connection: Connection): void {
    this.#tickets.forget(connection)
    for (const live of this.#live) {
      if (live.owner !== connection) continue
      const [successor] = this.#deps.siblings(connection)
      if (successor === undefined) reset(live.secured)
      else live.owner = successor
    }
  }

  /** Ends all direct streams of a peer. */
  cut(peerId: string): void {
    for (const live of this.#live) {
      if (live.peerId === peerId) reset(live.secured)
    }
  }

  /** Ends the direct streams of a connection, so that they do not move to another one. */
  cutOwnedBy(connection: Connection): void {
    for (const live of this.#live) if (live.owner === connection) reset(live.secured)
  }

  stop(): void {
    this.#stopped = true
    for (const live of this.#live) reset(live.secured)
  }

  #serve(secured: Secured, ticket: Ticket<Connection> | null): void {
    const { clock, isAllowed } = this.#deps
    if (this.#stopped || ticket === null || !this.#tickets.use(ticket, clock.nowMs()))
      throw new Error('The ticket of a direct stream is not valid any more.')
    const { owner, protocol } = ticket
    const offer = this.#offers.get(protocol)
    const peerId = owner.remotePeer.toString()
    if (
      offer === undefined ||
      !isAllowed(peerId) ||
      this.#inbound(owner, protocol) >= offer.streamsMax
    )
      throw new Error('The peer may not open this direct stream.')
    this.counters.accepted++
    offer.handler(this.#adopt({ secured, peerId, protocol, isInbound: true, owner }))
  }

  async #dial(connection: Connection, protocol: string, signal: AbortSignal): Promise<Secured> {
    const { ask, addresses } = this.#deps
    let failure: unknown = new Error('no address of it is known')
    for (const { host, port } of addresses(connection)) {
      // Each address needs a new ticket: the former one was shown to another address.
      const ticket = decodeTicket(await ask(connection, Buffer.from(protocol), signal))
      if (ticket === null) throw new Error(`the peer gives no ticket for ${protocol}`)
      try {
        return await secureOutbound(
          { host, port, ...ticket },
          anySignal([signal, AbortSignal.timeout(DIRECT_DIAL_TIMEOUT_MS)]),
        )
      } catch (error) {
        signal.throwIfAborted()
        failure = error
      }
    }
    throw failure
  }

  #adopt(live: Live): ByteStream {
    const { secured, peerId } = live
    const { socket, tcp } = secured
    this.#live.add(live)
    tcp.once('close', () => {
      this.#live.delete(live)
      this.#endedBytes.sent += tcp.bytesWritten
      this.#endedBytes.received += tcp.bytesRead
      socket.destroy()
    })
    // Writes are not joined: the query plane sends joined frames already, and waiting for the end
    // of the turn costs more than it saves.
    return new SocketByteStream(
      socket,
      { kind: 'peer', peerId },
      {
        title: `the direct stream to ${peerId}`,
        reset: () => reset(secured),
      },
    )
  }

  #inbound(owner: Connection, protocol: string): number {
    let count = 0
    for (const live of this.#live)
      if (live.isInbound && live.owner === owner && live.protocol === protocol) count++
    return count
  }

  /** Reads the flag afresh: TypeScript assumes that it cannot change across an await. */
  #isStopped(): boolean {
    return this.#stopped
  }
}
