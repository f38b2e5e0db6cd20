/** The connection of a shell: an open transaction, and a new connection after a restart. */
import { randomUUID } from 'node:crypto'
import type { Client, QueryResult, Transaction } from '../../client/types.ts'
import { MeshError } from '../../base/errors.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import type { DecimalForm, ResultBatch } from '../../query-protocol/results/types.ts'
import { withBatches } from '../query/progress.ts'
import { printed } from '../query/result-writer.ts'
import { addressed } from '../query/several-databases.ts'
import { transactionWord, type TransactionWord } from './statements.ts'

/** Longer than any node keeps an idle transaction open, so that the node's own limit applies. */
const transactionTimeoutMs = 24 * 3_600_000

export interface SessionDeps {
  /** One name, or several with commas between them. */
  readonly database: string
  readonly timeoutMs: number
  readonly decimals: DecimalForm
  readonly isStrict?: boolean
  readonly connect: (signal: AbortSignal) => Promise<Client>
}

export interface Answer {
  readonly result: QueryResult
  readonly route: RouteReport | null
}

interface OpenTransaction {
  readonly transaction: Transaction
  hasFailed: boolean
  /** A statement never reached the node, so the node would commit the others. */
  lacksStatement?: true
  /** Resolves when the transaction has ended. */
  readonly end: (how: 'commit' | 'rollback') => Promise<void>
}

/** Thrown into the client's transaction function to roll back without an error. */
const rolledBack = Symbol('rolled back')

export class ShellSession {
  /** Change it only between transactions. */
  database: string
  readonly #deps: SessionDeps
  /** Lets statements see what earlier ones wrote, on whichever copy they run. */
  readonly #name = `shell-${randomUUID()}`
  #client: Promise<Client> | null = null
  #open: OpenTransaction | null = null

  constructor(deps: SessionDeps) {
    this.#deps = deps
    this.database = deps.database
  }

  /** The options that all queries and transactions of the shell have. */
  get #shared(): { readonly session: string; readonly strict?: true } {
    return { session: this.#name, ...(this.#deps.isStrict === true ? { strict: true } : {}) }
  }

  /** `failed` means that only ROLLBACK is possible, wholly or to a savepoint. */
  get transactionState(): 'none' | 'open' | 'failed' {
    return this.#open === null ? 'none' : this.#open.hasFailed ? 'failed' : 'open'
  }

