/**
 * Runs a function between the begin and the commit of a transaction. The begin stays open beside
 * the queries of the function, so that each side notices when the other is gone: if the program
 * dies, the node rolls back; if the node dies, the program gets an error.
 */
import { randomBytes } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { MeshError, notStarted } from '../base/errors.ts'
import { isDatabaseName } from '../base/name-forms.ts'
import { type EngineBatch, readToEnd } from '../query-protocol/results/encoded-result.ts'
import { writeParts } from '../query-protocol/across-databases.ts'
import { transactionLoss } from '../query-protocol/transaction-loss.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest, RouteReport, TransactionStep } from '../query-protocol/wire/types.ts'
import { isStop } from '../query-protocol/write-outcome.ts'
import { firstWord, looksLikeRead } from '../sql/statements.ts'
import { withCallerStack } from './caller-stack.ts'
import { openResult } from './open-result.ts'
import { toRequest } from './request.ts'
import { StatementResults } from './statement-results.ts'
import type {
  IsolationLevel,
  QueryResult,
  Transaction,
  TransactionOptions,
  TransactionQueryOptions,
} from './types.ts'
import { IS_DEFAULT_TIMEOUT } from '../query-protocol/paused.ts'

/** Sends a request to the node. Its errors explain the loss of the connection. */
export type SendRequest = (
  request: QueryRequest,
  signal: AbortSignal | undefined,
) => Promise<QueryResponse>

const ISOLATION_LEVELS: readonly IsolationLevel[] = [
  'read committed',
  'repeatable read',
  'serializable',
]
const timeoutMsDefault = 600_000
const stepTimeoutMsDefault = 30_000

/** @throws MeshError; what `work` throws, after a rollback */
export async function runTransaction<T>(
  send: SendRequest,
  database: string | readonly string[],
  work: (transaction: Transaction) => Promise<T>,
  options: TransactionOptions = {},
): Promise<T> {
  const isolation = isolationStatement(options)
  const databases = Array.isArray(database) ? [...new Set<string>(database)] : [database as string]
  const transaction = await OpenTransaction.begin(send, databases, options)
  let result: T
  try {
    // The isolation level must be set before any other statement.
    if (isolation !== null && databases.length === 1) await transaction.query(isolation)
    result = await work(transaction)
  } catch (error) {
    await transaction.rollback()
    throw error
  }
  await transaction.commit()
  return result
}

/** @throws MeshError ERR_OPTION_INVALID */
function isolationStatement({ isolation }: TransactionOptions): string | null {
  if (isolation === undefined) return null
  if (!ISOLATION_LEVELS.includes(isolation))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `isolation is ${JSON.stringify(isolation)}; it takes ${ISOLATION_LEVELS.join(', ')}`,
    )
  return `SET TRANSACTION ISOLATION LEVEL ${isolation.toUpperCase()}`
}

class OpenTransaction implements Transaction {
  readonly route: RouteReport | null
  readonly #send: SendRequest
  readonly #request: QueryRequest
  readonly #id: string
  readonly #databases: readonly string[]
  readonly #begin: AsyncIterator<EngineBatch>
  /** Why the transaction has ended; null while it is open. */
  #over: unknown = null
  /** Databases where a statement timed out or was cancelled, but may have written all the same. */
  readonly #stoppedIn = new Set<string>()
  readonly #results = new StatementResults()
  /** The statements that the node has not answered before the commit began. */
  readonly #unanswered = new Set<Promise<unknown>>()
  #isCommitting = false

