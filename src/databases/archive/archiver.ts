/** Archives a primary every few seconds. It reads states as a follower does, so no commit waits. */
import { background } from '../../base/background.ts'
import { errorMessage, MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type Clock, pause, waitAtMost } from '../../base/time/clock.ts'
import type { ArchiveSettings } from '../replication/core/state.ts'
import type { Source } from '../replication/source/source.ts'
import { takeState } from '../replication/source/take-state.ts'
import type { ArchiveView } from '../views.ts'
import { archiveError } from './archive-error.ts'
import { HistoryWriter } from './history-writer.ts'
import { INTERVAL_MS } from './history.ts'
import type { ObjectStore } from './stores/object-store.ts'
import { openStore } from './stores/open-store.ts'
import { sweep } from './sweep.ts'

const RETRY_MS = 2_000
const UPKEEP_MS = 3_600_000
/** A node that stops waits this long for its last commits to be archived. */
const CLOSE_MS = 5_000
/** Each attempt keeps the blocks of the one before. */
const ATTEMPTS_MAX = 5

export interface ArchiverDeps {
  readonly database: string
  readonly folder: string
  readonly settings: ArchiveSettings
  readonly source: Pick<Source, 'history' | 'latest' | 'check' | 'answerBlock'>
  /** Whether the mesh uses this source now. */
  readonly isPrimary: () => boolean
  /** Whether this source is still the primary, and a takeover would keep its commits so far. */
  readonly confirm: () => Promise<boolean>
  readonly clock: Clock
  readonly log: Log
}

export class Archiver {
  readonly #deps: ArchiverDeps
  readonly #closing = new AbortController()
  readonly #stopped = new AbortController()
  readonly #running: Promise<void>
  readonly #startedMs: number
  readonly #problems = new Map<'states' | 'upkeep', MeshError>()
  readonly #lostBlocks: string[][] = []
  #store: ObjectStore | null = null
  #writer: HistoryWriter | null = null
  #currentMs: number | null = null
  #sentBytes = 0
  #upkeepAtMs = 0

  constructor(deps: ArchiverDeps) {
    this.#deps = deps
    this.#startedMs = deps.clock.wallMs()
    this.#running = this.#run()
    background(this.#running)
  }

  get view(): ArchiveView {
    const { settings, clock } = this.#deps
    const problem = this.#problems.get('states') ?? this.#problems.get('upkeep')
    return {
      url: settings.url,
      hasState: this.#currentMs !== null,
      ageMs: Math.max(0, Math.round(clock.wallMs() - (this.#currentMs ?? this.#startedMs))),
      sentBytes: this.#sentBytes,
      problem: problem ? { reason: problem.message, nextStep: problem.nextStep } : null,
    }
  }

  /** Archives the last commits, and stops. */
  async close(): Promise<void> {
    const { clock, database, isPrimary, log } = this.#deps
    const closedMs = Math.floor(clock.wallMs())
    this.#closing.abort()
    await waitAtMost(clock, CLOSE_MS, this.#running)
    this.stop()
    if (isPrimary() && (this.#currentMs ?? 0) < closedMs)
      log.warn({ database }, `The archive of ${database} may lack the last commits.`)
  }

  stop(): void {
    this.#closing.abort()
    this.#stopped.abort()
  }

  async #run(): Promise<void> {
    const { clock, isPrimary } = this.#deps
    for (let isLast = false; !isLast && !this.#stopped.signal.aborted;) {
      isLast = this.#closing.signal.aborted
      const dueMs = clock.nowMs() + INTERVAL_MS
      const isDone = isPrimary() && (await this.#attempt('states', () => this.#archive()))
      await pause(
        clock,
        isDone ? Math.max(0, dueMs - clock.nowMs()) : RETRY_MS,
        this.#closing.signal,
      )
    }
  }

  /** Returns false if another primary may have taken over. */
  async #archive(): Promise<boolean> {
    const { database, source, confirm, clock } = this.#deps
    const writer = await this.#openWriter()
    writer.forget(this.#lostBlocks.splice(0).flat())
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      this.#stopped.signal.throwIfAborted()
      const taken = await takeState(source, clock)
      if (taken.state.stamp.run !== writer.run || !(await confirm())) return false
      const missed = await writer.upload(taken)
      if (missed.length > 0) {
        await source.check(missed.slice(0, 4_096))
        continue
      }
      if (!(await writer.commit(taken))) return false
      this.#currentMs = writer.currentMs
      if (clock.nowMs() >= this.#upkeepAtMs) background(this.#upkeep(writer))
      return true
    }
    throw archiveError(
      `${database} changes faster than it can be sent`,
      'Wait for the end of the bulk load, or choose a faster archive.',
    )
  }

  async #openWriter(): Promise<HistoryWriter> {
    const { database, folder, settings, source, clock, log } = this.#deps
    const known = this.#writer
    if (known?.run === source.history.run && (await known.isAtHead())) return known
    const store = (this.#store ??= await openStore(settings.url, this.#stopped.signal))
    const onSent = (bytes: number): void => {
      this.#sentBytes += bytes
    }
    const deps = { store, database, lineage: source.history, spoolFolder: folder, onSent }
    const writer = await HistoryWriter.open(deps, Math.round(clock.wallMs()))
    const history = `${writer.number === 0 ? 'the new' : 'the'} history ${writer.history.id}`
    // Within one run, the history changes only if somebody else has deleted or continued it.
    const isDisplaced = known?.run === writer.run && known.history.id !== writer.history.id
    const reason = isDisplaced ? ` ${known.history.id} is gone, or has another writer.` : ''
    log[isDisplaced ? 'warn' : 'info'](
      { database },
      `Archiving ${database} to ${settings.url}, as ${history}.${reason}`,
    )
    this.#currentMs = writer.currentMs
    return (this.#writer = writer)
  }

  async #upkeep(writer: HistoryWriter): Promise<void> {
    const { database, settings, clock, log } = this.#deps
    this.#upkeepAtMs = Infinity
    const isDone = await this.#attempt('upkeep', async () => {
      const lost = await writer.findLost()
      this.#lostBlocks.push(lost)
      if (lost.length > 0)
        log.warn(
          { database },
          `${lost.length} blocks are missing from the archive of ${database}, and are sent again. Earlier states may be damaged: run rdb archive:verify, and remove any rule of the bucket that deletes old objects.`,
        )
      await sweep(writer.history, { keepMs: settings.keepMs, wallMs: () => clock.wallMs() })
      return true
    })
    this.#upkeepAtMs = clock.nowMs() + (isDone ? UPKEEP_MS : UPKEEP_MS / 60)
  }

  /** Records a failure, and logs the first of a row. */
  async #attempt(task: 'states' | 'upkeep', work: () => Promise<boolean>): Promise<boolean> {
    const { database, folder, log } = this.#deps
    try {
      if (!(await work())) return false
      if (this.#problems.delete(task))
        log.info({ database }, `The archive of ${database} works again.`)
      return true
    } catch (error) {
      const problem =
        error instanceof MeshError
          ? error
          : archiveError(errorMessage(error), `Check the disk of ${folder}.`)
      if (!this.#problems.has(task) && !this.#stopped.signal.aborted)
        log.warn(
          { database },
          `The archive of ${database} fails: ${problem.message}. ${problem.nextStep}`,
        )
      this.#problems.set(task, problem)
      return false
    }
  }
}
