/**
 * The serving end of a tunnel. Sessions at one peer borrow connections to the local PostgreSQL
 * server through it, one at a time. Each connection is reset before and after such a session.
 */
import type { PostgresEngine } from '../../engines/postgres/engine-options.ts'
import { guardedReceiver } from '../../engines/postgres/links/guarded-receiver.ts'
import { background, guarded, reportUnexpected } from '../../base/background.ts'
import type {
  LinkLoss,
  LinkReceiver,
  ServerLink,
} from '../../engines/postgres/links/server-link.ts'
import { MeshError, toMeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { closeWithFarSide } from '../../base/streams/stream-lifetime.ts'
import {
  failureFrame,
  readIfLevel,
  readTake,
  serverFrame,
  type TakeBody,
  takenFrame,
  timedFrames,
  tunnelFrame,
  type TunnelHandler,
  TunnelKind,
  TunnelReader,
} from './tunnel-frames.ts'
import { reset, resetIfUsed } from '../../engines/postgres/links/link-query.ts'
import { endsWithReady } from '../../postgres-protocol/wire/message-fields.ts'

/** See `LevelChecks.whenLevel`. */
export type WhenLevel = (
  database: string,
  history: string,
  finish: (isLevel: boolean) => void,
) => void

export interface ServedTunnelDeps {
  /** Finds the engine, unless the peer may not use it. @throws MeshError */
  readonly engineFor: (take: TakeBody) => PostgresEngine
  readonly whenLevel: WhenLevel
  readonly isReadOnlyPeer: () => boolean
  readonly clock: Clock
  /** Called when the session has returned its connection, or lost it. */
  readonly handleFree: () => void
  readonly handleClosed: () => void
}

export class ServedTunnel implements TunnelHandler {
  readonly #deps: ServedTunnelDeps
  readonly #stream: ByteStream
  readonly #reader = new TunnelReader()
  readonly #closed = new AbortController()
  #link: ServerLink | null = null
  /** The request of the peer's session, while that session has the connection. */
  #taken: TakeBody | null = null
  /** Serializes takes and releases. */
  #work: Promise<void> = Promise.resolve()
  #isQuiet = true
  /** Whether another session waits for the connection. */
  #isWanted = false
  /** Set while a read waits for its freshness check. Counts the cancel requests that wait too. */
  #held: { cancels: number } | null = null
  /** When the server got the request that it works on; null if further messages have followed. */
  #askedMs: number | null = null

  constructor(stream: ByteStream, deps: ServedTunnelDeps) {
    this.#deps = deps
    this.#stream = stream
    closeWithFarSide(stream)
    stream.onClose(() => this.#close())
    stream.onBytes((bytes) => {
      try {
        this.#reader.push(bytes, this)
      } catch (error) {
        if (error instanceof MeshError) stream.abort(error)
        else reportUnexpected(error, this.#fail)
      }
    })
  }

  get taken(): TakeBody | null {
    return this.#taken
  }

  /** Asks the session to give the connection back after its transaction. */
  recall(): void {
    if (this.#taken !== null) this.#stream.send(tunnelFrame(TunnelKind.wanted))
  }

  /** Takes the connection back at once, for example because the peer may not use it any more. */
  end(error: MeshError): void {
    this.#stream.send(failureFrame(this.#taken?.id ?? 0, error, true))
    background(this.#stream.close())
  }

  /** Passes the session's messages on to the server. */
  handleData(bytes: Buffer): void {
    // Drop messages that the session sent before it learned of a loss.
    if (this.#taken === null) return
    if (this.#held !== null) return this.#refuse('data must not overtake a read that is held back')
    this.#askedMs = this.#isQuiet ? this.#deps.clock.nowMs() : null
    this.#isQuiet = false
    if (this.#link?.write(bytes) === false) this.#stream.pause()
  }

  /** Holds a read back until the local replica is known to be level with the primary. */
  #handleIfLevel(body: Buffer, taken: TakeBody): void {
    const read = readIfLevel(body)
    if (read === null || this.#held !== null)
      return this.#refuse('the peer sent a malformed read, or a second read during a check')
    const held = (this.#held = { cancels: 0 })
    this.#isQuiet = false
    const finish = (isLevel: boolean): void => {
      if (this.#held !== held) return
      this.#held = null
      this.#isQuiet = true
      if (isLevel) this.handleData(read.messages)
      else this.#stream.send(tunnelFrame(TunnelKind.notLevel))
      for (; held.cancels > 0; held.cancels--) this.#handleCancel(taken)
    }
    this.#deps.whenLevel(taken.database, read.history, guarded(finish, this.#fail))
  }

  /** The server would ignore a cancel request that came before its read. */
  #handleCancel(taken: TakeBody): void {
    if (this.#held === null) background(this.#cancel(taken), this.#fail)
    else this.#held.cancels++
  }

  #refuse(reason: string): void {
    this.#stream.abort(new MeshError('ERR_PROTOCOL', reason))
  }

  handleControl(kind: number, body: Buffer): void {
    if (kind === TunnelKind.take) {
      const take = readTake(body)
      if (take === null) this.#refuse('no valid request')
      else this.#inTurn(() => this.#take(take))
    } else if (kind === TunnelKind.release) {
      this.#free()
      this.#inTurn(() => this.#giveBack())
    } else if (kind === TunnelKind.ifLevel && this.#taken !== null)
      this.#handleIfLevel(body, this.#taken)
    else if (kind === TunnelKind.cancel && this.#taken !== null) this.#handleCancel(this.#taken)
    else if (kind === TunnelKind.pin && this.#taken !== null) {
      if (body[0] === 1) this.#link?.pin()
      else this.#link?.unpin()
    }
  }

  async #cancel(taken: TakeBody): Promise<void> {
    await this.#link?.cancel()
    if (this.#taken === taken) this.#stream.send(tunnelFrame(TunnelKind.cancelled))
  }

  #inTurn(step: () => Promise<void>): void {
    this.#work = this.#work
      .then(step)
      .catch((error: unknown) => reportUnexpected(error, this.#fail))
  }

  readonly #fail = (error: Error): void => this.end(toMeshError(error))

  readonly #receiver: LinkReceiver = {
    handleData: (chunk) => {
      if (this.#taken === null) return
      this.#isQuiet = endsWithReady(chunk)
      const frames =
        this.#isQuiet && this.#askedMs !== null
          ? timedFrames(chunk, this.#deps.clock.nowMs() - this.#askedMs)
          : tunnelFrame(TunnelKind.data, chunk)
      if (this.#isQuiet) this.#askedMs = null
      if (this.#stream.send(frames)) return
      this.#link?.pause()
      const resumed = this.#stream.drained().then(
        () => this.#link?.resume(),
        () => undefined, // The stream is closed, which ends the tunnel.
      )
      background(resumed, this.#fail)
    },
    handleDrained: () => this.#stream.resume(),
    handleLost: (loss) => this.#handleLost(loss),
    handleWanted: () => {
      this.#isWanted = true
      this.recall()
    },
    handleServerChange: () => {
      if (this.#taken !== null && this.#link !== null)
        this.#stream.send(serverFrame(this.#link.state))
    },
    isQuiet: () => this.#isQuiet,
  }

  #handleLost(loss: LinkLoss): void {
    this.#link = null
    this.#stream.resume()
    const taken = this.#taken
    if (taken !== null) {
      this.#free()
      const message =
        loss === 'idle'
          ? 'the session let others wait for its connection for too long'
          : 'the connection to the PostgreSQL server ended'
      const error = new MeshError('ERR_QUERY_BROKEN', message, { details: { loss } })
      this.#stream.send(failureFrame(taken.id, error, true))
    }
  }

  #free(): void {
    if (this.#taken === null) return
    this.#taken = this.#held = this.#askedMs = null
    this.#deps.handleFree()
  }

  async #take(take: TakeBody): Promise<void> {
    if (this.#closed.signal.aborted) return
    if (this.#link !== null) return this.#refuse('the stream has a connection already')
    try {
      const engine = this.#deps.engineFor(take)
      this.#isWanted = false
      const link = await engine.borrow(
        guardedReceiver(this.#receiver, this.#fail),
        this.#closed.signal,
        take.access,
        take.role,
        take.isReadOnly === true || this.#deps.isReadOnlyPeer(),
      )
      this.#link = link
      await resetIfUsed(link, this.#deps.clock)
      this.#closed.signal.throwIfAborted()
      this.#isQuiet = true
      this.#taken = take
      this.#stream.send(
        takenFrame({
          id: take.id,
          reported: link.state.reported,
          processId: link.state.processId,
          ...(link.state.isShared && { isShared: true }),
          ...(link.state.isDirect && { isDirect: true }),
          ...(link.state.allowsLongReads && { allowsLongReads: true }),
          ...(link.state.database !== null && { database: link.state.database }),
          ...(link.state.meshSettings !== null && { meshSettings: link.state.meshSettings }),
          mayPin: link.mayPin(),
          isForSession: link.isForSession,
          ...(take.role !== undefined && { user: take.role.user }),
          ...(link.isSingleUse === true && { isSingleUse: true }),
        }),
      )
      if (this.#isWanted) this.recall()
    } catch (error) {
      this.#link?.release('broken')
      this.#link = null
      this.#stream.send(failureFrame(take.id, toMeshError(error), false))
    }
  }

  async #giveBack(): Promise<void> {
    const link = this.#link
    if (link === null) return
    const state = await reset(link, this.#deps.clock).then(
      () => 'clean' as const,
      () => 'broken' as const, // The pool opens another connection.
    )
    if (this.#link !== link) return
    this.#link = null
    link.release(state)
  }

  #close(): void {
    this.#closed.abort()
    this.#free()
    const link = this.#link
    this.#link = null
    // A statement of the session may still run.
    link?.release('broken')
    this.#deps.handleClosed()
  }
}
