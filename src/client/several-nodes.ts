/**
 * Sends requests to the first node of a list that responds, and fails over to the next when it dies
 * or hangs. Later it fails back to a node that stands earlier in the list.
 *
 * A request that no node has started is retried as it is. One that may have started is retried in a
 * read-only transaction: a read returns its rows, and a write is refused without effect, so that
 * the caller gets the original error. Nothing is retried once rows have arrived.
 */
import { randomBytes } from 'node:crypto'
import { anySignal } from '../base/any-signal.ts'
import { systemClock } from '../base/time/system-clock.ts'
import { background } from '../base/background.ts'
import { withDeadline } from '../base/time/with-deadline.ts'
import { MeshError, notStarted } from '../base/errors.ts'
import type { Clock, Timer } from '../base/time/clock.ts'
import { SilentPeers } from '../query-protocol/client/silent-peers.ts'
import { PassedBatches } from '../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import { firstWord } from '../sql/statements.ts'
import { MESH_DATABASE } from '../base/name-forms.ts'
import type { NodeLink, RequestSender } from './node-link.ts'
import { type Release, Semaphore } from '../base/semaphore.ts'

type Link = Pick<NodeLink, 'send' | 'ping' | 'close'>

export interface SeveralNodesDeps {
  /** `host:port` or multiaddr, the preferred one first. */
  readonly nodes: readonly string[]
  readonly open: (node: string, signal: AbortSignal | undefined) => Promise<Link>
  readonly clock?: Clock
}

/** The connection to a node. */
interface NodeConnection {
  readonly index: number
  readonly link: Link
  /** Detects that the node hangs. */
  readonly silent: SilentPeers
  /** Requests whose result has not ended. */
  inFlight: number
  /** New requests go to another node. */
  isRetired: boolean
}

/** If a node has not responded after this time, the next one is dialled in parallel. */
const NEXT_AFTER_MS = 1_000
const FAIL_BACK_AFTER_MS = 10_000
/** Ping timeout. */
const HANGS_AFTER_MS = 1_000
/** Maximum concurrent read retries, so that the next node is not flooded. */
const RETRIES_MAX = 16
/** First words of statements that certainly write. */
const WRITE_WORDS: ReadonlySet<string> = new Set(
  'INSERT UPDATE DELETE MERGE TRUNCATE CREATE ALTER DROP COPY CALL GRANT REVOKE'.split(' '),
)

export class SeveralNodes implements RequestSender {
  readonly #deps: SeveralNodesDeps
  readonly #clock: Clock
  /** The connection of each open transaction, by id. All its steps must use it. */
  readonly #transactions = new Map<string, NodeConnection>()
  readonly #connections = new Set<NodeConnection>()
  #current: NodeConnection | null = null
  #opening: Promise<NodeConnection> | null = null
  #failBackTimer: Timer | null = null
  /** Index of the node that was lost last, which is tried last. */
  #lost: number | null = null
  #slowestPingMs = 0
  /** The queue holds each running request at most once, until its timeout. */
  readonly #retries = new Semaphore({ slots: RETRIES_MAX, waitingMax: Infinity })
  #isClosed = false

  private constructor(deps: SeveralNodesDeps) {
    this.#deps = deps
    this.#clock = deps.clock ?? systemClock
  }

  /** @throws MeshError the error of the first node that failed, when none answers */
  static async open(
    deps: SeveralNodesDeps,
    signal: AbortSignal | undefined,
  ): Promise<SeveralNodes> {
    const nodes = new SeveralNodes(deps)
    await nodes.#connection(signal)
    return nodes
  }

