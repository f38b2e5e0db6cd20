/**
 * The engine processes of a node. Small databases share a process. A large database gets its own,
 * and so does one whose queries were running in a process that died. Idle databases close, and a
 * process without databases ends.
 */
import { socketPathBeside } from '../../base/local/runtime-file.ts'
import { background } from '../../base/background.ts'
import type { DatabaseToOpen } from './messages.ts'
import { type MeshError, notStarted } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import { faultOf } from '../copy-faults.ts'
import type { Access } from '../engine.ts'
import { type EndReason, EngineProcess, STOPPED } from './engine-process.ts'
import { unlessFrozen } from './unless-frozen.ts'

export interface EngineProcessesDeps {
  /** The node's own socket. The sockets of the engines are created beside it. */
  readonly nodeSocketPath: string
  readonly clock: Clock
  readonly log: Log
}

export interface DatabaseSpec {
  readonly database: string
  /** The name of the engine that this one replaces, whose process it uses if that is open. */
  readonly replaces?: string | undefined
  /** Total size of the database's files. */
  readonly bytes: number
  /** Called each time that a process opens the database. */
  readonly options: () => DatabaseToOpen
  /** Called when its process has opened the database's file again, or has failed to. */
  readonly onReopened?: (refusal: MeshError | null) => void
}

const SMALL_BYTES = 64 << 20
/** Each open database takes about 6 MB and two threads. Reopening one takes about 50 ms. */
const OPEN_DATABASES_MAX = 32
const OPENING_ATTEMPTS_MAX = 3
/** The pause between processes that keep failing to start doubles within these bounds. */
const START_PAUSE_MS = { min: 250, max: 2_000 } as const
/** Processes that start within this time after a timeout get longer limits. */
const TIMEOUT_REMEMBERED_MS = 10 * 60_000
const IDLE_MS = 5 * 60_000
const SWEEP_INTERVAL_MS = 30_000

export interface EnteredProcess {
  readonly process: EngineProcess
  readonly release: () => void
}

interface Use {
  readonly spec: DatabaseSpec
  readonly process: EngineProcess
  lastMs: number
  /** Resolves, for each running query, at its end. */
  readonly running: Set<Promise<void>>
}

export class EngineProcesses {
  readonly #deps: EngineProcessesDeps
  readonly #uses = new Map<string, Use>()
  /** Databases that keep a process to themselves, whatever their size. */
  readonly #isolated = new Set<string>()
  readonly #processes = new Set<EngineProcess>()
  #shared: EngineProcess | null = null
  /** Classifies statements while the shared process is frozen. */
  #standIn: EngineProcess | null = null
  /** A process that was started ahead, and has no use yet. */
  #spare: EngineProcess | null = null
  #failedStarts: { readonly count: number; readonly atMs: number; readonly error: unknown } | null =
    null
  #timeouts = { count: 0, untilMs: -Infinity }
  #started = 0
  #sweep: Timer | null = null

  constructor(deps: EngineProcessesDeps) {
    this.#deps = deps
  }

