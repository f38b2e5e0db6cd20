/**
 * The replication role of one local copy, and the engine that serves its files. A copy with
 * files of its own is plain until a peer first asks to follow it, and a source from then on. A
 * handover turns a source into a follower, and a follower into a source.
 */
import { existsSync } from 'node:fs'
import { realpath } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { globSync } from '../../base/files/glob.ts'
import { background } from '../../base/background.ts'
import { errorMessage, type MeshError, notStarted } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import { inspectDatabasePath } from '../../engines/duckdb/database-path.ts'
import {
  checkUnowned,
  type FileOwners,
  type FileUse,
  inodeAt,
} from '../../engines/duckdb/file/file-owners.ts'
import { DUCKDB_VERSION } from '../../engines/duckdb/version.ts'
import type { DatabaseRole } from '../../engines/engine.ts'
import { replicaError } from '../../engines/engine-errors.ts'
import type { RemoteEngine } from '../../engines/processes/remote-engine.ts'
import { CopyBackups } from './backups/copy-backups.ts'
import type { Keeper } from './backups/keeper.ts'
import { CopyPositions } from './copy-positions.ts'
import type { CopyRole, FollowerRole, SourceRole } from './copy-role.ts'
import { bytesOf, type Description, type State } from './core/state.ts'
import { followError, handoverError, refusalError, unwritableError } from './follow-error.ts'
import type { Follower } from './follower/follower.ts'
import type { SavedRole } from './handover/saved-role.ts'
import { historyPathOf, primaryFolderOf, savedRolePathOf } from './paths.ts'
import type { Source } from './source/source.ts'
import { StepBack } from './step-back.ts'
import { NO_POLICY, type Policy } from './takeover/core/record.ts'
import type { WriterLease } from './takeover/writer-lease.ts'
import type {
  BlockQuestion,
  FollowSettings,
  KeepSettings,
  Peers,
  Publisher,
  StateAnswer,
  StateQuestion,
  TablesQuestion,
  Traffic,
} from './types.ts'
import { WriteGate } from './write-gate.ts'
import { unarchivableError } from '../archive/archive-error.ts'
import { ARCHIVE_OFF } from '../archive/options.ts'
import type { ArchiveView } from '../views.ts'

/** Files for an engine to serve. */
export interface ServedFiles extends Pick<Description, 'kind' | 'tables' | 'strict' | 'archive'> {
  readonly path: string
  readonly role: DatabaseRole
  readonly bytes: number
  readonly isFollowed: boolean
  /** Absent for followed files. */
  readonly owners?: () => FileOwners
  /** Whether a follower may take over. Absent for followed files. */
  readonly hasLease?: () => boolean
  /** See `DuckDbOptions.checkpointRecord`. Absent for followed files. */
  readonly checkpointRecord?: () => string | null
}

/** The settings of a database. With `follow`, the others do not count. */
export interface CopySettings extends Pick<
  ServedFiles,
  'path' | 'role' | 'tables' | 'strict' | 'archive'
> {
  readonly follow: FollowSettings | undefined
  readonly takeover?: Policy | undefined
  /** Applies in every role, also with `follow`. */
  readonly keep?: KeepSettings | undefined
}

/** Cleans up after a former role. It is called when the last query on its engine has ended. */
export type Retirement = (closeEngine: () => Promise<void>) => Promise<void>

/** A handover waits this long for the queries that have outlasted the one before. */
const RETIRING_MS = 5_000

/** The copies of all nodes in this process. No two of them share a file that is written. */
const openReplicas = new Set<Replica>()

export interface ReplicaDeps {
  readonly database: string
  /** The copy's folder in the data folder. It need not exist. */
  readonly folder: string
  /** Engines that are open at the same time have different generations. */
  readonly makeEngine: (files: ServedFiles, gate: WriteGate, generation: number) => RemoteEngine
  /** The open copies of the process. A simulated process has its own. */
  readonly neighbours?: Set<Replica>
  readonly clock: Clock
  readonly log: Log
}

