/**
 * The copy that others follow. It takes a state only when a follower asks for one, so that many
 * commits share a state, and nothing is hashed while nobody follows.
 *
 * The position of a write is the sequence number of the next state that will be taken.
 */
import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { raceSignal } from 'race-signal'
import type { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Changes } from '../../../base/time/changes.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { lastRecordedCheckpoint } from '../../../engines/duckdb/file/checkpoint-record.ts'
import type { RemoteEngine } from '../../../engines/processes/remote-engine.ts'
import { blockRange } from '../core/blocks.ts'
import {
  firstRun,
  type History,
  isBreak,
  isOtherFile,
  nextRun,
  type Origin,
  relationTo,
} from '../core/lineage.ts'
import type { BlockPlace, Description, StateVersion, State } from '../core/state.ts'
import {
  diskError,
  NoStateError,
  OtherFileFault,
  PreventedCheckpoint,
  SourceFault,
} from '../follow-error.ts'
import { digestOf } from '../hashes.ts'
import { checkpointRecordPathOf } from '../paths.ts'
import type {
  BlockQuestion,
  Publisher,
  StateAnswer,
  StateQuestion,
  TablesQuestion,
} from '../types.ts'
import type { Capture, CaptureDeps } from './capture.ts'
import { ChangedTables } from './changed-tables.ts'
import {
  foreignCheckpointTest,
  readHeaders,
  readHistory,
  readOrigin,
  removeCheckpointRecord,
  writeHistory,
} from './history-file.ts'

export interface SourceDeps {
  readonly database: string
  /** The folder for the history. */
  readonly folder: string
  /** The served file or folder. */
  readonly path: string
  readonly description: Description
  readonly isWritable: boolean
  readonly capture: (deps: CaptureDeps) => Capture
  readonly engine: () => RemoteEngine | null
  /** Whether a write may commit at any moment. */
  readonly isWriting: () => boolean
  readonly clock: Clock
  readonly log: Log
}

/** Sequence numbers are reserved on disk this many at a time. A crash skips the rest. */
const RESERVED = 1_000
/** Followers may still fetch the blocks of this many states. */
const RECENT_STATES = 8
const SUSPECTS_MAX = 4_096

export class Source implements Publisher {
  readonly #deps: SourceDeps
  readonly #capture: Capture
  readonly #changedTables: ChangedTables
  readonly #closing = new AbortController()
  readonly #changes: Changes
  readonly #hasForeignCheckpoint: () => boolean
  #history: History
  #isSaved = false
  #saving: Promise<unknown> = Promise.resolve()
  /** The newest last. */
  #recent: State[] = []
  /** The sequence number of the next state that is begun. */
  #next: number
  /** Since when the newest state may lack a commit; null if it lacks none. */
  #changedAtMs: number | null = -Infinity
  /** Whether `#next` was given out as a position, so that such a state must come. */
  #isPromised = true
  #suspects: BlockPlace[] = []
  #fault: SourceFault | null = null
  #failure: MeshError | null = null
  #failedAtMs = -Infinity
  #awaitsCheckpoint = false
  /** Whether another file was found at the path, so that the next state must begin a new run. */
  #needsRun = false
  /** The sequence number from which states have all commits; null before the first write. */
  #writtenAt: number | null = null
  /** See `History.completeAt`; for the file as this run has found it. */
  #foundCompleteAt: History['completeAt']
  #taking: Promise<{ readonly state: State; readonly freshAtMs: number }> | null = null

