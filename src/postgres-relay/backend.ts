/**
 * The server connection that a session has at the moment. The session takes one for a transaction,
 * and parks it afterwards, so that others may have it. State that cannot move pins it instead.
 */
import { assert } from '../base/core/assert.ts'
import { MeshError } from '../base/errors.ts'
import { pause } from '../base/time/clock.ts'
import type { Permit } from '../databases/copies/gate.ts'
import type { Unwatch } from '../databases/copies/silent-replicas.ts'
import { withBlockingCause } from '../query-protocol/blocked-write.ts'
import { cancelledError } from '../engines/engine-errors.ts'
import {
  isStandby,
  type LinkReceiver,
  type ServerLink,
} from '../engines/postgres/links/server-link.ts'
import type { Activity } from '../postgres-protocol/session.ts'
import type { ReportFields } from '../postgres-protocol/wire/server-messages.ts'
import { MovableBlock } from './blocks/movable-block.ts'
import type { DeliveryMachine } from './failures/delivery-machine.ts'
import { fatal, ServerRefusal } from './failures/report.ts'
import { TOO_MANY_PINS } from './failures/server-errors.ts'
import type { RelayInspection } from './inspection.ts'
import type { Listening } from './listening/listening.ts'
import type { Translator } from './translation/translator.ts'
import type { Need, Routes, Taken } from './routing/routes.ts'
import { type SeenDatabase, SessionDatabase } from './session-database.ts'
import type { LeadingReset } from './state/leading-reset.ts'

/** After a server has failed, a session waits this long for another one. */
const RECOVERY_MS = 10_000
const RETRY_MS = 100
/** A replica ends the connections to a database with this SQLSTATE when it replays its drop. */
const DATABASE_DROPPED = '57P04'
const DATABASE_REPLACED = fatal(
  '57P01',
  'terminating connection because its database was dropped or renamed, and another has that name',
  'Connect again.',
)

export interface BackendDeps {
  readonly inspection: RelayInspection
  readonly database: string
  readonly routes: Routes
  readonly translator: Translator
  readonly listening: Listening
  readonly receiver: LinkReceiver
  readonly delivery: Pick<DeliveryMachine, 'isPlain' | 'block'>
  /** Called when the replica for whose answer the session waits has fallen silent. */
  readonly onSilent: () => void
}

export class Backend {
  readonly #deps: BackendDeps
  link: ServerLink | null = null
  /** The kind of server for which the last connection was taken. */
  need: Need = 'read'
  /** The reset of the connection, until the server has confirmed it. */
  reset: LeadingReset | null = null
  /** A Citus worker counts as a replica whose primary is the coordinator, but it takes writes. */
  isOnReplica = false
  /** The record of the block that is open there. */
  readonly block = new MovableBlock()
  /** Null unless the session waits for a connection. */
  wait: Activity | null = null
  /** `wanted`: another caller waits while the server is asked for the session's state. */
  #use: 'held' | 'parked' | 'wanted' = 'held'
  isPinned = false
  #isClosed = false
  /** The database can be dropped while the session has no connection. */
  readonly #database: SessionDatabase
  /** When and at which node the server of the session failed; null once it has another. */
  #failure: { readonly atMs: number; readonly peerId: string } | null = null
  /** Null unless the session waits for a replica. */
  #unwatch: Unwatch | null = null
  readonly #onSilent = (): void => {
    if (this.#unwatch !== null) this.#deps.onSilent()
  }

  constructor(deps: BackendDeps) {
    this.#deps = deps
    this.#database = new SessionDatabase(deps.inspection, deps.database)
  }

  /** Whether the server still refuses all writes. A replica reports its promotion. */
  get isOnStandby(): boolean {
    return this.link !== null && isStandby(this.link.state)
  }

  /** Whether the connection leads through a transaction pooler. */
  get isShared(): boolean {
    return this.link?.state.isShared === true
  }

  /** Whether the session is at a replica, and nothing but its block could hold it there. */
  get mayLeaveReplica(): boolean {
    return this.isOnReplica && !this.isPinned && this.#deps.delivery.block === null
  }

  /** The reason why the session cannot leave its connection; null if it can. */
  get pin(): string | null {
    return this.#deps.translator.pin ?? (this.link?.isForSession === true ? 'all its state' : null)
  }

