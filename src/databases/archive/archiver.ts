/** Archives a primary every few seconds. It reads states as a follower does, so no commit waits. */
import { existsSync } from 'node:fs'
import { background } from '../../base/background.ts'
import { errorMessage, MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type Clock, pause, waitAtMost } from '../../base/time/clock.ts'
import type { History as Lineage } from '../replication/core/lineage.ts'
import type { ArchiveSettings } from '../replication/core/state.ts'
import { archiveRecordPathOf } from '../replication/paths.ts'
import type { Source } from '../replication/source/source.ts'
import { takeState } from '../replication/source/take-state.ts'
import type { ArchiveView } from '../views.ts'
import { archiveError, StoreError } from './archive-error.ts'
import { timeText } from './archive-text.ts'
import { findHistories, HistoryWriter } from './history-writer.ts'
import { type ArchivedHistory, COVERED_MS, INTERVAL_MS } from './history.ts'
import { BUCKET_URL } from './options.ts'
import { type ArchiveRecord, readRecord, writeRecord } from './records.ts'
import type { ObjectStore } from './stores/object-store.ts'
import { openStore } from './stores/open-store.ts'
import { sweep, SWEEP_MS } from './sweep.ts'

const RETRY_MS = 2_000
const AWAIT_WRITES_MS = 250
const UPKEEP_MS = 3_600_000
const UPKEEP_RETRY_MS = 60_000
/** An idle primary renews the head in every second round, just as the last one's cover ends. */
const IDLE_HEAD_MS = COVERED_MS - INTERVAL_MS / 2
/** An idle primary checks this often that a bucket still has its history. */
const IDLE_CHECK_MS = 180_000
/** A node that stops waits this long for its last commits to be archived. */
const CLOSE_MS = 5_000
/** Each attempt keeps the blocks of the one before. */
const ATTEMPTS_MAX = 5

type Task = 'states' | 'record' | 'upkeep'

export interface ArchiverDeps {
  readonly database: string
  readonly folder: string
  readonly settings: ArchiveSettings
  readonly source: Pick<Source, 'history' | 'latest' | 'check' | 'answerBlock' | 'hasWritten'>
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
  readonly #problems = new Map<Task, MeshError>()
  #lostBlocks: string[] = []
  /** The source's lineage as it was first seen in its present run. */
  #lineage: Lineage
  #store: ObjectStore | null = null
  #isStoreChecked = false
  /** The history to sweep. A full archive has one, but may have no writer. */
  #history: ArchivedHistory | null = null
  #writer: HistoryWriter | null = null
  #newer: ArchiveRecord['newer']
  #recorded: ArchiveRecord | null = null
  #sentBytes = 0
  #isUpkeeping = false
  // These times are monotonic, so that a wrong clock cannot hide the age of the archive.
  #currentMs: number
  #headMs = -Infinity
  #checkedMs = -Infinity
  #upkeptMs = -Infinity