  async send(request: QueryRequest, signal: AbortSignal | undefined): Promise<QueryResponse> {
    const { transaction } = request
    if (transaction !== undefined && transaction.step !== 'begin') {
      const connection = this.#transactions.get(transaction.id)
      if (connection === undefined)
        throw notStarted('ERR_TRANSACTION_LOST', 'the connection to its node is lost')
      return await connection.link.send(request, signal)
    }
    const deadlineMs = this.#clock.nowMs() + request.timeoutMs
    let loss: MeshError | null = null
    let mayHaveStarted = false
    for (let attempts = 0; attempts <= this.#deps.nodes.length; attempts++) {
      let connection: NodeConnection | null = null
      try {
        connection = await this.#connection(signal, this.#remainingMs(deadlineMs))
        const timeoutMs = this.#remainingMs(deadlineMs)
        const ask = mayHaveStarted ? this.#retryAsRead : this.#askUnlessSilent
        return await ask.call(this, connection, { ...request, timeoutMs }, signal)
      } catch (error) {
        if (connection === null) throw loss ?? error
        if (signal?.aborted === true) throw mayHaveStarted ? loss : error
        if (!isLoss(error)) throw mayHaveStarted && loss !== null ? withRepeat(loss, error) : error
        this.#retire(connection)
        // An unanswered `begin` has committed nothing.
        const isStarted = error.details['started'] !== 'no' && transaction === undefined
        // Report the first loss that may have had an effect, rather than an earlier refusal.
        if (loss === null || (isStarted && !mayHaveStarted)) loss = error
        mayHaveStarted ||= isStarted
        if (mayHaveStarted && isCertainWrite(request.sql)) throw loss
      }
    }
    throw loss as unknown
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#failBackTimer?.cancel()
    await Promise.all([...this.#connections].map(({ link }) => link.close()))
  }

  /** Sends the request, and hedges it on another node if this one hangs. */
  async #askUnlessSilent(
    connection: NodeConnection,
    request: QueryRequest,
    signal: AbortSignal | undefined,
  ): Promise<QueryResponse> {
    const left = new AbortController()
    const answer = this.#ask(
      connection,
      request,
      signal === undefined ? left.signal : anySignal([signal, left.signal]),
    )
    const silence = Promise.withResolvers<null>()
    const unwatch = connection.silent.watch('', () => {
      this.#retire(connection)
      silence.resolve(null)
    })
    try {
      const first = await Promise.race([answer, silence.promise])
      if (first !== null) return first
      if (request.transaction === undefined && isCertainWrite(request.sql)) return await answer
      const other = await this.#hedge(request, signal)
      if (other === null) return await answer
      left.abort()
      return other
    } finally {
      unwatch(!connection.isRetired)
    }
  }

