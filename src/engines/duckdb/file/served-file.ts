/**
 * Serves the DuckDB file at a path. This is the one place that switches from one instance to the
 * next: when another program has replaced the file, and when DuckDB has invalidated the database.
 * Running reads end on the old instance. If the path cannot be opened, the database is not ready,
 * and each further use is a new attempt.
 */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { background, guarded } from '../../../base/background.ts'
import { MeshError } from '../../../base/errors.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import { closedError } from '../../engine-errors.ts'
import type { Access, BeginOptions, EngineRequest, EngineTransaction } from '../../engine.ts'
import type { TableDigest, TableReport } from '../../file-tables.ts'
import { pathError } from '../database-path.ts'
import type { DuckDbEngine, DuckDbOptions, WrittenSince } from '../duckdb-options.ts'
import { spillFolder } from '../instance.ts'
import type { DatabaseFileEngine } from './database-file-engine.ts'
import { inspectUnowned } from './file-owners.ts'
import { stampOf, statOf } from './file-watch.ts'
import type { LogOwner } from './log-file.ts'
import { openDatabaseFile } from './open-database-file.ts'

const WATCH_INTERVAL_MS = 500
/** A new file must rest for this long: it may still be written, or its log may follow. */
const SETTLE_MS = 200
/** A new log beside the old file waits for this long, because its own file may follow. */
const LOG_SETTLE_MS = 2_000
/** Old instances that may still run reads. Each has a memory limit of its own. */
const RETIRING_MAX = 2

export class ServedFile implements DuckDbEngine {
  readonly kind = 'duckdb'
  readonly isReadOnly = false
  readonly #options: DuckDbOptions
  readonly #path: string
  readonly #listeners = new Set<() => void>()
  readonly #retiring = new Set<DatabaseFileEngine>()
  #timer: NodeJS.Timeout | undefined
  #current: DatabaseFileEngine | null = null
  #switching: Promise<DatabaseFileEngine> | null = null
  #refusal: MeshError | null = null
  #earlierLog: LogOwner | null = null
  #foreignLogSinceMs: number | null = null
  #openings = 0
  #commitsSchemaAlone: boolean
  #checkpointRecord: string | null
  #isCatchingUp = false
  #isClosed = false

  private constructor(options: DuckDbOptions, path: string) {
    this.#options = options
    this.#path = path
    this.#commitsSchemaAlone = options.commitsSchemaAlone === true
    this.#checkpointRecord = options.checkpointRecord ?? null
  }

