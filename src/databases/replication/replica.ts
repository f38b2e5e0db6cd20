/**
 * The part of one local copy in replication, and the engine that serves its files. A copy with
 * files of its own is plain until a peer first asks to follow it, and a source from then on.
 */
import { existsSync } from 'node:fs'
import { realpath } from 'node:fs/promises'
import { basename } from 'node:path'
import { type MeshError, notStarted } from '../../base/errors.ts'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import type { Log } from '../../base/log.ts'
import type { Clock } from '../../base/time/clock.ts'
import { DUCKDB_VERSION } from '../../engines/duckdb/version.ts'
import type { DatabaseRole } from '../../engines/engine.ts'
import { replicaError } from '../../engines/engine-errors.ts'
import type { RemoteEngine } from '../../engines/processes/remote-engine.ts'
import { CopyPositions, type Part } from './copy-positions.ts'
import { bytesOf, type Description, type State } from './core/state.ts'
import { followError, refusalError } from './follow-error.ts'
import { historyPathOf } from './paths.ts'
import type { Source } from './source/source.ts'
import type {
  BlockQuestion,
  FollowSettings,
  Peers,
  Publisher,
  StateAnswer,
  StateQuestion,
  Traffic,
} from './types.ts'
import { WriteGate } from './write-gate.ts'

/** Files for an engine to serve. */
export interface ServedFiles extends Pick<Description, 'kind' | 'tables' | 'strict'> {
  readonly path: string
  readonly role: DatabaseRole
  readonly bytes: number
  readonly isFollowed: boolean
}

export interface ReplicaDeps {
  readonly database: string
  /** The copy's folder in the data folder. It need not exist. */
  readonly folder: string
  readonly makeEngine: (files: ServedFiles, gate: WriteGate) => RemoteEngine
  readonly clock: Clock
  readonly log: Log
}

export class Replica implements Publisher {
  readonly database: string
  readonly traffic: Traffic = { sentBytes: 0, receivedBytes: 0 }
  readonly gate: WriteGate
  readonly #deps: ReplicaDeps
  readonly #positions: CopyPositions
  readonly #listeners = new Set<() => void>()
  #part: Part | null = null
  /** Null for a follower. */
  #own: ServedFiles | null = null
  #engine: { readonly remote: RemoteEngine; readonly settings: string } | null = null
  #peers: Peers | null = null
  #founding: Promise<Source> | null = null
  #isClosed = false

  private constructor(deps: ReplicaDeps) {
    const { database, clock } = deps
    this.database = database
    this.#deps = deps
    this.#positions = new CopyPositions(database, () => this.#part as Part, clock.wallMs())
    this.gate = new WriteGate({
      refusal: () => ((this.positions?.refusal ?? null) === null ? null : replicaError(database)),
      onEnded: () => this.#part?.source?.handleChange(),
    })
  }

  /** @throws MeshError ERR_DATA_DIR_UNUSABLE */
  static async ofOwnFiles(own: ServedFiles, deps: ReplicaDeps): Promise<Replica> {
    const replica = new Replica(deps)
    replica.#own = own
    if (existsSync(historyPathOf(deps.folder)))
      replica.#part = { source: await replica.#openSource(own) }
    await replica.#serve(own)
    return replica
  }

