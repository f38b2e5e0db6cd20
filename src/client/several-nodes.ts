/**
 * Sends requests to the first node of a list that answers, and to the next one when it dies or
 * hangs. Later it returns to a node that stands before it.
 *
 * A request that no node has started is sent again as it is. One that may have started is sent
 * again within a read-only transaction: a read gives its rows there, and a write is refused without
 * an effect, so that its sender gets the error of the loss. Once rows have come, nothing is sent
 * again.
 */
import { randomBytes } from 'node:crypto'
import { systemClock } from '../base/system-clock.ts'
import { withDeadline } from '../base/with-deadline.ts'
import { MeshError, notStarted } from '../base/errors.ts'
import type { Clock, Timer } from '../base/clock.ts'
import { SilentPeers } from '../query-protocol/client/silent-peers.ts'
import { PassedBatches } from '../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import { firstWord } from '../sql/statements.ts'
import { MESH_DATABASE } from '../base/name-forms.ts'
import type { NodeLink, RequestSender } from './node-link.ts'
import { type Release, Semaphore } from '../base/semaphore.ts'

type Link = Pick<NodeLink, 'send' | 'ping' | 'close'>

export interface SeveralNodesOptions {
  /** `host:port` or multiaddr, the preferred one first. */
  readonly nodes: readonly string[]
  readonly open: (node: string, signal: AbortSignal | undefined) => Promise<Link>
  readonly clock?: Clock
}

/** The connection to a node. */
interface Place {
  readonly index: number
  readonly link: Link
  /** Finds out when the node hangs. */
  readonly silent: SilentPeers
  /** Requests whose result has not ended. */
  inFlight: number
  /** New requests go to another node. */
  isLeft: boolean
}

/** A node that has not answered by then is no longer waited for alone. */
const NEXT_AFTER_MS = 1_000
const RETURN_AFTER_MS = 10_000
/** Time for the answer to a ping. */
const HANGS_AFTER_MS = 1_000
/** Reads that are sent again at a time, so that the next node is not flooded. */
const AGAIN_MAX = 16
/** Statements that need no try to know that they write. */
const WRITE_WORDS: ReadonlySet<string> = new Set(
  'INSERT UPDATE DELETE MERGE TRUNCATE CREATE ALTER DROP COPY CALL GRANT REVOKE'.split(' '),
)

export class SeveralNodes implements RequestSender {
  readonly #options: SeveralNodesOptions
  readonly #clock: Clock
  /** Places of open transactions by id, whose steps have no other. */
  readonly #transactions = new Map<string, Place>()
  readonly #places = new Set<Place>()
  #current: Place | null = null
  #opening: Promise<Place> | null = null
  #returning: Timer | null = null
  /** Index of the node that was lost last, which is tried last. */
  #lost: number | null = null
  #slowestPingMs = 0
  /** The queue holds each running request at most once, until its timeout. */
  readonly #retries = new Semaphore({ slots: AGAIN_MAX, waitingMax: Infinity })
  #isClosed = false

  private constructor(options: SeveralNodesOptions) {
    this.#options = options
    this.#clock = options.clock ?? systemClock
  }

  /** @throws MeshError the error of the first node that failed, when none answers */
  static async open(
    options: SeveralNodesOptions,
    signal: AbortSignal | undefined,
  ): Promise<SeveralNodes> {
    const nodes = new SeveralNodes(options)
    await nodes.#place(signal)
    return nodes
  }

