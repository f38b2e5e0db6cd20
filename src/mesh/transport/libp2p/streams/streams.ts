/** Opens and accepts libp2p streams, with a timeout and a limit on the streams of each protocol. */
import type { Connection, Stream } from '@libp2p/interface'
import { MeshError, toError } from '../../../../base/errors.ts'
import type { ByteStream } from '../../../../base/streams/streams.ts'
import { notRunning, unreachable } from '../errors.ts'
import type { MeshDeps } from '../network.ts'
import { Libp2pByteStream } from './byte-stream.ts'
import { withDeadline } from '../../../../base/time/with-deadline.ts'
import { type RequestHandler, type RequestOptions, sendRequest, serveRequest } from './request.ts'

/** Maximum streams of one protocol that this node opens on one connection. */
const STREAMS_PER_PROTOCOL_MAX = 128
/** Maximum number of concurrent inbound requests from one peer, for each protocol. */
const REQUEST_STREAMS_MAX = 8

export interface StreamsDeps extends MeshDeps {
  readonly isRunning: () => boolean
  /** Returns the best connection to a peer, or dials one. */
  readonly connect: (peerId: string, signal: AbortSignal) => Promise<Connection>
  readonly replacedSignal: (peerId: string) => AbortSignal
}

export class Streams {
  readonly #deps: StreamsDeps

  constructor(deps: StreamsDeps) {
    this.#deps = deps
  }

  async open(peerId: string, protocol: string, signal?: AbortSignal): Promise<Libp2pByteStream> {
    return await this.within(peerId, protocol, signal, (connection, inner) =>
      this.openOn(connection, protocol, inner),
    )
  }

  async request(
    peerId: string,
    protocol: string,
    bytes: Uint8Array,
    options: RequestOptions,
  ): Promise<Uint8Array> {
    const open = (signal: AbortSignal) => this.open(peerId, protocol, signal)
    return await sendRequest(open, this.#deps.options.clock, peerId, bytes, options)
  }

  async requestOn(
    connection: Connection,
    protocol: string,
    bytes: Uint8Array,
    options: RequestOptions,
  ): Promise<Uint8Array> {
    const open = (signal: AbortSignal) => this.openOn(connection, protocol, signal)
    const peerId = connection.remotePeer.toString()
    return await sendRequest(open, this.#deps.options.clock, peerId, bytes, options)
  }

  async onRequest(
    protocol: string,
    requestBytesMax: number,
    handlerOf: (connection: Connection) => RequestHandler,
  ): Promise<void> {
    const { options, limits, counters } = this.#deps
    await this.handle(protocol, REQUEST_STREAMS_MAX, (stream, connection) =>
      serveRequest(stream, {
        requestBytesMax,
        timeoutMs: limits.openTimeoutMs * 2,
        clock: options.clock,
        counters,
        handler: handlerOf(connection),
      }),
    )
  }

  async handle(
    protocol: string,
    maxInboundStreams: number,
    handler: (stream: Libp2pByteStream, connection: Connection) => void,
  ): Promise<void> {
    await this.#deps.network.handle(
      protocol,
      (stream, connection) => handler(this.#wrap(stream, connection), connection),
      { maxInboundStreams, maxOutboundStreams: STREAMS_PER_PROTOCOL_MAX },
    )
  }

  /** Connects to the peer if necessary and calls `open`, both within `limits.openTimeoutMs`. */
  async within<S extends ByteStream>(
    peerId: string,
    protocol: string,
    signal: AbortSignal | undefined,
    open: (connection: Connection, inner: AbortSignal) => Promise<S>,
  ): Promise<S> {
    const { options, limits, isRunning, connect, replacedSignal } = this.#deps
    if (!isRunning()) throw notRunning()
    const timeoutMs = limits.openTimeoutMs
    const details = { peerId, protocol }
    const timeoutError = (): Error =>
      unreachable(`${peerId} did not open a ${protocol} stream within ${timeoutMs} ms.`, details)
    try {
      return await withDeadline(
        { clock: options.clock, timeoutMs, signal, timeoutError },
        async (inner) => {
          const connection = await connect(peerId, inner)
          const replaced = replacedSignal(peerId)
          return Object.assign(await open(connection, inner), { replaced })
        },
      )
    } catch (reason) {
      if (reason instanceof MeshError || signal?.aborted === true) throw reason
      const { name, message } = toError(reason)
      const why =
        name === 'UnsupportedProtocolError'
          ? `it does not speak ${protocol}`
          : message.replace(/\.$/, '')
      throw unreachable(
        `No ${protocol} stream to ${peerId} can be opened: ${why}.`,
        details,
        reason,
      )
    }
  }

  async openOn(
    connection: Connection,
    protocol: string,
    signal: AbortSignal,
  ): Promise<Libp2pByteStream> {
    const stream = await connection.newStream([protocol], {
      signal,
      maxOutboundStreams: STREAMS_PER_PROTOCOL_MAX,
    })
    if (signal.aborted) stream.abort(toError(signal.reason))
    return this.#wrap(stream, connection)
  }

  /**
   * Checks that a connection is alive: true if the peer accepts a new stream within the timeout.
   */
  async isAccepted(connection: Connection, protocol: string, timeoutMs: number): Promise<boolean> {
    const { options } = this.#deps
    const peerId = connection.remotePeer.toString()
    const timeoutError = (): Error => new Error(`No answer came within ${timeoutMs} ms.`)
    try {
      const stream = await withDeadline(
        { clock: options.clock, timeoutMs, timeoutError },
        (signal) => this.openOn(connection, protocol, signal),
      )
      await stream.close()
      return true
    } catch (reason) {
      options.log.debug(
        { peerId, error: toError(reason).message },
        'A peer did not accept a stream that checks its connection.',
      )
      return false
    }
  }

  #wrap(stream: Stream, { remotePeer }: Connection): Libp2pByteStream {
    const { options, limits, counters } = this.#deps
    return new Libp2pByteStream({
      stream,
      remotePeerId: remotePeer.toString(),
      clock: options.clock,
      halfOpenMs: limits.halfOpenMs,
      onReset: () => {
        counters.streamResets += 1
      },
    })
  }
}