  constructor(deps: ArchiverDeps) {
    this.#deps = deps
    this.#lineage = deps.source.history
    this.#currentMs = deps.clock.nowMs()
    this.#running = this.#run()
    background(this.#running)
  }

  get view(): ArchiveView {
    const { settings, clock } = this.#deps
    const problems = this.#problems
    const problem = problems.get('states') ?? problems.get('record') ?? problems.get('upkeep')
    return {
      url: settings.url,
      hasState: (this.#writer?.currentMs ?? null) !== null && this.#newer === undefined,
      ageMs: Math.max(0, Math.round(clock.nowMs() - this.#currentMs)),
      sentBytes: this.#sentBytes,
      problem: problem ? { reason: problem.message, nextStep: problem.nextStep } : null,
    }
  }

  /** Archives the last commits, and stops. */
  async close(): Promise<void> {
    const { clock, database, isPrimary, log } = this.#deps
    const closedMs = clock.nowMs()
    this.#closing.abort()
    await waitAtMost(clock, CLOSE_MS, this.#running)
    this.stop()
    if (isPrimary() && this.#currentMs < closedMs)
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
      if (!isPrimary()) {
        await pause(clock, AWAIT_WRITES_MS, this.#closing.signal)
        continue
      }
      const dueMs = clock.nowMs() + INTERVAL_MS
      const hadFailed = this.#problems.has('states')
      const isDone = await this.#attempt('states', () => this.#archive())
      await this.#attempt('record', () => this.#record())
      // An outage has failed the upkeep too, whose problem must not outlast it.
      if (isDone && hadFailed && this.#problems.has('upkeep')) this.#upkeptMs = -Infinity
      if (!isDone) this.#checkedMs = this.#headMs = -Infinity
      if (!isLast) background(this.#upkeep())
      await pause(
        clock,
        isDone ? Math.max(0, dueMs - clock.nowMs()) : RETRY_MS,
        this.#closing.signal,
      )
    }
  }

  /** Returns false if another primary may have taken over. */
  async #archive(): Promise<boolean> {
    const { database, settings, source, confirm, clock } = this.#deps
    const checkEveryMs = BUCKET_URL.test(settings.url) ? IDLE_CHECK_MS : 0
    const isChecked =
      clock.nowMs() - this.#checkedMs >= checkEveryMs || this.#closing.signal.aborted
    const writer = (isChecked ? null : this.#writer) ?? (await this.#checkedWriter())
    writer.forget(this.#lostBlocks)
    this.#lostBlocks = []
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      this.#stopped.signal.throwIfAborted()
      const takenMs = clock.nowMs()
      const taken = await takeState(source, clock)
      if (taken.state.stamp.run !== writer.run || !(await confirm())) return false
      const isIdle = writer.extend(taken)
      if (!isIdle && !isChecked && (await this.#checkedWriter()) !== writer) return false
      const missed = isIdle ? [] : await writer.upload(taken)
      if (missed.length > 0) {
        await source.check(missed.slice(0, 4_096))
        continue
      }
      if (!isIdle || takenMs - this.#headMs >= IDLE_HEAD_MS || this.#closing.signal.aborted) {
        if (!(await writer.commit(taken, this.#newer))) return false
        this.#headMs = takenMs
      }
      this.#currentMs = takenMs
      return true
    }
    throw archiveError(
      `${database} changes faster than it can be sent`,
      'Wait for the end of the bulk load, or choose a faster archive.',
    )
  }

  async #checkedWriter(): Promise<HistoryWriter> {
    const { source, clock } = this.#deps
    const known = this.#writer
    this.#checkedMs = clock.nowMs()
    if (known?.run !== source.history.run || !(await known.isAtHead()))
      return await this.#openWriter()
    // The last round may have failed because one of the history's folders was deleted.
    if (this.#problems.get('states') instanceof StoreError) await known.history.makeFolders()
    return known
  }

  async #openWriter(): Promise<HistoryWriter> {
    const { database, folder, settings, source, clock, log } = this.#deps
    const { url } = settings
    this.#writer = this.#history = null
    if (this.#lineage.run !== source.history.run) this.#lineage = source.history
    const lineage = { ...source.history, origin: this.#lineage.origin }
    const store = (this.#store ??= await openStore(url, this.#stopped.signal))
    const onSent = (bytes: number): void => {
      this.#sentBytes += bytes
    }
    const deps = { store, database, lineage, spoolFolder: folder, onSent, log }
    const found = await findHistories(deps)
    const last = await readRecord(folder, url)
    const record = last?.url === url ? last : null
    const present = found.surveys.filter(
      ({ newest, head }) => newest !== null || head?.number === 0,
    )
    if (record && !present.some(({ history: { id } }) => id === (record.history ?? id)))
      throw archiveError(
        `${url} has lost the archive of ${database}`,
        `Mount its drive, or put its objects back. To begin a new archive there, delete ${archiveRecordPathOf(folder)}.`,
      )
    const newer = found.newer && { history: found.newer.history.id, wallMs: found.newer.wallMs }
    const isDeposed =
      found.newer?.stamp.identity === lineage.identity && found.newer.stamp.epoch > lineage.epoch
    // A former primary that has not yet heard of its successor must not begin a second history.
    if (newer && isDeposed && !(source.hasWritten && (await this.#deps.confirm())))
      throw this.#newerError(
        newer,
        'A later primary wrote them. This copy is archived beside them from its next write on.',
      )
    this.#history = found.continued?.history ?? null
    if (!this.#isStoreChecked) for (const note of await store.check()) log.warn({ database }, note)
    this.#isStoreChecked = true
    const writer = await HistoryWriter.open(deps, found, Math.round(clock.wallMs()))
    const { history, currentMs } = writer
    log.info(
      { database },
      `Archiving ${database} to ${url}, as ${writer.number === 0 ? 'the new' : 'the'} history ${history.id}.`,
    )
    if (last !== null && record === null)
      log.warn(
        { database },
        `${database} was last archived to ${last.url}, and is now archived to ${url}. The states in ${last.url} are not moved or deleted: keep it to restore those moments.`,
      )
    if (currentMs !== null)
      this.#currentMs = clock.nowMs() - Math.max(0, clock.wallMs() - currentMs)
    this.#writer = writer
    this.#lostBlocks = []
    this.#history = history
    this.#upkeptMs = -Infinity
    const { head, stamp = lineage } = found.continued ?? {}
    const inherited = stamp.epoch < lineage.epoch ? head?.newer : undefined
    this.#newer = newer ?? (record?.history === history.id ? record.newer : inherited)
    writer.isDamaged = record?.history === history.id && record.isDamaged === true
    this.#recorded = null
    await this.#attempt('record', () => this.#record())
    return writer
  }

  /** Records the writer's history. Fails while the operator has a finding to accept. */
  async #record(): Promise<boolean> {
    const {
      folder,
      settings: { url },
    } = this.#deps
    const [writer, path] = [this.#writer, archiveRecordPathOf(folder)]
    if (writer === null || this.#stopped.signal.aborted) return false
    if (this.#recorded !== null && !existsSync(path)) {
      this.#newer = undefined
      this.#recorded = null
      this.#headMs = -Infinity
      writer.isDamaged = false
    }
    const { history, isDamaged } = writer
    const record = { url, history: history.id, newer: this.#newer, isDamaged }
    if (this.#recorded?.isDamaged !== isDamaged) await writeRecord(folder, record)
    this.#recorded = record
    const accept = (what: string): string =>
      `New commits are archived meanwhile. To accept the ${what} as it is, delete ${path}.`
    if (this.#newer !== undefined) throw this.#newerError(this.#newer, accept('database'))
    if (!isDamaged) return true
    throw archiveError(
      'it has lost objects, so earlier moments may be damaged',
      `Run rdb archive:verify ${url}. ${accept('archive')}`,
    )
  }

  #newerError({ history, wallMs }: NonNullable<ArchiveRecord['newer']>, more: string): MeshError {
    const { database, settings } = this.#deps
    return archiveError(
      `it is newer than the database: ${database} may lack commits that were archived until ${timeText(wallMs)}`,
      `Get them with rdb archive:restore ${settings.url} FILE --history ${history} --at ${timeText(wallMs)}. ${more}`,
    )
  }

  /** Finds lost blocks and sweeps, if that is due. It does not depend on any upload's success. */
  async #upkeep(): Promise<void> {
    const { settings, confirm, clock } = this.#deps
    const [history, writer] = [this.#history, this.#writer]
    const failure = this.#problems.get('states')
    const isFull = failure instanceof StoreError && failure.kind === 'full'
    const everyMs = isFull || this.#problems.has('upkeep') ? UPKEEP_RETRY_MS : UPKEEP_MS
    if (history === null || this.#isUpkeeping || clock.nowMs() - this.#upkeptMs < everyMs) return
    this.#isUpkeeping = true
    await this.#attempt('upkeep', async () => {
      if (!(await confirm())) return false
      this.#upkeptMs = clock.nowMs()
      if (writer !== null) this.#lostBlocks = await writer.findLost()
      await sweep(history, { keepMs: settings.keepMs, isFull, wallMs: () => this.#sweepWallMs() })
      return true
    })
    this.#isUpkeeping = false
  }

  /** @throws MeshError ERR_ARCHIVE if the clock is so far ahead that states would expire early */
  #sweepWallMs(): number {
    const wallMs = this.#deps.clock.wallMs()
    const storeMs = this.#store?.answeredWallMs ?? wallMs
    if (wallMs - storeMs <= SWEEP_MS) return wallMs
    throw archiveError(
      `no state expires, because this node's clock shows ${timeText(wallMs)} and the bucket's ${timeText(storeMs)}`,
      'Correct the clock that is wrong.',
    )
  }

  /** Records a failure, and logs it unless the last one needed the same remedy. */
  async #attempt(task: Task, work: () => Promise<boolean>): Promise<boolean> {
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
      if (this.#problems.get(task)?.nextStep !== problem.nextStep && !this.#stopped.signal.aborted)
        log.warn(
          { database },
          `The archive of ${database} ${task === 'record' ? 'needs attention' : 'fails'}: ${problem.message}. ${problem.nextStep}`,
        )
      this.#problems.set(task, problem)
      return false
    }
  }
}