  async send(request: QueryRequest, signal: AbortSignal | undefined): Promise<QueryResponse> {
    const { transaction } = request
    if (transaction !== undefined && transaction.step !== 'begin') {
      const place = this.#transactions.get(transaction.id)
      if (place === undefined)
        throw notStarted('ERR_TRANSACTION_LOST', 'the connection to its node is lost')
      return await place.link.send(request, signal)
    }
    const deadlineMs = this.#clock.nowMs() + request.timeoutMs
    let loss: MeshError | null = null
    let mayHaveStarted = false
    for (let attempts = 0; attempts <= this.#options.nodes.length; attempts++) {
      let place: Place | null = null
      try {
        place = await this.#place(signal, this.#left(deadlineMs))
        const timeoutMs = this.#left(deadlineMs)
        const ask = mayHaveStarted ? this.#readAgain : this.#askUnlessSilent
        return await ask.call(this, place, { ...request, timeoutMs }, signal)
      } catch (error) {
        if (place === null || signal?.aborted === true) throw loss ?? error
        if (!isLoss(error)) throw mayHaveStarted && loss !== null ? withRepeat(loss, error) : error
        this.#leave(place)
        // A begin that was not answered has kept nothing.
        mayHaveStarted ||= error.details['started'] !== 'no' && transaction === undefined
        loss ??= error
        if (mayHaveStarted && isCertainWrite(request.sql)) throw loss
      }
    }
    throw loss as unknown
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#returning?.cancel()
    await Promise.all([...this.#places].map(({ link }) => link.close()))
  }

  /** If the node hangs, the answer of another one may come before its own. */
  async #askUnlessSilent(
    place: Place,
    request: QueryRequest,
    signal: AbortSignal | undefined,
  ): Promise<QueryResponse> {
    const left = new AbortController()
    const answer = this.#ask(
      place,
      request,
      signal === undefined ? left.signal : AbortSignal.any([signal, left.signal]),
    )
    const silence = Promise.withResolvers<null>()
    const unwatch = place.silent.watch('', () => {
      this.#leave(place)
      silence.resolve(null)
    })
    try {
      const first = await Promise.race([answer, silence.promise])
      if (first !== null) return first
      if (request.transaction === undefined && isCertainWrite(request.sql)) return await answer
      const other = await this.#askBeside(request, signal)
      if (other === null) return await answer
      left.abort()
      return other
    } finally {
      unwatch(!place.isLeft)
    }
  }

