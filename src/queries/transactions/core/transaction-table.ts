/**
 * Bounds the open transactions of this node: their number, the time without a statement, and the
 * total time. A client that stops in the middle of a transaction holds a connection and locks, so
 * each bound ends in a rollback, after which the transaction can be repeated.
 *
 * The idle time starts at the end of the last statement and is suspended while one runs, because a
 * statement has its own deadline. The total time is never suspended, but starts again with each
 * batch of a bulk load, whose length depends on its data.
 */
import { Deadlines } from '../../../base/core/deadlines.ts'
import { completeOptions, count, duration, HOUR_MS } from '../../../base/options/core/ranges.ts'

export const TRANSACTION_OPTIONS = {
  openMax: count(
    32,
    [0, 10_000],
    'Maximum number of open multi-statement transactions on this node; 0 refuses them. Further ones wait for a slot; raise it if they wait long. Each holds an engine connection and its locks.',
  ),
  idleMs: duration(
    30_000,
    [100, HOUR_MS],
    'Roll back a transaction that runs no statement for this long. Raise it for clients that pause between statements; lower it to free forgotten locks sooner.',
  ),
  lifetimeMs: duration(
    600_000,
    [100, 24 * HOUR_MS],
    'Roll back a transaction that stays open for this long, even while a statement runs. Raise it for long batch jobs. On DuckDB, each batch of rdb db:import or COPY FROM starts the time again.',
  ),
}

export type TransactionOptions = { readonly [Name in keyof typeof TRANSACTION_OPTIONS]: number }

export type TransactionEnd = 'committed' | 'rolled-back' | 'idle' | 'lifetime' | 'lost'

export type TransactionEffect = {
  readonly kind: 'roll-back'
  readonly id: string
  readonly reason: 'idle' | 'lifetime'
}

export type TransactionRefusal = 'full' | 'known'

export interface TransactionCounters {
  readonly begun: number
  readonly refused: number
  readonly committed: number
  readonly rolledBack: number
  /** Rolled back by the idle time and by the total time. */
  readonly idle: number
  readonly lifetime: number
  /** The client, a peer or the engine was gone. */
  readonly lost: number
}

interface Open {
  endsAtMs: number
  running: number
}

export class TransactionTable {
  readonly options: TransactionOptions
  readonly #open = new Map<string, Open>()
  readonly #deadlines = new Deadlines<string>()
  readonly #counters = {
    begun: 0,
    refused: 0,
    committed: 0,
    rolledBack: 0,
    idle: 0,
    lifetime: 0,
    lost: 0,
  }

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor(options: Readonly<Partial<TransactionOptions>> = {}) {
    this.options = completeOptions('transactions', TRANSACTION_OPTIONS, options)
  }

  get open(): number {
    return this.#open.size
  }

  get isFull(): boolean {
    return this.#open.size >= this.options.openMax
  }

  get counters(): TransactionCounters {
    return { ...this.#counters }
  }

  /** Reserves a slot until `end`; call it before the engine begins. Returns null on success. */
  begin(nowMs: number, id: string): TransactionRefusal | null {
    const refusal = this.#open.has(id) ? 'known' : this.isFull ? 'full' : null
    if (refusal !== null) {
      this.#counters.refused++
      return refusal
    }
    this.#counters.begun++
    // The begin itself counts as a statement: it may have to wait for a connection.
    const open = { endsAtMs: nowMs + this.options.lifetimeMs, running: 1 }
    this.#open.set(id, open)
    this.#arm(nowMs, id, open)
    return null
  }

  /** A statement starts or waits to start. Ignored if the transaction is not open. */
  handleStart(nowMs: number, id: string): void {
    this.#handleRunning(nowMs, id, 1)
  }

  /** A bulk load has stored another batch of rows. Ignored if the transaction is not open. */
  handleLoaded(nowMs: number, id: string): void {
    const open = this.#open.get(id)
    if (open === undefined) return
    open.endsAtMs = nowMs + this.options.lifetimeMs
    this.#arm(nowMs, id, open)
  }

  handleFinish(nowMs: number, id: string): void {
    this.#handleRunning(nowMs, id, -1)
  }

  /** The transaction ended or could not begin: frees its slot. Later calls are ignored. */
  end(_nowMs: number, id: string, end: TransactionEnd): void {
    if (!this.#open.delete(id)) return
    this.#deadlines.delete(id)
    this.#counters[end === 'rolled-back' ? 'rolledBack' : end]++
  }

  nextDeadlineMs(): number | null {
    return this.#deadlines.nextMs()
  }

  /** Returns transactions to roll back; call `end` afterwards. */
  handleTimeout(nowMs: number): TransactionEffect[] {
    const effects: TransactionEffect[] = []
    for (const id of this.#deadlines.takeAllDue(nowMs)) {
      const open = this.#open.get(id)
      if (open !== undefined)
        effects.push({
          kind: 'roll-back',
          id,
          reason: nowMs >= open.endsAtMs ? 'lifetime' : 'idle',
        })
    }
    return effects
  }

  #handleRunning(nowMs: number, id: string, change: 1 | -1): void {
    const open = this.#open.get(id)
    if (open === undefined) return
    open.running += change
    this.#arm(nowMs, id, open)
  }

  #arm(nowMs: number, id: string, { endsAtMs, running }: Open): void {
    this.#deadlines.set(
      id,
      running > 0 ? endsAtMs : Math.min(endsAtMs, nowMs + this.options.idleMs),
    )
  }
}