  private constructor(
    send: SendRequest,
    request: QueryRequest,
    { id, databases }: { readonly id: string; readonly databases: readonly string[] },
    { route, batches }: QueryResponse,
  ) {
    this.#send = send
    this.#request = request
    this.#id = id
    this.#databases = databases
    this.route = route
    this.#begin = batches[Symbol.asyncIterator]()
    this.#begin.next().then(
      () => {
        this.#over ??= endedError()
      },
      (error: unknown) => {
        this.#over ??= this.#explain(error)
      },
    )
  }

  /** @throws MeshError */
  static async begin(
    send: SendRequest,
    databases: readonly string[],
    { readOnly = false, timeoutMs, signal, isolation, ...rest }: TransactionOptions,
  ): Promise<OpenTransaction> {
    const [database] = databases
    if (databases.length === 0 || (databases.length > 1 && !databases.every(isDatabaseName)))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${JSON.stringify(databases)} is no list of databases`,
        {
          nextStep: "Name them as in transaction(['orders', 'stock'], …).",
        },
      )
    const id = randomBytes(16).toString('hex')
    // A node without support for transactions refuses this statement.
    const sql = readOnly ? 'BEGIN READ ONLY' : 'BEGIN'
    const request: QueryRequest = {
      ...toRequest(sql, {
        [IS_DEFAULT_TIMEOUT]: timeoutMs === undefined,
        ...rest,
        ...(database === undefined ? {} : { database }),
        timeoutMs: timeoutMs ?? timeoutMsDefault,
      }),
      access: readOnly ? 'read' : 'write',
    }
    signal?.throwIfAborted()
    const response = await (databases.length === 1
      ? send({ ...request, transaction: { id, step: 'begin' } }, signal)
      : send(
          {
            ...request,
            sql: isolationStatement(isolation === undefined ? {} : { isolation }) ?? sql,
            parameters: writeParts(databases.map((name) => ({ database: name }))),
            transaction: { id, step: 'begin', scope: 'across' },
          },
          signal,
        ))
    return new OpenTransaction(send, request, { id, databases }, response)
  }

  async query(sql: string, options: TransactionQueryOptions = {}): Promise<QueryResult> {
    if (this.#over !== null) throw this.#over
    const database = this.#databaseOf(options)
    // A return to this savepoint would keep the stopped write.
    if (this.#stoppedIn.has(database) && firstWord(sql, 'unknown') === 'SAVEPOINT')
      throw notStarted(
        'ERR_TRANSACTION_ABORTED',
        'an earlier statement of the transaction timed out or was cancelled',
      )
    const { timeoutMs = stepTimeoutMsDefault, signal, ...rest } = options
    const { parameters } = toRequest(sql, { ...rest, timeoutMs })
    const noteStop = (error: unknown, mayWrite: boolean): unknown => {
      if (mayWrite && error instanceof MeshError && isStop(error)) this.#stoppedIn.add(database)
      return error
    }
    const answer: Promise<QueryResponse> = this.#step(
      'statement',
      { database, sql, parameters, timeoutMs },
      signal,
    ).then(
      (response) => {
        if (!this.#isCommitting) this.#unanswered.delete(answer)
        // ROLLBACK TO a savepoint has undone the stopped write.
        if (this.#stoppedIn.has(database) && firstWord(sql, 'unknown') === 'ROLLBACK')
          this.#stoppedIn.delete(database)
        const explain = (error: unknown): unknown =>
          noteStop(this.#failed(error, 'statement'), !looksLikeRead(sql))
        return this.#results.add(response, explain)
      },
      (error: unknown) => {
        if (!this.#isCommitting) this.#unanswered.delete(answer)
        // Even a SELECT may have written, through a function.
        throw noteStop(error, this.#request.access === 'write')
      },
    )
    this.#unanswered.add(answer)
    return await openResult(answer)
  }

  /** @throws MeshError ERR_OPTION_INVALID */
  #databaseOf({ database }: TransactionQueryOptions): string {
    const databases = this.#databases
    const own = this.#request.database
    if (databases.length === 1 && (database === undefined || own === '')) return own
    if (database !== undefined && databases.includes(database)) return database
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the statement names ${database ?? 'no database'}, and the transaction has ${databases.join(', ')}`,
      {
        nextStep: `Pass one of them, as in query(sql, { database: '${own}' }).`,
        details: { started: 'no' },
      },
    )
  }

  /** @throws MeshError */
  async commit(): Promise<void> {
    this.#isCommitting = true
    try {
      await this.#finishStatements()
    } catch (error) {
      // The end of the transaction, as by its timeout, also cancels its statement.
      const cause = this.#over ?? error
      await this.rollback()
      throw cause
    }
    const committing = this.#step('commit', { sql: 'COMMIT' })
    // Whatever the outcome, the program can't use the transaction any more.
    this.#over = endedError()
    try {
      await readToEnd((await committing).batches)
    } catch (error) {
      throw withCallerStack(transactionLoss(error, 'commit'))
    } finally {
      await this.#begin.return?.()
    }
  }

  /**
   * Waits for the statements that the program has not awaited, so that the commit overtakes none.
   * @throws the reason why the transaction must not commit
   */
  async #finishStatements(): Promise<void> {
    await this.#results.close()
    for (const answer of this.#unanswered) {
      await answer
      await this.#results.close()
      // The code that has waited for this answer may send another statement.
      await setImmediate()
    }
    if (this.#over !== null) throw this.#over
    if (this.#stoppedIn.size > 0)
      throw notStarted(
        'ERR_TRANSACTION_ABORTED',
        'a statement of the transaction timed out or was cancelled, so nothing was kept',
      )
  }

  /** Never rejects: if the node does not get the rollback, it rolls back when the begin closes. */
  async rollback(): Promise<void> {
    if (this.#over === null) {
      const rollingBack = this.#step('rollback', { sql: 'ROLLBACK' })
      this.#over = endedError()
      // Wait for it, so that an immediate retry finds no locks.
      await Promise.allSettled([rollingBack.then(({ batches }) => readToEnd(batches))])
      await this.#begin.return?.()
    }
    await Promise.allSettled([this.#results.close()])
  }

  async #step(
    step: Exclude<TransactionStep['step'], 'begin'>,
    changes: Partial<QueryRequest>,
    signal?: AbortSignal,
  ): Promise<QueryResponse> {
    const request: QueryRequest = {
      ...this.#request,
      access: 'unknown',
      timeoutMs: stepTimeoutMsDefault,
      ...changes,
      transaction: { id: this.#id, step },
    }
    try {
      return await this.#send(request, signal)
    } catch (error) {
      throw this.#failed(error, step)
    }
  }

  /** Remembers the first loss, because later steps only learn that the transaction is gone. */
  #failed(error: unknown, step: TransactionStep['step']): unknown {
    const loss = transactionLoss(error, step)
    if (step === 'statement' && loss instanceof MeshError && loss.code === 'ERR_TRANSACTION_LOST')
      this.#over ??= loss
    return loss
  }

  #explain(error: unknown): unknown {
    if (!(error instanceof MeshError) || error.code !== 'ERR_QUERY_TIMEOUT')
      return transactionLoss(error, 'begin')
    return new MeshError(
      'ERR_QUERY_TIMEOUT',
      `the transaction took longer than ${this.#request.timeoutMs} ms and was rolled back`,
      {
        nextStep: 'Give it more time with timeoutMs, or do less in one transaction.',
        details: { started: 'no' },
        cause: error,
      },
    )
  }
}

function endedError(): MeshError {
  return notStarted('ERR_TRANSACTION_LOST', 'the transaction has ended')
}