  /** Null when the request must not be sent twice, or no other node answers it. */
  async #askBeside(
    request: QueryRequest,
    signal: AbortSignal | undefined,
  ): Promise<QueryResponse | null> {
    try {
      const place = await this.#place(signal, request.timeoutMs)
      return request.transaction === undefined
        ? await this.#readAgain(place, request, signal)
        : await this.#ask(place, request, signal)
    } catch {
      return null
    }
  }

  /** @throws MeshError also ERR_READ_ONLY when the statement writes */
  async #readAgain(
    place: Place,
    request: QueryRequest,
    signal: AbortSignal | undefined,
  ): Promise<QueryResponse> {
    const deadlineMs = this.#clock.nowMs() + request.timeoutMs
    const release = this.#retries.tryAcquire() ?? (await this.#waitForRetrySlot(request.timeoutMs))
    try {
      // The tables of the mesh cannot be written, and have no transactions.
      return request.database === MESH_DATABASE
        ? await this.#ask(place, { ...request, timeoutMs: this.#left(deadlineMs) }, signal)
        : await this.#readOnly(place, request, signal, deadlineMs)
    } finally {
      release()
    }
  }

  async #waitForRetrySlot(timeoutMs: number): Promise<Release> {
    const timeout = new AbortController()
    const timer = this.#clock.setTimer(timeoutMs, () => timeout.abort(tooLate()))
    return await this.#retries.acquire(timeout.signal).finally(() => timer.cancel())
  }

  #left(deadlineMs: number): number {
    return Math.max(1, deadlineMs - this.#clock.nowMs())
  }

  /** Runs the statement in a transaction of its own. */
  async #readOnly(
    place: Place,
    request: QueryRequest,
    signal: AbortSignal | undefined,
    deadlineMs: number,
  ): Promise<QueryResponse> {
    const id = randomBytes(16).toString('hex')
    const begun = await this.#ask(
      place,
      {
        ...request,
        sql: 'BEGIN READ ONLY',
        parameters: [],
        timeoutMs: this.#left(deadlineMs),
        access: 'read',
        transaction: { id, step: 'begin' },
      },
      signal,
    )
    const life = begun.batches[Symbol.asyncIterator]()
    // Its end rolls the transaction back.
    const end = (): void => {
      life.return?.().catch(() => undefined)
    }
    try {
      const statement = {
        ...request,
        timeoutMs: this.#left(deadlineMs),
        transaction: { id, step: 'statement' },
      } as const
      const { batches: rows, ...response } = await place.link.send(statement, signal)
      const batches = new PassedBatches(rows, { handleEnded: end })
      await batches.prefetch()
      return { ...response, batches }
    } catch (error) {
      end()
      throw error
    }
  }

  /** Waits for the first rows: until they come, the request can be sent again. */
  async #ask(
    place: Place,
    request: QueryRequest,
    signal: AbortSignal | undefined,
  ): Promise<QueryResponse> {
    const id = request.transaction?.id ?? null
    const handleEnded = (): void => {
      place.inFlight--
      if (id !== null && this.#transactions.get(id) === place) this.#transactions.delete(id)
      this.#closeIfUnused(place)
    }
    place.inFlight++
    try {
      const response = await place.link.send(request, signal)
      const batches = new PassedBatches(response.batches, { handleEnded })
      if (id === null) await batches.prefetch()
      else this.#transactions.set(id, place)
      return { ...response, batches }
    } catch (error) {
      handleEnded()
      throw error
    }
  }

  async #place(signal: AbortSignal | undefined, timeoutMs = Infinity): Promise<Place> {
    if (this.#isClosed) throw notStarted('ERR_NODE_STOPPED', 'the client has been closed')
    if (this.#current !== null) return this.#current
    this.#opening ??= this.#openFirst().finally(() => {
      this.#opening = null
    })
    const opening = this.#opening
    const bound = { clock: this.#clock, timeoutMs, signal, timeoutError: tooLate }
    return await withDeadline(bound, () => opening)
  }

  /** The first node that answers. The preferred ones have a start. */
  #openFirst(): Promise<Place> {
    const { nodes, open } = this.#options
    const all = [...nodes.keys()]
    const order = [...all.filter((index) => index !== this.#lost), ...all].slice(0, nodes.length)
    const { promise, resolve, reject } = Promise.withResolvers<Place>()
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
          if (done.signal.aborted || this.#isClosed) return void link.close()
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

  #enter(index: number, link: Link): Place {
    const clock = this.#clock
    const ping = async (): Promise<void> => {
      const sentMs = clock.nowMs()
      await link.ping()
      this.#slowestPingMs = Math.max(this.#slowestPingMs, clock.nowMs() - sentMs)
    }
    // Nodes that have answered late are busy rather than hanging.
    const answerMs = Math.max(HANGS_AFTER_MS, 2 * this.#slowestPingMs)
    const silent = new SilentPeers({ ping, latencyTo: () => null, answerMs, clock })
    const place: Place = { index, link, silent, inFlight: 0, isLeft: false }
    this.#places.add(place)
    this.#current = place
    this.#returnSoon(place)
    return place
  }

  /** Returns to a preferred node when one answers again. */
  #returnSoon(from: Place): void {
    this.#returning?.cancel()
    if (from.index === 0 || this.#isClosed) return
    this.#returning = this.#clock.setTimer(RETURN_AFTER_MS, () => {
      void this.#return(from)
    })
  }

  async #return(from: Place): Promise<void> {
    const { nodes, open } = this.#options
    for (const [index, node] of nodes.slice(0, from.index).entries()) {
      const link = await open(node, undefined).catch(() => null)
      if (link === null) continue
      if (this.#current !== from || this.#isClosed) return void (await link.close())
      this.#enter(index, link)
      this.#lost = null
      from.isLeft = true
      this.#closeIfUnused(from)
      return
    }
    if (this.#current === from) this.#returnSoon(from)
  }

  #leave(place: Place): void {
    place.isLeft = true
    if (this.#current === place) {
      this.#current = null
      this.#lost = place.index
    }
    this.#closeIfUnused(place)
  }

  #closeIfUnused(place: Place): void {
    if (!place.isLeft || place.inFlight > 0 || !this.#places.delete(place)) return
    place.link.close().catch(() => undefined)
  }
}

function tooLate(): MeshError {
  return notStarted('ERR_QUERY_TIMEOUT', 'the deadline passed before a node could be asked')
}

/**
 * The first loss stays the error: the statement may be a write that took effect there, which the
 * error of the repeated read would deny.
 */
function withRepeat(loss: MeshError, error: unknown): MeshError {
  if (!(error instanceof MeshError) || error.code === 'ERR_READ_ONLY') return loss
  return new MeshError(
    loss.code,
    `${loss.message}. Another node was asked to read it again: ${error.message} (${error.code})`,
    { nextStep: loss.nextStep, details: loss.details, cause: error },
  )
}

/** The node is gone, or about to be. */
function isLoss(error: unknown): error is MeshError {
  return (
    error instanceof MeshError && (error.code === 'ERR_NO_NODE' || error.code === 'ERR_DRAINING')
  )
}

function isCertainWrite(sql: string): boolean {
  return WRITE_WORDS.has(firstWord(sql, 'duckdb'))
}