  /** @throws MeshError ERR_DATA_DIR_UNUSABLE */
  static async following(settings: FollowSettings, deps: ReplicaDeps): Promise<Replica> {
    const replica = new Replica(deps)
    const { Follower } = await import('./follower/follower.ts')
    const follower = await Follower.open({
      ...deps,
      settings,
      traffic: replica.traffic,
      serve: (state, path) => replica.#serveState(state, path),
      untilReleased: async ({ path }) =>
        await replica.#engine?.remote.untilReleased(
          (await realpath(path).catch(ignoreMissing)) ?? path,
        ),
      onChange: () => replica.#notify(),
    })
    replica.#part = { follower }
    return replica
  }

  /** Null for a plain copy. */
  get part(): Part | null {
    return this.#part
  }

  /** Null for a plain copy. */
  get positions(): CopyPositions | null {
    return this.#part === null ? null : this.#positions
  }

  /** Null until a follower has its first state. */
  get engine(): RemoteEngine | null {
    return this.#engine?.remote ?? null
  }

  get role(): DatabaseRole {
    return (this.positions?.refusal ?? null) === null ? (this.#own?.role ?? 'replica') : 'replica'
  }

  /** Why a follower serves nothing; null if it does, and for other copies. */
  get unready(): MeshError | null {
    const follower = this.#part?.follower
    if (follower?.served !== null) return null
    const { doneBytes = 0, totalBytes = 0 } = follower.progress ?? {}
    const share = totalBytes === 0 ? '' : ` (${Math.floor((100 * doneBytes) / totalBytes)} %)`
    const work = { checking: 'being checked', mending: 'damaged, and is being mended' }
    const { activity } = follower
    const what = activity === 'checking' || activity === 'mending' ? work[activity] : null
    const message = `this copy of ${this.database} is ${what ?? 'still being fetched'}${share}`
    return (totalBytes === 0 ? follower.problem : null) ?? notStarted('ERR_NOT_SERVING', message)
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Connects the copy to the mesh. Further calls do nothing. */
  start(peers: Peers): void {
    this.#peers ??= peers
    this.#part?.follower?.start(this.#peers)
  }

  async answerState(question: StateQuestion, signal: AbortSignal): Promise<StateAnswer> {
    const { database } = this
    const name = this.#peers?.self.name ?? 'the source'
    if (this.#part?.follower !== undefined) return await this.#part.follower.answerState(question)
    if (this.#part === null && question.held !== null)
      throw refusalError('other-database', database, name)
    const source = this.#part?.source ?? (await this.#found())
    const { refusal } = this.#positions
    if (refusal !== null)
      throw followError(
        `the mesh does not use ${name} as the source of ${database}: ${refusal}`,
        `Wait a moment. If it lasts, see rdb db:nodes ${database}.`,
      )
    return await source.answerState(question, signal)
  }

  async answerBlock(question: BlockQuestion, signal: AbortSignal): Promise<Uint8Array | null> {
    const publisher: Publisher | undefined = this.#part?.source ?? this.#part?.follower
    return (await publisher?.answerBlock(question, signal)) ?? null
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#founding?.catch(() => undefined)
    await this.#part?.follower?.close()
    await this.#engine?.remote.close()
    await this.#part?.source?.close()
  }

  /** Makes a plain copy a source. */
  #found(): Promise<Source> {
    const own = this.#own
    if (own === null || this.#isClosed)
      throw notStarted('ERR_NOT_SERVING', `${this.database} is being closed on this node`)
    this.#founding ??= this.#openSource(own)
      .then((source) => {
        this.#part = { source }
        this.#notify()
        this.#peers?.claimIfVacant()
        return source
      })
      .finally(() => {
        this.#founding = null
      })
    return this.#founding
  }

  async #openSource({ path, kind, role, tables, strict }: ServedFiles): Promise<Source> {
    const { openSource } = await import('./source/open-source.ts')
    return await openSource({
      ...this.#deps,
      path,
      description: { kind, root: basename(path), tables, strict, duckdb: DUCKDB_VERSION },
      isWritable: kind === 'duckdb' && role === 'primary',
      engine: () => this.engine,
      isWriting: () => this.gate.running > 0,
    })
  }

  async #serveState({ description, files }: State, path: string): Promise<void> {
    const bytes = bytesOf(files)
    await this.#serve({ ...description, path, role: 'replica', bytes, isFollowed: true })
    await this.#engine?.remote.advance()
  }

  /** Keeps the engine unless its settings change. */
  async #serve(files: ServedFiles): Promise<void> {
    const { path, role, kind, tables, strict } = files
    const settings = JSON.stringify([path, role, kind, tables, strict])
    if (settings === this.#engine?.settings) return
    await this.#engine?.remote.close()
    const remote = this.#deps.makeEngine(files, this.gate)
    remote.onChange(() => this.#notify())
    this.#engine = { remote, settings }
  }

  #notify(): void {
    for (const listener of this.#listeners) listener()
  }
}
