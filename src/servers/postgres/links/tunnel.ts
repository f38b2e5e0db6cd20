/**
 * The near end of a stream to a peer's PostgreSQL server. It serves one session after the other,
 * each with a `TunnelLink` that the session uses like a local connection.
 */
import {
  freshState,
  type LinkLoss,
  type LinkReceiver,
  type LinkState,
  type ServerLink,
} from '../../../engines/postgres/links/server-link.ts'
import {
  roleRefusal,
  rolesMismatch,
  TOO_MANY_CONNECTIONS,
} from '../../../engines/postgres/connections/role-login.ts'
import { background, type Ending, guarded, reportUnexpected } from '../../../base/background.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import type { ByteStream } from '../../../base/streams/streams.ts'
import {
  readFailure,
  readTaken,
  type TakeBody,
  type TakenBody,
  takeFrame,
  tunnelFrame,
  type TunnelHandler,
  TunnelKind,
  TunnelReader,
} from '../wire/tunnel-frames.ts'
import type { TunnelSlot } from './tunnel-slots.ts'
import {
  type Asking,
  useOf,
  type WaitingSession,
  type WaitingSessions,
} from './waiting-sessions.ts'

/** A session keeps its connection for this long between transactions, unless others wait for it. */
const PARKED_MS = 1_000
/** The same for a session that has written: `currval()` works only on the same connection. */
const PARKED_WRITER_MS = 10_000
/** After this time a session that only reads is placed anew, so that it follows the load. */
export const REROUTE_MS = 5_000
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
  /** The database and role of the request; null if it names no role. */
  #asRole: { readonly database: string; readonly user: string } | null = null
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

  /** @throws MeshError ERR_PEER_UNREACHABLE, or the error of the peer's engine */
  async take(
    body: Omit<TakeBody, 'id'>,
    session: Omit<WaitingSession, 'answer'>,
    signal: AbortSignal,
  ): Promise<ServerLink> {
    const answer = Promise.withResolvers<ServerLink>()
    this.#request = { ...session, answer }
    this.#others.add(this)
    const onAbort = guarded((): void => this.abort(signal.reason as Error))
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    if (!this.#isAsking) {
      this.#isAsking = true
      this.use = useOf(body)
      this.#asRole =
        body.role === undefined ? null : { database: body.database, user: body.role.user }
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
    this.#link?.receiver.handleData(bytes)
  }

  handleControl(kind: number, body: Buffer): void {
    if (kind === TunnelKind.taken) this.#handleTaken(readTaken(body))
    else if (kind === TunnelKind.failure) this.#handleFailure(readFailure(body))
    else if (kind === TunnelKind.wanted) this.#link?.handleWanted()
  }

  #handleTaken(taken: TakenBody): void {
    if (!this.#isAsking || taken.id !== this.#sessions) return
    const refusal = this.#pinForRole(taken)
    if (refusal !== null) {
      this.abort(refusal)
      return
    }
    const request = this.#endRequest()
    this.#borrowedMs = this.#clock.nowMs()
    if (request !== null)
      this.#assign(request, taken, freshState(new Map(taken.reported), taken.processId), false)
    else {
      this.#stream.send(tunnelFrame(TunnelKind.release))
      this.#handleIdle(this)
    }
  }

  /** Counts the connection of a role as pinned. Returns why the session cannot have it, or null. */
  #pinForRole({ user }: TakenBody): MeshError | null {
    const { isAlone } = this.#stream
    if (this.#asRole === null) return null
    // An older peer ignores the role, and offers a connection of its own role.
    if (user !== this.#asRole.user) return rolesMismatch(this.#asRole.database, 'the peer', true)
    if (this.#request?.slot.mayPin(isAlone) === false)
      return roleRefusal(TOO_MANY_CONNECTIONS, 'sorry, too many clients already', {
        hint: 'Close connections that are not used, or connect to the node beside the server.',
      })
    this.#request?.slot.pin(isAlone)
    return null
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
      isWantedHere: () => this.#others.isWaiting(this.use) || slot.isWanted(),
    })
    this.#link = link
    answer.resolve(link)
  }

  /** Passes an idle session's connection to a waiting local session, or returns it to the peer. */
  #giveBack(link: TunnelLink, taken: TakenBody): void {
    const isTurnOver = link.isWanted && this.#clock.nowMs() - this.#borrowedMs > TURN_MS
    const next =
      isTurnOver || link.isCancelled || link.wasPinned ? null : this.#others.next(this.use)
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
    link?.handleLost(loss === 'idle' || loss === 'stopped' ? loss : 'failed')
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

interface TunnelLinkDeps {
  readonly receiver: LinkReceiver
  readonly slot: TunnelSlot
  readonly taken: TakenBody
  readonly state: LinkState
  readonly stream: ByteStream
  readonly clock: Clock
  /** Whether other sessions wait for the connection at the peer. */
  readonly isWanted: boolean
  readonly release: (isClean: boolean) => void
  readonly giveBack: () => void
  /** Ends the session and the stream after an unexpected error. */
  readonly fail: Ending
  /** Whether another session here waits for such a connection. */
  readonly isWantedHere: () => boolean
}

class TunnelLink implements ServerLink {
  readonly #deps: TunnelLinkDeps
  readonly state: LinkState
  readonly receiver: LinkReceiver
  #isOver = false
  isWanted: boolean
  /** A cancel request may be in flight, so the connection must not pass to another session. */
  isCancelled = false
  /** The connection has left the peer's pool, and returns to it only by a release. */
  wasPinned = false
  readonly isForSession: boolean
  readonly #takenMs: number
  /** The connection goes back as soon as the session has asked the server for its state. */
  #isDue = false
  /** When the parked connection goes back, unless the session returns; null while it is in use. */
  #parkedUntilMs: number | null = null
  /** Outlasts many transactions, since a timer for each would cost more than relaying it. */
  #timer: Timer | null = null

  constructor(deps: TunnelLinkDeps) {
    this.#deps = deps
    this.state = deps.state
    this.isForSession = deps.taken.isForSession === true
    this.receiver = deps.receiver
    this.isWanted = deps.isWanted
    this.#takenMs = deps.clock.nowMs()
  }

  write(messages: Buffer): boolean {
    const { stream } = this.#deps
    if (stream.send(tunnelFrame(TunnelKind.data, messages))) return true
    const resumed = stream.drained().then(
      () => {
        if (!this.#isOver) this.receiver.handleDrained()
      },
      () => undefined, // The stream is closed, which `handleLost` reports to the session.
    )
    background(resumed, this.#deps.fail)
    return false
  }

  pause(): void {
    this.#deps.stream.pause()
  }

  resume(): void {
    this.#deps.stream.resume()
  }

  cancel(): void {
    this.isCancelled = true
    this.#deps.stream.send(tunnelFrame(TunnelKind.cancel))
  }

  park(): void {
    const parkedMs = this.state.mayHaveTraces ? PARKED_WRITER_MS : PARKED_MS
    if (this.isWanted || this.#isDue || this.wasPinned) this.#giveBack()
    // Nobody else can use the connection of a role, so it stays until the peer asks for it.
    else if (this.#deps.taken.user !== undefined) this.#parkedUntilMs = Infinity
    else if (this.#deps.isWantedHere()) this.#giveBack()
    else {
      this.#parkedUntilMs = this.#deps.clock.nowMs() + parkedMs
      if (this.#timer === null) this.#checkAfter(parkedMs)
    }
  }

  #checkAfter(delayMs: number): void {
    const { clock, fail } = this.#deps
    const check = (): void => {
      this.#timer = null
      if (this.#parkedUntilMs === null) return
      const leftMs = this.#parkedUntilMs - clock.nowMs()
      if (leftMs > 0) this.#checkAfter(leftMs)
      else this.#giveBack()
    }
    this.#timer = clock.setTimer(delayMs, guarded(check, fail))
  }

  unpark(): boolean {
    this.#parkedUntilMs = null
    return !this.#isOver
  }

  fits(): boolean {
    return this.state.mayHaveTraces || this.#deps.clock.nowMs() - this.#takenMs <= REROUTE_MS
  }

  mayPin(): boolean {
    const { taken, slot, stream } = this.#deps
    return this.wasPinned || (taken.mayPin !== false && slot.mayPin(stream.isAlone))
  }

  pin(): void {
    this.wasPinned = true
    if (!this.#isOver) this.#deps.slot.pin(this.#deps.stream.isAlone)
    this.#deps.stream.send(tunnelFrame(TunnelKind.pin, Buffer.of(1)))
  }

  unpin(): void {
    this.#deps.stream.send(tunnelFrame(TunnelKind.pin, Buffer.of(0)))
  }

  handleWanted(): void {
    this.isWanted = true
    this.reclaim()
  }

  reclaim(): boolean {
    const isOfRole = this.#deps.taken.user !== undefined
    if (this.#parkedUntilMs === null || (isOfRole && !this.isWanted)) return false
    this.#giveBack()
    return true
  }

  handleLost(loss: LinkLoss): void {
    if (this.#isOver) return
    this.#end()
    this.receiver.handleLost(loss)
  }

  release(state: 'clean' | 'dirty' | 'broken'): void {
    if (this.#isOver) return
    this.#end()
    // The peer resets the connection anyway.
    this.#deps.release(state !== 'broken')
  }

  #giveBack(): void {
    this.unpark()
    this.#isDue = true
    if (this.#isOver || this.receiver.letGo?.() === false) return
    this.#end()
    this.#deps.giveBack()
    this.receiver.handleLost('taken')
  }

  #end(): void {
    this.#isOver = true
    this.#deps.slot.release()
    this.#timer?.cancel()
    this.#parkedUntilMs = null
  }
}
