/**
 * A session's hold on a connection of the pool. When that has gone to another session, the link can
 * point to the next free one. It never serves another session, so a late call harms nobody else.
 */
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import { background, guarded } from '../../../base/background.ts'
import { writeTo } from '../../../base/streams/direct-socket.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import { cut } from '../connections/query-run.ts'
import { ENDING_FIELD, type SocketUser } from '../connections/server-session.ts'
import type { ClientPool } from '../pool/client-pool.ts'
import type { PooledConnection } from '../pool/pooled-connection.ts'
import type { Holder } from '../pool/server-budget.ts'
import { CancelBarrier } from './cancel-barrier.ts'
import type { ServerLife } from './server-life.ts'
import type { LinkLoss, LinkReceiver, LinkState, LoginLender, ServerLink } from './server-link.ts'
import { resetLink } from './reset-link.ts'
import { Turn } from '../pool/core/turn.ts'

/** A cancel request that the server has not confirmed by then no longer holds up its session. */
const CANCEL_WAIT_MS = 4_000

const REPORT_BYTES_MAX = 1_024

export interface PooledLinkDeps {
  readonly server: ServerLife
  readonly pool: ClientPool
  readonly isForSession: boolean
  readonly cancel: (on: PooledConnection) => Promise<boolean>
}

/** A session, as all pools see it. */
export interface Borrower {
  readonly receiver: LinkReceiver
  /** Whether it has used its last connection to the end of its turn, while others waited. */
  hadTurn: boolean
  /** Whether it has written or run code on its last connection. */
  hadTraces: boolean
}

/** The source of further connections like a link's first. */
export interface Supply {
  /** Returns one that needs no wait, no login and no question. */
  readonly takeFree: () => PooledConnection | undefined
  readonly forLogin: LoginLender
}

export class PooledLink implements ServerLink, Holder, SocketUser {
  /** The connection whose end the server has announced. */
  #warned: PooledConnection | null = null
  readonly #deps: PooledLinkDeps
  readonly #borrower: Borrower
  readonly #supply: Supply
  readonly forLogin: LoginLender
  readonly isForSession: boolean
  readonly #turn = new Turn()
  /** `#attach` sets these and the following fields for each connection. */
  on!: PooledConnection
  state!: LinkState
  receiver!: LinkReceiver
  #socket!: Socket
  isSingleUse = false
  /** The server's run in which the connection was taken. */
  #run: ServerLife['run']
  /** Whether the session has come straight from a whole turn. */
  #isBusyClient = false
  #isPaused = false
  /** Until when a parked connection stays with its session, whoever waits; else Infinity. */
  #keptUntilMs = Infinity
  /** Runs while another caller waits for that time. It outlasts the session's transactions. */
  #timer: NodeJS.Timeout | null = null
  #isUsed = false
  #isPinned = false
  #isOver = false
  #isAskedBack = false
  /** The connection goes back the next time that it is parked. */
  #isDue = false
  /** The connection closes when the session gives it up. */
  #isRetired = false
  /** Null until the session cancels a statement on this connection. */
  #cancels: CancelBarrier | null = null
  /** Time since which the server has been seen waiting for the client; null while it works. */
  #quietSinceMs: number | null = null

  constructor(deps: PooledLinkDeps, borrower: Borrower, supply: Supply, on: PooledConnection) {
    this.#deps = deps
    this.#borrower = borrower
    this.#supply = supply
    this.forLogin = supply.forLogin
    this.isForSession = deps.isForSession
    this.#attach(on)
  }

