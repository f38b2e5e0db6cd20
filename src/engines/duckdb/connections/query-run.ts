/**
 * Runs one query on a pooled connection. Cancelling the query interrupts its calls. The connection
 * is released exactly once, and is reused only if it is clean.
 *
 * DuckDB's binding ends a failed stream like a complete one: with an empty chunk and no error. Only
 * the result's type differs: it is invalid. To find the reason, the statement runs again under
 * EXPLAIN ANALYZE, which keeps no rows and reports errors.
 */
import type duckdb from '@duckdb/node-bindings'
import { anySignal } from '../../../base/any-signal.ts'
import type { Log } from '../../../base/log.ts'
import { background } from '../../../base/background.ts'
import { emptyChunk, type OpenResult } from '../results/open-result.ts'
import { cancelledError } from '../../engine-errors.ts'
import type { Writer } from '../conflicts/writer.ts'
import type { Writers } from '../conflicts/writers.ts'
import type { EngineConnection } from './engine-connection.ts'
import type { EngineThreads } from './engine-threads.ts'
import { interruptible } from './interruptible.ts'

export interface QueryRunDeps {
  readonly connection: EngineConnection
  readonly signal: AbortSignal
  readonly threads: EngineThreads
  readonly release: (state: 'clean' | 'dirty') => void
  readonly log: Log
}

export class QueryRun {
  readonly #deps: QueryRunDeps
  readonly #onAbort: () => void
  #result: OpenResult | null = null
  #inTransaction = false
  #writing: { readonly writers: Writers; readonly writer: Writer } | null = null
  #leavesState = false
  #isUninterrupted = false
  #calls = 0
  #ending: Promise<void> | null = null
  #ahead: Promise<duckdb.DataChunk | null> | null = null
  /** Interrupts a prefetch when the run ends. Created with the first prefetch. */
  #leaving: AbortController | null = null
  #callSignal: AbortSignal

  constructor(deps: QueryRunDeps) {
    this.#deps = deps
    this.#callSignal = deps.signal
    // Between two pulls only this listener sees the abort. During a call, the call fails and its
    // caller ends the run.
    this.#onAbort = () => {
      if (this.#calls === 0) background(this.end())
    }
    deps.signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  get connection(): EngineConnection {
    return this.#deps.connection
  }

  get signal(): AbortSignal {
    return this.#deps.signal
  }

  /** @throws MeshError ERR_QUERY_CANCELLED; the engine's own error */
  async call<T>(work: (connection: duckdb.Connection) => Promise<T>): Promise<T> {
    const { connection, threads } = this.#deps
    const signal = this.#callSignal
    if (signal.aborted || this.#ending !== null) throw cancelledError()
    if (this.#isUninterrupted) return await work(connection.raw)
    return await this.#asCall(() =>
      threads.run(signal, () => interruptible(connection.raw, signal, () => work(connection.raw))),
    )
  }

  /**
   * Begins a read-only transaction, so that a write misclassified as a read fails. Call it first.
   */
  async begin(): Promise<void> {
    this.#inTransaction = true
    await this.call(() => this.#deps.connection.frame('begin'))
  }

  /** Begins the transaction of a write. Call it first. @throws as `Writers.begin` */
  async beginWrite(writers: Writers): Promise<Writer> {
    const { connection, signal } = this.#deps
    this.#inTransaction = true
    return await this.#asCall(async () => {
      const writer = await writers.begin(connection, signal, true)
      this.#writing = { writers, writer }
      await writer.occupy()
      return writer
    })
  }

  /** Once DuckDB's commit has begun, cancelling has no effect. @throws as `Writers.commit` */
  async commit(writers: Writers, writer: Writer): Promise<void> {
    if (this.#ending !== null) throw cancelledError()
    await this.#asCall(() => writers.commit(writer, this.#deps.signal))
    this.#inTransaction = false
  }

  /** Holds one thread for the work. Cancelling refuses its next `call`, but interrupts none. */
  async uninterrupted<T>(work: () => Promise<T>): Promise<T> {
    this.#isUninterrupted = true
    return await this.#asCall(() => this.#deps.threads.run(this.signal, work)).finally(() => {
      this.#isUninterrupted = false
    })
  }

  /** Keeps a cancellation from ending the run during the work. */
  async #asCall<T>(work: () => Promise<T>): Promise<T> {
    this.#calls++
    try {
      return await work()
    } finally {
      this.#calls--
    }
  }

  opened(result: OpenResult, leavesState: boolean): void {
    this.#result = result
    this.#leavesState = leavesState
  }

  /**
   * Returns the next chunk, or null at the end of a complete result.
   * @throws StreamBrokenError; the errors of `call`
   */
  fetch(): Promise<duckdb.DataChunk | null> {
    const ahead = this.#ahead
    this.#ahead = null
    return ahead ?? this.#fetch()
  }

  /** Prefetches the chunk for the next `fetch`. */
  fetchAhead(): void {
    if (this.#ahead !== null || this.#ending !== null) return
    if (this.#leaving === null) {
      this.#leaving = new AbortController()
      this.#callSignal = anySignal([this.#deps.signal, this.#leaving.signal])
    }
    this.#ahead = this.#fetch()
    // The next `fetch` reports a failure. After a cancellation no `fetch` may follow, and the
    // interrupt may have come too late, so end the run here.
    const endIfAborted = (): void => {
      if (this.#deps.signal.aborted) background(this.end())
    }
    this.#ahead.then(endIfAborted, endIfAborted)
  }

  #fetch(): Promise<duckdb.DataChunk | null> {
    return (this.#result as OpenResult).fetch((work) => this.call(work))
  }

  /** Resolves when the connection is released. Idempotent; never rejects. */
  end(): Promise<void> {
    return (this.#ending ??= this.#end())
  }

  async #end(): Promise<void> {
    const { signal, release } = this.#deps
    signal.removeEventListener('abort', this.#onAbort)
    const ahead = this.#ahead
    this.#ahead = null
    if (ahead !== null) {
      this.#leaving?.abort()
      // A failure has been reported already, or comes from the interrupt.
      const chunk = await ahead.catch(() => null)
      if (chunk !== null) emptyChunk(chunk)
    }
    await this.#writing?.writer.occupy()
    const clean = await this.#cleanUp()
    this.#writing?.writers.end(this.#writing.writer)
    release(clean && !this.#leavesState ? 'clean' : 'dirty')
  }

  /** Closes the result and ends the transaction. Returns whether it worked. */
  async #cleanUp(): Promise<boolean> {
    const { connection, threads, log } = this.#deps
    const { signal } = new AbortController()
    const result = this.#result
    this.#result = null
    try {
      if (result?.isRunning === true) await threads.run(signal, () => result.stop(connection.raw))
      result?.close()
      if (this.#inTransaction) await threads.run(signal, () => connection.frame('rollback'))
      return true
    } catch (error) {
      // Usually `begin` was interrupted and left nothing to roll back. The connection is not
      // reused.
      log.debug({ error }, 'A connection was closed because its last query could not be ended.')
      return false
    }
  }
}
