/**
 * The near end of a stream to a peer's PostgreSQL server. It serves one session after the other,
 * each with a `TunnelLink` that the session uses like a local connection.
 */
import type { CodeReading } from '../../engines/postgres/links/code-reading.ts'
import {
  freshState,
  type LinkState,
  type ServerLink,
} from '../../engines/postgres/links/server-link.ts'
import { guarded, reportUnexpected } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import {
  readFailure,
  readServerBody,
  readTaken,
  readTookMs,
  type TakeBody,
  type TakenBody,
  takeFrame,
  tunnelFrame,
  type TunnelHandler,
  TunnelKind,
  TunnelReader,
} from './tunnel-frames.ts'
import { TunnelLink } from './tunnel-link.ts'
import {
  type Asking,
  useOf,
  type WaitingSession,
  type WaitingSessions,
} from './waiting-sessions.ts'

/** Local sessions pass a connection among themselves at most this long while the peer wants it. */
const TURN_MS = 50

export class Tunnel implements TunnelHandler, Asking {
  readonly #stream: ByteStream
  readonly #clock: Clock
  readonly #reader = new TunnelReader()
  readonly #handleIdle: (tunnel: Tunnel) => void
  readonly #others: WaitingSessions<Tunnel>
  /** Whether the peer has yet to answer a request. */
  #isAsking = false
  #request: WaitingSession | null = null
  use = ''
  #code: CodeReading | undefined
  /** The role that the request names, if any. */
  #user: string | undefined
  /** When the connection was borrowed from the peer. */
  #borrowedMs = 0
  #link: TunnelLink | null = null
  #isClosed = false
  #sessions = 0