  #attach(on: PooledConnection): void {
    const { server } = this.#deps
    this.on = on
    this.state = on.linkState as LinkState
    this.state.isProcessKnown = false
    this.state.allowsLongReads = server.allowsLongReads
    this.receiver = this.#borrower.receiver
    this.#run = server.run
    this.#isBusyClient = this.#borrower.hadTurn
    this.#isOver = this.#isUsed = this.#isPinned = this.isSingleUse = false
    this.#isAskedBack = this.#isDue = this.#isRetired = false
    this.#quietSinceMs = null
    this.#turn.begin(performance.now())
    on.holder = this
    this.#socket = on.session.handOver(this)
    // Callers that already wait have not asked for this connection yet.
    if (this.isWanted) this.askBack()
  }

  again(): ServerLink | null {
    const on = this.#isOver ? this.#supply.takeFree() : undefined
    if (on === undefined) return null
    this.#attach(on)
    return this
  }

  handleData(chunk: Buffer): void {
    // The session gives the connection up at this error, before the socket closes. Only an error
    // ends an answer with a zero byte.
    if (chunk[chunk.length - 1] === 0 && chunk.includes(ENDING_FIELD, -REPORT_BYTES_MAX)) {
      this.#warned = this.on
      this.#deps.pool.handleTerminated(this.on)
    }
    try {
      this.receiver.handleData(chunk)
    } catch (error) {
      // The server sent a malformed message.
      this.#socket.destroy(error as Error)
    }
  }

  handleDrained(): void {
    this.receiver.handleDrained()
  }

  handleClosed(): void {
    const { on } = this
    this.#deps.pool.handleTerminated(on)
    const lose = (loss: LinkLoss = 'failed'): void => {
      if (this.on === on) this.lose(loss)
    }
    background(this.#deps.server.lossOf(this.#run, this.#warned === on).then(lose), () => lose())
  }

  /** Passes on what the watch has learned about the server. */
  followServer(): void {
    const { allowsLongReads } = this.#deps.server
    if (this.state.allowsLongReads === allowsLongReads) return
    this.state.allowsLongReads = allowsLongReads
    this.receiver.handleServerChange?.()
  }

  write(messages: Buffer): boolean {
    if (this.#isOver) return true
    this.#quietSinceMs = null
    this.#isUsed = true
    if (this.#cancels?.isClosed === true) return this.#cancels.hold(messages)
    return writeTo(this.#socket, messages)
  }

  pause(): void {
    if (this.#isOver) return
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#socket.resume()
  }

  cancel(): Promise<void> {
    if (this.#isOver) return Promise.resolve()
    this.#cancels ??= new CancelBarrier({
      cancel: () => this.#sendCancel(),
      write: (messages) => writeTo(this.#socket, messages),
      handleDrained: () => this.handleDrained(),
      fail: (error) => this.receiver.handleUnexpected?.(error),
    })
    return this.#cancels.cancel()
  }

  async #sendCancel(): Promise<void> {
    const [cancels, request] = [this.#cancels, { isConfirmed: false }]
    const sent = this.#deps.cancel(this.on).then((isSent) => (request.isConfirmed = isSent))
    await waitAtMost(systemClock, CANCEL_WAIT_MS, sent)
    // The request may yet arrive, so the session leaves the connection as soon as it can.
    if (!request.isConfirmed && this.#cancels === cancels) this.retire()
  }

  park(): void {
    if (this.#isOver) return
    const { size, budget } = this.#deps.pool
    const { waiters } = budget
    const nowMs = performance.now()
    const hasRested = waiters > 0 && budget.hasRested
    // A client that has paused need not wait for the whole turn of one that never does.
    this.#keptUntilMs =
      hasRested && this.#isBusyClient
        ? nowMs
        : this.#turn.keepUntilMs(nowMs, size, waiters, !hasRested && this.#isDearToMove)
    this.#borrower.hadTurn = this.#keptUntilMs === nowMs && waiters > 0
    budget.parked.set(this.on.slot, this)
    if (this.#isDue) this.take()
    else if (this.isDetached) this.#returnToPool()
    else if (waiters > 0 && (this.#keptUntilMs === nowMs || this.#timer === null) && this.isWanted)
      this.reclaim()
  }

  /** For a parked connection that is no longer pinned. A client that knows its process keeps it. */
  #returnToPool(): void {
    if (this.isProcessKnown) this.#deps.pool.reattach(this.on)
    else this.take()
  }

  /** Such a session stays longer, while only other busy ones wait. */
  get #isDearToMove(): boolean {
    const { prepared } = this.state
    return this.#borrower.hadTraces || prepared.size > Number(prepared.has(''))
  }

  unpark(): boolean {
    const wasParked = this.#keptUntilMs !== Infinity
    this.#keptUntilMs = Infinity
    if (wasParked) this.#deps.pool.budget.parked.delete(this.on.slot)
    return wasParked
  }

  get dueMs(): number {
    return this.#timer === null ? this.#keptUntilMs : Infinity
  }

  get isWanted(): boolean {
    const { budget } = this.#deps.pool
    for (const { blockedBy } of budget.waiting)
      if (blockedBy?.slots.has(this.on.slot) === true && !budget.spares(this, blockedBy))
        return true
    return false
  }

  get isProcessKnown(): boolean {
    return this.state.isProcessKnown
  }

  /** `readMs` is a time up to which the client's messages have been read. */
  reclaim(readMs = performance.now()): void {
    const leftMs = this.#keptUntilMs - readMs
    if (leftMs <= 0) return this.take()
    if (leftMs === Infinity || this.#timer !== null) return
    const onDue = guarded((dueMs: number): void => {
      this.#timer = null
      if (this.isWanted) this.reclaim(dueMs)
    })
    // The client's next message may have come already, so the sockets are read first.
    this.#timer = setTimeout(() => setImmediate(onDue, performance.now()), leftMs)
  }

  /** Takes the parked connection from its session, as soon as that knows what it leaves. */
  take(): void {
    if (!this.unpark()) return
    this.#isDue = true
    if (this.receiver.letGo?.() !== false) this.lose('taken')
  }

  /** Closes the connection as soon as its session can do without it. */
  retire(): void {
    this.#isRetired = this.#isDue = true
    if (!this.askBack()) this.take()
  }

  askBack(): boolean {
    if (this.#isAskedBack || this.#isPinned || this.receiver.handleWanted === undefined)
      return false
    this.#isAskedBack = true
    this.receiver.handleWanted()
    return true
  }

  mayPin(): boolean {
    return this.#isPinned || this.isDetached || this.#deps.pool.limits.mayPin
  }

  pin(): void {
    this.#isPinned = true
    // Whoever has asked for the connection gets another in its place.
    if (this.detach()) this.#isDue = this.#isRetired
  }

  unpin(): void {
    this.#isPinned = false
    // A session at another node never parks the connection here, and may keep it for its process.
    const isRemote = this.receiver.handleWanted !== undefined
    if (isRemote && !this.#isOver && this.isDetached) this.#deps.pool.reattach(this.on)
  }

  get isDetached(): boolean {
    return this.#deps.pool.isDetached(this.on)
  }

  /** Takes the connection out of the pool. Returns false if the server has no room for another. */
  detach(): boolean {
    const { pool } = this.#deps
    if (!this.#isOver && !this.isDetached && pool.limits.mayDetach) pool.detach(this.on)
    return this.#isOver || this.isDetached
  }

  get isBusy(): boolean {
    return !this.receiver.isQuiet()
  }

  /** Returns how long the server has been seen waiting for the client. */
  idleMs(nowMs: number): number {
    if (this.isBusy) return 0
    this.#quietSinceMs ??= nowMs
    return nowMs - this.#quietSinceMs
  }

  lose(loss: LinkLoss): void {
    if (this.#isOver) return
    if (loss !== 'taken') cut(this.on.client)
    this.release('clean')
    this.receiver.handleLost(loss)
  }

  release(state: Parameters<ServerLink['release']>[0], nextSettings = ''): void {
    if (this.#isOver) return
    const { on } = this
    const { pool, cancel } = this.#deps
    this.#isOver = true
    this.#borrower.hadTraces = this.state.mayHaveTraces
    this.unpark()
    this.resume()
    on.session.handOver(null)
    on.holder = null
    // A late cancel request or notification would reach the next user.
    const isCancelling = this.#cancels?.isClosed === true
    const isSpent = isCancelling || this.#isPinned || (this.isSingleUse && this.#isUsed)
    this.#cancels?.clear()
    this.#cancels = null
    if (state === 'broken') pool.abandon(on, this.isBusy, () => cancel(on))
    else if (isSpent || this.#isRetired || this.#socket.destroyed) pool.release(on, 'broken')
    else if (state === 'dirty') resetLink(on, nextSettings, (outcome) => pool.release(on, outcome))
    else pool.release(on, 'clean')
  }
}