  /** Ids of the running processes. */
  get pids(): readonly number[] {
    return [...this.#processes].flatMap(({ pid }) => (pid === undefined ? [] : [pid]))
  }

  /**
   * Returns the process of the database, with the database open in it. The caller must call
   * `release` when it has finished.
   * @throws MeshError ERR_DATABASE_PATH, ERR_NOT_SERVING
   */
  async enter(database: DatabaseSpec): Promise<EnteredProcess> {
    const { database: name, options } = database
    for (let attempt = 1; ; attempt++) {
      const process = this.#processOf(database)
      const use = this.#useOf(database, process)
      const ended = Promise.withResolvers<void>()
      use.running.add(ended.promise)
      const leave = process.enter()
      const release = (): void => {
        use.running.delete(ended.promise)
        ended.resolve()
        use.lastMs = this.#deps.clock.nowMs()
        leave()
      }
      try {
        this.#closeOldest(name)
        await process.open(name, options)
        return { process, release }
      } catch (error) {
        release()
        if (!process.isEnded) throw error
        // Another attempt would start a process that outlives the node, and locks the file.
        if (!this.#uses.has(name))
          throw notStarted('ERR_NOT_SERVING', `${name} is being closed on this node`)
        // Retry: something else may have ended the process, such as a query on another database.
        if (attempt === OPENING_ATTEMPTS_MAX)
          throw notStarted(
            'ERR_NOT_SERVING',
            `the engine process ended while it opened ${name}: it ${await process.ended}`,
          )
      }
    }
  }

  /** Starts the next process before it is needed. It ends like any other if it stays idle. */
  startAhead(): void {
    if (this.#processes.size === 0) this.#spare = this.#fork()
  }

  /** The process that has the database open; null when none does. */
  openIn(database: string): EngineProcess | null {
    const process = this.#uses.get(database)?.process
    return process === undefined || process.isEnded ? null : process
  }

  /** Whether another database can open without closing one. */
  get hasRoom(): boolean {
    return this.#uses.size < OPEN_DATABASES_MAX
  }

  /** Postpones the closing of an idle database. Returns false if it is not open. */
  keepOpen(database: string): boolean {
    const use = this.#uses.get(database)
    if (use === undefined || use.process.isEnded) return false
    use.lastMs = this.#deps.clock.nowMs()
    return true
  }

  isRunning(database: string): boolean {
    return (this.#uses.get(database)?.running.size ?? 0) > 0
  }

  /** Resolves when the queries and transactions that run now have ended. */
  async untilRunningEnd(database: string): Promise<void> {
    await Promise.all([...(this.#uses.get(database)?.running ?? [])])
  }

  /** Gives the database a process of its own from its next use on. */
  isolate(database: string): void {
    this.#isolated.add(database)
  }

  /** Classifies statements without a database, so it knows only DuckDB's built-in functions. */
  readonly classifier = {
    classify: async (sql: string): Promise<Access> => {
      const askAt = async (process: EngineProcess): Promise<Access> =>
        (await process.ask('classify', { database: null, sql })).access
      const shared = this.#sharedProcess()
      try {
        return await unlessFrozen(
          this.#deps.clock,
          () => shared.isFrozen,
          () => askAt(shared),
        )
      } catch (error) {
        if (faultOf(error) !== 'frozen') throw error
        if (this.#standIn === null || this.#standIn.isEnded) this.#standIn = this.#start()
        return await askAt(this.#standIn)
      }
    },
    close: (): Promise<void> => Promise.resolve(),
  }

  /** Makes an empty DuckDB file. @throws MeshError ERR_DATABASE_PATH */
  async create(database: string, path: string): Promise<void> {
    await this.#sharedProcess().ask('create', { database, path })
  }

  /**
   * Moves the log of a DuckDB file that nobody serves into it.
   * @throws MeshError ERR_DATABASE_PATH
   */
  async checkpoint(database: string, path: string): Promise<void> {
    await this.#sharedProcess().ask('checkpoint', { database, path })
  }

  /** See `compactFile`. */
  async compact(path: string): Promise<string | null> {
    return await this.#sharedProcess().ask('compact', { path })
  }

  async close(database: string): Promise<void> {
    const use = this.#uses.get(database)
    this.#uses.delete(database)
    this.#isolated.delete(database)
    if (use === undefined) return
    await use.process.close(database)
  }

  async stop(): Promise<void> {
    this.#sweep?.cancel()
    this.#uses.clear()
    await Promise.all([...this.#processes].map((process) => process.stop()))
  }

  #processOf({ database, replaces = database, bytes }: DatabaseSpec): EngineProcess {
    const known = this.openIn(database) ?? this.openIn(replaces)
    const hasOwn = bytes > SMALL_BYTES || this.#isolated.has(database)
    if (known !== null && !(hasOwn && known === this.#shared)) return known
    return hasOwn ? this.#start() : this.#sharedProcess()
  }

  #useOf(spec: DatabaseSpec, process: EngineProcess): Use {
    const { database } = spec
    const known = this.#uses.get(database)
    if (known?.process === process) return known
    const use: Use = { spec, process, lastMs: this.#deps.clock.nowMs(), running: new Set() }
    this.#uses.set(database, use)
    return use
  }

  #sharedProcess(): EngineProcess {
    if (this.#shared === null || this.#shared.isEnded) this.#shared = this.#start()
    return this.#shared
  }

  /** @throws MeshError ERR_NOT_SERVING during the pause after failed starts */
  #start(): EngineProcess {
    const [spare, failed] = [this.#spare, this.#failedStarts]
    this.#spare = null
    if (spare?.isEnded === false) return spare
    if (failed !== null && failed.count >= OPENING_ATTEMPTS_MAX) {
      const { min, max } = START_PAUSE_MS
      const pauseMs = Math.min(max, min * 2 ** (failed.count - OPENING_ATTEMPTS_MAX))
      if (this.#deps.clock.nowMs() < failed.atMs + pauseMs) throw failed.error
    }
    return this.#fork()
  }

  #fork(): EngineProcess {
    const { nodeSocketPath, clock, log } = this.#deps
    const timeouts = clock.nowMs() < this.#timeouts.untilMs ? this.#timeouts.count : 0
    const process = new EngineProcess({
      timeouts,
      onTimeout: () => {
        this.#timeouts = { count: timeouts + 1, untilMs: clock.nowMs() + TIMEOUT_REMEMBERED_MS }
      },
      socketPath: socketPathBeside(nodeSocketPath, `e${++this.#started}`),
      onReopened: (database, refusal) => this.#uses.get(database)?.spec.onReopened?.(refusal),
      clock,
      log,
    })
    this.#processes.add(process)
    process.started.then(
      () => (this.#failedStarts = null),
      (error: unknown) => {
        const count = (this.#failedStarts?.count ?? 0) + 1
        this.#failedStarts = { count, atMs: clock.nowMs(), error }
      },
    )
    background(
      process.ended.then((reason) => {
        this.#processes.delete(process)
        this.#report(process, reason)
      }),
    )
    this.#sweep ??= clock.setTimer(SWEEP_INTERVAL_MS, () => this.#closeIdle())
    return process
  }

  #report({ pid }: EngineProcess, reason: EndReason): void {
    const { log } = this.#deps
    if (reason === STOPPED) log.debug({ pid }, 'an engine process has ended')
    else
      log.warn(
        { pid, reason },
        `The engine process ${pid} has ended: it ${reason}. The next query starts another.`,
      )
  }

  /** Closes the least recently used idle database when too many are open. */
  #closeOldest(opening: string): void {
    if (this.#uses.size <= OPEN_DATABASES_MAX) return
    const idle = [...this.#uses].filter(
      ([name, { running }]) => running.size === 0 && name !== opening,
    )
    const [oldest] = idle.toSorted(([, a], [, b]) => a.lastMs - b.lastMs)
    if (oldest !== undefined) this.#closeQuietly(oldest[0])
  }

  #closeQuietly(database: string): void {
    this.close(database).catch((error: unknown) => {
      this.#deps.log.warn({ database, error }, `could not close ${database}, which was idle`)
    })
  }

  #closeIdle(): void {
    const idleSinceMs = this.#deps.clock.nowMs() - IDLE_MS
    for (const [database, { running, lastMs }] of this.#uses)
      if (running.size === 0 && lastMs < idleSinceMs) this.#closeQuietly(database)
    for (const process of this.#processes)
      if (process.databases.length === 0 && process.lastUsedMs < idleSinceMs)
        background(process.stop())
    this.#sweep =
      this.#processes.size === 0
        ? null
        : this.#deps.clock.setTimer(SWEEP_INTERVAL_MS, () => this.#closeIdle())
  }
}