  /** Connects if there is no connection. @throws MeshError */
  async client(signal: AbortSignal): Promise<Client> {
    const connecting = (this.#client ??= this.#deps.connect(signal))
    try {
      return await connecting
    } catch (error) {
      if (this.#client === connecting) this.#client = null
      throw error
    }
  }

  /**
   * Runs a statement. BEGIN, COMMIT and ROLLBACK return a sentence instead of a result.
   * @throws MeshError
   */
  async run(text: string, signal: AbortSignal): Promise<Answer | string> {
    const word = transactionWord(text)
    if (word !== null) return await this.#changeTransaction(word, signal)
    const { timeoutMs, decimals } = this.#deps
    const open = this.#open
    const databases = this.database.split(',')
    const { database, sql } = this.#addressed(databases, text)
    if (open === null) {
      const result = await this.#onConnection(
        signal,
        async (client) =>
          await printed(
            await client.query(sql, { database, timeoutMs, signal, ...this.#shared }),
            decimals,
          ),
      )
      return { result, route: result.route }
    }
    try {
      const result = await printed(
        await open.transaction.query(sql, {
          ...(databases.length > 1 && { database }),
          timeoutMs,
          signal,
        }),
        decimals,
      )
      // After a failure only the return to a savepoint succeeds.
      open.hasFailed = open.lacksStatement === true
      return { result: withBatches(result, this.#noteFailure(result, open)), route: null }
    } catch (error) {
      this.#fail(open, error)
      throw error
    }
  }

  /** A statement without a database fails its transaction like any other mistake. */
  #addressed(databases: readonly string[], text: string): ReturnType<typeof addressed> {
    try {
      return addressed(databases, text)
    } catch (error) {
      if (this.#open !== null) this.#open.hasFailed = this.#open.lacksStatement = true
      throw error
    }
  }

  /** Closes the connection. Returns whether an open transaction was rolled back. */
  async close(): Promise<boolean> {
    const open = this.#open
    if (open !== null) await open.end('rollback').catch(() => undefined)
    this.#open = null
    const client = this.#client
    this.#client = null
    // A failed connection was already reported.
    await client?.then(
      (connected) => connected.close(),
      () => undefined,
    )
    return open !== null
  }

  async #changeTransaction(word: TransactionWord, signal: AbortSignal): Promise<string> {
    const open = this.#open
    if (word.kind === 'begin') {
      if (open !== null)
        throw new MeshError('ERR_OPTION_INVALID', 'a transaction is already open', {
          nextStep: 'End it with COMMIT or ROLLBACK first.',
        })
      this.#open = await this.#onConnection(signal, (client) => this.#begin(client, word, signal))
      const { route } = this.#open.transaction
      return `Transaction started${route === null || this.database.includes(',') ? '' : ` on ${route.executedBy.name}`}${word.isReadOnly ? ', read only' : ''}.`
    }
    if (open === null)
      throw new MeshError('ERR_OPTION_INVALID', 'no transaction is open', {
        nextStep: 'Start one with BEGIN.',
      })
    this.#open = null
    await open.end(open.lacksStatement === true ? 'rollback' : word.kind)
    if (open.lacksStatement === true && word.kind === 'commit')
      throw new MeshError(
        'ERR_TRANSACTION_ABORTED',
        'a statement named no database, so nothing was kept',
      )
    return word.kind === 'commit' ? 'Committed.' : 'Rolled back.'
  }

  /** The client runs a transaction as a callback, which here waits for COMMIT or ROLLBACK. */
  async #begin(
    client: Client,
    { isReadOnly: readOnly, isolation }: Extract<TransactionWord, { kind: 'begin' }>,
    signal: AbortSignal,
  ): Promise<OpenTransaction> {
    const started = Promise.withResolvers<Transaction>()
    const ending = Promise.withResolvers<'commit' | 'rollback'>()
    const starting = new AbortController()
    const abort = (): void => starting.abort(signal.reason)
    signal.addEventListener('abort', abort)
    const ended = client
      .transaction(
        this.database.includes(',') ? this.database.split(',') : this.database,
        async (transaction) => {
          started.resolve(transaction)
          if ((await ending.promise) === 'rollback') throw rolledBack
        },
        {
          readOnly,
          ...(isolation === null ? {} : { isolation }),
          timeoutMs: transactionTimeoutMs,
          signal: starting.signal,
          ...this.#shared,
        },
      )
      .catch((error: unknown) => {
        started.reject(error as Error)
        if (error !== rolledBack) throw error
      })
    // The transaction may fail long before end() is called.
    ended.catch(() => undefined)
    try {
      return {
        transaction: await started.promise,
        hasFailed: false,
        end: async (how) => {
          ending.resolve(how)
          await ended
        },
      }
    } finally {
      // From now on, Ctrl-C cancels a statement and leaves the transaction to the user.
      signal.removeEventListener('abort', abort)
    }
  }

  /** Retries on a new connection if the old one was lost before the work started. */
  async #onConnection<T>(signal: AbortSignal, work: (client: Client) => Promise<T>): Promise<T> {
    const isNew = this.#client === null
    const client = await this.client(signal)
    try {
      return await work(client)
    } catch (error) {
      if (!isLoss(error)) throw error
      this.#client = null
      await client.close().catch(() => undefined)
      if (isNew || signal.aborted || error.details['started'] !== 'no') throw error
      return await work(await this.client(signal))
    }
  }

  async *#noteFailure(
    result: QueryResult,
    open: OpenTransaction,
  ): AsyncGenerator<ResultBatch, void, void> {
    try {
      yield* result
    } catch (error) {
      this.#fail(open, error)
      throw error
    }
  }

  #fail(open: OpenTransaction, error: unknown): void {
    open.hasFailed = true
    const isLost = error instanceof MeshError && error.code === 'ERR_TRANSACTION_LOST'
    if (!isLost && !isLoss(error)) return
    // The node has already rolled it back.
    this.#open = null
    open.end('rollback').catch(() => undefined)
  }
}

/** Whether the connection or the node is gone, so that a new connection may help. */
function isLoss(error: unknown): error is MeshError {
  return (
    error instanceof MeshError &&
    (error.code === 'ERR_NO_NODE' ||
      error.code === 'ERR_NODE_STOPPED' ||
      error.code === 'ERR_PEER_UNREACHABLE' ||
      error.code === 'ERR_QUERY_BROKEN' ||
      (error.code === 'ERR_QUERY_AMBIGUOUS' && error.details['started'] === 'unknown'))
  )
}
