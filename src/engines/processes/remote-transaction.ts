/** A transaction that runs in an engine process. */
import { randomBytes } from 'node:crypto'
import { anySignal } from '../../base/any-signal.ts'
import { MeshError } from '../../base/errors.ts'
import { background } from '../../base/background.ts'
import type { BeginOptions, EngineRequest, EngineTransaction } from '../engine.ts'
import { type EngineResult, readToEnd } from '../../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest, TransactionStep } from '../../query-protocol/wire/types.ts'
import { TRANSACTION_ID_BYTES } from '../../query-protocol/wire/messages.ts'
import { refuseHiddenSchemas } from '../../sql/hidden-schemas.ts'
import { abortedError, transactionEndedError } from '../engine-errors.ts'

export interface RemoteTransactionDeps {
  /** Sends a request to the process that runs the transaction. */
  readonly send: (request: Partial<QueryRequest>, signal: AbortSignal) => Promise<QueryResponse>
  /** Called once, when the transaction has ended. */
  readonly onEnded: () => void
}

/** The signal for steps that no caller can cancel. */
const noSignal = new AbortController().signal

export class RemoteTransaction implements EngineTransaction {
  readonly #deps: RemoteTransactionDeps
  readonly #id: string
  readonly #life = new AbortController()
  #isEnded = false
  /** A statement was refused before the engine saw it. */
  #isBroken = false

  private constructor(deps: RemoteTransactionDeps, id: string) {
    this.#deps = deps
    this.#id = id
  }

  /** @throws MeshError as `QueryEngine.begin` */
  static async begin(
    deps: RemoteTransactionDeps,
    { access, signal, onLost }: BeginOptions,
  ): Promise<RemoteTransaction> {
    const transaction = new RemoteTransaction(
      deps,
      randomBytes(TRANSACTION_ID_BYTES).toString('hex'),
    )
    try {
      const life = anySignal([signal, transaction.#life.signal])
      const lease = await transaction.#step('begin', { access }, life)
      background(transaction.#watch(lease, onLost))
    } catch (error) {
      deps.onEnded()
      throw error
    }
    return transaction
  }

  async execute(request: EngineRequest): Promise<EngineResult> {
    this.#checkOpen()
    this.#checkWhole()
    const { signal, sql, parameters, timeZone, dividesIntegers, lockTimeoutMs } = request
    if (request.isOwn !== true) this.#checkStatement(sql)
    const statement = { sql, parameters, timeZone, dividesIntegers, lockTimeoutMs }
    return await this.#step('statement', statement, signal)
  }

  async commit(): Promise<void> {
    this.#checkOpen()
    if (this.#isBroken) await this.rollback()
    this.#checkWhole()
    try {
      await readToEnd((await this.#step('commit', {}, noSignal)).batches)
    } catch (error) {
      if (error instanceof MeshError && isBreak(error) && error.details['started'] !== 'no')
        throw new MeshError('ERR_QUERY_AMBIGUOUS', 'the engine process ended during the commit', {
          cause: error,
        })
      throw error
    }
  }

  async rollback(): Promise<void> {
    if (this.#isEnded) return
    try {
      await readToEnd((await this.#step('rollback', {}, noSignal)).batches)
    } catch {
      // The engine process rolls back any transaction that it has lost track of.
    }
    this.#life.abort()
  }

  #step(
    step: TransactionStep['step'],
    request: Partial<QueryRequest>,
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    return this.#deps.send({ ...request, transaction: { id: this.#id, step } }, signal)
  }

  /** Watches the response to `begin`, which ends with the transaction or fails with its process. */
  async #watch(lease: QueryResponse, onLost: BeginOptions['onLost']): Promise<void> {
    try {
      await readToEnd(lease.batches)
    } catch (error) {
      if (error instanceof MeshError && isBreak(error))
        onLost?.(
          new MeshError('ERR_TRANSACTION_LOST', 'the engine process of the transaction ended', {
            cause: error,
          }),
        )
    }
    this.#isEnded = true
    this.#deps.onEnded()
  }

  #checkStatement(sql: string): void {
    try {
      refuseHiddenSchemas(sql)
    } catch (error) {
      this.#isBroken = true
      throw error
    }
  }

  #checkWhole(): void {
    if (this.#isBroken) throw abortedError()
  }

  #checkOpen(): void {
    if (this.#isEnded) throw transactionEndedError()
  }
}

/** Whether the connection to the process broke, as opposed to an error that the engine reports. */
export function isBreak({ code }: MeshError): boolean {
  return code === 'ERR_PEER_UNREACHABLE' || code === 'ERR_QUERY_BROKEN'
}
