/**
 * Opens the streams for the tunnels to one peer. They share one libp2p stream, which moves to a
 * direct connection in the background. With older peers, sessions wait for the direct connection.
 */
import { background } from '../../base/background.ts'
import { MeshError, notStarted } from '../../base/errors.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import { MovableStream } from '../../base/streams/multiplexer/movable-stream.ts'
import { Multiplexer } from '../../base/streams/multiplexer/multiplexer.ts'
import { type ByteStream, isUnknownProtocol, type PeerStreams } from '../../base/streams/streams.ts'
import { openWithin } from '../../base/streams/stream-lifetime.ts'
import { DIRECT_RETRY_MS } from '../../mesh/transport/direct/direct-streams.ts'
import {
  MOVABLE_TUNNELS_PROTOCOL,
  MULTIPLEXED_TUNNELS_PROTOCOL,
  TUNNEL_PROTOCOL,
} from './tunnel-frames.ts'

export interface TunnelStreamsDeps extends Pick<PlaneDeps, 'clock' | 'log'> {
  readonly streams: Pick<PeerStreams, 'open' | 'openDirect'> & {
    /** Like `openDirect`, but fails rather than use libp2p. Without it, no stream moves. */
    readonly openAlone?: PeerStreams['open']
  }
  readonly nameOf: (peerId: string) => string
}

export interface TunnelStream {
  readonly stream: ByteStream
  /** True for a stream of the libp2p connection, which has room for few. */
  readonly isScarce: boolean
}

export class TunnelStreams {
  readonly #deps: TunnelStreamsDeps
  readonly #peerId: string
  /** The protocol to use with an older peer. Null unless the peer has refused the newest one. */
  #olderProtocol: Promise<string> | null = null
  #multiplexer: Multiplexer | null = null
  /** When to try a direct stream again, while the multiplexer runs on a slower one of libp2p. */
  #retryAtMs = Infinity
  /** The sessions that need the next multiplexer wait for this together. */
  #connecting: Promise<Multiplexer> | null = null

  constructor(deps: TunnelStreamsDeps, peerId: string) {
    this.#deps = deps
    this.#peerId = peerId
  }

  /** @throws MeshError ERR_NOT_SERVING, ERR_PEER_UNREACHABLE, or the reason of the signal */
  async open(signal: AbortSignal): Promise<TunnelStream> {
    if (this.#olderProtocol === null)
      try {
        return await this.#openSubstream(() => this.#connect(), signal)
      } catch (error) {
        if (!isUnknownProtocol(error)) throw error
      }
    try {
      if ((await (this.#olderProtocol ??= this.#findProtocol())) === MULTIPLEXED_TUNNELS_PROTOCOL)
        return await this.#openSubstream(() => this.#connectToOlder(), signal)
      const stream = await this.#deps.streams.openDirect(this.#peerId, TUNNEL_PROTOCOL, signal)
      return { stream, isScarce: !stream.isAlone }
    } catch (error) {
      // The peer may have restarted with another version.
      this.#olderProtocol = null
      throw error
    }
  }

  async #openSubstream(
    connect: () => Promise<Multiplexer>,
    signal: AbortSignal,
  ): Promise<TunnelStream> {
    signal.throwIfAborted()
    if (this.#multiplexer?.takesMore === true && this.#deps.clock.nowMs() < this.#retryAtMs)
      return { stream: this.#multiplexer.open(), isScarce: false }
    const connecting = (this.#connecting ??= connect().finally(() => {
      this.#connecting = null
    }))
    const stream = await openWithin(async () => (await connecting).open(), signal)
    return { stream, isScarce: false }
  }

  async #connect(): Promise<Multiplexer> {
    const { streams, clock } = this.#deps
    const peerId = this.#peerId
    if (this.#multiplexer?.takesMore !== true) {
      const first = await streams.open(peerId, MOVABLE_TUNNELS_PROTOCOL)
      this.#multiplexer = new Multiplexer(MovableStream.open(first))
    }
    this.#retryAtMs = clock.nowMs() + DIRECT_RETRY_MS
    const { stream } = this.#multiplexer
    if (stream instanceof MovableStream && stream.canMove) background(this.#move(stream))
    return this.#multiplexer
  }

  async #move(carrier: MovableStream): Promise<void> {
    const { streams, log } = this.#deps
    const peerId = this.#peerId
    try {
      const direct = await streams.openAlone?.(peerId, MOVABLE_TUNNELS_PROTOCOL)
      if (direct !== undefined) carrier.moveTo(direct)
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      log.debug({ peerId, error: error.message }, 'PostgreSQL sessions stay on libp2p')
    }
  }

  async #connectToOlder(): Promise<Multiplexer> {
    const stream = await this.#deps.streams.openDirect(this.#peerId, MULTIPLEXED_TUNNELS_PROTOCOL)
    this.#retryAtMs = stream.isAlone ? Infinity : this.#deps.clock.nowMs() + DIRECT_RETRY_MS
    if (stream.isAlone || this.#multiplexer?.takesMore !== true)
      this.#multiplexer = new Multiplexer(stream)
    else stream.abort(new Error('the earlier stream is just as good'))
    return this.#multiplexer
  }

  /**
   * Tries the protocols on ordinary streams. If a direct stream were refused, that would count as
   * a failure, and queries would avoid direct streams for a while.
   */
  async #findProtocol(): Promise<string> {
    const { streams, nameOf } = this.#deps
    for (const protocol of [MULTIPLEXED_TUNNELS_PROTOCOL, TUNNEL_PROTOCOL])
      try {
        await (await streams.open(this.#peerId, protocol)).close()
        return protocol
      } catch (error) {
        if (!isUnknownProtocol(error)) throw error
      }
    throw notStarted(
      'ERR_NOT_SERVING',
      `${nameOf(this.#peerId)} runs an older version, which does not lend its PostgreSQL server to other nodes`,
    )
  }
}
