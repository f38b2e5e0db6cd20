/**
 * Hands pooled connections to client sessions. Some connections always remain for the queries of
 * the mesh. A pinned connection leaves the pool, which opens another in its place. The
 * connections of clients' own roles never belong to the pool, and count as pinned.
 */
import type { Socket } from 'node:net'
import type { ClientPool, PooledConnection } from '../connections/client-pool.ts'
import { cut } from '../connections/query-run.ts'
import { roleRefusal, TOO_MANY_CONNECTIONS } from '../connections/role-login.ts'
import type { ServerLife } from './server-life.ts'
import {
  freshState,
  IN_HOT_STANDBY,
  type LinkLoss,
  type LinkReceiver,
  type ServerLink,
} from './server-link.ts'
import { connectionSlots } from '../connections/connection-slots.ts'
import type { Release, Semaphore } from '../../../base/semaphore.ts'
import { background, guarded } from '../../../base/background.ts'
import { writeTo } from '../../../base/streams/direct-socket.ts'
import { closedError } from '../../engine-errors.ts'

/** Share of the connections reserved for the mesh. */
const RESERVED_RATIO = 0.25
/** Share of the server's spare connections that sessions may pin; other programs need some, too. */
const PINNED_RATIO = 0.75
const NOT_PARKED = Infinity
const WAITING_MAX = 10_000
const IDLE_CHECK_MS = 1_000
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

/** The open databases of this process. */
const everywhere = new Set<ServerLinks>()

export class ServerLinks {
  readonly #deps: ServerLinksDeps
  readonly #slots: Semaphore
  /** Each open link, with the release of its slot. */
  readonly #open = new Map<Link, Release>()
  /** How often links have been parked. */
  #parkings = 0
  /** Links that have left the pool. */
  readonly #outside = new Set<Link>()
  /** Logins of roles that are under way. */
  #loggingIn = 0
  #timer: NodeJS.Timeout | null = null
  #silence: NodeJS.Timeout | undefined

