/**
 * Decides when a primary checkpoints, besides DuckDB's own rule for a log of 16 MiB: after a change
 * of the schema, after a recovery, and before the file is closed.
 *
 * DuckDB refuses a checkpoint while a transaction has changes or is older than a change of the
 * schema. The log is then enough, and the checkpoint stays due. It is not enough for a computed
 * column (schema-changes.ts). Such a commit waits until it is alone, and is written as a checkpoint
 * and not to the log, so that a kill leaves all of it or nothing.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { unlessAborted } from '../../../base/unless-aborted.ts'
import { cancelledError } from '../../engine-errors.ts'
import { engineThreads } from '../connections/engine-threads.ts'
import { runStatement } from '../raw-database.ts'
import { type EngineFailure, readFailure } from '../sql-error.ts'
import type { FileWatch } from './file-watch.ts'

/** At zero, these settings make each commit a checkpoint. The sandbox must leave them open. */
export const CHECKPOINT_SETTINGS = {
  checkpoint_threshold: "'0b'",
  auto_checkpoint_skip_wal_threshold: '0',
} as const

/** Longest wait of a commit for the other statements and transactions. New ones wait as long. */
const ALONE_WAIT_MS = 5_000
const POLL_MS = 10
const NEVER = new AbortController().signal

export interface CheckpointsDeps {
  readonly database: string
  /** A connection for this class alone. */
  readonly connection: duckdb.Connection
  readonly watch: FileWatch
  /** Number of statements and transactions that use the database. */
  readonly users: () => number
  readonly onFailure: (failure: EngineFailure) => void
  readonly log: Log
}

export class Checkpoints {
  readonly #deps: CheckpointsDeps
  /** The tail of the queue of statements on the connection. */
  #queue: Promise<unknown> = Promise.resolve()
  /** Resolves when the commit that must be alone has ended. */
  #alone: Promise<void> | null = null
  #isDue = false

  constructor(deps: CheckpointsDeps) {
    this.#deps = deps
  }

  /** Whether new statements and transactions must wait for `untilResumed`. */
  get isPaused(): boolean {
    return this.#alone !== null
  }

  /** @throws MeshError ERR_QUERY_CANCELLED */
  async untilResumed(signal: AbortSignal): Promise<void> {
    if (this.#alone !== null)
      await unlessAborted(this.#alone, signal, () => cancelledError({ started: 'no' }))
  }

  /** Returns whether the log is now in the file. Never rejects. */
  checkpoint(): Promise<boolean> {
    this.#isDue = true
    return this.#inTurn(async () => {
      const { connection, watch, database, log, onFailure } = this.#deps
      if (!watch.mayCheckpoint()) return false
      this.#isDue = false
      try {
        await watch.write(() => runStatement(connection, 'CHECKPOINT'))
        return true
      } catch (error) {
        const failure = readFailure(error)
        if (failure.kind === 'TransactionContext') this.#isDue = true
        else log.warn({ database }, `A checkpoint of ${database} failed: ${failure.message}`)
        onFailure(failure)
        return false
      }
    })
  }

  /** Repeats a checkpoint that transactions have prevented. Never rejects. */
  async catchUp(): Promise<void> {
    if (this.#isDue && !this.isPaused) await this.checkpoint()
  }

  /**
   * Commits the one transaction of the caller as a checkpoint.
   * @throws MeshError ERR_TRANSACTION_CONFLICT without calling `commit`; ERR_QUERY_AMBIGUOUS
   */
  async commitAlone(commit: () => Promise<void>): Promise<void> {
    const { users, database } = this.#deps
    if (this.#alone !== null) throw notAloneError()
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#alone = promise
    try {
      if (!(await within(ALONE_WAIT_MS, () => users() <= 1))) throw notAloneError()
      await this.#configure((name, value) => `SET GLOBAL ${name} = ${value}`)
      await commit().finally(() => this.#configure((name) => `RESET GLOBAL ${name}`))
      // DuckDB has used the log after all if the engine's own reads, as for digests, were in the
      // way.
      if (!(await within(ALONE_WAIT_MS, () => this.checkpoint())))
        throw new MeshError(
          'ERR_QUERY_AMBIGUOUS',
          `the change of ${database} is committed, but its checkpoint failed: after a crash the column may have other values`,
          { nextStep: 'Look at the log and the disk of the node, then run CHECKPOINT.' },
        )
    } finally {
      this.#alone = null
      resolve()
    }
  }

  /** Returns the error with which an invalidated database refuses everything; otherwise null. */
  probe(): Promise<EngineFailure | null> {
    return this.#inTurn(() =>
      runStatement(this.#deps.connection, 'SELECT txid_current()').then(() => null, readFailure),
    )
  }

  async close(): Promise<void> {
    await this.#queue
    duckdb.disconnect_sync(this.#deps.connection)
  }

  /** Only an invalidated database refuses, and the commit or checkpoint then reports that. */
  #configure(statement: (name: string, value: string) => string): Promise<void> {
    const { connection, onFailure } = this.#deps
    const sql = Object.entries(CHECKPOINT_SETTINGS).map(([name, value]) => statement(name, value))
    return this.#inTurn(() =>
      runStatement(connection, sql.join('; ')).catch((error: unknown) => {
        onFailure(readFailure(error))
      }),
    )
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#queue.then(() => engineThreads.run(NEVER, work))
    this.#queue = Promise.allSettled([done])
    return done
  }
}

/** Polls, because neither DuckDB nor the pools report the end of a transaction. */
async function within(ms: number, isDone: () => boolean | Promise<boolean>): Promise<boolean> {
  const untilMs = performance.now() + ms
  while (!(await isDone())) {
    if (performance.now() >= untilMs) return false
    await sleep(POLL_MS)
  }
  return true
}

function notAloneError(): MeshError {
  return new MeshError(
    'ERR_TRANSACTION_CONFLICT',
    'an ALTER TABLE that computes a column commits only while nothing else uses the database; it was rolled back',
    { nextStep: 'End the open transactions and long queries, and send it again.' },
  )
}
