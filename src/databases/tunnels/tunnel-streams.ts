/**
 * Opens the streams for the tunnels to one peer. They share one libp2p stream, which moves to a
 * direct connection in the background.
 */
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import { MovableStream } from '../../base/streams/multiplexer/movable-stream.ts'
import { Multiplexer } from '../../base/streams/multiplexer/multiplexer.ts'
import type { ByteStream, PeerStreams } from '../../base/streams/streams.ts'
import { openWithin } from '../../base/streams/stream-lifetime.ts'
import { DIRECT_RETRY_MS } from '../../mesh/transport/direct/direct-streams.ts'
import { TUNNELS_PROTOCOL } from './tunnel-frames.ts'

export interface TunnelStreamsDeps extends Pick<PlaneDeps, 'clock' | 'log'> {
  readonly streams: Pick<PeerStreams, 'open'> & {
    /** Opens a direct stream, and fails rather than use libp2p. Without it, no stream moves. */
    readonly openAlone?: PeerStreams['open']
  }
  readonly nameOf: (peerId: string) => string
}

export class TunnelStreams {
  readonly #deps: TunnelStreamsDeps
  readonly #peerId: string
  #multiplexer: Multiplexer | null = null
  /** When to try a direct stream again, while the multiplexer runs on a slower one of libp2p. */
  #retryAtMs = Infinity
  /** The sessions that need the next multiplexer wait for this together. */
  #connecting: Promise<Multiplexer> | null = null

  constructor(deps: TunnelStreamsDeps, peerId: string) {
    this.#deps = deps
    this.#peerId = peerId
  }

  /** @throws MeshError ERR_PEER_UNREACHABLE, or the reason of the signal */
  async open(signal: AbortSignal): Promise<ByteStream> {
    signal.throwIfAborted()
    if (this.#multiplexer?.takesMore === true && this.#deps.clock.nowMs() < this.#retryAtMs)
      return this.#multiplexer.open()
    const connecting = (this.#connecting ??= this.#connect().finally(() => {
      this.#connecting = null
    }))
    return await openWithin(async () => (await connecting).open(), signal)
  }

  async #connect(): Promise<Multiplexer> {
    const { streams, clock } = this.#deps
    const peerId = this.#peerId
    if (this.#multiplexer?.takesMore !== true) {
      const first = await streams.open(peerId, TUNNELS_PROTOCOL)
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
      const direct = await streams.openAlone?.(peerId, TUNNELS_PROTOCOL)
      if (direct !== undefined) carrier.moveTo(direct)
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      log.debug({ peerId, error: error.message }, 'PostgreSQL sessions stay on libp2p')
    }
  }
}
