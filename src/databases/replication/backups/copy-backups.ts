/** Runs the keeper of earlier states and the archiver of one copy, as its role changes. */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import { anySignal } from '../../../base/any-signal.ts'
import { background } from '../../../base/background.ts'
import type { Log } from '../../../base/log.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { DatabaseRole } from '../../../engines/engine.ts'
import type { Keeper } from './keeper.ts'
import { NoStateError } from '../follow-error.ts'
import type { Follower } from '../follower/follower.ts'
import { archiveRecordPathOf, inheritedArchivePathOf } from '../paths.ts'
import type { Source } from '../source/source.ts'
import { takeState } from '../source/take-state.ts'
import type { KeepSettings, TakenState } from '../types.ts'
import { unusedArchiveView } from '../../archive/archive-text.ts'
import type { Archiver } from '../../archive/archiver.ts'
import type { FollowerCheck } from '../../archive/checks.ts'
import { ARCHIVE_OFF } from '../../archive/options.ts'
import type { ArchiveView } from '../../views.ts'
import type { ArchiveSettings } from '../core/state.ts'

export interface CopyBackupsDeps {
  readonly database: string
  readonly folder: string
  readonly copy: {
    readonly role: DatabaseRole
    readonly source: Source | null
    readonly follower: Follower | null
    readonly closing: AbortSignal
  }
  /** The archive in this node's own settings. */
  readonly ownArchive: ArchiveSettings | undefined
  /** Makes a copy that nobody follows a source; null if a peer takes writes, too. */
  readonly becomeSource: () => Promise<Source> | null
  /** Whether a takeover would keep the commits so far. */
  readonly confirmCommits: () => Promise<boolean>
  readonly clock: Clock
  readonly log: Log
}

export class CopyBackups {
  readonly #deps: CopyBackupsDeps
  readonly #openedMs: number
  #archiver: Archiver | null = null
  /** The archive that a follower would write after a takeover. */
  #checked: { readonly key: string; readonly ended: AbortController } | null = null
  #check: FollowerCheck | null = null
  #keeper: Keeper | null = null
  #changingKeeper: Promise<void> = Promise.resolve()

  constructor(deps: CopyBackupsDeps) {
    this.#deps = deps
    this.#openedMs = deps.clock.nowMs()
  }

  get keeper(): Keeper | null {
    return this.#keeper
  }

  get isRunning(): boolean {
    return this.#keeper !== null || this.#archiver !== null
  }

  /** Null unless the copy is a source with an archive, or a follower that has trouble with one. */
  get archive(): ArchiveView | null {
    const { database, copy, ownArchive, clock } = this.#deps
    const url = ownArchive?.url ?? ARCHIVE_OFF
    const followed = copy.follower?.store.served?.state.description
    if (url === ARCHIVE_OFF || followed === undefined || followed.archive !== undefined)
      return this.#archiver?.view ?? this.#check?.view ?? null
    return this.#check?.view ?? unusedArchiveView(database, url, clock.nowMs() - this.#openedMs)
  }

  /** Changes run one after another, because two keepers would delete each other's blocks. */
  setKeep(keep: KeepSettings | undefined): void {
    this.#changingKeeper = this.#changingKeeper.then(async () => {
      if (isDeepStrictEqual(keep, this.#keeper?.settings)) return
      await this.#keeper?.close()
      this.#keeper = null
      if (keep === undefined) return
      const { Keeper } = await import('./keeper.ts')
      if (this.#deps.copy.closing.aborted) return
      this.#keeper = new Keeper({ ...this.#deps, keep, take: () => this.#takeConfirmed() })
    })
    background(this.#changingKeeper)
  }

  /** Records the former primary's archive, so that it also goes on after a restart. */
  async inheritArchive(former: ArchiveSettings | undefined): Promise<void> {
    const { folder, ownArchive: own } = this.#deps
    if (former !== undefined || existsSync(inheritedArchivePathOf(folder)))
      await (await import('../../archive/records.ts')).inherit(folder, { own, former })
  }

  async inheritedArchive(): Promise<ArchiveSettings | undefined> {
    const { folder } = this.#deps
    if (!existsSync(inheritedArchivePathOf(folder))) return undefined
    return (await (await import('../../archive/records.ts')).readInherited(folder)) ?? undefined
  }

  handleServed(): void {
    this.#keeper?.handleChange()
    this.checkArchive()
  }

  async startArchiver(): Promise<void> {
    const { database, folder, copy, log } = this.#deps
    this.checkArchive()
    const { source } = copy
    const settings = source?.description.archive
    if (source === null) return
    if (settings === undefined) {
      if (!existsSync(archiveRecordPathOf(folder))) return
      log.warn(
        { database },
        `${database} is no longer archived. If that is not intended, give it the setting archive at this node.`,
      )
      return await rm(archiveRecordPathOf(folder), { force: true })
    }
    const { Archiver } = await import('../../archive/archiver.ts')
    if (copy.source !== source || copy.closing.aborted) return
    const isPrimary = (): boolean => this.#isPrimary(source)
    const confirm = (): Promise<boolean> => this.#confirmPrimary(source)
    this.#archiver ??= new Archiver({ ...this.#deps, settings, source, isPrimary, confirm })
  }

  handleRoleChange(): void {
    this.#archiver?.stop()
    this.#archiver = null
    background(this.startArchiver())
  }

  /** Keeps and archives the last commits. */
  async close(): Promise<void> {
    await this.#keeper?.close()
    await this.#archiver?.close()
  }

  /** Begins or ends a follower's checks, if the archive that it would write has changed. */
  checkArchive(): void {
    const { database, copy, ownArchive, clock, log } = this.#deps
    const followed = copy.follower?.store.served?.state.description
    const mayTakeOver = followed?.kind === 'duckdb' && copy.follower?.mayTakeOver !== false
    const url = (mayTakeOver ? (ownArchive ?? followed.archive)?.url : null) ?? ARCHIVE_OFF
    const isInUse = url === followed?.archive?.url
    const key = `${url} ${isInUse}`
    if (key === this.#checked?.key) return
    this.#checked?.ended.abort()
    this.#checked = { key, ended: new AbortController() }
    this.#check = null
    if (url === ARCHIVE_OFF) return
    const signal = anySignal([copy.closing, this.#checked.ended.signal])
    background(
      import('../../archive/checks.ts').then(({ FollowerCheck }) => {
        if (!signal.aborted)
          this.#check = new FollowerCheck({ database, url, isInUse, signal, clock, log })
      }),
    )
  }

  /** See `KeeperDeps.take`. */
  async #takeConfirmed(): Promise<TakenState | null> {
    const { copy, becomeSource, clock } = this.#deps
    if (copy.follower !== null) return copy.follower.confirmed
    const source = copy.source ?? (await becomeSource())
    if (source === null || !this.#isPrimary(source)) return null
    try {
      const taken = await takeState(source, clock)
      return (await this.#confirmPrimary(source)) ? taken : null
    } catch (error) {
      if (error instanceof NoStateError || copy.source !== source) return null
      throw error
    }
  }

  #isPrimary(source: Source): boolean {
    const { copy } = this.#deps
    return copy.source === source && copy.role === 'primary'
  }

  async #confirmPrimary(source: Source): Promise<boolean> {
    return (await this.#deps.confirmCommits()) && this.#isPrimary(source)
  }
}
