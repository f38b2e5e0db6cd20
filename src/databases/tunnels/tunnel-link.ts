/** A session's use of a tunnel: a connection at the peer, which it keeps between transactions. */
import { background, guarded, type Ending } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { type Clock, type Timer, waitAtMost } from '../../base/time/clock.ts'
import { CancelBarrier } from '../../engines/postgres/links/cancel-barrier.ts'
import type {
  LinkLoss,
  LinkReceiver,
  LinkState,
  ServerLink,
} from '../../engines/postgres/links/server-link.ts'
import { ifLevelFrame, tunnelFrame, TunnelKind, type TakenBody } from './tunnel-frames.ts'
import type { TunnelSlot } from './tunnel-slots.ts'

/** A session keeps its connection for this long between transactions, unless others wait for it. */
const PARKED_MS = 10_000
/** The same while the peer lacks connections, since it needs a round trip to get one back. */
const PARKED_IF_SCARCE_MS = 1_000
/** While others wait, a session has this long for its next transaction, until its turn ends. */
const GRACE_MS = 2
const TURN_MS = 50
/** Timeout for the confirmation of a cancel request. The peer waits 4 s for its server. */
const CANCEL_WAIT_MS = 5_000

interface TunnelLinkDeps {
  readonly stream: ByteStream
  readonly receiver: LinkReceiver
  readonly slot: TunnelSlot
  readonly taken: TakenBody
  readonly state: LinkState
  readonly clock: Clock
  /** Whether other sessions wait for the connection at the peer. */
  readonly isWanted: boolean
  readonly release: (isClean: boolean) => void
  readonly giveBack: () => void
  /** Ends the session and the stream after an unexpected error. */
  readonly fail: Ending
}

export class TunnelLink implements ServerLink {
  readonly #deps: TunnelLinkDeps
  readonly state: LinkState
  receiver: LinkReceiver
  #isOver = false
  isWanted: boolean
  /** A cancel request may be in flight, so the connection must not pass to another session. */
  isCancelled = false
  /** How long the peer's server took for the current answer; undefined until the peer has said. */
  serverMs: number | undefined
  /** Whether the peer has a read of `writeIfLevel`, and has not begun to answer it. */
  #mayComeBack = false
  #cancels: CancelBarrier | null = null
  /** Each ends the wait for a cancel request, oldest first. */
  readonly #unconfirmed: Array<() => void> = []
  /** The connection has left the peer's pool. */
  wasPinned = false
  readonly isForSession: boolean
  /** The connection goes back as soon as the session has asked the server for its state. */
  #isDue = false
  /** When the parked connection goes back, unless the session returns; null while it is in use. */
  #parkedUntilMs: number | null = null
  /** Outlasts many transactions, since a timer for each would cost more than relaying it. */
  #timer: Timer | null = null
  #timerMs = Infinity
  /** Until then the parked connection stays, whoever waits. */
  #keptUntilMs = 0
  readonly #turnEndMs: number

  constructor(deps: TunnelLinkDeps) {
    this.#deps = deps
    this.#turnEndMs = deps.clock.nowMs() + TURN_MS
    this.state = deps.state
    this.state.isProcessKnown = false
    this.isForSession = deps.taken.isForSession === true
    this.receiver = deps.receiver
    this.isWanted = deps.isWanted
  }

