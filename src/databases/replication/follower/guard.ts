/**
 * Notices served files that were changed, deleted or added by hand: by watching their folders, and
 * by a check before each query. A slow audit of all hashes finds damage that leaves no other trace.
 */
import { type FSWatcher, watch } from 'node:fs'
import { basename, join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { background } from '../../../base/background.ts'
import type { Log } from '../../../base/log.ts'
import { type Clock, pause, type Timer } from '../../../base/time/clock.ts'
import { type BlockPlace, logNameOf, NO_FILES, placesOf } from '../core/state.ts'
import type { CopyStore } from './copy-store.ts'
import type { Slot } from './slot.ts'

export interface GuardDeps {
  readonly database: string
  readonly store: CopyStore
  readonly onDamage: (files: readonly string[]) => void
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Log
}

/** Up to this many files, each query checks all of them. */
const CHECKED_FILES_MAX = 16
/** Sweeps find what no watcher reports. Their pauses grow with their cost. */
const SWEEP_MS = 60_000
const SWEEP_MS_A_FILE = 30
const AUDIT_ROUND_MS = 24 * 3_600_000
/** One block of one slot in this time is 4 MB a second. */
const AUDIT_BLOCK_MS = 64

export class Guard {
  readonly #deps: GuardDeps
  #watched: { readonly slot: Slot; readonly swept: Promise<void> } | null = null
  #watchers: FSWatcher[] = []
  #nextSweep: Timer | null = null

  constructor(deps: GuardDeps) {
    this.#deps = deps
    deps.signal.addEventListener('abort', () => this.#unwatch())
    background(this.#audit())
  }

  /** Watches the slot that is served now. */
  follow(): void {
    const slot = this.#served
    if (slot === this.#watched?.slot) return
    this.#unwatch()
    if (slot === undefined) return
    this.#watchers = ['', ...slot.folders].flatMap((folder) => this.#watch(slot, folder))
    this.#watched = { slot, swept: this.#sweep(slot) }
  }

  /** Reports damage that was done before the call. Never rejects. */
  async vet(): Promise<void> {
    this.follow()
    await this.#watched?.swept
    // Two turns deliver the pending reports of the watchers.
    if (this.#served?.layout.kind === 'folder') await nextTurn().then(() => nextTurn())
    const slot = this.#served
    if (slot === undefined) return
    const { layout, files } = slot
    const few = files.size > CHECKED_FILES_MAX ? [] : [...files.keys()]
    if (!this.#deps.store.isLinked) this.#report(slot, ['../../served'])
    this.#check(slot, layout.kind === 'duckdb' ? [layout.root, logNameOf(layout)] : few)
  }

  /** Hashes a block in every slot. Returns false if it is damaged in the served one. */
  async check(place: BlockPlace): Promise<boolean> {
    let isRight = true
    for (const slot of this.#deps.store.slots) {
      if (await slot.isRight(place)) continue
      slot.distrust([place.file])
      isRight &&= slot !== this.#served
      this.#report(slot, [place.file])
    }
    return isRight
  }

  /** Compares the names, sizes and times of all served files. Returns those that have changed. */
  async sweep(): Promise<readonly string[]> {
    const slot = this.#served
    const found = (await slot?.suspects()) ?? []
    return slot === undefined ? [] : this.#check(slot, found)
  }

  get #served(): Slot | undefined {
    return this.#deps.signal.aborted ? undefined : this.#deps.store.served?.slot
  }

  async #sweep(slot: Slot): Promise<void> {
    const { database, clock, log } = this.#deps
    const waitMs = Math.max(SWEEP_MS, SWEEP_MS_A_FILE * slot.files.size)
    this.#nextSweep = clock.setTimer(waitMs, () => background(this.#sweep(slot)))
    await this.sweep().catch((error: unknown) => {
      log.warn({ database, err: error }, `The files of ${database} cannot be checked.`)
    })
  }

  #watch(slot: Slot, folder: string): FSWatcher[] {
    const { database, log } = this.#deps
    const handleError = (error: unknown): void =>
      log.debug({ database, folder, err: error }, 'a folder is swept instead of watched')
    try {
      const watcher = watch(slot.pathOf(folder), { persistent: false }, (_, name) => {
        if (name !== null) this.#check(slot, [join(folder, name)])
      })
      return [watcher.on('error', handleError)]
    } catch (error) {
      handleError(error)
      return []
    }
  }

  #unwatch(): void {
    for (const watcher of this.#watchers.splice(0)) watcher.close()
    this.#nextSweep?.cancel()
    this.#watched = null
  }

  #check(slot: Slot, names: readonly string[]): readonly string[] {
    if (slot !== this.#served) return []
    // Engines pass over hidden files, such as those of an editor.
    const matters = (name: string): boolean =>
      slot.files.has(name) || name === logNameOf(slot.layout) || !basename(name).startsWith('.')
    const changed = names.filter((name) => matters(name) && !slot.isIntact(name))
    if (changed.length > 0) this.#report(slot, changed)
    return changed
  }

  #report(slot: Slot, files: readonly string[]): void {
    if (slot !== this.#served) return
    this.#unwatch()
    this.#deps.onDamage(files)
  }

  async #audit(): Promise<void> {
    const { database, store, signal, clock, log } = this.#deps
    while (!signal.aborted) {
      await pause(clock, SWEEP_MS, signal)
      const files = store.served?.state.files ?? NO_FILES
      const blocks = [...files.values()].reduce((sum, { hashes }) => sum + hashes.length, 0)
      for (const place of placesOf(files)) {
        if (this.#served === undefined) break
        await this.check(place).catch((error: unknown) => {
          log.warn({ database, ...place, err: error }, `A block of ${database} cannot be audited.`)
        })
        const waitMs = Math.max(AUDIT_ROUND_MS / blocks, AUDIT_BLOCK_MS * store.slots.length)
        await pause(clock, waitMs, signal)
      }
    }
  }
}