  /**
   * Takes a connection and sets it up. After a failure it waits for a server. Returns the permit
   * for a read, if the placement has got one. @throws MeshError
   */
  async take(need: Need, signal: AbortSignal): Promise<Permit | null> {
    const { clock } = this.#deps.inspection
    let taken: Taken | null = null
    while (taken === null)
      try {
        taken = await this.#borrow(need, signal)
      } catch (error) {
        const refusal = need === 'write' && error instanceof MeshError ? error : null
        if (signal.aborted) throw withBlockingCause(cancelledError(), refusal)
        if (clock.nowMs() - (this.#failure?.atMs ?? -Infinity) > RECOVERY_MS) throw error
        await pause(clock, RETRY_MS, signal)
      } finally {
        this.wait = null
      }
    if (this.#isClosed) taken.link.release('clean')
    else if (!this.#attach(taken.link, need)) throw new ServerRefusal(DATABASE_REPLACED)
    return taken.permit
  }

  async #borrow(need: Need, signal: AbortSignal): Promise<Taken> {
    const { inspection, database, routes, delivery, receiver } = this.#deps
    const { clock, pauses } = inspection
    // An open transaction may change its server during a pause.
    if (pauses.has(database) && delivery.block === null) {
      this.wait = { state: 'paused', sinceMs: clock.nowMs() }
      await pauses.wait(database, signal)
      if (signal.aborted) throw cancelledError()
    }
    this.wait = { state: 'waiting', sinceMs: clock.nowMs() }
    const taken = await routes.take(need, receiver, signal)
    const { link } = taken
    // With `pool=session`, a session keeps one connection to the primary.
    if (!link.isForSession || (need === 'write' && link.mayPin())) return taken
    link.release('clean')
    if (need === 'write') throw new ServerRefusal(TOO_MANY_PINS)
    return await this.#borrow('write', signal)
  }

  /** Returns to the last server for this need, if a connection is free there. Says whether. */
  takeAgain(need: Need): boolean {
    const { routes, translator, delivery, receiver } = this.#deps
    if (!delivery.isPlain || !translator.travelsLight) return false
    const link = need === 'read' || need === 'write' ? routes.takeAgain(need, receiver) : null
    return link !== null && this.#attach(link, need)
  }

  /** Keeps the connection for a new transaction, if its route holds for that. Says whether. */
  keepFor(need: Need): boolean {
    const { routes } = this.#deps
    const link = this.link as ServerLink
    const maySwitch = need !== this.need && routes.expectsPrimary()
    if (maySwitch && routes.switchTo(need === 'read' ? need : 'write', link)) this.need = need
    return need === this.need && routes.fits(link)
  }

  /** Returns false if the connection leads to a successor of the session's database. */
  #attach(link: ServerLink, need: Need): boolean {
    const { routes, translator, delivery } = this.#deps
    assert(this.link === null, 'a session uses one connection at a time')
    const seen = this.#databaseOf(link)
    if (seen !== null && !this.#database.accepts(seen)) {
      link.release('clean')
      return false
    }
    this.link = link
    this.need = need
    this.block.clear()
    this.updatePin()
    this.isOnReplica = routes.isAtWorker || (need !== 'write' && isStandby(link.state))
    this.reset = delivery.isPlain ? translator.attachWithReset(link.state) : null
    const first = this.reset === null ? translator.attach(link.state) : null
    if (first !== null) this.write(first)
    if (this.#failure !== null) this.#report('session-moved', this.#failure.peerId)
    this.#failure = null
    return true
  }

  /** Returns null if the server does not name the connection's database. */
  #databaseOf({ state }: ServerLink): SeenDatabase | null {
    const { routes } = this.#deps
    if (state.database === null || routes.isAtWorker) return null
    const { owner, consistency } = routes
    const stalenessMs = isStandby(state) ? owner.copyAt(consistency.peerId)?.stalenessMs : 0
    return { owner, identity: state.database, stalenessMs: stalenessMs ?? null }
  }

  /** The server's last word, unless it drops a database that may never have been the session's. */
  get lastWord(): ReportFields | null {
    const said = this.#deps.translator.errors.fatal
    const isDropped = said?.['C'] === DATABASE_DROPPED && this.isOnReplica
    return isDropped && !this.#database.owns(this.link?.state.database ?? null) ? null : said
  }

  /** Returns false when the server takes no more. */
  write(messages: Buffer): boolean {
    const due = this.reset?.pass(messages) ?? messages
    if (this.isOnReplica) this.#watch()
    if (due.length === 0 || this.link === null) return true
    this.#deps.routes.consistency.handleSent()
    return this.link.write(due)
  }

  /**
   * Whether the connection leads to a peer that can check the freshness of a read. False while a
   * reset is still to be sent, because the peer might drop the reset together with the read.
   */
  get canWriteIfLevel(): boolean {
    return this.link?.writeIfLevel !== undefined && this.reset === null && this.isOnStandby
  }

  /** See `ServerLink.writeIfLevel`. */
  writeIfLevel(messages: Buffer, history: string): void {
    const write = this.link?.writeIfLevel
    assert(write !== undefined, 'only a peer can check a read')
    this.#watch()
    this.#deps.routes.consistency.handleSent()
    write(messages, history)
  }

  #watch(): void {
    if (this.link !== null) this.#unwatch ??= this.#deps.routes.watchReplica(this.#onSilent)
  }

  #endWatch(hasAnswered: boolean): void {
    this.#unwatch?.(hasAnswered)
    this.#unwatch = null
  }

  /** Call it after bytes of the server have been handled. */
  handleHeard(): void {
    const { translator, routes } = this.#deps
    const said = translator.errors.fatal
    if (said !== null) routes.consistency.handleFatal(routes.consistency.peerId, said)
    if (!this.isOnReplica) return
    const seen = this.#database.isProved || this.link === null ? null : this.#databaseOf(this.link)
    if (seen !== null) this.#database.record(seen)
    this.#endWatch(true)
    if (!translator.isQuiet) this.#watch()
  }