  write(messages: Buffer): boolean {
    // The stream may serve another session by now.
    if (this.#isOver) return true
    return this.#cancels?.isClosed === true ? this.#cancels.hold(messages) : this.#send(messages)
  }

  /** Absent while a cancel request holds back all writes. */
  get writeIfLevel(): ServerLink['writeIfLevel'] {
    return this.#cancels?.isClosed === true ? undefined : this.#sendIfLevel
  }

  /** Ignores backpressure, because a session sends only one short read at a time this way. */
  readonly #sendIfLevel = (messages: Buffer, history: string): void => {
    this.#mayComeBack = true
    this.serverMs = undefined
    if (!this.#isOver) this.#deps.stream.send(ifLevelFrame(messages, history))
  }

  /** @throws MeshError ERR_PROTOCOL unless the peer holds a read of this session */
  handleNotLevel(): void {
    if (!this.#mayComeBack)
      throw new MeshError('ERR_PROTOCOL', 'the peer gave back a read that it did not hold')
    this.#mayComeBack = false
    this.receiver.handleNotLevel?.()
  }

  #send(messages: Buffer): boolean {
    const { stream } = this.#deps
    this.serverMs = undefined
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

  cancel(): Promise<void> {
    if (this.#isOver) return Promise.resolve()
    this.isCancelled = true
    this.#cancels ??= new CancelBarrier({
      cancel: () => this.#sendCancel(),
      write: (messages) => this.#send(messages),
      handleDrained: () => this.receiver.handleDrained(),
      fail: this.#deps.fail,
    })
    return this.#cancels.cancel()
  }

  async #sendCancel(): Promise<void> {
    const { stream, clock } = this.#deps
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#unconfirmed.push(resolve)
    stream.send(tunnelFrame(TunnelKind.cancel))
    // A late confirmation must find its own request, so the request stays listed.
    await waitAtMost(clock, CANCEL_WAIT_MS, promise)
  }

  /** The peer's server has the oldest cancel request. */
  handleCancelled(): void {
    this.#unconfirmed.shift()?.()
  }

  handleData(bytes: Buffer): void {
    this.#mayComeBack = false
    this.receiver.handleData(bytes, this.serverMs)
  }

  park(): void {
    const { clock, slot, stream } = this.#deps
    const nowMs = clock.nowMs()
    const graceMs = nowMs < this.#turnEndMs ? GRACE_MS : 0
    const { isProcessKnown, mayHaveTraces } = this.state
    // After a write, `currval()` works only on the same connection.
    const isReplaced = stream.replaced?.aborted === true && !isProcessKnown
    const yieldsSoon = isReplaced || (!mayHaveTraces && slot.isPeerShort(nowMs))
    const unwantedMs = isProcessKnown ? Infinity : yieldsSoon ? PARKED_IF_SCARCE_MS : PARKED_MS
    const yields = this.isWanted || slot.isWanted() || (isReplaced && !mayHaveTraces)
    const parkedMs = yields ? graceMs : unwantedMs
    this.#keptUntilMs = nowMs + graceMs
    if (this.#isDue || (this.wasPinned && !isProcessKnown)) this.#giveBack()
    else this.#keepUntil(nowMs + parkedMs, nowMs)
  }

  #keepUntil(untilMs: number, nowMs = this.#deps.clock.nowMs()): void {
    if (untilMs <= nowMs) return this.#giveBack()
    this.#parkedUntilMs = untilMs
    if (this.#timerMs <= untilMs) return
    const { clock, fail } = this.#deps
    const check = (): void => {
      this.#timerMs = Infinity
      if (this.#parkedUntilMs !== null) this.#keepUntil(this.#parkedUntilMs)
    }
    this.#timer?.cancel()
    this.#timerMs = untilMs
    this.#timer = clock.setTimer(untilMs - nowMs, guarded(check, fail))
  }

  unpark(): boolean {
    this.#parkedUntilMs = null
    return !this.#isOver
  }

  mayPin(): boolean {
    const { taken, slot } = this.#deps
    return this.wasPinned || (taken.mayPin !== false && slot.mayPin())
  }

  pin(): void {
    this.wasPinned = true
    if (!this.#isOver) this.#deps.slot.pin()
    this.#deps.stream.send(tunnelFrame(TunnelKind.pin, Buffer.of(1)))
  }

  unpin(): void {
    this.#deps.stream.send(tunnelFrame(TunnelKind.pin, Buffer.of(0)))
  }

  handleWanted(): void {
    this.isWanted = true
    this.#deps.slot.handlePeerShort(this.#deps.clock.nowMs())
    this.reclaim()
  }

  reclaim(): boolean {
    if (this.#parkedUntilMs === null) return false
    this.#keepUntil(this.#keptUntilMs)
    // A session that was pinned has no slot left to free.
    return this.#isDue && !this.wasPinned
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
    this.#cancels?.clear()
    for (const endWait of this.#unconfirmed.splice(0)) endWait()
    this.#deps.slot.release()
    this.#timer?.cancel()
    this.#parkedUntilMs = null
  }
}