  /** Sends the request to another node. Returns null if it is refused or fails there. */
  async #hedge(
    request: QueryRequest,
    signal: AbortSignal | undefined,
  ): Promise<QueryResponse | null> {
    try {
      const connection = await this.#connection(signal, request.timeoutMs)
      return request.transaction === undefined
        ? await this.#retryAsRead(connection, request, signal)
        : await this.#ask(connection, request, signal)
    } catch {
      return null
    }
  }

  /**
   * Retries a request that may have started, allowing it only to read.
   * @throws MeshError also ERR_READ_ONLY when the statement writes
   */
  async #retryAsRead(
    connection: NodeConnection,
    request: QueryRequest,
    signal: AbortSignal | undefined,
  ): Promise<QueryResponse> {
    const deadlineMs = this.#clock.nowMs() + request.timeoutMs
    const release = this.#retries.tryAcquire() ?? (await this.#waitForRetrySlot(request.timeoutMs))
    try {
      // The mesh tables cannot be written, and have no transactions.
      return request.database === MESH_DATABASE
        ? await this.#ask(
            connection,
            { ...request, timeoutMs: this.#remainingMs(deadlineMs) },
            signal,
          )
        : await this.#readOnly(connection, request, signal, deadlineMs)
    } finally {
      release()
    }
  }

  async #waitForRetrySlot(timeoutMs: number): Promise<Release> {
    const timeout = new AbortController()
    const timer = this.#clock.setTimer(timeoutMs, () => timeout.abort(tooLate()))
    return await this.#retries.acquire(timeout.signal).finally(() => timer.cancel())
  }

  #remainingMs(deadlineMs: number): number {
    return Math.max(1, deadlineMs - this.#clock.nowMs())
  }

  /** Runs the statement in a transaction of its own. */
  async #readOnly(
    connection: NodeConnection,
    request: QueryRequest,
    signal: AbortSignal | undefined,
    deadlineMs: number,
  ): Promise<QueryResponse> {
    const id = randomBytes(16).toString('hex')
    const begun = await this.#ask(
      connection,
      {
        ...request,
        sql: 'BEGIN READ ONLY',
        parameters: [],
        timeoutMs: this.#remainingMs(deadlineMs),
        access: 'read',
        transaction: { id, step: 'begin' },
      },
      signal,
    )
    const life = begun.batches[Symbol.asyncIterator]()
    // Ending the result of the `begin` rolls the transaction back.
    const end = (): void => {
      life.return?.().catch(() => undefined)
    }
    try {
      const statement = {
        ...request,
        timeoutMs: this.#remainingMs(deadlineMs),
        transaction: { id, step: 'statement' },
      } as const
      const { batches: rows, ...response } = await connection.link.send(statement, signal)
      const batches = new PassedBatches(rows, { handleEnded: end })
      await batches.prefetch()
      return { ...response, batches }
    } catch (error) {
      end()
      throw error
    }
  }

  /** Sends the request and waits for its first rows, since it can be retried until they arrive. */
  async #ask(
    connection: NodeConnection,
    request: QueryRequest,
    signal: AbortSignal | undefined,
  ): Promise<QueryResponse> {
    const id = request.transaction?.id ?? null
    const handleEnded = (): void => {
      connection.inFlight--
      if (id !== null && this.#transactions.get(id) === connection) this.#transactions.delete(id)
      this.#closeIfUnused(connection)
    }
    connection.inFlight++
    try {
      const response = await connection.link.send(request, signal)
      const batches = new PassedBatches(response.batches, { handleEnded })
      if (id === null) await batches.prefetch()
      else this.#transactions.set(id, connection)
      return { ...response, batches }
    } catch (error) {
      handleEnded()
      throw error
    }
  }

  async #connection(
    signal: AbortSignal | undefined,
    timeoutMs = Infinity,
  ): Promise<NodeConnection> {
    if (this.#isClosed) throw notStarted('ERR_NODE_STOPPED', 'the client has been closed')
    if (this.#current !== null) return this.#current
    this.#opening ??= this.#openFirst().finally(() => {
      this.#opening = null
    })
    const opening = this.#opening
    const bound = { clock: this.#clock, timeoutMs, signal, timeoutError: tooLate }
    return await withDeadline(bound, () => opening)
  }

  /** Connects to the first node that responds. Preferred nodes get a head start. */
  #openFirst(): Promise<NodeConnection> {
    const { nodes, open } = this.#deps
    const all = [...nodes.keys()]
    const order = [...all.filter((index) => index !== this.#lost), ...all].slice(0, nodes.length)
    const { promise, resolve, reject } = Promise.withResolvers<NodeConnection>()
    const done = new AbortController()
    const errors: unknown[] = []
    let timer: Timer | null = null
    const openNext = (): void => {
      timer?.cancel()
      const index = order.shift()
      if (index === undefined) return
      timer = this.#clock.setTimer(NEXT_AFTER_MS, openNext)
      open(nodes[index] as string, done.signal).then(
        (link) => {
          if (done.signal.aborted || this.#isClosed) return background(link.close())
          timer?.cancel()
          done.abort()
          resolve(this.#enter(index, link))
        },
        (error: unknown) => {
          if (errors.push(error) === nodes.length) reject(errors[0])
          else if (!done.signal.aborted) openNext()
        },
      )
    }
    openNext()
    return promise
  }

  #enter(index: number, link: Link): NodeConnection {
    const clock = this.#clock
    const ping = async (): Promise<void> => {
      const sentMs = clock.nowMs()
      await link.ping()
      this.#slowestPingMs = Math.max(this.#slowestPingMs, clock.nowMs() - sentMs)
    }
    // Nodes that have answered late are busy rather than hanging.
    const answerMs = Math.max(HANGS_AFTER_MS, 2 * this.#slowestPingMs)
    const silent = new SilentPeers({ ping, latencyTo: () => null, answerMs, clock })
    const connection: NodeConnection = { index, link, silent, inFlight: 0, isRetired: false }
    this.#connections.add(connection)
    this.#current = connection
    this.#scheduleFailBack(connection)
    return connection
  }

  /** Returns to a preferred node when one answers again. */
  #scheduleFailBack(from: NodeConnection): void {
    this.#failBackTimer?.cancel()
    if (from.index === 0 || this.#isClosed) return
    this.#failBackTimer = this.#clock.setTimer(FAIL_BACK_AFTER_MS, () => {
      background(this.#failBack(from))
    })
  }

  async #failBack(from: NodeConnection): Promise<void> {
    const { nodes, open } = this.#deps
    for (const [index, node] of nodes.slice(0, from.index).entries()) {
      const link = await open(node, undefined).catch(() => null)
      if (link === null) continue
      if (this.#current !== from || this.#isClosed) return await link.close()
      this.#enter(index, link)
      this.#lost = null
      from.isRetired = true
      this.#closeIfUnused(from)
      return
    }
    if (this.#current === from) this.#scheduleFailBack(from)
  }

  #retire(connection: NodeConnection): void {
    connection.isRetired = true
    if (this.#current === connection) {
      this.#current = null
      this.#lost = connection.index
    }
    this.#closeIfUnused(connection)
  }

  #closeIfUnused(connection: NodeConnection): void {
    if (!connection.isRetired || connection.inFlight > 0 || !this.#connections.delete(connection))
      return
    connection.link.close().catch(() => undefined)
  }
}

function tooLate(): MeshError {
  return notStarted('ERR_QUERY_TIMEOUT', 'the deadline passed before a node could be asked')
}

/**
 * Adds the retry's error to the original loss, which stays the error: the statement may be a write
 * that took effect on the lost node.
 */
function withRepeat(loss: MeshError, error: unknown): MeshError {
  if (!(error instanceof MeshError) || error.code === 'ERR_READ_ONLY') return loss
  return new MeshError(
    loss.code,
    `${loss.message}. Another node was asked to read it again: ${error.message} (${error.code})`,
    { nextStep: loss.nextStep, details: loss.details, cause: error },
  )
}

/** Whether the error means that the node is gone, or is shutting down. */
function isLoss(error: unknown): error is MeshError {
  return (
    error instanceof MeshError && (error.code === 'ERR_NO_NODE' || error.code === 'ERR_DRAINING')
  )
}

function isCertainWrite(sql: string): boolean {
  return WRITE_WORDS.has(firstWord(sql, 'duckdb'))
}