export class Replica implements Publisher {
  readonly database: string
  readonly folder: string
  readonly log: Log
  readonly traffic: Traffic = { sentBytes: 0, receivedBytes: 0 }
  readonly gate: WriteGate
  readonly stepBack: StepBack
  /** The giving side of handovers; null before the first. A takeover calls off its preparation. */
  giving: { abandon(): Promise<void> } | null = null
  /** The follower's side of takeover; null unless the copy follows and coordination is open. */
  successor: {
    readonly mayReplaceWriter: boolean
    force(isWanted: boolean): void
    hasUnservedCommits(): Promise<boolean>
  } | null = null
  readonly #settings: CopySettings
  readonly #deps: ReplicaDeps
  readonly #neighbours: Set<Replica>
  readonly #closing = new AbortController()
  readonly #positions: CopyPositions
  readonly #listeners = new Set<() => void>()
  #copyRole: CopyRole = { kind: 'plain' }
  /** Null for a follower. */
  #own: ServedFiles | null = null
  #engine: { readonly remote: RemoteEngine; readonly settings: string } | null = null
  #peers: Peers | null = null
  #founding: Promise<Source> | null = null
  #savedRole: SavedRole | null = null
  readonly #backups: CopyBackups
  #generation = 0
  /** The engine of the former role, until its queries have ended. */
  #retiring: { readonly engine: RemoteEngine | null; readonly done: Promise<void> } | null = null
  readonly #beforeClose: Array<() => Promise<unknown>> = []
  #changing: Promise<unknown> = Promise.resolve()

  private constructor(settings: CopySettings, deps: ReplicaDeps) {
    const { database, clock } = deps
    this.database = database
    this.folder = deps.folder
    this.log = deps.log
    this.#settings = settings
    this.#deps = deps
    this.#neighbours = deps.neighbours ?? openReplicas
    const role = (): SourceRole | FollowerRole => this.#copyRole as SourceRole | FollowerRole
    this.#positions = new CopyPositions(database, role, clock.wallMs())
    this.stepBack = new StepBack({ ...deps, path: settings.path, onChange: () => this.#notify() })
    this.#backups = new CopyBackups({
      database,
      folder: deps.folder,
      copy: this,
      ownArchive: settings.archive,
      // Among several plain primaries, the followers choose the source.
      becomeSource: () =>
        !this.stepBack.isActive &&
        this.#peers?.copies().every(({ takesWrites }) => !takesWrites) === true
          ? this.#found()
          : null,
      confirmCommits: async () =>
        this.lease?.isReleased !== false || (await this.lease.confirmRead(this.closing)),
      clock,
      log: deps.log,
    })
    this.gate = new WriteGate({
      refusal: () => this.#writeRefusal(),
      onEnded: () => {
        this.source?.handleWrite()
        this.keeper?.handleChange()
      },
    })
  }

  /**
   * Opens the copy in the role that its settings name, unless a handover has changed that.
   * @throws MeshError ERR_DATABASE_PATH, ERR_DATA_DIR_UNUSABLE
   */
  static async open(settings: CopySettings, deps: ReplicaDeps): Promise<Replica> {
    const replica = new Replica(settings, deps)
    try {
      await replica.#open()
    } catch (error) {
      replica.#neighbours.delete(replica)
      throw error
    }
    return replica
  }

