/**
 * One engine process, from start to exit. Commands go over its IPC channel and queries over its
 * socket. A watchdog checks its memory and its responsiveness while it works.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { readFile, rm } from 'node:fs/promises'
import { extname } from 'node:path'
import { keptPath, runningNodePath } from '../../base/builds/kept-build.ts'
import { atEnginePriority } from '../../base/process/priority.ts'
import { connectLocal } from '../../base/local/connect-local.ts'
import { background, guarded } from '../../base/background.ts'
import {
  type DatabaseToOpen,
  type EngineCommand,
  type EngineCommands,
  type FromEngine,
  errorOfMessage,
} from './messages.ts'
import { MeshError, notStarted } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import { QueryConnections } from '../../query-protocol/client/connections.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { FreezeCheck } from './freeze-check.ts'
import { retryLimitMs, setWatchdog } from '../../base/process/watchdog.ts'

export interface EngineProcessDeps {
  /** A free path for the socket. */
  readonly socketPath: string
  /** Called when the process has opened a database's file again, or has failed to. */
  readonly onReopened: (database: string, refusal: MeshError | null) => void
  /** Recent processes that were killed for a timeout. Each gives this one more time. */
  readonly timeouts?: number
  readonly onTimeout?: () => void
  readonly clock: Clock
  readonly log: Log
}

/** Why a process ended, as part of a sentence: `it …`. */
export type EndReason = string
export const STOPPED: EndReason = 'was stopped'

const START_TIMEOUT_MS = 30_000
/** Timeout for closing the databases. DuckDB finishes any remaining writes at its next start. */
const CLOSE_TIMEOUT_MS = 10_000
const WATCH_INTERVAL_MS = 250
/** The watchdog starts after this time without a message. */
const SILENT_MS = 1_000
/** A process that does not respond for this long, without waits for a CPU, is killed. */
const HUNG_MS = 15_000
/** Connections outwait the watchdog, which alone judges the process. */
const CONNECT_TIMEOUT_MS = 3_600_000
/** Length of the tail of stderr that is reported at exit, such as the reason for an abort. */
const STDERR_CHARACTERS_MAX = 2_000
/** Each large result that is being read takes a connection. */
const LARGE_RESULTS_MAX = 2_048
const PAGE_BYTES = 4_096
/**
 * Memory that a process may use beyond DuckDB's limit for a database: code, results in transit, and
 * very wide rows. A process that uses more is killed.
 */
const MEMORY_ALLOWANCE_BYTES = 768 << 20

const extension = extname(import.meta.url)
const entry = new URL(`./child/main${extension}`, import.meta.url)
/** Tests run the sources, whose generated codecs have namespaces. */
const sourceFlags = ['--experimental-transform-types', '--no-warnings']

export class EngineProcess {
  /** Resolves when the process can take queries. */
  readonly started: Promise<void>
  /** Resolves with the reason when the process has ended. */
  readonly ended: Promise<EndReason>
  readonly #deps: EngineProcessDeps
  readonly #child: ChildProcess
  readonly #connections: QueryConnections
  readonly #commands = new Map<number, PromiseWithResolvers<unknown>>()
  readonly #databases = new Map<string, Promise<void>>()
  readonly #opened = new Set<string>()
  /** The largest memory limit of a database in the process. */
  #databaseBytesMax = 0
  #lastId = 0
  #users = 0
  #lastUsedMs: number
  #watch: Timer | null = null
  #answeredMs: number
  /** Whether the process has sent nothing since the last ping. */
  #isPinged = false
  /** Whether the process has got work since the last check. */
  #wasEntered = false
  readonly #freeze = new FreezeCheck()
  /** The watchdog of the start, or of a ping that has no answer yet. */
  #watchdog: Timer | null
  #reason: EndReason | null = null
  #hasStarted = false
  #isEnded = false
  #stderr = ''

