/**
 * Decides when a primary checkpoints, besides DuckDB's own rule for a log of 16 MiB: after a change
 * of the schema, after a recovery, before the file is closed, and when its followers need it.
 *
 * DuckDB refuses a checkpoint while a transaction has changes or is older than a change of the
 * schema. The log is then enough, and the checkpoint stays due. It is not enough for a computed
 * column (schema-changes.ts). Such a commit waits until it is alone, and is written as a checkpoint
 * and not to the log, so that a kill leaves all of it or nothing. Nor is it enough for a follower,
 * so every change of the schema commits like that where a follower may have to take over.
 *
 * While checkpoints are recorded, this class also applies DuckDB's rule, to announce each of them.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import duckdb from '@duckdb/node-bindings'
import { raceSignal } from 'race-signal'
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { cancelledError, lockTimeoutError, closedError } from '../../engine-errors.ts'
import type { Access } from '../../engine.ts'
import { engineThreads } from '../connections/engine-threads.ts'
import type { WrittenSince } from '../duckdb-options.ts'
import { runStatement } from '../raw-database.ts'
import { type EngineFailure, readFailure } from '../sql-error.ts'
import type { CheckpointRecord } from './checkpoint-record.ts'
import type { FileWatch } from './file-watch.ts'
import { WrittenBlocks } from './written-blocks.ts'

/** At zero, these settings make each commit a checkpoint. The sandbox must leave them open. */
export const CHECKPOINT_SETTINGS = {
  checkpoint_threshold: "'0b'",
  auto_checkpoint_skip_wal_threshold: '0',
} as const

/** Longest wait of a commit for the transactions that are open. Nothing else waits meanwhile. */
const OPEN_WAIT_MS = 10_000
/** Longest wait after that for the other statements and transactions. New ones wait as long. */
const ALONE_WAIT_MS = 5_000
/** New writes wait this long for a checkpoint that the running ones prevent. */
const MAKE_WAY_MS = 250
/** If that was in vain, they do not wait again for this long. */
const MAKE_WAY_AGAIN_MS = 5_000
/** The shortest and longest wait of new write transactions for the end of steady ones. */
const DRAIN_MS = { first: 5_000, max: 20_000 }
/** After such a wait, they work undisturbed for this many times as long. */
const DRAIN_SPACING = 2
/** A shorter log is not worth such a wait. */
const DRAIN_LOG_BYTES = 4 * 2 ** 20
const COLLECT_MS = 2_000
/** Makes every commit go to the log, where a checkpoint then announces itself to the node. */
const ALWAYS_LOG = `SET GLOBAL auto_checkpoint_skip_wal_threshold = ${Number.MAX_SAFE_INTEGER}`
const NO_AUTOMATIC = "SET GLOBAL checkpoint_threshold = '1000TB'"
const AUTOMATIC = 'RESET GLOBAL checkpoint_threshold'
const LOG_BYTES_MAX = 16 * 2 ** 20
const NOT_ALONE =
  'this change of the schema commits only while nothing else uses the database; it was rolled back'
const POLL_MS = 10
const NEVER = new AbortController().signal

/** The start of a single statement, or of a transaction. */
export type Start = Access | `${Access} transaction`
const WRITES: readonly Start[] = ['write', 'write transaction']
const TRANSACTIONS: readonly Start[] = ['read transaction', 'write transaction']

export interface CheckpointsDeps {
  readonly database: string
  /** A connection for this class alone. */
  readonly connection: duckdb.Connection
  readonly watch: FileWatch
  readonly record: CheckpointRecord
  /** Number of statements and transactions that use the database. */
  readonly users: () => number
  readonly transactions: () => number
  /** The write transactions and single writes that are open. */
  readonly writers: () => readonly object[]
  readonly onFailure: (failure: EngineFailure) => void
  readonly log: Log
}

/** Others have kept using the database, so that a commit was not alone in time. */
export class NotAloneError extends MeshError {
  constructor() {
    super('ERR_TRANSACTION_CONFLICT', NOT_ALONE, {
      nextStep: 'End the open transactions and long queries, and send it again.',
    })
  }
}

export class Checkpoints {
  readonly #deps: CheckpointsDeps
  /** The tail of the queue of statements on the connection. */
  #queue: Promise<unknown> = Promise.resolve()
  /** Settles when a commit that is alone, and no longer waits for others, has its checkpoint. */
  #committing: Promise<unknown> = Promise.resolve()
  #hasAloneCommit = false
  #isDue = false
  readonly #written: WrittenBlocks
  /** The end of each pause, with the starts that wait for it. */
  readonly #holds = new Map<Promise<void>, readonly Start[]>()
  /** The writers that were open when a checkpoint was first prevented; null if none was. */
  #preventers: readonly object[] | null = null
  #drain = { atMs: 0, forMs: DRAIN_MS.first }
  /** Followers cannot pass a change of the schema before its checkpoint. */
  #isSchemaDue = false
  #endNodesHold: (() => void) | null = null
  #makeWayAtMs = 0
  #collectAtMs = 0
  #isUsed = false
  #isClosed = false