  async #open(): Promise<void> {
    const [settings, deps] = [this.#settings, this.#deps]
    const savedRole = existsSync(savedRolePathOf(deps.folder))
      ? await (await import('./handover/saved-role.ts')).readSavedRole(deps.folder)
      : null
    this.#savedRole = savedRole
    if (savedRole === null ? settings.follow !== undefined : savedRole.part === 'follower') {
      this.#copyRole = { kind: 'follower', follower: await this.openFollower() }
      this.#neighbours.add(this)
      return
    }
    const own = await this.#inspect(savedRole?.part === 'primary' ? savedRole.description : null)
    this.#own = own
    if (settings.takeover !== undefined && own.kind !== 'duckdb')
      throw unwritableError(deps.database)
    // Of two copies that open at once, only the later one sees the other.
    this.#neighbours.add(this)
    for (const use of this.#files()) await checkUnowned(use, this.#otherFiles())
    const hasHistory =
      existsSync(historyPathOf(deps.folder)) &&
      (await (
        await import('./source/history-file.ts')
      ).checkHistory(deps.database, deps.folder, deps.log))
    if (hasHistory || (settings.takeover ?? settings.keep ?? own.archive) !== undefined)
      this.#copyRole = await this.#openSource(own)
    if (own.role === 'primary') await this.stepBack.load()
    await this.#serve(own)
  }

  /** The record of the last handover; null if the settings hold. */
  get savedRole(): SavedRole | null {
    return this.#savedRole
  }

  /** The settings of takeover at a primary; null at other copies, and without any. */
  get policy(): Policy | null {
    return this.lease?.policy ?? null
  }

  /** Aborts when the copy closes. */
  get closing(): AbortSignal {
    return this.#closing.signal
  }

  /** The configured path, if the primary is or will be there. */
  get ownPath(): string | null {
    const { follow, role, path } = this.#settings
    return follow === undefined && role === 'primary' && this.#savedRole?.part !== 'primary'
      ? path
      : null
  }

  /** The path of the copy's own files, or the folder of its fetched ones. */
  get path(): string {
    return this.#own?.path ?? this.folder
  }

  /** Says how a handover has made the copy differ from its settings; null if it does not. */
  get note(): string | null {
    const savedRole = this.#savedRole
    const { database } = this
    const { follow, path } = this.#settings
    if (savedRole === null) return null
    if (savedRole.part === 'primary')
      return `Since a handover or takeover this node has the primary of ${database}, whatever its settings say: ${this.primaryPathOf(savedRole.description)}.`
    if (savedRole.offer !== null)
      return `A handover of ${database} from ${savedRole.offer.name} is not finished. It completes or is undone while both nodes run.`
    return follow === undefined
      ? `Since a handover or takeover this node follows ${database}, whatever its settings say, and ${path} is no longer current. rdb db:promote ${database} brings the writes back.`
      : null
  }

  /** The path at which this node has the database whenever it is its primary. */
  primaryPathOf({ root }: Pick<Description, 'root'>): string {
    return this.ownPath ?? join(primaryFolderOf(this.folder), root)
  }

  get copyRole(): CopyRole {
    return this.#copyRole
  }

  /** Whether the copy has a writable DuckDB file of its own, whether or not it may take writes. */
  get hasPrimaryFile(): boolean {
    return this.#own?.role === 'primary'
  }

  get source(): Source | null {
    return this.#copyRole.kind === 'source' ? this.#copyRole.source : null
  }

  get lease(): WriterLease | null {
    return this.#copyRole.kind === 'source' ? this.#copyRole.lease : null
  }

  get follower(): Follower | null {
    return this.#copyRole.kind === 'follower' ? this.#copyRole.follower : null
  }

  /** Null for a plain copy, and for a primary that has stepped back. */
  get positions(): CopyPositions | null {
    return this.#copyRole.kind === 'plain' || this.stepBack.isActive ? null : this.#positions
  }

  /** Null until a follower has its first state. */
  get engine(): RemoteEngine | null {
    return this.#engine?.remote ?? null
  }

  get role(): DatabaseRole {
    return this.#isRefused ? 'replica' : (this.#own?.role ?? 'replica')
  }

  /** Whether a different copy has the writes, although this one has its own files. */
  get #isRefused(): boolean {
    return this.stepBack.isActive || (this.positions?.refusal ?? null) !== null
  }

  /** Why the copy serves nothing; null if it does. */
  get unready(): MeshError | null {
    const { follower } = this
    if (follower === null)
      return this.stepBack.refusal ?? this.lease?.wrongData ?? this.#cloneRefusal
    if (follower.served !== null) return null
    const { doneBytes = 0, totalBytes = 0 } = follower.progress ?? {}
    const share = totalBytes === 0 ? '' : ` (${Math.floor((100 * doneBytes) / totalBytes)} %)`
    const work = { checking: 'being checked', mending: 'damaged, and is being mended' }
    const { activity } = follower
    const what = activity === 'checking' || activity === 'mending' ? work[activity] : null
    const message = `this copy of ${this.database} is ${what ?? 'still being fetched'}${share}`
    return (totalBytes === 0 ? follower.problem : null) ?? notStarted('ERR_NOT_SERVING', message)
  }

