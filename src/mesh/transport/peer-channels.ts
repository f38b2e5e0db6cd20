/**
 * Carries small frames between nodes. Each node keeps a stream open to each peer that it sends to,
 * so the frames of a pair arrive in order and need no new stream. Frames from the same turn of the
 * event loop share a send.
 *
 * Nothing is sent twice: when a stream breaks, its frames are lost, and the protocol that uses the
 * channel recovers.
 */
import { createCache } from '../../base/core/cache.ts'
import { background, guarded } from '../../base/background.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { ByteStream, PeerStreams } from '../../base/streams/streams.ts'
import { closeWithFarSide, openWithin } from '../../base/streams/stream-lifetime.ts'
import { FrameReader, FrameWriter } from '../../base/streams/framing.ts'

/**
 * Time after a failure until another stream to the peer is opened; it doubles with each failure.
 */
const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 1_000
const OPEN_MS_MAX = 5_000
/** Bytes after which waiting frames are sent, so that `hasRoom` reports a full stream early. */
const SEND_BYTES = 64 << 10
/** Maximum peers whose last failure is remembered. */
const FAILURES_MAX = 1_024
/** Maximum streams from one peer: it may open another one before this node sees the old one end. */
const INBOUND_STREAMS_MAX = 4

export interface PeerChannelsDeps {
  readonly protocol: string
  readonly streams: PeerStreams
  readonly clock: Clock
  readonly log: Log
  readonly frameBytesMax: number
  /** Maximum bytes that wait for one peer. */
  readonly queuedBytesMax: number
  /** Creates the first frame of each stream to a peer. */
  readonly greeting?: () => Uint8Array
  /** Handles a frame. An error that it throws ends the stream. */
  readonly onFrame: (peerId: string, frame: Uint8Array) => void
  /** Called when this node's stream to the peer is open and has the frames that waited for it. */
  readonly onOpened?: (peerId: string) => void
  /** Called when the stream to the peer has room again, after `hasRoom` returned false. */
  readonly onRoom?: (peerId: string) => void
  /**
   * Called when this node's stream to the peer ended or could not be opened (`out`), or when the
   * peer's stream to this node ended (`in`).
   */
  readonly onBroken?: (peerId: string, side: 'out' | 'in', error: Error | null) => void
}

interface Outbound {
  readonly opening: AbortController
  /** Null while the stream is being opened. */
  writer: FrameWriter | null
  stream: ByteStream | null
  waiting: Uint8Array[]
  waitingBytes: number
}

interface Failure {
  readonly untilMs: number
  readonly waitMs: number
}

export class PeerChannels {
  readonly counters = { sent: 0, received: 0, dropped: 0, opened: 0, broken: 0 }
  readonly #deps: PeerChannelsDeps
  readonly #outbound = new Map<string, Outbound>()
  readonly #inbound = new Set<ByteStream>()
  readonly #failures = createCache<Failure>(FAILURES_MAX)
  #isStopped = false

  constructor(deps: PeerChannelsDeps) {
    this.#deps = deps
  }

