/** Counts the queries and transactions that use an engine, so that it closes only when idle. */
import { MeshError } from '../../base/errors.ts'

export type EngineUse = 'queries' | 'transactions'

interface Uses {
  queries: number
  transactions: number
  /** Callbacks to run when the last use ends. */
  waiting: Array<() => void>
  /** The engine closes although it is in use. */
  isCutOff: boolean
}

export class EngineUses {
  readonly #uses = new Map<string, Uses>()

  openTransactions(database: string): number {
    return this.#uses.get(database)?.transactions ?? 0
  }

  /** Counts the running queries and open transactions. */
  running(database: string): number {
    const { queries = 0, transactions = 0 } = this.#uses.get(database) ?? {}
    return queries + transactions
  }

  handleStart(database: string, use: EngineUse): void {
    let uses = this.#uses.get(database)
    if (uses === undefined) {
      uses = { queries: 0, transactions: 0, waiting: [], isCutOff: false }
      this.#uses.set(database, uses)
    }
    uses[use]++
  }

  /** Call it once for each `handleStart`. */
  handleEnd(database: string, use: EngineUse): void {
    const uses = this.#uses.get(database)
    if (uses === undefined) return
    uses[use]--
    if (this.running(database) > 0) return
    uses.isCutOff = false
    for (const resolve of uses.waiting.splice(0)) resolve()
  }

  /** Marks the remaining uses of an engine that is about to close, and returns their number. */
  cutOff(database: string): number {
    const running = this.running(database)
    const uses = this.#uses.get(database)
    if (uses !== undefined && running > 0) uses.isCutOff = true
    return running
  }

  /** Replaces the cancellation that a closing engine reports by an error that names the cause. */
  explain(database: string, error: unknown): unknown {
    if (
      this.#uses.get(database)?.isCutOff !== true ||
      !(error instanceof MeshError) ||
      error.code !== 'ERR_QUERY_CANCELLED'
    )
      return error
    return new MeshError(
      'ERR_DRAINING',
      `this node stopped serving ${database} before the query ended`,
      {
        nextStep: 'Send it again: another node that serves the database takes it, if there is one.',
        cause: error,
      },
    )
  }

  async untilIdle(database: string): Promise<void> {
    const uses = this.#uses.get(database)
    if (uses !== undefined && this.running(database) > 0)
      await new Promise<void>((resolve) => {
        uses.waiting.push(resolve)
      })
  }
}