  private constructor(deps: SourceDeps, history: History) {
    this.#deps = deps
    this.#history = history
    this.#next = history.reserved + 1
    this.#changes = new Changes(deps.clock)
    this.#changedTables = new ChangedTables(deps)
    this.#hasForeignCheckpoint = foreignCheckpointTest(deps.path, deps.folder)
    this.#capture = deps.capture({
      ...deps,
      layout: deps.description,
      shortenLog: () => this.#changedTables.across(async () => deps.engine()?.checkpointIfOpen()),
      onChange: () => this.handleChange(),
      signal: this.#closing.signal,
    })
  }

  /**
   * Begins a run. For a source that has a history, call it before the engine opens the file.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE
   */
  static async open(deps: SourceDeps): Promise<Source> {
    const saved = await readHistory(deps.folder)
    const origin = deps.isWritable ? await readOrigin(deps.path) : null
    const identity = String(randomBytes(8).readBigUInt64BE())
    const known = saved && (await reconcile(saved, origin, deps))
    if (known !== null && isRefused(known, origin, foreignCheckpointTest(deps.path, deps.folder))) {
      const source = new Source(deps, { ...known, completeAt: undefined })
      source.#noteOtherFile()
      return source
    }
    const history =
      known === null ? firstRun(identity, newRun(), origin) : nextRun(known, newRun(), origin)
    const source = new Source(deps, history)
    if (isDeepStrictEqual(known?.origin, origin)) source.#foundCompleteAt = known?.completeAt
    // A full disk must not keep the database from being served. Taking a state tries again.
    await source
      .#save(() => history)
      .catch((error: unknown) => {
        if (known === null) throw error
      })
    return source
  }

  get history(): History {
    return this.#history
  }

  get path(): string {
    return this.#deps.path
  }

  /** See `DuckDbOptions.checkpointRecord`. */
  get checkpointRecord(): string | null {
    const { isWritable, folder } = this.#deps
    return isWritable && this.#history.isAgreed === true ? checkpointRecordPathOf(folder) : null
  }

  get description(): Description {
    return this.#deps.description
  }

  /** The newest state that was taken; null before the first. */
  get state(): State | null {
    return this.#recent.at(-1) ?? null
  }

  /** The fault of the file at the last attempt to take a state; null if it had none. */
  get fault(): SourceFault | null {
    return this.#fault
  }

  /** The error of the last attempt to take a state; null after a success or a mere delay. */
  get failure(): MeshError | null {
    return this.#failure
  }

  /** Whether open transactions have prevented the checkpoint that the next state needs. */
  get awaitsCheckpoint(): boolean {
    return this.#awaitsCheckpoint
  }

  /** A state that has all commits of the file; absent if none is known. */
  get completeAt(): History['completeAt'] {
    if (this.#deps.isWriting() || this.#needsRun) return undefined
    const sequence = this.#writtenAt
    return sequence === null ? this.#foundCompleteAt : { run: this.#history.run, sequence }
  }

  /** Whether a write has ended since the source was opened. */
  get hasWritten(): boolean {
    return this.#writtenAt !== null
  }

  /** Whether a write runs, or a state is being taken. */
  get isBusy(): boolean {
    return this.#taking !== null || this.#deps.isWriting()
  }

  /** The time of the last failed attempt to take a state, whatever its reason. */
  get failedAtMs(): number {
    return this.#failedAtMs
  }

  /** Whether a write has ended since a state of this run was begun, or still runs. */
  hasWrittenAfter({ sequence }: StateVersion): boolean {
    return this.#deps.isWriting() || (this.#writtenAt ?? 0) > sequence
  }

  /**
   * Tries to take a new state, so that `fault` and `failedAtMs` are up to date.
   * @param suspects blocks to read again
   */
  async check(suspects: readonly BlockPlace[] = []): Promise<void> {
    this.#suspects.push(...suspects)
    this.handleChange()
    await Promise.allSettled([this.latest()])
  }

  /**
   * Brings `fault` up to date without taking a state. It also saves a new checkpoint,
   * which the next start must know even if no follower has asked for a state.
   */
  async checkHeaders(): Promise<void> {
    const { origin: known, isAgreed } = this.#history
    try {
      const found = await readHeaders(this.#deps.path)
      if (isAgreed !== true) return
      if (isOtherFile(known, found) || this.#hasForeignCheckpoint()) this.#noteOtherFile()
      else if (found.head !== known?.head && this.#taking === null && !this.#needsRun)
        await this.#save((now) =>
          isOtherFile(now.origin, found) ? now : { ...now, origin: found },
        )
    } catch {
      // Taking a state meets the same error, and records it.
      await this.check()
    }
  }

  /** Goes on with the file that is there. Followers that have other data then refuse it. */
  async acceptFile(): Promise<void> {
    await this.#taking?.catch(() => undefined)
    const origin = await readOrigin(this.#deps.path)
    await this.#save((history) => ({ ...nextRun(history, newRun(), origin), ended: [] }))
    // The order matters: without the record, the old history would let followers take this file.
    await removeCheckpointRecord(this.#deps.folder)
    await this.#deps.engine()?.recordCheckpoints(this.checkpointRecord)
    this.#needsRun = false
    await this.check()
  }

  /** The last few states, the newest last. */
  get recent(): readonly State[] {
    return this.#recent
  }

  /** Saves `History.isAgreed`. @throws MeshError ERR_DATA_DIR_UNUSABLE */
  async setAgreed(isAgreed: History['isAgreed']): Promise<void> {
    if (this.checkpointRecord === null) await removeCheckpointRecord(this.#deps.folder)
    await this.#save((history) => ({ ...history, isAgreed }))
    await this.#deps.engine()?.recordCheckpoints(this.checkpointRecord)
  }

  /** Call it after each write, before its client hears of it. */
  handleWrite(): void {
    this.#writtenAt = this.#next
    this.#changedTables.handleWrite()
    this.handleChange()
  }

  handleChange(): void {
    this.#changedAtMs ??= this.#deps.clock.nowMs()
    this.#changes.notify()
  }

  /** Returns the position of a state that has all that a read here would see now. */
  position(): Pick<StateVersion, 'identity' | 'epoch' | 'sequence'> {
    const { identity, epoch } = this.#history
    const isTaking = this.#taking !== null
    // Only a writable source knows of each commit. Others may find changes while they take a state.
    const mayLack = this.#deps.isWriting() || (isTaking && !this.#deps.isWritable)
    if (this.#changedAtMs === null && !mayLack) {
      // Promising the state after the one being taken would make the read wait for both, and steady
      // reads would keep the source taking states.
      this.#isPromised ||= isTaking
      return { identity, epoch, sequence: this.#next - 1 }
    }
    this.#isPromised = true
    this.handleChange()
    return { identity, epoch, sequence: this.#next }
  }

  /** Like `position`, after the file system's pending reports of changes have arrived. */
  async settledPosition(): Promise<Pick<StateVersion, 'identity' | 'epoch' | 'sequence'>> {
    if (!this.#deps.isWritable) await nextTurn().then(() => nextTurn())
    return this.position()
  }

  /** Returns a state with all that was committed before the call. @throws MeshError ERR_FOLLOW */
  async latest(): Promise<State> {
    await this.#taking?.catch(() => undefined)
    return (await this.#current()).state
  }

  async answerState(
    { held, holdMs, missed }: StateQuestion,
    signal: AbortSignal,
  ): Promise<StateAnswer> {
    const askedMs = this.#deps.clock.nowMs()
    if (missed.length > 0) {
      this.#suspects = [...this.#suspects, ...missed].slice(-SUSPECTS_MAX)
      this.handleChange()
    }
    const hasNews = (): boolean =>
      this.#changedAtMs !== null ||
      this.#taking !== null ||
      this.state?.stamp.sequence !== held?.sequence
    await this.#changes.until(hasNews, holdMs, signal)
    const { state, freshAtMs } = await raceSignal(this.#current(), signal)
    const relation = held === null ? 'follows' : relationTo(held, this.#history)
    return { state, relation, freshMs: freshAtMs - askedMs, namesTables: this.#deps.isWritable }
  }

  async answerTables(question: TablesQuestion): Promise<readonly string[] | null> {
    const { database, path, isWritable } = this.#deps
    if (!isWritable || this.#fault !== null || question.run !== this.#history.run) return null
    return await this.#changedTables.since(question).catch((error: unknown) => {
      throw diskError(database, path, error)
    })
  }

  async answerBlock({ hash, ...place }: BlockQuestion): Promise<Uint8Array | null> {
    return this.#capture.cached?.(hash) ?? (await this.readBlock(place, hash))
  }

  /** See `Capture.isHeldBack`. */
  isHeldBack(file: string): boolean {
    return this.#capture.isHeldBack?.(file) ?? false
  }

  /** Reads what the disk has now in the place of a block of a recent state. */
  async readBlock({ file, index }: BlockPlace, hash: string): Promise<Uint8Array | null> {
    const { description, database, path } = this.#deps
    const entry = this.#recent
      .map(({ files }) => files.get(file))
      .findLast((known) => known?.hashes[index] === hash)
    if (entry === undefined) return null
    const range = blockRange(description, file, entry.size, index)
    return await this.#capture.read(file, range).catch((error: unknown) => {
      throw diskError(database, path, error)
    })
  }

  /** Call it after the engine has closed the file, so that its last checkpoint is known. */
  async close(): Promise<void> {
    const { isWritable, path, database, log } = this.#deps
    this.#closing.abort()
    await this.#taking?.catch(() => undefined)
    try {
      const known = this.#history.origin
      const found = isWritable ? await readOrigin(path) : null
      const isOther = isRefused(this.#history, found, this.#hasForeignCheckpoint)
      const origin = isOther || isBreak(known, found) ? known : found
      const completeAt = origin === found ? this.completeAt : undefined
      await this.#save((history) => ({ ...history, origin, completeAt, reserved: this.#next }))
    } catch (error) {
      log.debug({ database, err: error }, 'the end of the run was not recorded, as after a crash')
    }
  }

  /** Shares a state that is being taken, although a commit may have come since it was begun. */
  #current(): Promise<{ readonly state: State; readonly freshAtMs: number }> {
    const { database, folder, clock } = this.#deps
    const { state } = this
    if (this.#taking === null && this.#changedAtMs === null && state !== null)
      return Promise.resolve({ state, freshAtMs: clock.nowMs() })
    this.#taking ??= this.#take()
      .catch((error: unknown) => {
        this.#isPromised = true
        this.#changedAtMs = -Infinity
        this.#failedAtMs = clock.nowMs()
        this.#awaitsCheckpoint = error instanceof PreventedCheckpoint
        if (error instanceof SourceFault && !this.#closing.signal.aborted) this.#fault = error
        const failure = diskError(database, folder, error)
        this.#failure = error instanceof NoStateError ? null : failure
        throw failure
      })
      .finally(() => {
        this.#taking = null
      })
    return this.#taking
  }

  async #take(): Promise<{ readonly state: State; readonly freshAtMs: number }> {
    const { description, clock } = this.#deps
    const sequence = this.#next++
    const wasPromised = this.#isPromised
    this.#isPromised = false
    this.#changedAtMs = null
    const { files, origin } = await this.#capture.take(this.#suspects.splice(0))
    if (isRefused(this.#history, origin, this.#hasForeignCheckpoint)) throw this.#noteOtherFile()
    this.#fault = this.#failure = null
    this.#awaitsCheckpoint = false
    const last = this.state
    const digest = files === last?.files ? last.digest : digestOf(files)
    const freshAtMs = this.#changedAtMs ?? clock.nowMs()
    if (digest === last?.digest && !wasPromised && !this.#isPromised && !this.#needsRun) {
      this.#next--
      return { state: last, freshAtMs }
    }
    await this.#advance(sequence, origin)
    const { identity, epoch, run } = this.#history
    const stamp = { identity, epoch, sequence, run, mark: origin?.mark ?? null }
    const state = { stamp, description, files, digest }
    this.#recent = [...this.#recent.slice(1 - RECENT_STATES), state]
    return { state, freshAtMs }
  }

  /** Makes the history cover a state, and saves it if the next start depends on that. */
  async #advance(sequence: number, origin: Origin | null): Promise<void> {
    const before = this.#history
    const isNewRun = this.#needsRun || (this.state !== null && isBreak(before.origin, origin))
    const history = isNewRun ? nextRun(before, newRun(), origin) : { ...before, origin }
    // One more is needed for the position of a write that comes after this state.
    const isUsedUp = sequence + 1 >= history.reserved
    if (isNewRun || isUsedUp || !this.#isSaved || origin?.head !== before.origin?.head)
      await this.#save(({ isAgreed }) => ({
        ...history,
        isAgreed,
        reserved: isUsedUp ? sequence + RESERVED : history.reserved,
      }))
    else this.#history = history
    this.#needsRun = false
  }

  #noteOtherFile(): SourceFault {
    this.#needsRun = true
    this.#foundCompleteAt = undefined
    return (this.#fault = new OtherFileFault(this.#deps.database, this.#deps.path))
  }

  /** Saves run one after another, each on the history that the last has left. */
  #save(change: (history: History) => History): Promise<void> {
    const saved = this.#saving.then(async () => {
      const history = change(this.#history)
      await writeHistory(this.#deps.folder, history)
      this.#history = history
      this.#isSaved = true
    })
    this.#saving = Promise.allSettled([saved])
    return saved
  }
}

/** Brings the history and the engine's record of checkpoints together. Either may be ahead. */
async function reconcile(
  history: History,
  found: Origin | null,
  deps: SourceDeps,
): Promise<History> {
  const { folder, path } = deps
  const { origin: known, isAgreed } = history
  const recorded = lastRecordedCheckpoint(checkpointRecordPathOf(folder))
  if (recorded === null || known === null || found === null) return history
  // A release that keeps no such record may have served the file meanwhile.
  if (isAgreed !== true || recorded < known.mark.checkpoints) {
    await removeCheckpointRecord(folder)
    return history
  }
  const isLater = found.mark.checkpoints > known.mark.checkpoints
  if (!isLater || foreignCheckpointTest(path, folder)()) return history
  // The engine has made this checkpoint, so a file with another inode was only moved.
  return { ...history, origin: { ...known, inode: found.inode } }
}

/** Whether a primary with a writer's record has found a file that may lack its writes. */
function isRefused(history: History, found: Origin | null, isForeign: () => boolean): boolean {
  if (history.isAgreed !== true || found === null) return false
  return isOtherFile(history.origin, found) || isForeign()
}

function newRun(): string {
  return randomBytes(8).toString('hex')
}