  /**
   * Offers the connection to others between two transactions, unless it is pinned or `isNeeded`. A
   * caller that already waits for it comes before the client's next request.
   */
  handleIdle(isNeeded: boolean): void {
    const isOffered = !isNeeded || this.#use === 'wanted'
    if (this.#use === 'wanted') this.#use = 'held'
    if (!this.updatePin() && isOffered) this.park()
    if (isNeeded) this.unpark()
  }

  park(): void {
    this.#use = 'parked'
    this.#deps.routes.consistency.handleIdle()
    this.link?.park()
  }

  /** Whether the connection is parked and set up for the session, which is between requests. */
  get isParked(): boolean {
    return this.#use === 'parked' && this.reset === null
  }

  /** Takes the parked connection back if it was taken for this need, and its route holds. */
  unparkFor(need: Need): boolean {
    if (need !== this.need || !this.#deps.routes.fits(this.link as ServerLink)) return false
    this.unpark()
    return this.link !== null
  }

  /** Takes a parked connection back, unless another caller has it. */
  unpark(): void {
    if (this.#use !== 'parked') return
    this.#use = 'held'
    if (this.link?.unpark() === false) this.link = this.reset = null
  }

  /** Another caller needs the parked connection. Returns whether it may have it at once. */
  letGo(): boolean {
    const mustWait = this.askBeforeLeaving()
    if (mustWait) this.#use = 'wanted'
    return !mustWait && this.link !== null
  }

  /** Asks the server what the session has left on its connection. Returns false if known. */
  askBeforeLeaving(): boolean {
    const { translator } = this.#deps
    translator.leave()
    const question = translator.next()
    if (question !== null) this.write(question)
    // The session may also wait for a question that it shares with others.
    if (!translator.isReady && this.isOnReplica) this.#watch()
    return !translator.isReady
  }

  /** Pins or unpins the connection. Returns whether the session needs it pinned. */
  updatePin(): boolean {
    const { link } = this
    const isNeeded = this.pin !== null || (link !== null && this.#deps.listening.keepsLink(link))
    if (isNeeded && !this.isPinned) link?.pin()
    if (!isNeeded && this.isPinned) link?.unpin()
    return (this.isPinned = isNeeded)
  }

  /** Pins the connection before a statement that needs it. Returns false at the limit. */
  pinIfAllowed(): boolean {
    if (!this.isPinned && this.link?.mayPin() === true) {
      this.isPinned = true
      this.link.pin()
    }
    return this.isPinned
  }

  /** Gives up the connection without releasing it. Its events go to `receiver` from now on. */
  handOver(receiver: LinkReceiver = this.#deps.receiver): ServerLink {
    const link = this.link as ServerLink
    link.receiver = receiver
    this.#deps.routes.consistency.handleIdle()
    this.#deps.receiver.handleLost('taken')
    return link
  }

  release(state: Parameters<ServerLink['release']>[0], nextSettings?: string): void {
    const { translator, routes } = this.#deps
    const how = translator.holdsServer ? 'broken' : state
    if (this.link !== null) {
      // A statement that is cut off may still commit.
      if (how === 'broken') routes.consistency.handleAnswer()
      routes.consistency.handleIdle()
      this.link.release(how, this.isShared ? '' : nextSettings)
    }
    this.forget()
  }

  /** Leaves the connection for another server. All that the session has left there is known. */
  setAside(): void {
    const { routes } = this.#deps
    if (this.link !== null) {
      routes.consistency.handleIdle()
      routes.setAside(this.link)
    }
    this.forget()
  }

  forget(): void {
    this.#endWatch(false)
    this.link = this.reset = null
    this.#use = 'held'
    this.isPinned = false
  }

  close(): void {
    const { translator } = this.#deps
    this.#isClosed = true
    this.release(translator.isIdle ? 'dirty' : 'broken', translator.commonSettings)
  }

  /** The server has failed, so `take` waits for another, unless the session ends with it. */
  handleFailed(endsSession: boolean): void {
    this.#deps.routes.forget()
    this.#failure ??= { atMs: this.#deps.inspection.clock.nowMs(), peerId: this.#servedBy }
    if (endsSession) this.#report('session-lost', this.#servedBy)
  }

  get #servedBy(): string {
    return this.#deps.routes.report?.executedBy.peerId ?? this.#deps.inspection.peerId
  }

  #report(type: 'session-moved' | 'session-lost', peerId: string): void {
    const { inspection, database } = this.#deps
    const hasMoved = type === 'session-moved'
    const what = hasMoved
      ? 'continues on another server connection, because the earlier one ended'
      : 'has ended with its server connection'
    inspection.publish({
      type,
      atWallMs: inspection.clock.wallMs(),
      reason: `A PostgreSQL client's session on ${database} ${what}.`,
      peerId,
      ...(hasMoved && { movedTo: this.#servedBy }),
      database,
      table: null,
    })
  }
}
