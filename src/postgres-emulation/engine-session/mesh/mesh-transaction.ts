/** A transaction of an engine, as a session holds it. */
import { randomBytes } from 'node:crypto'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import { STILL_ACTIVE } from '../../../sql/isolation-marks.ts'
import { type EngineBatch, readToEnd } from '../../../query-protocol/results/encoded-result.ts'
import { transactionLoss } from '../../../query-protocol/transaction-loss.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import type { QueryRequest } from '../../../query-protocol/wire/types.ts'
import { TRANSACTION_ID_BYTES } from '../../../query-protocol/wire/messages.ts'

export type SendRequest = (request: QueryRequest, signal: AbortSignal) => Promise<QueryResponse>

/** A session tells of work that has not reached the engine at most this often. */
const ACTIVITY_MS = 250

export interface TransactionDeps {
  readonly clock: Clock
  readonly send: SendRequest
  readonly create: (sql: string) => QueryRequest
  /** Whether the session is working for its client. */
  readonly isBusy: () => boolean
}

export class MeshTransaction {
  readonly #id: string
  readonly #deps: TransactionDeps
  /** Stream that lasts as long as the transaction. Closing it rolls the transaction back. */
  readonly #lease: AsyncIterator<EngineBatch>
  /** Why the transaction was lost; null while it is open. */
  #loss: unknown = null
  #isEnded = false
  #isExecuting = false
  /** Whether the client has done something since the engine last heard of it. */
  #hasNews = false
  #timer: Timer | null = null
  #telling: Promise<unknown> | null = null

  private constructor(id: string, deps: TransactionDeps, { batches }: QueryResponse) {
    this.#id = id
    this.#deps = deps
    this.#lease = batches[Symbol.asyncIterator]()
    this.#lease.next().catch((error: unknown) => {
      this.#loss = transactionLoss(error, 'begin')
    })
  }

  /**
   * Begins a transaction with the access of `request`.
   * @throws MeshError
   */
  static async begin(
    deps: TransactionDeps,
    request: QueryRequest,
    signal: AbortSignal,
  ): Promise<MeshTransaction> {
    const id = randomBytes(TRANSACTION_ID_BYTES).toString('hex')
    const begin = { ...request, transaction: { id, step: 'begin' } } as const
    return new MeshTransaction(id, deps, await deps.send(begin, signal))
  }

  /** @throws MeshError */
  async execute(request: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    if (this.#loss !== null) throw this.#loss
    this.#isExecuting = true
    try {
      if (this.#telling !== null) await this.#telling
      return await this.#sendStatement(request, signal)
    } catch (error) {
      throw this.#loss ?? transactionLoss(error, 'statement')
    } finally {
      this.#isExecuting = false
      this.#hasNews = false
    }
  }

  /** Keeps the transaction from being idle while its client reads the catalogue or settings. */
  handleActivity(): void {
    this.#hasNews = true
    if (!this.#isEnded) this.#timer ??= this.#deps.clock.setTimer(ACTIVITY_MS, () => this.#tell())
  }

  #tell(): void {
    this.#timer = null
    if (this.#loss !== null) return
    const isBusy = this.#deps.isBusy()
    if ((this.#hasNews || isBusy) && !this.#isExecuting && this.#telling === null) {
      const told = this.#sendStatement(
        this.#deps.create(STILL_ACTIVE),
        new AbortController().signal,
      )
      // The lease or the next statement reports a lost transaction.
      this.#telling = Promise.allSettled([told.then(({ batches }) => readToEnd(batches))]).then(
        () => (this.#telling = null),
      )
    }
    this.#hasNews = false
    if (isBusy) this.handleActivity()
  }

  #sendStatement(request: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    return this.#deps.send({ ...request, transaction: { id: this.#id, step: 'statement' } }, signal)
  }

  /** @throws MeshError if a commit fails; a rollback never does */
  async end(step: 'commit' | 'rollback', request: QueryRequest): Promise<void> {
    this.#isEnded = true
    this.#timer?.cancel()
    if (this.#telling !== null) await this.#telling
    if (step === 'commit' && this.#loss !== null) throw this.#loss
    const signal = new AbortController().signal
    const transaction = { id: this.#id, step }
    try {
      const { batches } = await this.#deps.send({ ...request, transaction }, signal)
      await readToEnd(batches)
    } catch (error) {
      // A failed rollback is harmless: the node rolls back once the lease is closed.
      if (step === 'commit') throw transactionLoss(error, step)
    } finally {
      await this.#lease.return?.()
    }
  }
}
