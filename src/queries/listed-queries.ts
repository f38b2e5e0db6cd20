/**
 * Runs queries and transactions on listed servers: the PostgreSQL servers in a `servers=all` URL,
 * to which this node connects directly. Routing treats such a server like a peer, and this class
 * answers in place of that peer. Each server has its own admission queue, so that a server that
 * hangs does not block the others.
 */
import { notStarted, MeshError } from '../base/errors.ts'
import type { Databases } from '../databases/databases.ts'
import { awaitWrite } from '../databases/local/await-write.ts'
import type { QueryEngine } from '../engines/engine.ts'
import { acceptsReplica } from '../engines/postgres/statements/unreplicated.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import { readHints } from '../sql/hint-comments.ts'
import type { AdmissionDriver } from './admission/admission-driver.ts'
import { executeAdmitted } from './admission/admitted-run.ts'
import { runLocally, type LocalRunDeps } from './placement/local-run.ts'
import { isAfterWrite } from './placement/own-writes.ts'
import { TransactionTable, type TransactionOptions } from './transactions/core/transaction-table.ts'
import { OpenTransactions, type OpenTransactionsDeps } from './transactions/open-transactions.ts'

export interface ListedQueriesDeps
  extends LocalRunDeps, Pick<OpenTransactionsDeps, 'uses' | 'refusalOf'> {
  readonly databases: Pick<Databases, 'get'>
  readonly createAdmission: () => AdmissionDriver
  readonly transactions: Readonly<Partial<TransactionOptions>>
}

interface Server {
  readonly engine: QueryEngine
  readonly admission: AdmissionDriver
  readonly transactions: OpenTransactions
}

export class ListedQueries {
  readonly #deps: ListedQueriesDeps
  /**
   * The state of each listed PostgreSQL server, keyed by database and address. A server that was
   * unregistered stays in the map so that its open transactions can finish.
   */
  readonly #servers = new Map<string, Server>()

  constructor(deps: ListedQueriesDeps) {
    this.#deps = deps
  }

  /** @throws MeshError ERR_NOT_SERVING, ERR_TOO_STALE, and whatever the server answers */
  async run(address: string, request: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    const { database, after, transaction, timeoutMs } = request
    const server = this.#serverAt(address, database)
    const { engine, transactions } = server
    const context = { signal, deadlineMs: this.#deps.clock.nowMs() + timeoutMs, route: null }
    if (transaction?.step === 'statement')
      return await transactions.execute(transaction.id, request, context)
    if (transaction?.step === 'commit') return await transactions.commit(transaction.id, context)
    if (transaction?.step === 'rollback')
      return await transactions.rollback(transaction.id, context)
    if (transaction?.scope === 'part' && request.access !== 'read') throw noRecoveryError(database)
    const position = isAfterWrite(after)
      ? await awaitWrite(engine, after, address, signal)
      : undefined
    if (transaction !== undefined)
      return await transactions.begin(transaction.id, request, { ...context, session: null })
    return await runLocally(this.#deps, {
      ...context,
      position,
      execute: () =>
        executeAdmitted({ ...this.#deps, ...server }, engine, {
          ...request,
          ...context,
          acceptsReplica: (what) =>
            acceptsReplica(
              what,
              readHints(request.sql, request.hints),
              this.#deps.databases.get(database).hasWriter(),
            ),
        }),
      release: () => undefined,
    })
  }

  stop(): void {
    for (const server of this.#servers.values()) close(server)
  }

  /** @throws MeshError ERR_NOT_SERVING */
  #serverAt(address: string, database: string): Server {
    const key = `${database} ${address}`
    const known = this.#servers.get(key)
    const engine = this.#deps.databases.get(database).listedAt(address)?.engine ?? known?.engine
    if (engine === undefined)
      throw notStarted('ERR_NOT_SERVING', `this node does not list ${address} for ${database}`)
    if (known?.engine === engine) return known
    if (known !== undefined) close(known)
    this.#forgetClosed()
    const admission = this.#deps.createAdmission()
    const transactions = new OpenTransactions({
      ...this.#deps,
      admission,
      engines: new Map([[database, engine]]),
      table: new TransactionTable(this.#deps.transactions),
      // Both callbacks do nothing: work on a remote server is not load of this host, and the code
      // that forwarded a commit has already recorded the write.
      countRunning: () => undefined,
      onWritten: () => undefined,
    })
    const server = { engine, admission, transactions }
    this.#servers.set(key, server)
    return server
  }

  /**
   * Forgets the servers that their database no longer lists, once their engine is no longer ready.
   */
  #forgetClosed(): void {
    for (const [key, server] of this.#servers) {
      const { engine } = server
      const { listed } = this.#deps.databases.get(engine.database)
      if (engine.isReady() || listed.some((one) => one.engine === engine)) continue
      close(server)
      this.#servers.delete(key)
    }
  }
}

function close({ engine, admission, transactions }: Server): void {
  transactions.stop()
  admission.close(notStarted('ERR_DRAINING', `this node has stopped using ${engine.database}`))
}

function noRecoveryError(database: string): MeshError {
  return new MeshError(
    'ERR_TRANSACTION_UNSUPPORTED',
    `${database} cannot take part in a transaction across databases: no node would recover its prepared transactions`,
    {
      nextStep: 'Start a node whose URL names only the primary, without servers=all.',
      details: { started: 'no' },
    },
  )
}