  constructor(deps: EngineProcessDeps) {
    const { socketPath, clock } = deps
    this.#deps = deps
    this.#answeredMs = this.#lastUsedMs = clock.nowMs()
    this.#child = atEnginePriority(({ detached }) =>
      fork(keptPath(entry), [socketPath], {
        detached,
        execPath: runningNodePath(),
        execArgv: extension === '.ts' ? sourceFlags : [],
        // An engine computes on libuv's pool, whose four threads are too few for queries at once.
        env: { UV_THREADPOOL_SIZE: '16', ...process.env },
        stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      }),
    )
    this.#connections = new QueryConnections({
      open: (_target, protocol, signal) =>
        connectLocal(socketPath, protocol, { signal, timeoutMs: CONNECT_TIMEOUT_MS }),
      openTimeoutMs: CONNECT_TIMEOUT_MS,
      idleMs: 24 * 3_600_000,
      bulkStreamsMax: LARGE_RESULTS_MAX,
      bulkWaitersMax: LARGE_RESULTS_MAX,
      clock,
    })
    const ready = Promise.withResolvers<void>()
    this.started = ready.promise
    this.ended = new Promise((resolve) => {
      const handleEnd = (how: string): void => {
        if (this.#isEnded) return
        this.#isEnded = true
        const reason = this.#reason ?? `${how}${this.#stderr === '' ? '' : `: ${this.#stderr}`}`
        this.#handleEnd()
        ready.reject(
          notStarted('ERR_NOT_SERVING', `the engine process did not start: it ${reason}`),
        )
        resolve(reason)
      }
      this.#child.once('exit', (code, signal) => {
        handleEnd(signal === null ? `ended with code ${code}` : `was ended by ${signal}`)
      })
      this.#child.on('error', (error) => {
        handleEnd(`failed (${error.message})`)
      })
    })
    // Callers that await the start get the error.
    this.started.catch(() => undefined)
    this.#child.stderr?.on('data', (text: Buffer) => {
      this.#stderr = (this.#stderr + text.toString()).slice(-STDERR_CHARACTERS_MAX).trim()
    })
    this.#child.stderr?.on('error', ({ message }) => this.kill(`lost its output (${message})`))
    this.#child.on(
      'message',
      guarded(
        (message: FromEngine) => this.#handleMessage(message, ready.resolve),
        () => this.kill('was ended after an unexpected error'),
      ),
    )
    this.#watchdog = this.#killAfter(START_TIMEOUT_MS, 'did not start within')
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  get hasStarted(): boolean {
    return this.#hasStarted
  }

  get isEnded(): boolean {
    return this.#isEnded || this.#reason !== null
  }

  /** Whether the process neither answers nor computes, as 750 ms after SIGSTOP. */
  get isFrozen(): boolean {
    return this.#freeze.isFrozen
  }

  /** Infinity while a query or command is running. */
  get lastUsedMs(): number {
    return this.#users > 0 ? Infinity : this.#lastUsedMs
  }

  /** Opens a database that is not open yet. @throws MeshError ERR_DATABASE_PATH, ERR_NOT_SERVING */
  async open(name: string, options: () => DatabaseToOpen): Promise<void> {
    let opening = this.#databases.get(name)
    if (opening === undefined) {
      const database = options()
      this.#databaseBytesMax = Math.max(this.#databaseBytesMax, database.memoryLimitBytes)
      opening = this.ask('open', database).then(() => undefined)
      this.#databases.set(name, opening)
      const isWanted = (): boolean => this.#databases.get(name) === opening
      background(
        opening.then(
          async () => {
            if (isWanted()) this.#opened.add(name)
            // It was closed while it opened, and must not keep its file.
            else if (!this.#databases.has(name)) await this.#askToClose(name)
          },
          () => isWanted() && this.#databases.delete(name),
        ),
      )
    }
    await opening
  }

  async close(database: string): Promise<void> {
    this.#databases.delete(database)
    // A database that has not opened yet, and may never open, holds nothing that could be lost.
    if (this.#opened.delete(database)) await this.#askToClose(database)
  }

  async #askToClose(database: string): Promise<void> {
    if (this.isEnded) return
    try {
      await this.ask('close', { database })
    } catch (error) {
      // The end of its process closes a database, too.
      if (!(error instanceof MeshError) || error.code !== 'ERR_PEER_UNREACHABLE') throw error
    }
  }

  get databases(): readonly string[] {
    return [...this.#databases.keys()]
  }

  /** @throws MeshError the engine's error; ERR_PEER_UNREACHABLE when the process ends */
  async ask<Name extends EngineCommand>(
    command: Name,
    value: EngineCommands[Name]['takes'],
  ): Promise<EngineCommands[Name]['gives']> {
    await this.started
    const answer = Promise.withResolvers<unknown>()
    const id = ++this.#lastId
    if (this.isEnded) throw endedError()
    this.#commands.set(id, answer)
    const release = this.enter()
    try {
      this.#child.send({ id, command, value }, (error) => {
        if (error !== null) answer.reject(endedError())
      })
      return (await answer.promise) as EngineCommands[Name]['gives']
    } finally {
      this.#commands.delete(id)
      release()
    }
  }

  /** @throws MeshError as `QueryConnections.query` */
  async query(request: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    return await this.#connections.query('engine', request, { signal })
  }

  /** Marks the process as used, until the returned function is called. */
  enter(): () => void {
    this.#users++
    this.#wasEntered = true
    if (this.#watch === null) this.#startWatch()
    let isIn = true
    return () => {
      if (!isIn) return
      isIn = false
      this.#lastUsedMs = this.#deps.clock.nowMs()
      this.#users--
    }
  }

  /** Closes the databases, then ends the process. */
  async stop(): Promise<void> {
    const late = Promise.withResolvers<void>()
    const timer = setWatchdog(
      { clock: this.#deps.clock, pid: this.pid, limitMs: CLOSE_TIMEOUT_MS },
      late.resolve,
    )
    const closing = Promise.allSettled(this.databases.map((name) => this.close(name)))
    await Promise.race([closing, late.promise])
    timer.cancel()
    this.kill(STOPPED)
    await this.ended
  }

  kill(reason: EndReason): void {
    this.#reason ??= reason
    this.#child.kill('SIGKILL')
  }

  #killAfter(usualMs: number, failure: string): Timer {
    const { clock, timeouts = 0 } = this.#deps
    const limitMs = retryLimitMs(usualMs, timeouts)
    return setWatchdog({ clock, pid: this.pid, limitMs }, () => {
      this.#deps.onTimeout?.()
      this.kill(`${failure} ${limitMs / 1000} s`)
    })
  }

  #handleMessage(message: FromEngine, handleReady: () => void): void {
    this.#answeredMs = this.#deps.clock.nowMs()
    this.#isPinged = false
    this.#freeze.handleAnswer()
    if (this.#hasStarted || message.kind === 'ready') {
      this.#watchdog?.cancel()
      this.#watchdog = null
    }
    switch (message.kind) {
      case 'ready':
        this.#hasStarted = true
        this.#deps.log.debug({ pid: this.pid }, 'an engine process has started')
        handleReady()
        return
      case 'answer':
        this.#commands.get(message.id)?.resolve(message.value)
        return
      case 'failure':
        this.#commands.get(message.id)?.reject(errorOfMessage(message.error))
        return
      case 'reopened':
        this.#deps.onReopened(message.database, message.refusal && errorOfMessage(message.refusal))
        return
      case 'log':
        this.#deps.log[message.level](message.fields, message.message)
    }
  }

  #handleEnd(): void {
    this.#watchdog?.cancel()
    this.#watch?.cancel()
    for (const command of this.#commands.values()) command.reject(endedError())
    // The sockets may close later than the process exits.
    this.#connections.close(endedError()).catch(() => undefined)
    rm(this.#deps.socketPath, { force: true }).catch(() => undefined)
  }

  /** The watch outlasts the work, because reads leave a frozen process before it is replaced. */
  #startWatch(): void {
    this.#answeredMs = this.#deps.clock.nowMs()
    const schedule = (): void => {
      this.#watch = this.#deps.clock.setTimer(WATCH_INTERVAL_MS, () => {
        const isNeeded = this.#users > 0 || this.#wasEntered || this.#isPinged
        this.#wasEntered = false
        this.#watch = null
        if (this.isEnded || !isNeeded) return
        if (this.#hasStarted) this.#checkAnswers()
        background(this.#checkMemory())
        schedule()
      })
    }
    schedule()
  }

  #checkAnswers(): void {
    const { clock } = this.#deps
    if (!this.#isPinged) {
      this.#isPinged = true
      this.#child.send({ id: 0, command: 'ping', value: null }, () => undefined)
      return
    }
    const use = this.pid === undefined ? undefined : clock.cpuUseOf?.(this.pid)
    this.#freeze.handleSilence(use ?? { state: 'unknown', loadPerCpu: 0 })
    if (clock.nowMs() - this.#answeredMs > SILENT_MS)
      this.#watchdog ??= this.#killAfter(HUNG_MS, 'did not answer for')
  }

  /**
   * Only Linux reports the memory of a process cheaply. Elsewhere only DuckDB's own limit holds.
   */
  async #checkMemory(): Promise<void> {
    if (process.platform !== 'linux') return
    const memoryBytesMax = this.#databaseBytesMax + MEMORY_ALLOWANCE_BYTES
    const statm = await readFile(`/proc/${this.#child.pid}/statm`, 'latin1').catch(() => '')
    const bytes = Number(statm.split(' ')[1] ?? 0) * PAGE_BYTES
    if (bytes > memoryBytesMax)
      this.kill(
        `took ${Math.round(bytes / 1e6)} MB of memory; it may have ${Math.round(memoryBytesMax / 1e6)} MB`,
      )
  }
}

function endedError(): MeshError {
  return new MeshError('ERR_PEER_UNREACHABLE', 'the engine process ended', {
    details: { started: 'unknown' },
  })
}