  constructor(deps: CheckpointsDeps) {
    this.#deps = deps
    this.#written = new WrittenBlocks(deps.connection, deps.watch)
  }

  /** Whether a new statement or transaction must wait for `untilResumed`. */
  isPaused(start: Start): boolean {
    this.#isUsed = true
    return this.#holdsOf(start).length > 0
  }

  /** @throws MeshError ERR_QUERY_CANCELLED */
  async untilResumed(start: Start, signal: AbortSignal): Promise<void> {
    const resumed = Promise.all(this.#holdsOf(start))
    await raceSignal(resumed, signal, { translateError: () => cancelledError({ started: 'no' }) })
  }

  /** See `DuckDbEngine.writtenBlocks`. @throws the engine's own error */
  async writtenBlocks(holdMs: number): Promise<WrittenSince> {
    const endEarlier = this.#endNodesHold
    this.#endNodesHold = holdMs > 0 ? this.#hold(WRITES, holdMs) : null
    endEarlier?.()
    await this.#committing
    if (this.#isClosed) throw closedError()
    return await this.#inTurn(async () => {
      if (!this.#written.isOn) await runStatement(this.#deps.connection, ALWAYS_LOG)
      return await this.#written.take()
    })
  }

  /** See `DuckDbOptions.checkpointRecord`. Never rejects. */
  async recordAt(path: string | null): Promise<void> {
    const { record } = this.#deps
    await this.#committing
    if (this.#isClosed || (path === null && !record.isKept)) return
    await Promise.all([
      this.#configure([path === null ? AUTOMATIC : NO_AUTOMATIC]),
      record.keepAt(path),
    ])
  }

  /** Like `checkpoint`, but writes that keep overlapping do not prevent it. */
  async insist(): Promise<boolean> {
    await this.#committing
    if (await this.checkpoint()) return true
    if (!this.#isDue || performance.now() < this.#makeWayAtMs) return false
    const endHold = this.#hold(WRITES, MAKE_WAY_MS)
    const isDone = await within(MAKE_WAY_MS, () => this.checkpoint()).finally(endHold)
    if (!isDone) this.#makeWayAtMs = performance.now() + MAKE_WAY_AGAIN_MS
    return isDone
  }

  /** Never rejects. */
  async handleSchemaChanged(): Promise<void> {
    this.#isSchemaDue = true
    await this.checkpoint()
  }

  /** Returns whether the log is now in the file. Never rejects. */
  checkpoint(): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false)
    this.#isDue = true
    return this.#inTurn(async () => {
      const { connection, watch, record, database, log, onFailure } = this.#deps
      if (!watch.mayCheckpoint()) return false
      this.#isDue = false
      try {
        await watch.write(() => record.announce(() => runStatement(connection, 'CHECKPOINT')))
        this.#preventers = null
        this.#isSchemaDue = false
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

  /**
   * Repeats a checkpoint that transactions have prevented, and keeps DuckDB's record of file
   * operations short. Never rejects.
   */
  async catchUp(): Promise<void> {
    const { users, watch, record, onFailure } = this.#deps
    await record.catchUp()
    if (!this.#hasAloneCommit) {
      // Without a record, DuckDB applies its rule itself, unless writers keep overlapping.
      const isWritten = record.isKept || this.#deps.writers().length > 0
      if (isWritten && watch.logBytes >= LOG_BYTES_MAX) await this.insist()
      if (this.#isDue && !(await this.checkpoint())) await this.#drainWriters()
    }
    if (this.#isClosed || performance.now() < this.#collectAtMs) return
    if (!this.#isUsed && users() === 0) return
    this.#isUsed = false
    this.#collectAtMs = performance.now() + COLLECT_MS
    await this.#inTurn(() => this.#written.collect()).catch((error: unknown) => {
      onFailure(readFailure(error))
    })
  }

  /**
   * Commits the one transaction of the caller as a checkpoint.
   * @param haveEnded whether the other transactions that were open at the call have ended
   * @throws MeshError ERR_TRANSACTION_CONFLICT without calling `commit`; ERR_QUERY_AMBIGUOUS
   */
  async commitAlone(
    commit: () => Promise<void>,
    haveEnded: () => boolean,
    lockTimeoutMs?: number,
  ): Promise<void> {
    // Two of them would wait for each other.
    if (this.#hasAloneCommit) throw new MeshError('ERR_TRANSACTION_CONFLICT', NOT_ALONE)
    this.#hasAloneCommit = true
    try {
      if (!(await within(lockTimeoutMs ?? OPEN_WAIT_MS, haveEnded)))
        throw lockTimeoutMs !== undefined ? lockTimeoutError(lockTimeoutMs) : new NotAloneError()
      await this.#commitPausingOthers(commit)
    } finally {
      this.#hasAloneCommit = false
    }
  }

  /** Returns the error with which an invalidated database refuses everything; otherwise null. */
  probe(): Promise<EngineFailure | null> {
    return this.#inTurn(() =>
      runStatement(this.#deps.connection, 'SELECT txid_current()').then(() => null, readFailure),
    )
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#endNodesHold?.()
    await this.#queue
    await this.#deps.record.keepAt(null)
    duckdb.disconnect_sync(this.#deps.connection)
  }

  /**
   * Keeps new write transactions waiting until a checkpoint has passed. That helps only if they end
   * by themselves, so nobody waits while a writer that prevented it at first is still open.
   */
  async #drainWriters(): Promise<void> {
    const { writers, watch } = this.#deps
    const preventers = (this.#preventers ??= writers())
    const isNeeded = watch.logBytes >= DRAIN_LOG_BYTES || (this.#isSchemaDue && this.#written.isOn)
    const [startedMs, { atMs, forMs }] = [performance.now(), this.#drain]
    if (!this.#isDue || !isNeeded || startedMs < atMs) return
    if (writers().some((writer) => preventers.includes(writer))) return
    const endHold = this.#hold(['write transaction'])
    const open = writers()
    const haveEnded = await within(
      forMs,
      () => this.#isClosed || !writers().some((one) => open.includes(one)),
    )
    if (haveEnded) this.#makeWayAtMs = 0
    const isDone = haveEnded && (await this.insist())
    endHold()
    const restMs = DRAIN_SPACING * (isDone ? performance.now() - startedMs : forMs)
    this.#preventers = null
    this.#drain = {
      atMs: performance.now() + restMs,
      forMs: isDone ? DRAIN_MS.first : Math.min(2 * forMs, DRAIN_MS.max),
    }
  }

  /** Single statements go on until the last transaction has ended, which may need one of them. */
  async #commitPausingOthers(commit: () => Promise<void>): Promise<void> {
    const { transactions, users } = this.#deps
    const holds = [this.#hold(TRANSACTIONS)]
    try {
      if (!(await within(ALONE_WAIT_MS, () => transactions() <= 1))) throw new NotAloneError()
      holds.push(this.#hold(['read', 'write']))
      if (!(await within(ALONE_WAIT_MS, () => users() <= 1))) throw new NotAloneError()
      const committing = this.#commitAsCheckpoint(commit)
      this.#committing = Promise.allSettled([committing])
      await committing
    } finally {
      for (const end of holds) end()
    }
  }

  async #commitAsCheckpoint(commit: () => Promise<void>): Promise<void> {
    const { record } = this.#deps
    const settings = Object.entries(CHECKPOINT_SETTINGS)
    await record.announce(async () => {
      await this.#configure(settings.map(([name, value]) => `SET GLOBAL ${name} = ${value}`))
      await commit().finally(() =>
        this.#configure([
          ...settings.map(([name]) => `RESET GLOBAL ${name}`),
          ...(this.#written.isOn ? [ALWAYS_LOG] : []),
          ...(record.isKept ? [NO_AUTOMATIC] : []),
        ]),
      )
    })
    // DuckDB has used the log after all if the engine's own reads were in the way.
    if (await within(ALONE_WAIT_MS, () => this.checkpoint())) return
    throw new MeshError(
      'ERR_QUERY_AMBIGUOUS',
      `the change of ${this.#deps.database} is committed, but its checkpoint failed: followers lack it, and a crash may change the values that it has computed`,
      { nextStep: 'Look at the log and the disk of the node, then run CHECKPOINT.' },
    )
  }

  #holdsOf(start: Start): Array<Promise<void>> {
    return [...this.#holds].flatMap(([end, starts]) => (starts.includes(start) ? [end] : []))
  }

  /** Pauses these starts, at most for `ms`. Returns the function that ends the pause. */
  #hold(starts: readonly Start[], ms?: number): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    const end = (): void => {
      clearTimeout(timer)
      this.#holds.delete(promise)
      resolve()
    }
    const timer = ms === undefined ? undefined : setTimeout(end, ms)
    this.#holds.set(promise, starts)
    return end
  }

  /** Only an invalidated database refuses, and the commit or checkpoint then reports that. */
  #configure(sql: readonly string[]): Promise<void> {
    const { connection, onFailure } = this.#deps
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
export async function within(
  ms: number,
  isDone: () => boolean | Promise<boolean>,
): Promise<boolean> {
  const untilMs = performance.now() + ms
  while (!(await isDone())) {
    if (performance.now() >= untilMs) return false
    await sleep(POLL_MS)
  }
  return true
}