  /** `handleIdle` is called when the stream is free for another session, or closed. */
  constructor(
    stream: ByteStream,
    { clock, others }: { readonly clock: Clock; readonly others: WaitingSessions<Tunnel> },
    handleIdle: (tunnel: Tunnel) => void,
  ) {
    this.#others = others
    this.#stream = stream
    this.#clock = clock
    this.#handleIdle = handleIdle
    stream.onClose((error) => this.#close(error))
    stream.onEnd(() => stream.abort(new Error('the peer has closed the stream')))
    stream.onBytes((bytes) => {
      try {
        this.#reader.push(bytes, this)
      } catch (error) {
        if (error instanceof MeshError) stream.abort(error)
        else reportUnexpected(error, this.#fail)
      }
    })
  }

  readonly #fail = (error: Error): void => {
    guarded(() => this.#link?.receiver.handleUnexpected?.(error))()
    this.abort(error)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** See `ByteStream.replaced`. */
  get isReplaced(): boolean {
    return this.#stream.replaced?.aborted === true
  }

  /** @throws MeshError ERR_PEER_UNREACHABLE, or the error of the peer's engine */
  async take(
    body: Omit<TakeBody, 'id'>,
    { code, ...session }: Omit<WaitingSession, 'answer'> & { readonly code: CodeReading },
    signal: AbortSignal,
  ): Promise<ServerLink> {
    const answer = Promise.withResolvers<ServerLink>()
    this.#request = { ...session, answer }
    this.#code = code
    this.#others.add(this)
    const onAbort = guarded((): void => this.abort(signal.reason as Error))
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    if (!this.#isAsking) {
      this.#isAsking = true
      this.use = useOf(body)
      this.#user = body.role?.user
      this.#stream.meter?.assign('queries', body.database)
      this.#stream.send(takeFrame({ ...body, id: ++this.#sessions }))
    }
    try {
      return await answer.promise
    } finally {
      signal.removeEventListener('abort', onAbort)
    }
  }

  leave(): WaitingSession | null {
    const request = this.#request
    this.#request = null
    return request
  }

  /** Takes the connection from a session between transactions. Returns whether there was one. */
  reclaim(): boolean {
    return this.#link?.reclaim() === true
  }

  abort(error: Error): void {
    this.#stream.abort(error)
    this.#close(error)
  }

  handleData(bytes: Buffer): void {
    // Data that arrives after a release is dropped.
    this.#link?.handleData(bytes)
  }

  handleControl(kind: number, body: Buffer): void {
    if (kind === TunnelKind.took && this.#link !== null) this.#link.serverMs = readTookMs(body)
    else if (kind === TunnelKind.taken) this.#handleTaken(readTaken(body))
    else if (kind === TunnelKind.failure) this.#handleFailure(readFailure(body))
    else if (kind === TunnelKind.wanted) this.#link?.handleWanted()
    else if (kind === TunnelKind.cancelled) this.#link?.handleCancelled()
    else if (kind === TunnelKind.notLevel) this.#link?.handleNotLevel()
    else if (kind === TunnelKind.server && this.#link !== null)
      Object.assign(this.#link.state, readServerBody(body))
  }

  #handleTaken(taken: TakenBody): void {
    if (!this.#isAsking || taken.id !== this.#sessions) return
    if (taken.user !== this.#user)
      return this.abort(new MeshError('ERR_PROTOCOL', 'the peer has logged in as a different role'))
    const request = this.#endRequest()
    this.#borrowedMs = this.#clock.nowMs()
    if (request !== null)
      this.#assign(request, taken, freshState(new Map(taken.reported), taken, this.#code), false)
    else {
      this.#stream.send(tunnelFrame(TunnelKind.release))
      this.#handleIdle(this)
    }
  }

  #endRequest(): WaitingSession | null {
    this.#isAsking = false
    this.#others.delete(this)
    return this.leave()
  }

  #assign(
    { receiver, slot, answer }: WaitingSession,
    taken: TakenBody,
    state: LinkState,
    isWanted: boolean,
  ): void {
    const link: TunnelLink = new TunnelLink({
      receiver,
      slot,
      taken,
      state,
      isWanted,
      stream: this.#stream,
      clock: this.#clock,
      release: (isClean) => this.#release(link, isClean),
      giveBack: () => this.#giveBack(link, taken),
      fail: this.#fail,
    })
    this.#link = link
    answer.resolve(link)
  }

  /** Passes an idle session's connection to a waiting local session, or returns it to the peer. */
  #giveBack(link: TunnelLink, taken: TakenBody): void {
    const isTurnOver = link.isWanted && this.#clock.nowMs() - this.#borrowedMs > TURN_MS
    const isSpent = link.isCancelled || link.wasPinned || taken.isSingleUse === true
    const next = isTurnOver || isSpent || this.isReplaced ? null : this.#others.next(this.use)
    if (next === null) this.#release(link, true)
    else {
      this.#stream.resume()
      this.#assign(next, taken, link.state, link.isWanted)
    }
  }

  #handleFailure({ id, error }: ReturnType<typeof readFailure>): void {
    const link = this.#link
    if (id !== this.#sessions || (!this.#isAsking && link === null)) return
    const request = this.#endRequest()
    this.#link = null
    this.#handleIdle(this)
    request?.answer.reject(error)
    if (error.code === 'ERR_INTERNAL') link?.receiver.handleUnexpected?.(error)
    const { loss } = error.details
    link?.handleLost(loss === 'idle' || loss === 'stopped' || loss === 'crashed' ? loss : 'failed')
  }

  #release(link: TunnelLink, isClean: boolean): void {
    if (this.#link !== link) return
    this.#link = null
    this.#stream.resume()
    if (isClean) {
      this.#stream.send(tunnelFrame(TunnelKind.release))
      this.#handleIdle(this)
    } else this.abort(new Error('the session has left work behind'))
  }

  #close(cause: Error | null): void {
    if (this.#isClosed) return
    this.#isClosed = true
    const request = this.#endRequest()
    const link = this.#link
    this.#link = null
    this.#handleIdle(this)
    const message = `the tunnel to the PostgreSQL server broke: ${cause?.message ?? 'it was closed'}`
    const details = { started: 'no' }
    request?.answer.reject(
      cause instanceof MeshError
        ? cause
        : new MeshError('ERR_PEER_UNREACHABLE', message, { details }),
    )
    link?.handleLost('failed')
  }
}
