/** Drives the follower's machine: asks the source, builds states, and lets others fetch them. */
import { background } from '../../../base/background.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Changes } from '../../../base/time/changes.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { MachineTimer } from '../../../base/time/machine-timer.ts'
import { SharedQuestion } from '../../../base/time/shared-question.ts'
import { DUCKDB_VERSION, isNewerDuckDb } from '../../../engines/duckdb/version.ts'
import type { ReplicationView } from '../../views.ts'
import { chooseSource, type PeerCopy } from '../core/choose-peers.ts'
import { type FollowerEffect, FollowerMachine } from '../core/follower-machine.ts'
import { type BlockPlace, bytesOf, type StateVersion, type State } from '../core/state.ts'
import { diskError, followError, refusalError, yieldingError } from '../follow-error.ts'
import { type FetchBlock, Fetcher } from '../transfer/fetcher.ts'
import type {
  BlockQuestion,
  FollowSettings,
  Peers,
  Publisher,
  StateAnswer,
  StateQuestion,
  TakenState,
  Traffic,
} from '../types.ts'
import { MISSED_MAX } from '../wire/messages.ts'
import { CopyStore, type CopyStoreDeps } from './copy-store.ts'
import { FirstCopyLog } from './first-copy-log.ts'
import { Guard } from './guard.ts'
import { type HeldState, readHeldState } from './held-state.ts'

export interface FollowerDeps extends Pick<CopyStoreDeps, 'database' | 'folder' | 'untilReleased'> {
  readonly settings: FollowSettings
  readonly traffic: Traffic
  /** Makes later queries see the state at `path`. The state counts as served once this resolves. */
  readonly serve: (state: State, path: string) => Promise<void>
  /** Called when the follower's readiness, identity or epoch has changed, or it is orphaned. */
  readonly onChange: () => void
  /** Called when a new state is served. */
  readonly onServed?: () => void
  readonly clock: Clock
  readonly log: Log
}

export interface Progress {
  readonly doneBytes: number
  readonly totalBytes: number
}

/** Longest wait of another follower for a state or block that this one is about to have. */
const STATE_WAIT_MS = 2_000
const BLOCK_WAIT_MS = 30_000
const LOGGED_AFTER_MS = 2_000
/** A follower is stuck when a problem has lasted this long without progress. */
const STUCK_AFTER_MS = 5_000
/** The same for one that serves nothing and knows of no problem. Its source may be hashing. */
const SILENT_AFTER_MS = 10 * 60_000

export class Follower implements Publisher {
  readonly store: CopyStore
  readonly guard: Guard
  /** See `StateAnswer.mayTakeOver`; from the last answer of the source. */
  mayTakeOver: boolean | undefined
  /** The epoch of the writer's record by which the served state was last judged. */
  judgedEpoch = 0
  /** Whether the primary's commits wait for this copy. */
  isSynchronous = false
  readonly #deps: FollowerDeps
  readonly #closing = new AbortController()
  /** Notified after each block and each step. */
  readonly #changes: Changes
  readonly #machine: FollowerMachine
  readonly #timer: MachineTimer
  readonly #tablesQuestion: SharedQuestion<readonly string[]>
  /** The source's last list of changed tables, and a state that it had taken before that. */
  #changed: { readonly tables: readonly string[]; readonly upTo: StateVersion } | null = null
  #held: HeldState | null
  #connected: { readonly peers: Peers; readonly fetcher: Fetcher } | null = null
  #answered: { readonly state: State; readonly source: PeerCopy } | null = null
  #missed: readonly BlockPlace[] = []
  /** The newest state that a query may have seen. */
  #shown: StateVersion | null = null
  /** The oldest state that a new query may see. The store has each a moment earlier. */
  #inEngine: State | null = null
  /** The state in the engine has no commit after this time. */
  #inEngineWallMs = 0
  #progress: Progress | null = null
  #failure: { readonly error: MeshError; readonly sinceMs: number; isLogged: boolean } | null = null
  #step: Promise<void> = Promise.resolve()
  #announced = ''
  readonly #firstCopyLog: FirstCopyLog
  /** Without its record, the files may be of any database. They stay until a reset. */
  #lostRecord: MeshError | null = null
  #lacksSource = false
  #isOpened = false
  /** The disk has failed while the files of the last run were checked. They may be sound. */
  #isUnchecked = false
  /** The most that any try has had of the next state, and when it got there. */
  #furthest: { readonly bytes: number; readonly atMs: number }

