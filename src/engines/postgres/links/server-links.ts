/**
 * Hands pooled connections to client sessions. Some connections always remain for the queries of
 * the mesh.
 */
import type { Socket } from 'node:net'
import type { ClientPool, PooledConnection } from '../connections/client-pool.ts'
import { cut } from '../connections/query-run.ts'
import { freshState, type LinkLoss, type LinkReceiver, type ServerLink } from './server-link.ts'
import { connectionSlots } from '../connections/connection-slots.ts'
import type { Release, Semaphore } from '../../../base/semaphore.ts'
import { closedError } from '../../engine-errors.ts'

/** Share of the connections reserved for the mesh; also the share that sessions may pin. */
const RESERVED_RATIO = 0.25
const WAITING_MAX = 10_000
const IDLE_CHECK_MS = 1_000
/** Longest idle time while others wait: inside a transaction, and on a pinned connection. */
const IDLE_IN_TRANSACTION_MS = 60_000
const IDLE_PINNED_MS = 600_000

export interface ServerLinksDeps {
  readonly pool: ClientPool
  readonly connectionsMax: number
  readonly cancel: (on: PooledConnection) => Promise<boolean>
}

export class ServerLinks {
  readonly #deps: ServerLinksDeps
  readonly #slots: Semaphore
  /** Each open link, with the release of its slot. */
  readonly #open = new Map<Link, Release>()
  /** Longest parked first. */
  readonly #parked = new Set<Link>()
  readonly #pinnedMax: number
  #pinned = 0
  #timer: NodeJS.Timeout | null = null

  constructor(deps: ServerLinksDeps) {
    const { connectionsMax, pool } = deps
    const reserved = Math.ceil(RESERVED_RATIO * connectionsMax)
    this.#deps = deps
    this.#pinnedMax = Math.min(reserved, connectionsMax - 1)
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
    on.linkState ??= freshState(on.reported)
    const link = new Link(this, on, receiver)
    this.#open.set(link, releaseSlot)
    // Callers that already wait have not asked for this connection yet.
    if (this.isWanted) link.askBack()
    return link
  }

  /** Whether somebody waits for a connection. */
  get isWanted(): boolean {
    return this.#slots.waiting > 0 || this.#deps.pool.waiting > 0
  }

  #reclaim(): void {
    const [longest] = this.#parked
    if (longest !== undefined) {
      longest.lose('taken')
      return
    }
    for (const link of this.#open.keys()) if (link.askBack()) break
    this.#timer ??= setInterval(() => this.#endIdle(), IDLE_CHECK_MS).unref()
  }

  /** Closes idle links while other callers wait. */
  #endIdle(): void {
    if (!this.isWanted) {
      clearInterval(this.#timer as NodeJS.Timeout)
      this.#timer = null
      return
    }
    const nowMs = performance.now()
    for (const link of this.#open.keys()) {
      const boundMs = link.isPinned ? IDLE_PINNED_MS : IDLE_IN_TRANSACTION_MS
      if (link.idleMs(nowMs) > boundMs) link.lose('idle')
    }
  }

  park(link: Link): void {
    if (this.isWanted) link.lose('taken')
    else this.#parked.add(link)
  }

  unpark(link: Link): boolean {
    return this.#parked.delete(link)
  }

  pin(): boolean {
    if (this.#pinned >= this.#pinnedMax) return false
    this.#pinned++
    return true
  }

  async cancel(on: PooledConnection): Promise<void> {
    await this.#deps.cancel(on)
  }

  unpin(): void {
    this.#pinned--
  }

  handleEnd(link: Link, on: PooledConnection, state: LeftState): void {
    this.#parked.delete(link)
    const releaseSlot = this.#open.get(link)
    this.#open.delete(link)
    if (state === 'broken') cut(on.client)
    this.#deps.pool.release(on, state === 'clean' ? 'clean' : 'broken')
    releaseSlot?.()
  }

  /** Ends all sessions' use of the server. */
  close(): void {
    clearInterval(this.#timer ?? undefined)
    void this.#slots.close(closedError)
    for (const link of [...this.#open.keys()]) link.lose('failed')
  }
}

type LeftState = Parameters<ServerLink['release']>[0]

class Link implements ServerLink {
  readonly #links: ServerLinks
  readonly #on: PooledConnection
  readonly #receiver: LinkReceiver
  readonly #socket: Socket
  readonly state: ServerLink['state']
  isPinned = false
  #isOver = false
  #isAskedBack = false
  /** Cancel requests in flight, which would hit the connection's next user. */
  #cancelling = 0
  /** Time since which the server has been seen waiting for the client; null while it works. */
  #quietSinceMs: number | null = null
  readonly #onDrain = (): void => this.#receiver.handleDrained()
  readonly #onClose = (): void => this.lose('failed')

  constructor(links: ServerLinks, on: PooledConnection, receiver: LinkReceiver) {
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
    return this.#socket.write(messages)
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  cancel(): void {
    this.#cancelling++
    void this.#links.cancel(this.#on).finally(() => this.#cancelling--)
  }

  park(): void {
    this.#links.park(this)
  }

  unpark(): boolean {
    return this.#links.unpark(this)
  }

  pin(): boolean {
    this.isPinned ||= this.#links.pin()
    return this.isPinned
  }

  unpin(): void {
    if (this.isPinned) this.#links.unpin()
    this.isPinned = false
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
    if (this.#isAskedBack || this.#receiver.handleWanted === undefined) return false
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
    this.unpin()
    this.#socket.off('drain', this.#onDrain)
    this.#socket.off('close', this.#onClose)
    this.#on.session.handOver(null)
    const isCancelled = state === 'clean' && this.#cancelling > 0
    this.#links.handleEnd(this, this.#on, isCancelled ? 'dirty' : state)
  }
}
