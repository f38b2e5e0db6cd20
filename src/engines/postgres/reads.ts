/**
 * Runs reads outside transactions. Readers that can decode the server's rows get them unchanged;
 * for others they are encoded here.
 */
import type { EngineRequest } from '../engine.ts'
import { type EngineResult, takesServerRows } from '../../query-protocol/results/encoded-result.ts'
import { textsOf, locateRows } from '../../query-protocol/results/postgres/server-rows.ts'
import type { ClientPool } from './pool/client-pool.ts'
import type { PooledConnection } from './pool/pooled-connection.ts'
import type { RowsRead, TextRow } from './connections/portal.ts'
import { ReadRun } from './connections/read-run.ts'
import { parameterTypes, parameterValues } from './parameters.ts'
import type { ResultDescription } from './wire/message-reader.ts'
import { encodeNothing, ResultEncoder } from './results/result-encoder.ts'
import { streamResult, SMALL_RESULT_BYTES_MAX } from '../result-stream.ts'
import {
  hasLateTimes,
  ServerRowsBatches,
  type ServerRowsHeaders,
} from './results/server-rows-result.ts'
import { checkStrings } from './statements/classifier.ts'
import type { TypeCatalog } from './results/type-catalog.ts'
import { cancelledError } from '../engine-errors.ts'
import { type Loan, ReadTurns, singleLoan } from './connections/read-turns.ts'

export interface ReadsDeps {
  readonly pool: ClientPool
  readonly types: TypeCatalog
  readonly headers: ServerRowsHeaders
  /** Asks the server to cancel the connection's running statement. */
  readonly cancel: (on: PooledConnection) => Promise<boolean>
  /** Translates an error of the server or the pool for the caller. */
  readonly explain: (error: unknown, failed: FailedRead) => Promise<Error>
}

export interface FailedRead {
  readonly request: EngineRequest
  /** Whether the caller of the read has rows already. */
  readonly delivered: boolean
  /** The read failed before it got a connection. */
  readonly isConnecting: boolean
  /** The statement's timeout has passed. */
  readonly isOverdue: boolean
}

const noPosition = (): null => null

export class Reads {
  readonly #deps: ReadsDeps
  readonly #turns = new WeakMap<object, ReadTurns>()

  constructor(deps: ReadsDeps) {
    this.#deps = deps
  }

  async execute(request: EngineRequest): Promise<EngineResult> {
    const { headers } = this.#deps
    const startedMs = performance.now()
    let run: ReadRun | null = null
    const fail = (error: unknown, delivered = true): Promise<Error> => {
      run?.leave()
      return this.#deps.explain(error, {
        request,
        delivered,
        isConnecting: run === null,
        isOverdue: performance.now() - startedMs >= (request.timeoutMs ?? Infinity),
      })
    }
    try {
      run = await this.#start(request)
      // Wait for all of a small result, so that it goes as one message.
      if (!run.hasEnded) await run.wait(SMALL_RESULT_BYTES_MAX)
      const description = run.description as ResultDescription
      if (takesServerRows(request.formats)) {
        const known = headers.known(description)
        const header = known === undefined ? await headers.find(description) : known
        if (header !== null && !hasLateTimes(description, run.peek()))
          return {
            format: 'postgres',
            header,
            batches: new ServerRowsBatches(run, fail),
            position: noPosition,
          }
      }
      return await this.#encode(run, description, fail)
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

  async #start(request: EngineRequest): Promise<ReadRun> {
    const { sql, parameters, signal, timeoutMs, isReadOnly = false } = request
    const { cancel } = this.#deps
    const statement = {
      sql,
      values: parameterValues(parameters),
      types: parameterTypes(parameters),
      timeoutMs: timeoutMs ?? null,
    }
    const { on, isKept, release } = await this.#borrow(request)
    try {
      if (signal.aborted) throw cancelledError()
      if (isReadOnly) checkStrings(sql, on.reported)
    } catch (error) {
      release('clean')
      throw error
    }
    return new ReadRun({
      on,
      statement: { isKept, ...statement },
      signal,
      cancel: () => cancel(on),
      release,
    })
  }

  async #encode(
    run: ReadRun,
    { columns }: ResultDescription,
    fail: (error: unknown) => Promise<Error>,
  ): Promise<EngineResult> {
    const encoder = new ResultEncoder({
      read: async (): Promise<RowsRead> => {
        await run.wait(0)
        const taken = run.take()
        const rows = taken === null ? [] : readRows(taken.bytes, columns.length)
        return { columns, rows, isLast: run.hasEnded, count: null }
      },
      typesOf: (described) => this.#deps.types.typesOf(described),
    })
    const start = columns.length === 0 ? encodeNothing() : await encoder.start()
    if (columns.length === 0) run.leave()
    const result = streamResult({
      start,
      encoder,
      finish: () => Promise.resolve(),
      leave: () => {
        run.leave()
        return Promise.resolve()
      },
      fail,
    })
    return { ...result, position: noPosition }
  }
}

function readRows(messages: Buffer, columnCount: number): TextRow[] {
  const located = locateRows(columnCount, messages)
  const columns = Array.from({ length: columnCount }, (_, column) => textsOf(located, column))
  return Array.from({ length: located.rowCount }, (_, row) =>
    columns.map((texts) => texts[row] as string | null),
  )
}
