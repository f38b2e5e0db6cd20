/**
 * The client of the protocol `/reedbase/query/1.0`. The first query to a node opens a multiplexed
 * stream, which stays open for later queries. A few separate bulk streams carry large results. The
 * client neither retries nor fails over, because only its caller knows which queries are safe to
 * run twice.
 *
 * Between nodes, the multiplexed stream runs on libp2p. Under heavy traffic, a direct TLS stream is
 * opened in the background, and takes all new queries once it is ready. Running queries and
 * transactions finish on the stream where they began.
 */
import { raceSignal } from 'race-signal'
import { systemClock } from '../../base/time/system-clock.ts'
import type { LoadDigest } from '../../mesh/membership/core/types.ts'
import { MeshError, notStarted, toMeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import { ClientConnection } from './connection.ts'
import { CLIENT_LIMITS, type ClientLimits, type ClientDeps } from './options.ts'
import { ClientQuery } from './query.ts'
import type { Compression } from '../compression.ts'
import type { QueryResponse } from '../types.ts'
import type { QueryRequest } from '../wire/types.ts'

export interface QueryConnectionsOptions
  extends Partial<ClientLimits>, Pick<ClientDeps, 'openDirect' | 'roundTripMs'> {
  /** Opens a stream to a peer, or to a local socket. */
  readonly open: ClientDeps['open']
  /** Decompresses result batches. If absent, the client asks for uncompressed results. */
  readonly compression?: Compression
  readonly clock?: Clock
  readonly log?: Log
}

export type PeerLoadHandler = (target: string, load: LoadDigest, inFlight: number) => void

export class QueryConnections {
  readonly #deps: ClientDeps
  readonly #compression: Compression | null
  readonly #connections = new Map<string, ClientConnection>()
  readonly #direct = new Map<string, ClientConnection>()
  /** Replaced streams, each with its target node. They take no new queries, and close once idle. */
  readonly #replaced = new Map<ClientConnection, string>()
  readonly #loadHandlers: PeerLoadHandler[] = []
  #closed = false

  constructor({ compression, clock, log, ...options }: QueryConnectionsOptions) {
    this.#compression = compression ?? null
    this.#deps = { ...CLIENT_LIMITS, ...options, clock: clock ?? systemClock, log: log ?? null }
  }

  /**
   * Sends a query, and resolves when the first frame of the response arrives. If the stream breaks
   * before that, it rejects with ERR_PEER_UNREACHABLE. `details.started` is then 'no' if the
   * request cannot have reached the server, otherwise 'unknown'. If the stream breaks later,
   * `batches` throws ERR_QUERY_BROKEN with `details.rowsDelivered`. The server's errors are passed
   * on unchanged, with `details.started` 'no' if the server confirms that nothing was executed.
   * @throws MeshError also ERR_OVERLOADED, ERR_QUERY_TIMEOUT, ERR_QUERY_CANCELLED,
   * ERR_QUERY_TOO_LARGE, ERR_OPTION_INVALID, ERR_PROTOCOL
   */
  query(
    target: string,
    request: QueryRequest,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<QueryResponse> {
    if (this.#closed)
      return Promise.reject(notStarted('ERR_NODE_STOPPED', 'the query client is closed'))
    if (!(request.timeoutMs > 0))
      return Promise.reject(notStarted('ERR_QUERY_TIMEOUT', 'no time was left to send the query'))
    const { signal } = options
    if (signal?.aborted === true)
      return Promise.reject(notStarted('ERR_QUERY_CANCELLED', 'the caller cancelled the query'))
    const connection = this.#connection(target, request.transaction?.id)
    if (connection.inFlight >= connection.inFlightMax) {
      return Promise.reject(
        notStarted(
          'ERR_OVERLOADED',
          `${connection.inFlight} queries to this node are under way, which is the limit`,
        ),
      )
    }
    // If this node only relays the request, do not decompress the result. The original sender has
    // listed its codecs in the request, and decompresses the result itself.
    const receiver =
      (request.compressions ?? 0) === 0 ? (this.#compression?.receiver(target) ?? null) : null
    const query = new ClientQuery(this.#deps.clock, request, signal ?? null, receiver)
    connection.start(query)
    return query.response
  }

  /**
   * Opens the query stream to a node in advance, so that the first query need not wait for it.
   * @throws MeshError the same errors as `query`
   */
  async warm(target: string, signal?: AbortSignal): Promise<void> {
    const cancelled = (): MeshError =>
      notStarted('ERR_QUERY_CANCELLED', 'the caller cancelled the connection')
    if (this.#closed || signal?.aborted === true) throw cancelled()
    const opened = this.#connection(target).opened.catch((error: unknown) => {
      if (error instanceof MeshError) throw error
      throw new MeshError(
        'ERR_PEER_UNREACHABLE',
        `no query stream to ${target}: ${String(error)}`,
        { details: { started: 'no' }, cause: error },
      )
    })
    await raceSignal(opened, signal, { translateError: cancelled })
  }

  /** Returns the size of the unanswered requests to a node. A ping may be queued behind them. */
  unansweredBytes(target: string): number {
    return this.#connections.get(target)?.unansweredBytes ?? 0
  }

  /**
   * Returns the number of unfinished queries to a node. An idle open transaction does not count.
   */
  inFlight(target: string): number {
    let count =
      (this.#connections.get(target)?.working ?? 0) + (this.#direct.get(target)?.working ?? 0)
    if (this.#replaced.size > 0)
      for (const [{ working }, to] of this.#replaced) if (to === target) count += working
    return count
  }

  /** Registers a handler for the load report that comes with each query response. */
  onPeerLoad(handler: PeerLoadHandler): void {
    this.#loadHandlers.push(handler)
  }

  /** Closes all connections, and fails their queries with `reason` (default: ERR_NODE_STOPPED). */
  async close(
    reason = new MeshError('ERR_NODE_STOPPED', 'the query client was closed'),
  ): Promise<void> {
    this.#closed = true
    const all = [...this.#connections.values(), ...this.#direct.values(), ...this.#replaced.keys()]
    await Promise.all(all.map((connection) => connection.close(reason)))
  }

  #connection(target: string, transactionId?: string): ClientConnection {
    const first = this.#connections.get(target)
    const direct = this.#direct.get(target)
    if (transactionId !== undefined)
      for (const connection of [first, direct, ...this.#replaced.keys()])
        if (connection?.hasBegun(transactionId) === true) return connection
    if (direct?.isReplaced === true) this.#setAside(this.#direct, target)
    else if (direct?.isReady === true) return direct
    if (first?.isReplaced === true) this.#setAside(this.#connections, target)
    else if (first?.isClosed === false) return first
    return this.#open(this.#connections, target, this.#deps.open)
  }

  #setAside(table: Map<string, ClientConnection>, target: string): void {
    this.#replaced.set(table.get(target) as ClientConnection, target)
    table.delete(target)
  }

  #open(
    table: Map<string, ClientConnection>,
    target: string,
    openSession: ClientDeps['open'],
  ): ClientConnection {
    const connection: ClientConnection = new ClientConnection({
      target,
      ...this.#deps,
      openSession,
      onHeavy: () => {
        const { openDirect } = this.#deps
        if (openDirect !== undefined && !this.#closed && !this.#direct.has(target))
          this.#open(this.#direct, target, openDirect)
      },
      onLoad: (load, inFlight) => {
        for (const handler of this.#loadHandlers) handler(target, load, inFlight)
      },
      onClosed: () => {
        if (table.get(target) === connection) table.delete(target)
        this.#replaced.delete(connection)
      },
    })
    table.set(target, connection)
    connection.opened.catch((error: unknown) => connection.close(toMeshError(error)))
    return connection
  }
}