  /** Starts to accept streams. */
  async start(): Promise<void> {
    const { protocol, streams } = this.#deps
    await streams.handle(protocol, (stream) => this.#receive(stream), {
      inboundStreamsMax: INBOUND_STREAMS_MAX,
      isDirect: true,
    })
  }

  /** Returns false if the frame was dropped: too many wait, or the peer was just unreachable. */
  send(peerId: string, frame: Uint8Array): boolean {
    const outbound = this.#outbound.get(peerId) ?? this.#open(peerId)
    if (outbound === null) return this.#drop()
    const queuedBytes = outbound.writer?.queuedBytes ?? outbound.waitingBytes
    if (queuedBytes + frame.length > this.#deps.queuedBytesMax) return this.#drop()
    this.counters.sent++
    if (outbound.writer === null) {
      outbound.waiting.push(frame)
      outbound.waitingBytes += frame.length
    } else outbound.writer.push(frame)
    return true
  }

  /** Opens the stream to the peer, unless it is open or the peer was just unreachable. */
  connect(peerId: string): void {
    if (!this.#outbound.has(peerId)) this.#open(peerId)
  }

  /** Returns whether the stream to the peer is open and has room for more frames. */
  hasRoom(peerId: string): boolean {
    const writer = this.#outbound.get(peerId)?.writer
    return writer !== undefined && writer !== null && !writer.isBlocked
  }

  /** Closes this node's stream to the peer. */
  close(peerId: string): void {
    const outbound = this.#outbound.get(peerId)
    if (outbound !== undefined) this.#end(peerId, outbound, null)
  }

  stop(): void {
    this.#isStopped = true
    for (const [peerId, outbound] of this.#outbound) this.#end(peerId, outbound, null)
    for (const stream of this.#inbound) stream.abort(new Error('the node stops'))
  }

  #drop(): false {
    this.counters.dropped++
    return false
  }

  #open(peerId: string): Outbound | null {
    const { clock } = this.#deps
    if (this.#isStopped || clock.nowMs() < (this.#failures.get(peerId)?.untilMs ?? 0)) return null
    const outbound: Outbound = {
      opening: new AbortController(),
      writer: null,
      stream: null,
      waiting: [],
      waitingBytes: 0,
    }
    this.#outbound.set(peerId, outbound)
    background(this.#connect(peerId, outbound))
    return outbound
  }

  async #connect(peerId: string, outbound: Outbound): Promise<void> {
    const { protocol, streams, clock } = this.#deps
    const { signal } = outbound.opening
    const timer = clock.setTimer(OPEN_MS_MAX, () =>
      outbound.opening.abort(new Error('it took too long')),
    )
    try {
      const stream = await openWithin(
        (opening) => streams.openDirect(peerId, protocol, opening),
        signal,
      )
      this.#use(peerId, outbound, stream)
    } catch (error) {
      this.#end(peerId, outbound, error as Error)
    } finally {
      timer.cancel()
    }
  }

  #use(peerId: string, outbound: Outbound, stream: ByteStream): void {
    this.counters.opened++
    this.#failures.delete(peerId)
    outbound.stream = stream
    const writer = new FrameWriter(stream, () => this.#deps.onRoom?.(peerId))
    writer.sendBytes = SEND_BYTES
    outbound.writer = writer
    closeWithFarSide(stream)
    stream.onBytes(() => stream.abort(new Error('the peer answered on a one-way stream')))
    stream.onClose((error) =>
      this.#end(peerId, outbound, error ?? new Error('the peer closed the stream')),
    )
    const { greeting } = this.#deps
    if (greeting !== undefined) writer.push(greeting())
    for (const frame of outbound.waiting) writer.push(frame)
    outbound.waiting = []
    this.#deps.onOpened?.(peerId)
    const renew = guarded(() => this.#renew(peerId, outbound))
    if (stream.replaced?.aborted === true) renew()
    else stream.replaced?.addEventListener('abort', renew, { signal: outbound.opening.signal })
  }

  /** Moves to a new stream. The protocol recovers as from a break, but need not wait. */
  #renew(peerId: string, outbound: Outbound): void {
    if (this.#outbound.get(peerId) !== outbound) return
    this.#end(peerId, outbound, null)
    this.#deps.onBroken?.(peerId, 'out', null)
    this.connect(peerId)
  }

  /** @param error null when this node ends the stream */
  #end(peerId: string, outbound: Outbound, error: Error | null): void {
    if (this.#outbound.get(peerId) !== outbound) return
    const { clock, log, onBroken, protocol } = this.#deps
    this.#outbound.delete(peerId)
    this.counters.dropped += outbound.waiting.length
    outbound.opening.abort(error ?? new Error('the stream is not needed any more'))
    outbound.writer?.close()
    outbound.stream?.abort(error ?? new Error('the stream is not needed any more'))
    if (error === null) return
    this.counters.broken++
    const waitMs = Math.min(
      RETRY_MS_MAX,
      (this.#failures.get(peerId)?.waitMs ?? RETRY_MS_MIN / 2) * 2,
    )
    this.#failures.set(peerId, { untilMs: clock.nowMs() + waitMs, waitMs })
    log.debug({ peerId, protocol, error: error.message }, 'a stream to a peer ended')
    onBroken?.(peerId, 'out', error)
  }

  #receive(stream: ByteStream): void {
    const { frameBytesMax, onFrame, onBroken, log, protocol } = this.#deps
    if (stream.remote.kind !== 'peer') {
      stream.abort(new Error('only peers may send here'))
      return
    }
    const { peerId } = stream.remote
    this.#inbound.add(stream)
    const reader = new FrameReader((frame) => {
      this.counters.received++
      onFrame(peerId, frame)
    }, frameBytesMax)
    closeWithFarSide(stream)
    stream.onClose((error) => {
      this.#inbound.delete(stream)
      if (!this.#isStopped) onBroken?.(peerId, 'in', error)
    })
    stream.onBytes((bytes) => {
      try {
        reader.push(bytes)
      } catch (error) {
        log.warn({ peerId, protocol, error: String(error) }, 'a peer sent an unreadable frame')
        stream.abort(error as Error)
      }
    })
  }
}
