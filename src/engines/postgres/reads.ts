/** Runs reads outside transactions. */
import { background } from '../../base/background.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { cancelledError } from '../engine-errors.ts'
import type { EngineRequest } from '../engine.ts'
import { streamResult } from '../result-stream.ts'
import type { QueryRun } from './connections/query-run.ts'
import { type Loan, ReadTurns, singleLoan, startRead } from './connections/read-turns.ts'
import { bind } from './parameters.ts'
import type { ClientPool } from './pool/client-pool.ts'
import type { PooledConnection } from './pool/pooled-connection.ts'
import type { RunResults } from './results/run-results.ts'
import type { FailedRun } from './server-error.ts'
import { checkStrings } from './statements/classifier.ts'

export interface ReadsDeps {
  readonly pool: ClientPool
  readonly results: RunResults
  /** Asks the server to cancel the connection's running statement. */
  readonly cancel: (on: PooledConnection) => Promise<boolean>
  /** Translates an error of the server or the pool for the caller. */
  readonly explain: (error: unknown, failed: FailedRequest) => Promise<Error>
}

export interface FailedRequest extends Omit<FailedRun, 'sql' | 'aborted' | 'isPrimary'> {
  readonly request: EngineRequest
}

/** Grace period before an abandoned read is cancelled: its rest is often in flight already. */
const ABANDON_GRACE_MS = 20
const finish = (): Promise<void> => Promise.resolve()
const noPosition = (): null => null

export class Reads {
  readonly #deps: ReadsDeps
  readonly #turns = new WeakMap<object, ReadTurns>()

  constructor(deps: ReadsDeps) {
    this.#deps = deps
  }

  async execute(request: EngineRequest): Promise<EngineResult> {
    const startedMs = performance.now()
    let run: QueryRun | null = null
    const leave = (): Promise<void> => Promise.resolve(background(run?.end(ABANDON_GRACE_MS)))
    const fail = (error: unknown, delivered = true): Promise<Error> => {
      background(leave())
      return this.#deps.explain(error, {
        request,
        access: 'read',
        delivered,
        isConnecting: run === null,
        isOverdue: performance.now() - startedMs >= (request.timeoutMs ?? Infinity),
      })
    }
    try {
      run = await this.#start(request)
      const { start, encoder } = await this.#deps.results.ofStream(run, request)
      if (start.complete && !run.isComplete) await leave()
      return { ...streamResult({ start, encoder, finish, leave, fail }), position: noPosition }
    } catch (error) {
      throw await fail(error, false)
    }
  }

  async #borrow({ client, signal }: EngineRequest): Promise<Loan> {
    const { pool } = this.#deps
    if (client === undefined) return singleLoan(pool, await pool.acquire(signal))
    const turns = this.#turns.get(client) ?? new ReadTurns(pool)
    this.#turns.set(client, turns)
    return await turns.borrow(signal)
  }

  async #start(request: EngineRequest): Promise<QueryRun> {
    const { sql, parameters, signal, timeoutMs = null, isReadOnly = false } = request
    const { cancel } = this.#deps
    const { values, types } = bind(sql, parameters)
    const { on, isKept, release } = await this.#borrow(request)
    try {
      if (signal.aborted) throw cancelledError()
      if (isReadOnly) checkStrings(sql, on.reported)
    } catch (error) {
      release('clean')
      throw error
    }
    const read = { sql, values, types, timeoutMs, isKept }
    return startRead({ on, release }, read, signal, () => cancel(on))
  }
}
