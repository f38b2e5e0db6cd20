/**
 * Hands pooled connections to client sessions. Some connections always remain for the queries of
 * the mesh. A session loses its connection only when the pool cannot grow, or shrinks. A pinned
 * connection leaves the pool, which opens another in its place, and so does one that waits for a
 * lock while the queue stands still.
 */
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import {
  type ClientPool,
  NODE_LOGIN,
  type PooledConnection,
  type SessionUse,
} from '../connections/client-pool.ts'
import { cut } from '../connections/query-run.ts'
import { loginOf, type RoleLogin } from '../connections/role-login.ts'
import { LinkQueue } from './link-queue.ts'
import { type ServerFacts, ServerFactsReader } from './server-facts.ts'
import { ServerShare } from './server-share.ts'
import type { ServerLife } from './server-life.ts'
import {
  freshState,
  IN_HOT_STANDBY,
  type LinkLoss,
  type LinkReceiver,
  type ServerLink,
} from './server-link.ts'
import type { Release } from '../../../base/semaphore.ts'
import { background, guarded } from '../../../base/background.ts'
import { writeTo } from '../../../base/streams/direct-socket.ts'

/** Share of the connections reserved for the mesh. */
const RESERVED_RATIO = 0.25
const NOT_PARKED = Infinity
const CHECK_MS = 250
/** Age up to which the server's facts serve a session that is not new. */
const FACTS_MS = 1_000
/** A grown pool takes back a connection that is parked for this long, and closes it if unused. */
const PARKED_MS = 30_000
const UNUSED_MS = 10_000
/** Lock waits are cancelled once they keep a session out for this long; it gives up at 30 s. */
const KEPT_OUT_MS = 20_000
/** Longest idle time on a connection of the pool while others wait. */
const IDLE_MS = 60_000
/** Sessions end once the watch has not reached their server for this long. */
const SILENT_MS = 3_000

export interface ServerLinksDeps {
  readonly server: ServerLife
  readonly pool: ClientPool
  readonly connectionsMax: number
  readonly isForSession: boolean
  /** Databases with the same address share the server's spare connections. */
  readonly address?: string
  readonly cancel: (on: PooledConnection) => Promise<boolean>
}

export class ServerLinks {
  readonly #deps: ServerLinksDeps
  readonly #queue = new LinkQueue(() => this.#slots)
  /** The sessions' part of the pool's size. */
  readonly #slotsMin: number
  readonly #share: ServerShare
  readonly #facts: ServerFactsReader
  /** Identifies the defaults that a login gets. */
  #defaults = ''
  #hasLoginTriggers = false
  #loadedAt: string | null = null
  #reloads = 0
  /** Sessions that have had a connection. */
  readonly #known = new WeakSet<LinkReceiver>()
  /** Each open link, with the release of its slot. */
  readonly #open = new Map<Link, Release>()
  /** Links that have left the pool. */
  readonly #outside = new Set<Link>()
  /** Whether a connection has become free since the last check. */
  #hasMoved = false
  #isAskingForLocks = false
  #timer: NodeJS.Timeout | null = null
  #silence: NodeJS.Timeout | undefined