  /** @throws MeshError ERR_DATABASE_PATH */
  static async open(options: DuckDbOptions, path: string): Promise<ServedFile> {
    const served = new ServedFile(options, path)
    served.#current = await served.#open()
    const look = guarded(() => served.#look())
    served.#timer = setInterval(look, WATCH_INTERVAL_MS).unref()
    return served
  }

  get database(): string {
    return this.#options.database
  }

  get role(): DuckDbOptions['role'] {
    return this.#options.role
  }

  isReady(): boolean {
    return !this.#isClosed && this.#refusal === null
  }

  refusal(): MeshError | null {
    return this.#refusal
  }

  /** Calls back when the readiness changes, and when another instance serves the path. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  counts(): { running: number; waiting: number } {
    return this.#current?.counts() ?? { running: 0, waiting: 0 }
  }

  tablesOf(sql: string): readonly string[] {
    return this.#current?.tablesOf(sql) ?? []
  }

  classify(sql: string, signal?: AbortSignal): Promise<Access> {
    return this.#use((engine) => engine.classify(sql, signal))
  }

  tables(): Promise<readonly TableReport[]> {
    return this.#use((engine) => engine.tables())
  }

  async tableDigests(): Promise<readonly TableDigest[] | null> {
    return this.isReady() ? await this.#use((engine) => engine.tableDigests()) : null
  }

  dataVersion(): Promise<string | null> {
    return this.#use(async (engine) => `${this.#openings}.${await engine.dataVersion()}`)
  }

  execute(request: EngineRequest): Promise<EngineResult> {
    return this.#use((engine) => engine.execute(request))
  }

  begin(options: BeginOptions): Promise<EngineTransaction> {
    return this.#use((engine) => engine.begin(options))
  }

  writtenBlocks(holdMs: number): Promise<WrittenSince> {
    return this.#use((engine) => engine.writtenBlocks(holdMs))
  }

  checkpoint(): Promise<boolean> {
    return this.#use((engine) => engine.checkpoints.insist())
  }

  commitSchemaAlone(isOn: boolean): void {
    this.#commitsSchemaAlone = isOn
    if (this.#current !== null) this.#current.commitsSchemaAlone = isOn
  }

  async recordCheckpoints(path: string | null): Promise<void> {
    this.#checkpointRecord = path
    await Promise.allSettled([this.#switching])
    await this.#usable()?.checkpoints.recordAt(path)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#timer)
    await Promise.allSettled([this.#switching])
    const all = [...this.#retiring, ...(this.#current === null ? [] : [this.#current])]
    await Promise.all(all.map((engine) => engine.close()))
  }

  /** Runs work, and once more if its instance was left before the work had started. */
  async #use<T>(work: (engine: DatabaseFileEngine) => Promise<T>): Promise<T> {
    const engine = this.#usable() ?? (await this.#switch())
    try {
      return await work(engine)
    } catch (error) {
      if (engine.invalidation !== null) this.#look()
      const isUnstarted = error instanceof MeshError && error.code === 'ERR_NOT_SERVING'
      if (!isUnstarted || this.#isClosed || this.#usable() === engine) throw error
      return await work(this.#usable() ?? (await this.#switch()))
    }
  }

  /** Returns the current instance, unless it must be replaced. */
  #usable(): DatabaseFileEngine | null {
    const engine = this.#current
    if (engine === null || this.#isClosed || engine.invalidation !== null) return null
    const hasOtherLog = performance.now() - (this.#foreignLogSinceMs ?? Infinity) >= LOG_SETTLE_MS
    return hasOtherLog || engine.watch.change() !== null ? null : engine
  }

  /** Follows the file also while nobody asks, so that caches and digests learn of a change. */
  #look(): void {
    const engine = this.#current
    if (engine === null || this.#isClosed) return
    const logChange = engine.watch.logChange()
    // A primary that has written keeps its instance: the other log cannot be for this file.
    if (logChange === null || (logChange === 'foreign' && engine.hasWritten))
      this.#foreignLogSinceMs = null
    else this.#foreignLogSinceMs ??= performance.now()
    // A failure is logged, and kept as the refusal.
    if (this.#usable() === null) background(Promise.allSettled([this.#switch()]))
    else if (!this.#isCatchingUp) {
      this.#isCatchingUp = true
      background(
        engine.checkpoints.catchUp().finally(() => {
          this.#isCatchingUp = false
        }),
      )
    }
  }

  #switch(): Promise<DatabaseFileEngine> {
    if (this.#isClosed) return Promise.reject(closedError())
    this.#switching ??= this.#reopen().finally(() => {
      this.#switching = null
    })
    return this.#switching
  }

  async #reopen(): Promise<DatabaseFileEngine> {
    const before = this.#current
    this.#current = null
    this.#foreignLogSinceMs = null
    try {
      if (before !== null) await this.#retire(before)
      await this.#settle()
      this.#current = await this.#open()
      this.#report(null)
      return this.#current
    } catch (error) {
      if (error instanceof MeshError) this.#report(error)
      throw error
    }
  }

  async #retire(engine: DatabaseFileEngine): Promise<void> {
    const { database, log } = this.#options
    const { invalidation, watch } = engine
    if (invalidation === null) log.info({ database }, `The file of ${database} has changed.`)
    else
      this.#report(
        pathError(
          database,
          `DuckDB has given up ${this.#path}, which is opened again: ${invalidation.message}`,
          'Look at the disk of the node and at its free space.',
          this.#path,
        ),
      )
    this.#retiring.add(engine)
    // Reads can go on only in a file that nobody writes.
    if (invalidation === null && watch.change() === 'replaced') await engine.leave()
    else await engine.close()
    this.#earlierLog = watch.owner
    background(engine.retire().finally(() => this.#retiring.delete(engine)))
    for (const oldest of [...this.#retiring].slice(0, -RETIRING_MAX)) await oldest.close()
  }

  /** Waits until the path may be opened. @throws MeshError ERR_DATABASE_PATH */
  async #settle(): Promise<void> {
    const { database, role, owners } = this.#options
    const path = this.#path
    const before = statOf(path)
    await sleep(SETTLE_MS)
    const stats = statOf(path)
    if (stats !== null && (before?.ino !== stats.ino || stampOf(before) !== stampOf(stats)))
      throw pathError(
        database,
        `${path} is still being written.`,
        'Copy a new file under another name, and rename the complete copy.',
        path,
      )
    // The path may lead back to a file that an old instance has locked.
    for (const engine of this.#retiring)
      if (engine.watch.file.inode === String(stats?.ino)) await engine.close()
    if ((await inspectUnowned({ database, path, role }, owners)).kind !== 'duckdb')
      throw pathError(
        database,
        `${path} is no longer a DuckDB file.`,
        'Put a DuckDB file there, or register the database again.',
        path,
      )
  }

  async #open(): Promise<DatabaseFileEngine> {
    const options = { ...this.#options, checkpointRecord: this.#checkpointRecord }
    const folder = await spillFolder(options)
    // Instances name their spill files alike, so those that run together need folders of their own.
    const isAlone = folder === '' || this.#retiring.size === 0
    const spillDir = isAlone ? folder : join(folder, String(this.#openings))
    const earlierLog = this.#earlierLog
    const engine = await openDatabaseFile({ options, path: this.#path, spillDir, earlierLog })
    await engine.checkpoints.recordAt(this.#checkpointRecord)
    // Fixes the values that a replay has computed. After a fatal error it would fail again, as on
    // a full disk, and the database would serve no reads either.
    const isRecovered = this.role === 'primary' && engine.watch.owner !== null
    if (isRecovered && this.#refusal === null) await engine.checkpoints.checkpoint()
    engine.commitsSchemaAlone = this.#commitsSchemaAlone
    this.#openings++
    return engine
  }

  #report(refusal: MeshError | null): void {
    const { database, log } = this.#options
    if (refusal !== null && refusal.message !== this.#refusal?.message)
      log.warn({ database, code: refusal.code }, `${refusal.message} ${refusal.nextStep}`)
    this.#refusal = refusal
    for (const listener of this.#listeners) listener()
  }
}