  constructor(deps: ServerLinksDeps) {
    const { connectionsMax, pool } = deps
    const reserved = Math.ceil(RESERVED_RATIO * connectionsMax)
    this.#deps = deps
    if (deps.address !== undefined) everywhere.add(this)
    const reclaim = (): void => this.#reclaim()
    pool.reclaim = reclaim
    this.#slots = connectionSlots({
      slots: Math.max(1, connectionsMax - reserved),
      waitingMax: WAITING_MAX,
      reclaim,
    })
  }

  /**
   * Borrows the connection that `acquire` takes from the pool.
   * @throws MeshError of `acquire`
   */
  async borrow(
    receiver: LinkReceiver,
    signal: AbortSignal,
    acquire: () => Promise<PooledConnection>,
  ): Promise<ServerLink> {
    const releaseSlot = await this.#slots.acquire(signal)
    let on: PooledConnection
    try {
      on = await acquire()
    } catch (error) {
      releaseSlot()
      throw error
    }
    const link = this.#linkTo(on, receiver)
    this.#open.set(link, releaseSlot)
    // Callers that already wait have not asked for this connection yet.
    if (this.isWanted) link.askBack()
    return link
  }

  /**
   * Hands over the connection that `logIn` opens as a client's role.
   * @throws MeshError at the limit, and those of `logIn`
   */
  async open(receiver: LinkReceiver, logIn: () => Promise<PooledConnection>): Promise<ServerLink> {
    const max = Math.floor(PINNED_RATIO * this.#spareOf(await this.#deps.server.connectionsMax()))
    if (this.#outsideAtServer >= max)
      throw roleRefusal(TOO_MANY_CONNECTIONS, 'sorry, too many clients already', {
        detail: `With roles=server each session has its own server connection, and the node opens at most ${max}.`,
        hint: 'Close connections that are not used, or raise max_connections of the server.',
      })
    this.#loggingIn++
    try {
      const link = this.#linkTo(await logIn(), receiver)
      this.#outside.add(link)
      return link
    } finally {
      this.#loggingIn--
    }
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
    return this.#slots.waiting > 0 || this.#deps.pool.waiting > 0
  }

  #reclaim(): void {
    // The session that is asked may keep its connection after all, so the timer asks the others.
    this.#timer ??= setInterval(
      guarded(() => this.#endIdle()),
      IDLE_CHECK_MS,
    ).unref()
    if (this.#takeParked()) return
    for (const link of this.#open.keys()) if (link.askBack()) break
  }

  #takeParked(): boolean {
    let longest: Link | null = null
    for (const link of this.#open.keys())
      if (link.parking < (longest?.parking ?? NOT_PARKED)) longest = link
    if (longest === null) return false
    longest.parking = NOT_PARKED
    longest.take()
    return true
  }

  /** Closes idle links while other callers wait. */
  #endIdle(): void {
    if (!this.isWanted) {
      clearInterval(this.#timer as NodeJS.Timeout)
      this.#timer = null
      return
    }
    this.#takeParked()
    const nowMs = performance.now()
    for (const link of this.#open.keys())
      if (link.idleMs(nowMs) > IDLE_MS) link.lose('idle')
      else link.askBack()
  }

  park(link: Link): void {
    // A connection that is no longer pinned returns to the pool.
    if (this.isWanted || this.#outside.has(link)) link.take()
    else if (link.parking === NOT_PARKED) link.parking = this.#parkings++
  }

  mayPin(link: Link): boolean {
    return this.#outside.has(link) || this.#outsideAtServer < Math.floor(PINNED_RATIO * this.#spare)
  }

  /** Connections that this node has at the server outside its pools, for all databases. */
  get #outsideAtServer(): number {
    let count = this.#outside.size + this.#loggingIn
    for (const other of everywhere)
      if (other !== this && other.#deps.address === this.#deps.address)
        count += other.#outside.size + other.#loggingIn
    return count
  }

  get #spare(): number {
    return this.#spareOf(this.#deps.pool.serverConnectionsMax)
  }

  /** Connections that the server allows beside those of the pool and the watch; at least two. */
  #spareOf(serverConnectionsMax: number): number {
    return Math.max(2, serverConnectionsMax - this.#deps.connectionsMax - 1)
  }

  /** If the server has no room for another connection, the link keeps its slot of the pool. */
  pin(link: Link, on: PooledConnection): void {
    const releaseSlot = this.#open.get(link)
    if (releaseSlot === undefined || this.#outsideAtServer >= this.#spare) return
    this.#open.delete(link)
    this.#outside.add(link)
    this.#deps.pool.detach(on)
    releaseSlot()
  }

  async cancel(on: PooledConnection): Promise<void> {
    await this.#deps.cancel(on)
  }

  handleEnd(link: Link, on: PooledConnection, state: LeftState | 'ended'): void {
    link.parking = NOT_PARKED
    this.#outside.delete(link)
    const releaseSlot = this.#open.get(link)
    this.#open.delete(link)
    if (state === 'broken') cut(on.client)
    if (state === 'dirty' && !on.isOfRole) this.#deps.pool.discard(on)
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
    everywhere.delete(this)
    clearInterval(this.#timer ?? undefined)
    background(this.#slots.close(closedError))
    clearTimeout(this.#silence)
    this.endAll()
  }
}

type LeftState = Parameters<ServerLink['release']>[0]

class Link implements ServerLink {
  readonly #links: ServerLinks
  readonly #on: PooledConnection
  readonly #receiver: LinkReceiver
  readonly #socket: Socket
  readonly state: ServerLink['state']
  readonly isForSession: boolean
  /** Orders the parked links, the longest parked first. A set would allocate for each statement. */
  parking = NOT_PARKED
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
    this.#on = on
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
    background(this.#links.cancel(this.#on).finally(() => this.#cancelling--))
  }

  park(): void {
    if (!this.#on.isOfRole) this.#links.park(this)
  }

  unpark(): boolean {
    const wasParked = this.parking !== NOT_PARKED
    this.parking = NOT_PARKED
    return this.#on.isOfRole ? !this.#isOver : wasParked
  }

  mayPin(): boolean {
    return this.#isPinned || this.#links.mayPin(this)
  }

  pin(): void {
    this.#isPinned = true
    this.#links.pin(this, this.#on)
  }

  unpin(): void {
    this.#isPinned = false
  }

  /** Takes the parked connection from its session, as soon as that knows what it leaves. */
  take(): void {
    if (this.#receiver.letGo?.() !== false) this.lose('taken')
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
    this.#on.session.handOver(null)
    // A late cancel request or notification would reach the next user.
    const isEnded = state !== 'broken' && (this.#cancelling > 0 || this.#isPinned)
    this.#links.handleEnd(
      this,
      this.#on,
      this.#socket.destroyed ? 'broken' : isEnded ? 'ended' : state,
    )
  }
}
