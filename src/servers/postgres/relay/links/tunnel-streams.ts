/**
 * Opens the streams for the tunnels to one peer. They share one connection, unless the peer's
 * version needs one for each.
 */
import { notStarted } from '../../../../base/errors.ts'
import { Multiplexer } from '../../../../base/streams/multiplexer/multiplexer.ts'
import {
  type ByteStream,
  isUnknownProtocol,
  type PeerStreams,
} from '../../../../base/streams/streams.ts'
import { openWithin } from '../../../../base/streams/stream-lifetime.ts'
import type { Clock } from '../../../../base/time/clock.ts'
import { DIRECT_RETRY_MS } from '../../../../mesh/transport/direct/direct-streams.ts'
import { MULTIPLEXED_TUNNELS_PROTOCOL, TUNNEL_PROTOCOL } from './tunnel-frames.ts'

export interface TunnelStreamsDeps {
  readonly streams: Pick<PeerStreams, 'open' | 'openDirect'>
  readonly nameOf: (peerId: string) => string
  readonly clock: Clock
}

export interface TunnelStream {
  readonly stream: ByteStream
  /** True for a stream of the libp2p connection, which has room for few. */
  readonly isScarce: boolean
}

export class TunnelStreams {
  readonly #deps: TunnelStreamsDeps
  readonly #peerId: string
  #protocol: Promise<string> | null = null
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
    try {
      if ((await (this.#protocol ??= this.#findProtocol())) === MULTIPLEXED_TUNNELS_PROTOCOL)
        return { stream: await this.#openSubstream(signal), isScarce: false }
      const stream = await this.#deps.streams.openDirect(this.#peerId, TUNNEL_PROTOCOL, signal)
      return { stream, isScarce: !stream.isAlone }
    } catch (error) {
      // The peer may have restarted with another version.
      this.#protocol = null
      throw error
    }
  }

  async #openSubstream(signal: AbortSignal): Promise<ByteStream> {
    signal.throwIfAborted()
    if (this.#multiplexer?.takesMore === true && this.#deps.clock.nowMs() < this.#retryAtMs)
      return this.#multiplexer.open()
    this.#connecting ??= this.#connect().finally(() => {
      this.#connecting = null
    })
    const connecting = this.#connecting
    return await openWithin(async () => (await connecting).open(), signal)
  }

  async #connect(): Promise<Multiplexer> {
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
