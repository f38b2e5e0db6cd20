/**
 * Runs the queries of the program that embeds the node. They reach the query handler without a
 * socket. Like a client's queries, they have deadlines, and a shutdown waits for them.
 */
import { withClientSpan } from '../client/client-span.ts'
import { openResult } from '../client/open-result.ts'
import { toRequest } from '../client/request.ts'
import { runTransaction } from '../client/transaction.ts'
import type { QueryOptions, QueryResult, Transaction, TransactionOptions } from '../client/types.ts'
import type { ClientRights } from '../query-protocol/core/client-rights.ts'
import { MeshError, notStarted, toMeshError } from '../base/errors.ts'
import { type Clock, type Timer, waitAtMost } from '../base/time/clock.ts'
import type { Log } from '../base/log.ts'
import type { StreamRemote } from '../base/streams/streams.ts'
import type { EngineBatch } from '../query-protocol/results/encoded-result.ts'
import type { QueryHandler, QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import { encodeValue } from '../query-protocol/wire/values.ts'
import { guarded } from '../base/background.ts'
import { loggedError } from '../query-protocol/logged-error.ts'
import { PendingWrite } from '../query-protocol/write-outcome.ts'
import { isHandedBack } from '../query-protocol/paused.ts'
import { readAhead } from '../client/read-ahead.ts'

export interface OwnQueriesDeps {
  readonly handler: QueryHandler
  readonly clock: Clock
  readonly log: Log
}

/** Maximum number of concurrent queries from the program that embeds the node. */
export const OWN_QUERIES_MAX = 10_000

/**
 * The caller identity of all the embedding program's queries. It is one shared object, so that any
 * of these queries can continue a transaction that the program began.
 */
const self: StreamRemote = { kind: 'local-client', isShared: true }

export class OwnQueries {
  readonly #deps: OwnQueriesDeps
  readonly #running = new Set<OwnQuery>()
  #isDraining = false
  /**
   * Whether `stream` still accepts queries. It stays true during the first part of a shutdown,
   * because a statement that the HTTP or PostgreSQL server has accepted may need several queries.
   */
  #servesSessions = true
  #onIdle: (() => void) | null = null

  constructor(deps: OwnQueriesDeps) {
    this.#deps = deps
  }

  /** Number of queries whose result has not been fetched to the end. */
  get inFlight(): number {
    return this.#running.size
  }

  /** @throws MeshError */
  async query(sql: string, options: QueryOptions = {}): Promise<QueryResult> {
    return await openResult(this.#send(toRequest(sql, options), options.signal).then(readAhead))
  }

  /** Runs a request and returns its result batches without decoding them. @throws MeshError */
  async stream(
    request: QueryRequest,
    signal: AbortSignal,
    rights: ClientRights | null = null,
  ): Promise<QueryResponse> {
    if (signal.aborted) throw notStarted('ERR_QUERY_CANCELLED', 'the caller cancelled the query')
    try {
      return await this.#admit(request, signal, this.#servesSessions).start(rights)
    } catch (error) {
      if (!isHandedBack(error, request)) throw error
      return await this.stream(request, signal, rights)
    }
  }

  /** Runs `work` in a transaction. @throws MeshError, or any error that `work` throws */
  async transaction<T>(
    database: string | readonly string[],
    work: (transaction: Transaction) => Promise<T>,
    options: TransactionOptions = {},
  ): Promise<T> {
    const send = this.#send.bind(this)
    return await runTransaction(send, database, work, options)
  }

  async #send(request: QueryRequest, signal: AbortSignal | undefined): Promise<QueryResponse> {
    try {
      return await withClientSpan(request, async (spanned) =>
        this.#admit(spanned, signal, !this.#isDraining).start(),
      )
    } catch (error) {
      if (!isHandedBack(error, request)) throw error
      return await this.#send(request, signal)
    }
  }

  #admit(request: QueryRequest, signal: AbortSignal | undefined, isOpen: boolean): OwnQuery {
    const { parameters, transaction } = request
    const isInside = transaction !== undefined && transaction.step !== 'begin'
    if (!isOpen && !isInside)
      throw notStarted('ERR_NODE_STOPPED', 'the node is stopping, or has stopped')
    // Check that the parameters can be encoded. A local run does not need that, but a query must
    // not succeed locally and fail only when it is forwarded.
    parameters.forEach(encodeValue)
    signal?.throwIfAborted()
    if (this.#running.size >= OWN_QUERIES_MAX)
      throw notStarted(
        'ERR_OVERLOADED',
        `${OWN_QUERIES_MAX} queries of this program are running, which is the limit`,
      )
    const query = new OwnQuery(this.#deps, request, signal, () => {
      this.#running.delete(query)
      if (this.#running.size === 0) this.#onIdle?.()
    })
    this.#running.add(query)
    return query
  }

  /**
   * Shuts down: refuses new queries, gives running ones up to `boundMs`, and then aborts the rest.
   * @param sessions resolves when the HTTP and PostgreSQL clients have finished; until then,
   * `stream` still accepts their queries
   */
  async drain(boundMs: number, sessions?: Promise<unknown>): Promise<void> {
    const { clock } = this.#deps
    const untilMs = clock.nowMs() + boundMs
    this.#isDraining = true
    if (sessions !== undefined) await waitAtMost(clock, boundMs, sessions)
    this.#servesSessions = false
    if (this.#running.size > 0) {
      const idle = new Promise<void>((resolve) => (this.#onIdle = resolve))
      await waitAtMost(clock, Math.max(0, untilMs - clock.nowMs()), idle)
    }
    const running = [...this.#running]
    for (const query of running)
      query.stop(
        new MeshError('ERR_DRAINING', 'the node is shutting down and gave the query no more time'),
      )
    await Promise.all(running.map((query) => query.untilStopped()))
  }
}

/** One running query of the embedding program, which is also the iterator over its result. */
class OwnQuery implements AsyncIterableIterator<EngineBatch, undefined> {
  readonly #deps: OwnQueriesDeps
  readonly #request: QueryRequest
  readonly #controller = new AbortController()
  readonly #timer: Timer
  readonly #signal: AbortSignal | undefined
  readonly #onEnded: () => void
  /**
   * Rejects the promise that the caller is awaiting now. It is replaced at each step, because
   * racing every step against one long-lived promise would keep all steps in memory.
   */
  #reject: ((error: MeshError) => void) | null = null
  #batches: AsyncIterator<EngineBatch> | null = null
  #write: PendingWrite | null = null
  #isEnded = false
  #stopped: MeshError | null = null
  readonly #onAbort = guarded((): void => {
    const cause: unknown = this.#signal?.reason
    this.stop(new MeshError('ERR_QUERY_CANCELLED', 'the caller cancelled the query', { cause }))
  })

  constructor(
    deps: OwnQueriesDeps,
    request: QueryRequest,
    signal: AbortSignal | undefined,
    onEnded: () => void,
  ) {
    this.#deps = deps
    this.#request = request
    this.#signal = signal
    this.#onEnded = onEnded
    const { timeoutMs } = request
    this.#timer = deps.clock.setTimer(timeoutMs, () => {
      const message = `the deadline passed after ${Math.round(timeoutMs)} ms`
      this.stop(new MeshError('ERR_QUERY_TIMEOUT', message))
    })
    signal?.addEventListener('abort', this.#onAbort, { once: true })
  }

  /** @throws MeshError */
  async start(rights: ClientRights | null = null): Promise<QueryResponse> {
    const { signal } = this.#controller
    const beginWrite = (): void => {
      if (this.#stopped !== null) throw this.#stopped
      this.#write ??= new PendingWrite(this.#deps.clock, (error) => this.#halt(error))
    }
    const answering = this.#deps.handler(this.#request, {
      remote: self,
      signal,
      rights,
      beginWrite,
    })
    try {
      const response = await this.#unlessStopped(answering)
      this.#batches = response.batches[Symbol.asyncIterator]()
      this.#write?.handleAnswer()
      return { ...response, batches: this, isWrite: this.#write !== null }
    } catch (error) {
      // If the handler still answers after the query was stopped, release that result.
      answering.then(
        ({ batches }) => {
          this.#release(batches[Symbol.asyncIterator]())
        },
        () => undefined,
      )
      throw this.#failed(error)
    }
  }

  /** Stops the query. For a write, first waits briefly to learn whether it committed. */
  stop(error: MeshError): void {
    if (!this.#isEnded && this.#write?.waitsAfter(error) === true) this.#controller.abort(error)
    else this.#halt(error)
  }

  async untilStopped(): Promise<void> {
    await this.#write?.untilEnded()
  }

  /** Fails the query for its caller at once, without waiting for the engine to stop. */
  #halt(error: MeshError): void {
    if (this.#isEnded) return
    this.#end()
    this.#stopped = error
    this.#reject?.(error)
    this.#controller.abort(error)
    if (this.#batches !== null) this.#release(this.#batches)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async next(): Promise<IteratorResult<EngineBatch, undefined>> {
    try {
      if (this.#stopped !== null) throw this.#stopped
      const batches = this.#batches as AsyncIterator<EngineBatch>
      const { done, value } = await this.#unlessStopped(batches.next())
      if (done !== true) return { done: false, value }
      this.#end()
      return { done: true, value: undefined }
    } catch (error) {
      throw this.#failed(error)
    }
  }

  async return(): Promise<IteratorResult<EngineBatch, undefined>> {
    if (!this.#isEnded) {
      this.#end()
      // Also abort the signal: the batches may come from a generator, which skips its clean-up if
      // `return` is called before it has started.
      this.#controller.abort(
        new MeshError('ERR_QUERY_CANCELLED', 'the reader of the result stopped'),
      )
    }
    await this.#batches?.return?.()
    return { done: true, value: undefined }
  }

  async #unlessStopped<T>(step: Promise<T>): Promise<T> {
    try {
      return await new Promise<T>((resolve, reject) => {
        this.#reject = reject
        step.then(resolve, reject)
      })
    } finally {
      this.#reject = null
    }
  }

  #failed(error: unknown): MeshError {
    this.#end()
    const failure = toMeshError(error)
    if (failure.code === 'ERR_INTERNAL')
      this.#deps.log.error(
        { err: loggedError(failure.cause ?? failure, this.#request) },
        'a query failed because of a bug in this program',
      )
    return this.#write?.explain(failure) ?? failure
  }

  #release(batches: AsyncIterator<EngineBatch>): void {
    batches.return?.().catch((error: unknown) => {
      this.#deps.log.debug({ err: error }, 'releasing a result failed')
    })
  }

  #end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#timer.cancel()
    this.#write?.handleEnded()
    this.#signal?.removeEventListener('abort', this.#onAbort)
    this.#onEnded()
  }
}