  /** A clone's file lacks the writes since it was copied. With a lease, it steps down by itself. */
  get #cloneRefusal(): MeshError | null {
    const { positions, database } = this
    if (positions?.isClone !== true || !this.hasPrimaryFile || this.lease !== null) return null
    return notStarted(
      'ERR_NOT_SERVING',
      `this copy of ${database} is not served: ${positions.refusal}`,
    )
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Connects the copy to the mesh. Further calls do nothing. */
  start(peers: Peers): void {
    this.#peers ??= peers
    this.follower?.start(this.#peers)
    background(this.#backups.startArchiver())
    if (this.#settings.keep !== undefined) this.#backups.setKeep(this.#settings.keep)
  }

  /** Null unless the copy keeps earlier states. */
  get keeper(): Keeper | null {
    return this.#backups.keeper
  }

  /** Applies the `keep` of the whole mesh to a follower or primary that has none of its own. */
  shareKeep(keep: KeepSettings | undefined): void {
    if (this.#settings.keep === undefined && this.#own?.role !== 'replica')
      this.#backups.setKeep(keep)
  }

  get archive(): ArchiveView | null {
    return this.#backups.archive
  }

  async answerState(question: StateQuestion, signal: AbortSignal): Promise<StateAnswer> {
    const { database } = this
    const name = this.#peers?.self.name ?? 'the source'
    if (this.follower !== null) return await this.follower.answerState(question)
    if (this.source === null && question.held !== null)
      throw refusalError('other-database', database, name)
    const steppedBack = this.stepBack.refusal
    if (steppedBack !== null) throw steppedBack
    const source = this.source ?? (await this.#found())
    const { refusal } = this.#positions
    if (refusal !== null)
      throw followError(
        `the mesh does not use ${name} as the source of ${database}: ${refusal}`,
        `Wait a moment. If it lasts, see rdb db:nodes ${database}.`,
      )
    const answer = await source.answerState(question, signal)
    if ((await this.lease?.mayPublish(question.asker, signal)) === false)
      throw followError(
        `${name} waits for the synchronous follower of ${database}, or for its lease`,
        'Wait: the copy goes on by itself.',
      )
    // After a handover this state may lack writes, however fresh it is here.
    if (this.source === source)
      return source.history.isAgreed === true
        ? { ...answer, mayTakeOver: this.#peers?.mayTakeWrites(question.asker ?? '') }
        : answer
    throw followError(
      `${name} has handed the writes of ${database} over`,
      'Wait: the copy goes on by itself.',
    )
  }

  async answerBlock(question: BlockQuestion, signal: AbortSignal): Promise<Uint8Array | null> {
    const publisher: Publisher | null = this.source ?? this.follower
    return (await publisher?.answerBlock(question, signal)) ?? null
  }

  async answerTables(question: TablesQuestion): Promise<readonly string[] | null> {
    return (await this.source?.answerTables(question)) ?? null
  }

  /** Returns a follower that has not started. @throws MeshError ERR_DATA_DIR_UNUSABLE */
  async openFollower(): Promise<Follower> {
    const { Follower } = await import('./follower/follower.ts')
    const { database, log } = this
    return await Follower.open({
      ...this.#deps,
      settings: this.#settings.follow ?? { bandwidthBytes: null },
      traffic: this.traffic,
      serve: (state, path) => this.#serveState(state, path),
      onServed: () => this.#backups.handleServed(),
      untilReleased: async ({ path }, cancels) => {
        const folder = await realpath(path).catch(() => path)
        if (cancels === true) log.warn({ database }, cancelledReadersText(database))
        if (this.#own === null) await this.engine?.untilReleased(folder, cancels)
      },
      onChange: () => {
        this.#backups.checkArchive()
        this.#notify()
      },
    })
  }

  async saveRole(savedRole: SavedRole | null): Promise<void> {
    const { writeSavedRole } = await import('./handover/saved-role.ts')
    await writeSavedRole(this.folder, savedRole)
    this.#savedRole = savedRole
  }

  /** Waits until nothing is left of a former role. @throws MeshError ERR_HANDOVER */
  async untilSettled(): Promise<void> {
    await waitAtMost(this.#deps.clock, RETIRING_MS, this.#retiring?.done ?? Promise.resolve())
    if (this.#retiring === null) return
    throw handoverError(
      `queries from before the last handover of ${this.database} still run at ${this.#peers?.self.name}`,
      'Let them end, and run the command again.',
    )
  }

  /**
   * Runs changes of the role one after another, since handover and takeover may both want one.
   * Skips the work if the copy has closed, or no longer has the role `from`.
   */
  exclusively(from: Source | Follower | null, work: () => Promise<void>): Promise<void> {
    const done = this.#changing.then(async () => {
      const present = this.source ?? this.follower
      if (from === null || (present === from && !this.closing.aborted)) await work()
    })
    this.#changing = Promise.allSettled([done])
    return done
  }

  /** Serves the state of a seeded follower from now on. Running queries end on the old engine. */
  becomeFollower(follower: Follower, retire: Retirement): void {
    const { store } = follower
    const state = store.served?.state
    // Without a state, because its files were damaged since, the follower mends them first.
    const files = state === undefined ? null : filesOf(state, store.pathOf(state.description))
    // Ends the questions that the source holds.
    this.source?.handleChange()
    background(Promise.resolve(this.lease?.close()))
    this.#own = null
    this.#change({ kind: 'follower', follower }, files, retire)
    if (this.#peers !== null) follower.start(this.#peers)
  }

  /** Records that the file at `primaryPathOf` is the primary, and serves it. It may be repeated. */
  async becomeSource(follower: Follower, description: Description): Promise<void> {
    const isConfigured = this.ownPath !== null
    await this.#backups.inheritArchive(description.archive)
    const own = await this.#inspect(isConfigured ? null : description)
    const role = await this.#openSource(own)
    await this.saveRole(isConfigured ? null : { part: 'primary', description })
    await follower.close()
    this.#own = own
    this.#change(role, own, async (closeEngine) => {
      await closeEngine()
      await follower.remove()
    })
    if (role.lease !== null) this.warmUp()
  }

  /** Gives a primary a new lease. No write may run: it would be acknowledged without that. */
  async renewLease(policy: Policy): Promise<void> {
    const source = this.source ?? (await this.#found())
    await this.lease?.close()
    const lease = await this.#openLease(source)
    lease.command(policy)
    this.#copyRole = { kind: 'source', source, lease }
    this.#notify()
    await this.engine?.commitSchemaAlone(true)
  }

  /** Opens the database, or keeps it open. Starting an engine process takes most of a second. */
  warmUp(): void {
    const { database, log } = this.#deps
    this.engine?.warmUp().catch((error: unknown) => {
      log.debug({ database, err: error }, 'the database did not open; its next query reports why')
    })
  }

  /** `close` waits for handovers and takeovers, which end when `closing` aborts. */
  beforeClose(wait: () => Promise<unknown>): void {
    this.#beforeClose.push(wait)
  }

  async close(): Promise<void> {
    if (this.#backups.isRunning) await this.#backups.close()
    this.#closing.abort()
    await Promise.all([this.lease?.close(), ...this.#beforeClose.map((wait) => wait())])
    // A change of the settings may have started another keeper meanwhile.
    if (this.keeper !== null) await this.keeper.close()
    await this.#changing
    await this.#retiring?.engine?.close()
    await this.#retiring?.done
    await this.#founding?.catch(() => undefined)
    await this.follower?.close()
    await Promise.resolve(this.#engine?.remote.close()).finally(() => this.#neighbours.delete(this))
    await this.source?.close()
  }

  /** The DuckDB files of this copy. The node itself writes those of a follower. */
  #files(): FileUse[] {
    const { database, folder } = this
    const own = this.#own
    if (own !== null)
      return own.kind === 'duckdb' ? [{ database, path: own.path, role: own.role }] : []
    if (this.follower?.store.served?.state.description.kind !== 'duckdb') return []
    const slots = globSync('slots/*/*', { cwd: folder })
    return slots.map((name) => ({ database, path: join(folder, name), role: 'primary' }))
  }

  #otherFiles(): FileUse[] {
    return [...this.#neighbours].flatMap((other) => (other === this ? [] : other.#files()))
  }

  /** The entry node places a refused write again, once it knows a primary. */
  #writeRefusal(): MeshError | null {
    const { database, gate } = this
    if (this.#own === null || this.#isRefused) return replicaError(database)
    if (gate.closedFor !== 'writes' && !gate.isRetired) return null
    return notStarted('ERR_NOT_PRIMARY', `the writes of ${database} are moving to another node`)
  }

  /**
   * @param taken the description of a primary in the copy's folder; null for the configured path
   */
  async #inspect(taken: Description | null): Promise<ServedFiles> {
    const { path, role, tables, strict }: Omit<CopySettings, 'follow' | 'takeover'> =
      taken === null
        ? this.#settings
        : { ...taken, path: this.primaryPathOf(taken), role: 'primary' }
    const found = await inspectDatabasePath(this.database, path, role)
    const inode = await inodeAt(path)
    const owners = (): FileOwners => ({ inode, others: this.#otherFiles() })
    const hasLease = (): boolean => this.lease?.isReleased === false
    const checkpointRecord = (): string | null => this.source?.checkpointRecord ?? null
    const mayInherit = taken === null && role === 'primary' && found.kind === 'duckdb'
    const wanted =
      this.#settings.archive ??
      (mayInherit ? await this.#backups.inheritedArchive() : taken?.archive)
    const archive = wanted?.url === ARCHIVE_OFF ? undefined : wanted
    if (archive !== undefined && found.kind !== 'duckdb') throw unarchivableError(this.database)
    const files = { ...found, path, role, tables, strict, archive }
    return { ...files, isFollowed: false, owners, hasLease, checkpointRecord }
  }

  #change(role: CopyRole, files: ServedFiles | null, retire: Retirement): void {
    const { database, log } = this.#deps
    const { engine } = this
    const done = Promise.resolve(engine?.untilIdle())
      .then(() => retire(async () => await engine?.close()))
      .catch((error: unknown) => {
        log.warn({ database }, `Earlier files of ${database} are left: ${errorMessage(error)}`)
      })
      .finally(() => {
        this.#retiring = null
      })
    this.#retiring = { engine, done }
    this.#copyRole = role
    this.#generation++
    this.#engine = null
    if (files !== null) this.#openEngine(files)
    this.#backups.handleRoleChange()
    this.#notify()
  }

  /** Makes a plain copy a source. */
  #found(): Promise<Source> {
    const own = this.#own
    if (own === null || this.closing.aborted)
      throw notStarted('ERR_NOT_SERVING', `${this.database} is being closed on this node`)
    const { refusal } = this.stepBack
    if (refusal !== null) throw refusal
    this.#founding ??= this.#openSource(own)
      .then((role) => {
        this.#copyRole = role
        this.#notify()
        this.#peers?.claimIfVacant()
        return role.source
      })
      .finally(() => {
        this.#founding = null
      })
    return this.#founding
  }

  async #openSource(own: ServedFiles): Promise<SourceRole> {
    const { path, kind, role, tables, strict, archive } = own
    const { openSource } = await import('./source/open-source.ts')
    const source = await openSource({
      ...this.#deps,
      path,
      description: {
        kind,
        root: basename(path),
        tables,
        strict,
        duckdb: DUCKDB_VERSION,
        ...(archive && { archive }),
      },
      isWritable: kind === 'duckdb' && role === 'primary',
      engine: () => (this.#own === own ? this.engine : null),
      isWriting: () => this.gate.running > 0,
    })
    const isWatched = this.#settings.takeover !== undefined || source.history.isAgreed === true
    const lease = isWatched && role === 'primary' ? await this.#openLease(source) : null
    return { kind: 'source', source, lease }
  }

  async #openLease(source: Source): Promise<WriterLease> {
    const { takeover, follow } = this.#settings
    const { WriterLease } = await import('./takeover/writer-lease.ts')
    return new WriterLease({
      ...this.#deps,
      source,
      engine: () => (this.source === source ? this.engine : null),
      // A node whose settings make it a follower has no policy of its own.
      policy: takeover ?? (follow === undefined ? NO_POLICY : null),
      onChange: () => this.#notify(),
    })
  }

  async #serveState(state: State, path: string): Promise<void> {
    await this.#serve(filesOf(state, path))
    const { run, mark } = state.stamp
    // A change of the schema travels only with its checkpoint.
    await this.#engine?.remote.advance(mark && `${run} ${mark.checkpoints}`)
  }

  /** Keeps the engine unless its settings change. */
  async #serve(files: ServedFiles): Promise<void> {
    if (settingsOf(files) === this.#engine?.settings) return
    await this.#engine?.remote.close()
    this.#openEngine(files)
  }

  #openEngine(files: ServedFiles): void {
    const remote = this.#deps.makeEngine(files, this.gate, this.#generation)
    remote.onChange(() => this.#notify())
    this.#engine = { remote, settings: settingsOf(files) }
  }

  #notify(): void {
    for (const listener of this.#listeners) listener()
  }
}

function cancelledReadersText(database: string): string {
  return `Queries and transactions that still read an old state of ${database} are cancelled, because the primary waits for this copy. Run long ones at another copy.`
}

function filesOf({ description, files }: State, path: string): ServedFiles {
  return { ...description, path, role: 'replica', bytes: bytesOf(files), isFollowed: true }
}

function settingsOf({ path, role, kind, tables, strict }: ServedFiles): string {
  return JSON.stringify([path, role, kind, tables, strict])
}
