/**
 * Limits open connections. When there is no room for a new one, the longest idle connection is
 * closed. So a flood closes its own connections first, and a fresh health probe last. A connection
 * with a response in progress stays open while its client reads.
 */
import type { EventEmitter } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { CloseReason, HttpObserver } from '../http-observer.ts'
import { isLoopback } from '../../../base/net/loopback.ts'
import { sourceOf } from '../../listening/client-address.ts'
import { ReadProgress, type ReadSocket } from '../../listening/read-progress.ts'
import { WarningDigest } from '../../listening/warning-digest.ts'

/**
 * Requests of one connection that may wait for their responses. One packet can hold thousands, and
 * the server parses all of them at once.
 */
export const PIPELINED_MAX = 16
/** A client that read nothing for this long is closed first when there is no room. */
const slowMs = 5_000
const checkIntervalMs = 5_000

/** The part of a socket, TLS or not, that this module uses. */
export interface ClientSocket extends ReadSocket {
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
  once(event: 'close', listener: () => void): unknown
  destroy(): unknown
}

interface Connection {
  readonly key: string
  readonly source: string
  socket: ClientSocket
  /** Requests in progress, keyed by their responses. */
  readonly requests: Map<ServerResponse, IncomingMessage>
  readonly progress: ReadProgress
}

export interface ConnectionsDeps {
  readonly max: number
  /** Limit for connections from one address; loopback is exempt, since a proxy may share it. */
  readonly addressMax: number
  readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>
  readonly log: Pick<Log, 'warn'>
  readonly observer: Pick<HttpObserver, 'handleConnectionClosed'>
}

export class Connections {
  readonly #deps: ConnectionsDeps
  /** Keyed by remote address and port, which the two sockets of a TLS connection share. */
  readonly #open = new Map<string, Connection>()
  /** Idle connections, the longest idle first. */
  readonly #idle = new Set<Connection>()
  readonly #bySource = new Map<string, number>()
  readonly #excess = new WeakSet<IncomingMessage>()
  readonly #warnings: WarningDigest
  #unlogged = { stalled: 0, full: 0, refused: 0 }
  #timer: Timer | null = null

  constructor(deps: ConnectionsDeps) {
    this.#deps = deps
    this.#warnings = new WarningDigest(deps.clock, () => {
      deps.log.warn(
        { ...this.#unlogged, open: this.#open.size },
        'Closed HTTP connections: stalled = the client read nothing for too long, full = idle and closed to make room, refused = new and without room',
      )
      this.#unlogged = { stalled: 0, full: 0, refused: 0 }
    })
  }

  get size(): number {
    return this.#open.size
  }

  /** Tracks the server's connections. Runs before its other listeners, which need the records. */
  follow(server: EventEmitter): void {
    server.prependListener('connection', (socket: ClientSocket) => this.#handleOpened(socket))
    server.prependListener('secureConnection', (socket: ClientSocket) => {
      const connection = this.#open.get(keyOf(socket))
      if (connection !== undefined) connection.socket = socket
    })
    server.prependListener('request', (request: IncomingMessage, response: ServerResponse) =>
      this.#handleRequest(request, response),
    )
  }

  /** True when a response has begun, or the connection is closed: no error can be sent then. */
  hasResponded(socket: ClientSocket): boolean {
    const connection = this.#open.get(keyOf(socket))
    return (
      connection === undefined ||
      [...connection.requests.keys()].some(({ headersSent }) => headersSent)
    )
  }

  /** Whether the request exceeded PIPELINED_MAX when it arrived. */
  isExcess(request: IncomingMessage): boolean {
    return this.#excess.has(request)
  }

  close(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#warnings.close()
  }

  #handleOpened(socket: ClientSocket): void {
    const { remoteAddress } = socket
    // The client has disconnected already.
    if (remoteAddress === undefined) {
      socket.destroy()
      return
    }
    const source = sourceOf(remoteAddress)
    if (!this.#makeRoom(source)) {
      socket.destroy()
      this.#report('refused')
      return
    }
    const connection: Connection = {
      key: keyOf(socket),
      source,
      socket,
      requests: new Map(),
      progress: new ReadProgress(this.#deps.clock.nowMs()),
    }
    this.#open.set(connection.key, connection)
    this.#idle.add(connection)
    this.#bySource.set(source, (this.#bySource.get(source) ?? 0) + 1)
    socket.once('close', () => this.#forget(connection))
    this.#timer ??= this.#startTimer()
  }

  #handleRequest(request: IncomingMessage, response: ServerResponse): void {
    const connection = this.#open.get(keyOf(request.socket))
    if (connection === undefined) return
    const { requests } = connection
    requests.set(response, request)
    if (requests.size > PIPELINED_MAX) this.#excess.add(request)
    this.#idle.delete(connection)
    response.once('close', () => {
      requests.delete(response)
      if (requests.size === 0 && this.#isOpen(connection)) this.#idle.add(connection)
    })
  }

  /** Closes a connection if the total limit or the limit for this address is reached. */
  #makeRoom(source: string): boolean {
    const { max, addressMax } = this.#deps
    const isAddressFull = !isLoopback(source) && (this.#bySource.get(source) ?? 0) >= addressMax
    if (!isAddressFull && this.#open.size < max) return true
    const victim = this.#victim(isAddressFull ? source : null)
    if (victim !== null) this.#end(victim, 'full')
    return victim !== null
  }

  /** Prefers an idle connection, then one whose client sends or reads too slowly. */
  #victim(source: string | null): Connection | null {
    const isCandidate = (connection: Connection): boolean =>
      source === null || connection.source === source
    for (const connection of this.#idle) if (isCandidate(connection)) return connection
    const nowMs = this.#deps.clock.nowMs()
    for (const connection of this.#open.values()) {
      const isSlow =
        connection.progress.silentMs(nowMs) >= slowMs ||
        [...connection.requests.values()].some(({ complete }) => !complete)
      if (isSlow && isCandidate(connection)) return connection
    }
    return null
  }

  #closeStalled(): void {
    const nowMs = this.#deps.clock.nowMs()
    for (const connection of [...this.#open.values()])
      if (connection.progress.check(connection.socket, nowMs)) this.#end(connection, 'stalled')
  }

  #startTimer(): Timer {
    return this.#deps.clock.setTimer(checkIntervalMs, () => {
      this.#closeStalled()
      this.#timer = this.#open.size === 0 ? null : this.#startTimer()
    })
  }

  /** Frees the connection's slot at once, before its `close` event. */
  #end(connection: Connection, reason: CloseReason): void {
    this.#forget(connection)
    this.#report(reason)
    connection.socket.destroy()
  }

  #isOpen(connection: Connection): boolean {
    return this.#open.get(connection.key) === connection
  }

  #forget(connection: Connection): void {
    if (!this.#isOpen(connection)) return
    const { key, source } = connection
    this.#open.delete(key)
    this.#idle.delete(connection)
    const others = (this.#bySource.get(source) ?? 1) - 1
    if (others === 0) this.#bySource.delete(source)
    else this.#bySource.set(source, others)
  }

  #report(reason: CloseReason): void {
    this.#deps.observer.handleConnectionClosed(reason)
    this.#unlogged[reason]++
    this.#warnings.handleEvent()
  }
}

function keyOf({ remoteAddress, remotePort }: ClientSocket): string {
  return `${remoteAddress} ${remotePort}`
}
