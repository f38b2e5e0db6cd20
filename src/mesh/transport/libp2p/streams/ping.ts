/**
 * Client and server of libp2p's ping protocol, `/ipfs/ping/1.0.0`. The server echoes 32 random
 * bytes, any number of times on one stream. libp2p's own client opens a stream for each ping and
 * measures whole milliseconds, which is too coarse for a LAN. Our client keeps one stream per peer
 * and uses a finer clock. libp2p's own server closes a stream after 10 s, and then our next ping
 * opens a new one.
 */
import { randomBytes } from 'node:crypto'
import { raceSignal } from 'race-signal'
import { MeshError, toError } from '../../../../base/errors.ts'
import { background } from '../../../../base/background.ts'
import type { Clock, Timer } from '../../../../base/time/clock.ts'
import type { ByteStream } from '../../../../base/streams/streams.ts'
import type { MeshCounters } from '../counters.ts'
import { unreachable } from '../errors.ts'
import { withDeadline } from '../../../../base/time/with-deadline.ts'

export const PING_PROTOCOL = '/ipfs/ping/1.0.0'
const pingBytes = 32
/** Maximum inbound ping streams per peer, as the libp2p ping specification recommends. */
export const PING_INBOUND_STREAMS_MAX = 2

export interface PingClientDeps {
  readonly clock: Clock
  readonly timeoutMs: number
  readonly counters: MeshCounters
  readonly open: (peerId: string, signal: AbortSignal) => Promise<ByteStream>
}

export class PingClient {
  readonly #deps: PingClientDeps
  readonly #streams = new Map<string, PingStream>()
  /** The ping in progress for each peer. Concurrent callers share its result. */
  readonly #rounds = new Map<string, Promise<number>>()

  constructor(deps: PingClientDeps) {
    this.#deps = deps
  }

  /** @throws MeshError ERR_PEER_UNREACHABLE */
  async ping(peerId: string, signal?: AbortSignal): Promise<number> {
    signal?.throwIfAborted()
    let round = this.#rounds.get(peerId)
    if (round === undefined) {
      round = this.#round(peerId).finally(() => this.#rounds.delete(peerId))
      this.#rounds.set(peerId, round)
    }
    return await raceSignal(round, signal, { translateError: ({ reason }) => toError(reason) })
  }

  stop(): void {
    for (const stream of this.#streams.values()) stream.abort(new Error('The node stops.'))
    this.#streams.clear()
  }

  async #round(peerId: string): Promise<number> {
    const { clock, counters, timeoutMs } = this.#deps
    const timeoutError = (): Error =>
      unreachable(`${peerId} did not answer a ping within ${timeoutMs} ms.`, { peerId })
    counters.pings += 1
    try {
      return await withDeadline({ clock, timeoutMs, timeoutError }, async (signal) => {
        if (this.#streams.get(peerId)?.isReplaced === true) this.#drop(peerId, 'It was replaced.')
        // Try the cached stream first. If the peer has closed that stream, the connection may still
        // be fine, so retry on a new stream.
        const rttMs =
          (await this.#streams.get(peerId)?.round()) ??
          (await (await this.#openStream(peerId, signal)).round())
        if (rttMs === null) throw unreachable(`The ping stream to ${peerId} broke.`, { peerId })
        return rttMs
      })
    } catch (error) {
      counters.pingFailures += 1
      this.#drop(peerId, 'The ping failed.')
      throw error
    }
  }

  #drop(peerId: string, reason: string): void {
    this.#streams.get(peerId)?.abort(new Error(reason))
    this.#streams.delete(peerId)
  }

  async #openStream(peerId: string, signal: AbortSignal): Promise<PingStream> {
    const bytes = await this.#deps.open(peerId, signal)
    const stream = new PingStream(bytes, this.#deps.clock, () => {
      if (this.#streams.get(peerId) === stream) this.#streams.delete(peerId)
    })
    if (signal.aborted) stream.abort(new Error('The ping was aborted.'))
    else this.#streams.set(peerId, stream)
    return stream
  }
}

/** The client side of one ping stream. */
class PingStream {
  readonly #stream: ByteStream
  readonly #clock: Clock
  #closed = false
  #waiting: {
    readonly expected: Buffer
    readonly sentMs: number
    received: Buffer
    readonly settle: PromiseWithResolvers<number | null>
  } | null = null

  constructor(stream: ByteStream, clock: Clock, onClosed: () => void) {
    this.#stream = stream
    this.#clock = clock
    const end = (): void => {
      this.#closed = true
      onClosed()
      this.#waiting?.settle.resolve(null)
      this.#waiting = null
    }
    stream.onBytes((bytes) => this.#handleBytes(bytes))
    stream.onEnd(() => {
      end()
      background(stream.close())
    })
    stream.onClose(end)
  }

  get isReplaced(): boolean {
    return this.#stream.replaced?.aborted === true
  }

  /**
   * Sends one ping and returns its round-trip time, or null if the stream ends first. Rejects if
   * the echo has the wrong bytes.
   */
  async round(): Promise<number | null> {
    if (this.#closed) return null
    const expected = randomBytes(pingBytes)
    const settle = Promise.withResolvers<number | null>()
    const sentMs = this.#clock.nowMs()
    this.#waiting = { expected, sentMs, received: Buffer.alloc(0), settle }
    this.#stream.send(expected)
    return await settle.promise
  }

  abort(error: Error): void {
    this.#stream.abort(error)
  }

  #handleBytes(bytes: Uint8Array): void {
    const nowMs = this.#clock.nowMs()
    const waiting = this.#waiting
    if (waiting === null || waiting.received.length + bytes.length > pingBytes) {
      this.#stream.abort(new Error('More was echoed than was sent.'))
      return
    }
    waiting.received = Buffer.concat([waiting.received, bytes])
    if (waiting.received.length < pingBytes) return
    this.#waiting = null
    if (waiting.received.equals(waiting.expected)) {
      waiting.settle.resolve(nowMs - waiting.sentMs)
      return
    }
    const error = new MeshError('ERR_PROTOCOL', 'A ping was answered with the wrong bytes.')
    waiting.settle.reject(error)
    this.#stream.abort(error)
  }
}

/** Serves a ping stream: echoes all bytes until the client ends it or is silent for `idleMs`. */
export function answerPings(
  stream: ByteStream,
  options: { readonly clock: Clock; readonly idleMs: number; readonly counters: MeshCounters },
): void {
  const { clock, idleMs, counters } = options
  let heardMs = clock.nowMs()
  let timer: Timer
  const watch = (delayMs: number): void => {
    timer = clock.setTimer(
      delayMs,
      () => {
        const silentMs = clock.nowMs() - heardMs
        if (silentMs >= idleMs) stream.abort(new Error('No ping came for a long time.'))
        else watch(idleMs - silentMs)
      },
      'on-beat',
    )
  }
  watch(idleMs)
  let pendingBytes = 0
  stream.onBytes((bytes) => {
    heardMs = clock.nowMs()
    pendingBytes += bytes.length
    counters.pingsAnswered += Math.floor(pendingBytes / pingBytes)
    pendingBytes %= pingBytes
    if (stream.send(bytes)) return
    stream.pause()
    // A rejection means that the stream has closed, which `onClose` handles.
    stream.drained().then(
      () => stream.resume(),
      () => undefined,
    )
  })
  stream.onEnd(() => {
    background(stream.close())
  })
  stream.onClose(() => timer.cancel())
}