  constructor(deps: ServerLinksDeps) {
    const { connectionsMax, pool, address, server } = deps
    this.#deps = deps
    this.#slotsMin = Math.max(1, connectionsMax - Math.ceil(RESERVED_RATIO * connectionsMax))
    const outside = (): number => this.#outside.size
    const { hasRoles } = pool
    this.#share = new ServerShare({ pool, connectionsMax, hasRoles, address, outside })
    this.#facts = new ServerFactsReader(server.query, (facts) => this.#handleFacts(facts))
    pool.reclaim = () => {
      if (!pool.grows) this.#reclaim()
    }
    pool.growth = () => (pool.grows ? this.#slots : 0)
    pool.knownDefaults = () =>
      this.#facts.isReadSince(performance.now() - FACTS_MS) ? this.#defaults : null
  }

  get #slots(): number {
    return this.#deps.pool.grows
      ? Math.max(this.#slotsMin, this.#share.sessionsMax)
      : this.#slotsMin
  }

  /**
   * Borrows the connection that `acquire` takes from the pool.
   * @throws MeshError of `acquire`
   */
  async borrow(
    receiver: LinkReceiver,
    signal: AbortSignal,
    acquire: (use: SessionUse) => Promise<PooledConnection>,
    role?: RoleLogin,
  ): Promise<ServerLink> {
    const askedMs = performance.now()
    // A peer does not say which of its sessions are new.
    const isNew = receiver.handleWanted === undefined && !this.#known.has(receiver)
    const sinceMs = isNew ? askedMs : askedMs - FACTS_MS
    if (!this.#facts.isReadSince(sinceMs)) await this.#facts.readSince(sinceMs)
    if (isNew) this.#known.add(receiver)
    const login = role === undefined ? NODE_LOGIN : loginOf(role)
    const makeRoom = (): void => this.#reclaim(login)
    if (this.#queue.free <= 0) makeRoom()
    const releaseSlot = await this.#queue.acquire(login, signal)
    const needsUnused = this.#hasLoginTriggers
    const takesSlot = !this.#deps.pool.grows
    let on: PooledConnection
    try {
      const defaults = this.#defaults
      on = await acquire({ login, role, askedMs, defaults, needsUnused, takesSlot, makeRoom })
    } catch (error) {
      releaseSlot()
      throw error
    }
    const link = this.#linkTo(on, receiver)
    link.isSingleUse = needsUnused
    this.#open.set(link, releaseSlot)
    // The first connection shows how far the pool may grow.
    this.#queue.serve()
    if (this.#isGrown) this.#watch()
    // Callers that already wait have not asked for this connection yet.
    if (this.isWanted) link.askBack()
    return link
  }

  #handleFacts(facts: ServerFacts): void {
    const { settings, loadedAt, hasLoginTriggers } = facts
    this.#share.handleFacts(facts)
    this.#hasLoginTriggers = hasLoginTriggers
    // Behind a pooler, each reading may come from a process with a time of its own.
    if (this.#deps.pool.isDirect && this.#loadedAt !== null && loadedAt !== this.#loadedAt)
      this.#reloads++
    this.#loadedAt = loadedAt
    this.#defaults = `${settings} ${this.#reloads} ${hasLoginTriggers}`
    // A peer passes connections on among its sessions.
    for (const link of this.#open.keys()) if (link.on.defaults !== this.#defaults) link.askBack()
    this.#queue.serve()
  }

  #linkTo(on: PooledConnection, receiver: LinkReceiver): Link {
    on.linkState ??= freshState(on.reported, on.backendPid)
    const { server } = this.#deps
    // PostgreSQL 13 does not report this, and an idle connection has not reported a promotion yet.
    if (!server.isStandby || !on.reported.has(IN_HOT_STANDBY))
      on.reported.set(IN_HOT_STANDBY, server.isStandby ? 'on' : 'off')
    return new Link(this, on, receiver, this.#deps)
  }

  /** Whether somebody waits for a connection. */
  get isWanted(): boolean {
    const { pool } = this.#deps
    return this.#queue.waiting > 0 || (pool.waiting > 0 && !pool.grows)
  }

  get #isGrown(): boolean {
    return this.#open.size > this.#slotsMin || this.#deps.pool.size > this.#deps.connectionsMax
  }

  #watch(): void {
    this.#timer ??= setInterval(
      guarded(() => this.#check()),
      CHECK_MS,
    ).unref()
  }

  /** Frees a connection, if possible one with this login. */
  #reclaim(login?: string): void {
    // The session that is asked may keep its connection after all, so the timer asks the others.
    this.#watch()
    const parked = this.#longestParked(login) ?? this.#longestParked()
    if (parked !== null) parked.take()
    else for (const link of this.#open.keys()) if (link.askBack()) break
  }

  #longestParked(login?: string): Link | null {
    let longest: Link | null = null
    for (const link of this.#open.keys())
      if (link.parkedMs < (longest?.parkedMs ?? NOT_PARKED))
        if (login === undefined || link.on.login === login) longest = link
    return longest
  }

  #check(): void {
    const nowMs = performance.now()
    const isStalled = !this.#hasMoved
    this.#hasMoved = false
    this.#queue.serve()
    this.#shrink(nowMs)
    if (this.isWanted) {
      this.#longestParked()?.take()
      for (const link of this.#open.keys())
        if (link.idleMs(nowMs) > IDLE_MS) link.lose('idle')
        else link.askBack()
      if (isStalled && !this.#isAskingForLocks) background(this.#passLockWaits())
    } else if (!this.#isGrown) {
      clearInterval(this.#timer as NodeJS.Timeout)
      this.#timer = null
    }
  }

  /** Gives up the connections that sessions do not use, or that other programs need. */
  #shrink(nowMs: number): void {
    const excess = -this.#queue.free
    for (let taken = 0, most = this.#open.size - this.#slotsMin; taken < most; taken++) {
      const link = this.#longestParked()
      if (link === null || (taken >= excess && nowMs - link.parkedMs < PARKED_MS)) break
      link.take()
    }
    this.#deps.pool.shrink(UNUSED_MS)
    const sinceMs = nowMs - FACTS_MS
    if (this.#isGrown && !this.#facts.isReadSince(sinceMs))
      background(this.#facts.readSince(sinceMs))
  }

  /**
   * Lets the queue pass the sessions that wait for a lock, since it may hold the statement that
   * frees the lock. Once the server is full, only cancelling them makes room.
   */
  async #passLockWaits(): Promise<void> {
    this.#isAskingForLocks = true
    const blocked = await this.#deps.server.lockWaits()
    this.#isAskingForLocks = false
    const isOverdue = this.#queue.longestWaitMs > KEPT_OUT_MS
    const links = [...this.#open.keys()].filter(
      ({ on }) => on.isDirect && blocked.has(on.backendPid),
    )
    for (const link of links) if (!this.moveOut(link) && isOverdue && link.isBusy) link.cancel()
  }

  park(link: Link): void {
    // A connection that is no longer pinned returns to the pool.
    if (this.isWanted || this.#outside.has(link)) link.take()
    else if (link.parkedMs === NOT_PARKED) link.parkedMs = performance.now()
  }

  mayPin(link: Link): boolean {
    return this.#outside.has(link) || this.#share.mayPin
  }

  /** Takes the link out of the pool. Returns false if the server has no room for another. */
  moveOut(link: Link): boolean {
    const releaseSlot = this.#open.get(link)
    if (releaseSlot === undefined) return true
    if (!this.#share.hasRoom) return false
    this.#open.delete(link)
    this.#outside.add(link)
    this.#deps.pool.detach(link.on)
    releaseSlot()
    return true
  }

  async cancel(on: PooledConnection): Promise<void> {
    await this.#deps.cancel(on)
  }

  handleEnd(link: Link, on: PooledConnection, state: LeftState | 'ended'): void {
    link.parkedMs = NOT_PARKED
    this.#hasMoved = true
    if (this.#outside.delete(link)) this.#watch()
    const releaseSlot = this.#open.get(link)
    this.#open.delete(link)
    if (state === 'broken') cut(on.client)
    if (state === 'dirty') this.#deps.pool.discard(on)
    else this.#deps.pool.release(on, state === 'clean' ? 'clean' : 'broken')
    releaseSlot?.()
  }

  /** Ends the sessions' use of the server if it stays silent. Only the watch may have been cut. */
  handleServerLost(): void {
    clearTimeout(this.#silence)
    this.#silence = setTimeout(
      guarded(() => {
        if (this.#deps.server.isSilent) this.endAll()
      }),
      SILENT_MS,
    ).unref()
  }

  /** Ends all sessions' use of the server. */
  endAll(): void {
    for (const link of [...this.#open.keys(), ...this.#outside]) link.lose('stopped')
  }

  close(): void {
    this.#share.close()
    this.#queue.close()
    clearTimeout(this.#silence)
    this.endAll()
    clearInterval(this.#timer ?? undefined)
  }
}

type LeftState = Parameters<ServerLink['release']>[0]

class Link implements ServerLink {
  readonly #links: ServerLinks
  readonly on: PooledConnection
  readonly #receiver: LinkReceiver
  readonly #socket: Socket
  readonly state: ServerLink['state']
  readonly isForSession: boolean
  isSingleUse = false
  parkedMs = NOT_PARKED
  #isUsed = false
  #isPinned = false
  #isOver = false
  #isAskedBack = false
  /** Cancel requests in flight, which would hit the connection's next user. */
  #cancelling = 0
  /** Time since which the server has been seen waiting for the client; null while it works. */
  #quietSinceMs: number | null = null
  readonly #onDrain = (): void => this.#receiver.handleDrained()
  readonly #onClose: () => void

  constructor(
    links: ServerLinks,
    on: PooledConnection,
    receiver: LinkReceiver,
    { server, isForSession }: ServerLinksDeps,
  ) {
    const { run } = server
    this.#onClose = () => {
      const lost = server.hasStopped(run).then((is) => this.lose(is ? 'stopped' : 'failed'))
      background(lost, () => this.lose('failed'))
    }
    this.isForSession = isForSession
    this.#links = links
    this.on = on
    this.#receiver = receiver
    this.state = on.linkState as ServerLink['state']
    this.#socket = on.session.handOver((chunk) => this.#receive(chunk))
    this.#socket.on('drain', this.#onDrain)
    this.#socket.on('close', this.#onClose)
  }

  #receive(chunk: Buffer): void {
    try {
      this.#receiver.handleData(chunk)
    } catch (error) {
      // The server sent a malformed message.
      this.#socket.destroy(error as Error)
    }
  }

  write(messages: Buffer): boolean {
    this.#quietSinceMs = null
    this.#isUsed = true
    return writeTo(this.#socket, messages)
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  cancel(): void {
    this.#cancelling++
    background(this.#links.cancel(this.on).finally(() => this.#cancelling--))
  }

  park(): void {
    this.#links.park(this)
  }

  unpark(): boolean {
    const wasParked = this.parkedMs !== NOT_PARKED
    this.parkedMs = NOT_PARKED
    return wasParked
  }

  mayPin(): boolean {
    return this.#isPinned || this.#links.mayPin(this)
  }

  pin(): void {
    this.#isPinned = true
    this.#links.moveOut(this)
  }

  unpin(): void {
    this.#isPinned = false
  }

  /** Takes the parked connection from its session, as soon as that knows what it leaves. */
  take(): void {
    this.parkedMs = NOT_PARKED
    if (this.#receiver.letGo?.() !== false) this.lose('taken')
  }

  get isBusy(): boolean {
    return !this.#receiver.isQuiet()
  }

  /** Returns how long the server has been seen waiting for the client. */
  idleMs(nowMs: number): number {
    if (!this.#receiver.isQuiet()) return 0
    this.#quietSinceMs ??= nowMs
    return nowMs - this.#quietSinceMs
  }

  /**
   * Asks the receiver to return the connection. Returns false if it cannot be asked, or was
   * already.
   */
  askBack(): boolean {
    if (this.#isAskedBack || this.#isPinned || this.#receiver.handleWanted === undefined)
      return false
    this.#isAskedBack = true
    this.#receiver.handleWanted()
    return true
  }

  lose(loss: LinkLoss): void {
    if (this.#isOver) return
    this.#end(loss === 'taken' ? 'clean' : 'broken')
    this.#receiver.handleLost(loss)
  }

  release(state: LeftState): void {
    this.#end(state)
  }

  #end(state: LeftState): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#socket.resume()
    this.#socket.off('drain', this.#onDrain)
    this.#socket.off('close', this.#onClose)
    this.on.session.handOver(null)
    // A late cancel request or notification would reach the next user.
    const isSpent = this.#cancelling > 0 || this.#isPinned || (this.isSingleUse && this.#isUsed)
    const isEnded = state !== 'broken' && isSpent
    this.#links.handleEnd(
      this,
      this.on,
      this.#socket.destroyed ? 'broken' : isEnded ? 'ended' : state,
    )
  }
}