  private constructor(deps: FollowerDeps, held: HeldState | null) {
    const { clock } = deps
    this.#deps = deps
    this.#held = held
    this.#firstCopyLog = new FirstCopyLog(deps)
    this.#changes = new Changes(clock)
    this.#tablesQuestion = new SharedQuestion({
      // A failing source is reported by the question for its next state.
      ask: () => this.#askTables().catch(() => null),
      timeoutMs: STATE_WAIT_MS,
      clock,
    })
    this.store = new CopyStore({
      ...deps,
      mayCancelReaders: () => this.isSynchronous,
      signal: this.#closing.signal,
    })
    this.guard = new Guard({
      ...deps,
      store: this.store,
      signal: this.#closing.signal,
      onDamage: (files) => this.handleDamage(files),
    })
    this.#furthest = { bytes: 0, atMs: clock.nowMs() }
    this.#machine = new FollowerMachine(clock.nowMs(), held)
    this.#timer = new MachineTimer(clock, this.#machine, (nowMs) => {
      this.#perform(this.#machine.handleTimeout(nowMs))
    })
  }

  static async open(deps: FollowerDeps): Promise<Follower> {
    try {
      return new Follower(deps, await readHeldState(deps.folder))
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      const follower = new Follower(deps, null)
      follower.#lostRecord = followError(
        error.message.replace(/\.$/, ''),
        `Run rdb db:follow ${deps.database} --reset on the follower's node, which makes its copy equal to the source.`,
        error.cause,
      )
      return follower
    }
  }

  /** Verifies the files of the last run and serves them, then follows the source. */
  start(peers: Peers): void {
    if (this.#connected !== null) return
    const { signal } = this.#closing
    const fetcher = new Fetcher({ ...this.#deps, ...this.#deps.settings, peers, signal })
    this.#connected = { peers, fetcher }
    this.#run(() => this.#openFiles())
  }

  /** Before `start`: builds a state from local blocks. Returns false if some were missing. */
  seed(state: State, fetch: FetchBlock): Promise<boolean> {
    return this.#runSeeding(async () => {
      const { stamp, digest } = state
      if (this.store.served === null) await this.store.open(null)
      const staging = { fetch, onBytes: () => undefined, onShowing: () => undefined }
      const missed = await this.store.advance(state, { ...staging, mayAppend: true })
      if (missed.length > 0) return false
      this.#shown = stamp
      this.#machine.handleSeeded(this.#deps.clock.nowMs(), { stamp, digest, isEmpty: false })
      return true
    })
  }

  /** Makes the spare slot, so that the next `seed` copies only what has changed. */
  seedSpare(): Promise<void> {
    return this.#runSeeding(() => this.store.tidy())
  }

  /** The state that every query sees; null while none may be served. */
  get served(): StateVersion | null {
    return this.#machine.served
  }

  /** No query has seen a later state than this. */
  get shown(): StateVersion | null {
    return this.#shown
  }

  get isOrphaned(): boolean {
    return this.#machine.isOrphaned
  }

  /** Whether the source has another history, so that positions cannot be compared. */
  get isAstray(): boolean {
    return this.#machine.isAstray
  }

  get isSourceOverloaded(): boolean {
    const source = this.#answered?.source.peerId
    return source !== undefined && this.#connected?.peers.isOverloaded(source) === true
  }

  get isStuck(): boolean {
    return this.activity === 'stuck' || this.activity === 'refusing'
  }

  get isRefusing(): boolean {
    return this.#machine.refusal !== null
  }

  get isSourceEmptied(): boolean {
    return this.#machine.refusal === 'emptied' && this.served !== null
  }

  get isConfirmed(): boolean {
    return this.#machine.isConfirmed
  }

  get lagMs(): number | null {
    return this.#machine.lagMs(this.#deps.clock.nowMs())
  }

  get stalenessMs(): number | null {
    return this.#machine.stalenessMs(this.#deps.clock.nowMs())
  }

  /** Null unless a state is being built. */
  get progress(): Progress | null {
    return this.#progress
  }

  /** Why the follower does not advance; null if it does. */
  get problem(): MeshError | null {
    const { refusal } = this.#machine
    if (refusal === null) return this.#failure?.error ?? this.#silence
    if (this.#isAboutToYield) return yieldingError(this.#deps.database)
    return refusalError(refusal, this.#deps.database, this.#answered?.source.name ?? 'the source')
  }

  /** The served state; null unless the source has confirmed it. */
  get confirmed(): TakenState | null {
    const { served, stalenessMs } = this
    const state = this.#inEngine
    if (state === null || stalenessMs === null || this.isAstray) return null
    if (state.stamp.run !== served?.run || state.stamp.sequence !== served.sequence) return null
    const currentMs = Math.floor(this.#deps.clock.wallMs() - stalenessMs)
    const read = this.store.read.bind(this.store)
    return { state, currentMs, wallMs: Math.ceil(this.#inEngineWallMs), read }
  }

  get activity(): ReplicationView['activity'] {
    const failingMs = this.#deps.clock.nowMs() - (this.#failure?.sinceMs ?? Infinity)
    if (this.isRefusing) return 'refusing'
    if (failingMs > STUCK_AFTER_MS || this.#silence !== null) return 'stuck'
    if (this.served !== null) return 'following'
    if (this.#held === null && this.#shown === null) return 'fetching'
    return this.#isOpened ? 'mending' : 'checking'
  }

  /** Polls now, then waits for the condition. Returns whether it holds in time. */
  async until(holds: () => boolean, withinMs: number, signal?: AbortSignal): Promise<boolean> {
    if (holds()) return true
    this.#machine.urge(this.#deps.clock.nowMs())
    this.#perform(null)
    return await this.#changes.until(holds, withinMs, signal)
  }

  /** The tables that may differ between the served state and a later one. Null stands for all. */
  async changedTables(sequence: bigint): Promise<readonly string[] | null> {
    const known = this.#changed
    // Commits share a position until its state is taken, so an earlier answer may lack some.
    if (known !== null && known.upTo.run === this.served?.run && known.upTo.sequence >= sequence)
      return known.tables
    return await this.#tablesQuestion.ask()
  }

  /** Call it before each query and transaction. See `Guard.vet`. */
  prepareRead(): Promise<void> {
    this.#machine.handleRead(this.#deps.clock.nowMs())
    return this.guard.vet()
  }

  handleNewSource(): void {
    // A question to a primary that is cut off would stay open for long.
    this.#connected?.fetcher.abandonUnless(this.#connected.peers.sourceInUse())
    this.#machine.handleNewSource(this.#deps.clock.nowMs())
    this.#perform(null)
  }

  /** See `FollowerMachine.yieldTo`. */
  yieldTo(epoch: number, isAhead: boolean): void {
    this.#machine.yieldTo(this.#deps.clock.nowMs(), epoch, isAhead)
    this.#perform(null)
  }

  /** Accepts whatever the source has, in place of the own data. */
  reset(): void {
    this.#lostRecord = null
    this.#machine.reset(this.#deps.clock.nowMs())
    this.#perform(null)
  }

  /** Stops serving until the files are right again. */
  handleDamage(files?: readonly string[]): void {
    if (this.store.served === null) return
    this.#logDamage(files?.[0])
    this.store.handleDamage(files)
    this.#furthest = { bytes: 0, atMs: this.#deps.clock.nowMs() }
    this.#machine.handleDamage(this.#deps.clock.nowMs())
    this.#perform(null)
  }

  /** Answers for an export. Followers ask the source, which alone knows the history. */
  answerState({ held }: StateQuestion): Promise<StateAnswer> {
    const state = this.served === null ? undefined : this.store.served?.state
    if (state === undefined || held !== null) {
      const message = `that copy of ${this.#deps.database} is a follower, and not its source`
      return Promise.reject(followError(message, 'Wait: the copy goes on by itself.'))
    }
    return Promise.resolve({ state, relation: 'follows', freshMs: -(this.stalenessMs ?? 1e12) })
  }

  async answerBlock(question: BlockQuestion, signal: AbortSignal): Promise<Uint8Array | null> {
    const { file, index, hash, sequence, mayWait } = question
    const isHere = (): boolean => this.store.has(question, hash)
    const isComing = (): boolean =>
      this.#machine.isBuilding && this.#answered?.state.files.get(file)?.hashes[index] === hash
    const isAhead = (): boolean => (this.#answered?.state.stamp.sequence ?? -1) >= sequence
    if (mayWait && (this.problem === null || this.#machine.isBuilding)) {
      await this.#changes.until(() => isHere() || isComing() || isAhead(), STATE_WAIT_MS, signal)
      await this.#changes.until(() => isHere() || !isComing(), BLOCK_WAIT_MS, signal)
    }
    return await this.store.read(question, hash)
  }

  async close(): Promise<void> {
    this.#timer.stop()
    this.#closing.abort()
    await this.#step
  }

  /** Closes the follower and deletes its slots. No query may read them any more. */
  async remove(): Promise<void> {
    await this.close()
    await this.store.remove()
  }

  async #openFiles(): Promise<FollowerEffect | null> {
    this.#isUnchecked = true
    const opening = this.store.served === null ? this.store.open(this.#held) : Promise.resolve()
    await opening.finally(() => {
      this.#isOpened = true
      this.#furthest = { bytes: 0, atMs: this.#deps.clock.nowMs() }
    })
    this.#isUnchecked = false
    const state = this.store.served?.state
    this.#shown = state?.stamp ?? null
    if (state !== undefined) await this.#serve(state)
    else if (this.#held !== null) this.#logDamage()
    return this.#machine.handleOpened(this.#deps.clock.nowMs(), this.store.served !== null)
  }

  #runSeeding<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#step.then(() => {
      this.#closing.signal.throwIfAborted()
      return work()
    })
    this.#step = Promise.allSettled([done]).then(() => undefined)
    return done
  }

  /** Whether a takeover may explain the refusal, which the writer's record will tell. */
  get #isAboutToYield(): boolean {
    const [held, stamp] = [this.#shown, this.#answered?.state.stamp]
    if (this.mayTakeOver === undefined || held === null) return false
    return stamp?.identity === held.identity && stamp.epoch > Math.max(held.epoch, this.judgedEpoch)
  }

  get #silence(): MeshError | null {
    const { database, clock } = this.#deps
    if (this.served !== null || !this.#isOpened) return null
    if (clock.nowMs() - this.#furthest.atMs < SILENT_AFTER_MS) return null
    return followError(
      `nothing of ${database} has arrived for ${SILENT_AFTER_MS / 60_000} minutes`,
      'Look at the load and the log of its source. The copy goes on by itself.',
    )
  }

  #perform(effect: FollowerEffect | null): void {
    if (this.#connected === null || this.#closing.signal.aborted) return
    const { peers, fetcher } = this.#connected
    if (effect?.kind === 'ask') this.#run(() => this.#ask(effect, peers, fetcher))
    else if (effect?.kind === 'build') this.#run(() => this.#build(effect.mayAppend, fetcher))
    this.guard.follow()
    this.#timer.rearm()
    this.#changes.notify()
    const { served, isOrphaned } = this
    const announced = `${served?.identity} ${served?.epoch} ${isOrphaned}`
    if (announced === this.#announced) return
    this.#announced = announced
    this.#deps.onChange()
  }

  /** Runs a step after the last has tidied up, and passes its end to the machine. */
  #run(step: () => Promise<FollowerEffect | null>): void {
    const { database, folder, clock } = this.#deps
    const handleError = (error: unknown): null => {
      if (!this.#closing.signal.aborted) this.#noteFailure(diskError(database, folder, error))
      this.#machine.handleFailed(clock.nowMs())
      return null
    }
    this.#step = this.#step
      .then(step)
      .catch(handleError)
      .then((effect) => this.#perform(effect))
    background(this.#step)
  }

  async #ask(
    { held, holdMs }: Extract<FollowerEffect, { kind: 'ask' }>,
    peers: Peers,
    fetcher: Fetcher,
  ): Promise<FollowerEffect | null> {
    const { database, clock, log } = this.#deps
    // With a cause the record could not be read, and may be sound.
    if (this.#lostRecord?.cause !== undefined) {
      this.#held = await readHeldState(this.#deps.folder)
      this.#lostRecord = null
      this.#machine.handleHeld(this.#held)
      return await this.#openFiles()
    }
    const mended = await this.store.mend()
    if (mended !== null) {
      await this.#serve(mended)
      log.info({ database }, `The copy of ${database} is mended, and is served.`)
      return this.#machine.handleOpened(clock.nowMs(), this.store.served !== null)
    }
    const source = chooseSource(peers.copies(), peers.sourceInUse())
    if (this.#lostRecord !== null) throw this.#lostRecord
    // Without a source these files are all that is left, and a takeover may need them.
    if (this.#isUnchecked && source?.isUp !== true) return await this.#openFiles()
    // The first answer of a large source takes long, and the old reason would be shown meanwhile.
    if (this.#lacksSource && source?.isUp === true) this.#noteSuccess()
    this.#lacksSource = source?.isUp !== true
    if (source?.isUp !== true) throw peers.unfit() ?? noSourceError(database, source)
    const missed = this.#missed.slice(0, MISSED_MAX)
    const isWanted = this.#machine.isWanted(clock.nowMs())
    const { state, ...answer } = await fetcher.askState(source, { held, holdMs, missed }, isWanted)
    const { stamp, digest, files, description } = state
    if (description.kind === 'duckdb' && isNewerDuckDb(description.duckdb))
      throw followError(
        `${source.name} writes ${database} with DuckDB ${description.duckdb}, which ${DUCKDB_VERSION} may misread`,
        'Upgrade this node. Upgrade followers before their source.',
      )
    this.#missed = []
    this.#answered = { state, source }
    this.mayTakeOver = answer.mayTakeOver
    const own = this.store.served?.state.files
    const sharesFiles =
      this.isRefusing && [...files].some(([file, { size }]) => size > 0 && own?.has(file) === true)
    const summary = { ...answer, stamp, digest, isEmpty: bytesOf(files) === 0, sharesFiles }
    const wasRefusing = this.isRefusing
    const effect = this.#machine.handleAnswer(clock.nowMs(), summary)
    if (effect === null) this.#noteSuccess()
    const { problem } = this
    if (problem !== null && this.isRefusing && !wasRefusing && !this.#isAboutToYield)
      log.warn({ database }, `${problem.message}. ${problem.nextStep}`)
    return effect
  }

  async #askTables(): Promise<readonly string[] | null> {
    const state = this.#inEngine
    const head = state?.files.get(state.description.root)?.hashes[0]
    if (state === null || state.stamp.mark === null || head === undefined) return null
    const { run, mark } = state.stamp
    const upTo = this.#answered?.state.stamp
    const tables = await this.#connected?.fetcher.askTables({ run, head, logBytes: mark.logBytes })
    if (tables && upTo?.run === run) this.#changed = { tables, upTo }
    return tables ?? null
  }

  async #serve(state: State, wallMs = this.#deps.clock.wallMs()): Promise<void> {
    await this.#deps.serve(state, this.store.pathOf(state.description))
    this.#inEngine = state
    this.#inEngineWallMs = wallMs
  }

  async #build(mayAppend: boolean, fetcher: Fetcher): Promise<FollowerEffect | null> {
    const { database, clock, log } = this.#deps
    if (this.#answered === null) throw new Error('no state was answered')
    const { state, source } = this.#answered
    const progress = { doneBytes: 0, totalBytes: bytesOf(state.files) }
    const isFirst = this.served === null
    const answeredWallMs = clock.wallMs()
    this.#isUnchecked = false
    this.#progress = progress
    try {
      this.#missed = await this.store.advance(state, {
        mayAppend,
        fetch: fetcher.blocksOf(state.stamp, source),
        onBytes: (bytes) => {
          progress.doneBytes += bytes
          if (isFirst) this.#firstCopyLog.handleBytes(source.name, progress)
          if (progress.doneBytes > this.#furthest.bytes) {
            this.#furthest = { bytes: progress.doneBytes, atMs: clock.nowMs() }
            this.#noteSuccess()
          }
          this.#changes.notify()
        },
        onShowing: () => {
          this.#shown = state.stamp
        },
      })
    } finally {
      this.#progress = null
    }
    if (this.#missed.length > 0)
      throw followError(
        `${database} changes at ${source.name} faster than it arrives here, or arrives damaged`,
        'Wait: what has arrived is kept. If it lasts, raise the bandwidth, or write less.',
      )
    await this.#serve(state, answeredWallMs)
    this.#noteSuccess()
    this.#furthest = { bytes: 0, atMs: clock.nowMs() }
    if (isFirst)
      log.info({ database, ...progress }, `The copy of ${database} is whole, and is served.`)
    this.#perform(this.#machine.handleBuilt(clock.nowMs(), this.store.served?.state === state))
    this.#deps.onServed?.()
    await this.store.tidy().catch((error: unknown) => {
      log.debug({ database, err: error }, 'no spare copy was made; the next state reports why')
    })
    return null
  }

  /** Most failures pass at once, as when a peer restarts. Only those that last are logged. */
  #noteFailure(error: MeshError): void {
    const { database, clock, log } = this.#deps
    const known = this.#failure
    const isLogged = known?.isLogged === true && known.error.message === error.message
    this.#failure = { error, sinceMs: known?.sinceMs ?? clock.nowMs(), isLogged }
    if (isLogged || clock.nowMs() - this.#failure.sinceMs < LOGGED_AFTER_MS) return
    this.#failure.isLogged = true
    log.warn(
      { database, nextStep: error.nextStep },
      `${database} is not followed: ${error.message}`,
    )
  }

  #noteSuccess(): void {
    const { database, log } = this.#deps
    if (this.#failure?.isLogged === true) log.info({ database }, `${database} is followed again.`)
    this.#failure = null
  }

  #logDamage(file?: string): void {
    const { database, folder, log } = this.#deps
    log.warn(
      { database, file },
      `Files in ${folder} have changed. ${database} is served again once they are mended.`,
    )
  }
}

function noSourceError(database: string, source: PeerCopy | null): MeshError {
  return source === null
    ? followError(
        `no member serves ${database} from files of its own`,
        'Start the node that has it, or check the name with rdb db:databases. The copy then begins by itself.',
      )
    : followError(
        `${source.name}, the source of ${database}, is down`,
        'Start that node. The copy goes on by itself.',
      )
}
