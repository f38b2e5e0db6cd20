/**
 * The files of a followed database. One slot is served, by way of a symbolic link, and never
 * changes, except that a log grows by whole commits. The next state is put together in a spare slot
 * that no query reads any more. Then the link is switched.
 *
 * After a restart the files are hashed, and served only if they are right. So they are not synced,
 * except at a copy that has been asked to be synchronous: that must never need its source again.
 */
import { existsSync, readlinkSync, renameSync } from 'node:fs'
import { mkdir, readdir, readlink, rm, stat, symlink, truncate } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { background } from '../../../base/background.ts'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { Changes } from '../../../base/time/changes.ts'
import { type Clock, waitAtMost } from '../../../base/time/clock.ts'
import type { Layout } from '../core/blocks.ts'
import { type BlockPlace, bytesOf, isSameEntry, logNameOf, type State } from '../core/state.ts'
import { followError } from '../follow-error.ts'
import { digestOf } from '../hashes.ts'
import { tailPathOf } from '../paths.ts'
import { type HeldState, writeHeldState } from './held-state.ts'
import { type BuildOptions, Slot } from './slot.ts'

export interface CopyStoreDeps {
  readonly database: string
  readonly folder: string
  /** Resolves when no query reads the slot that was served until now. Never rejects. */
  readonly untilReleased: (slot: Slot, cancels?: boolean) => Promise<void>
  /** Whether the next state is worth more than the queries that still read an earlier one. */
  readonly mayCancelReaders?: () => boolean
  readonly signal: AbortSignal
  readonly clock: Clock
}

export interface Served {
  readonly state: State
  readonly slot: Slot
}

export interface Staging extends Pick<BuildOptions, 'fetch' | 'onBytes'> {
  readonly mayAppend: boolean
  /** Called just before queries can see the state. */
  readonly onShowing: () => void
}

/** Slots of folders share their files, and cost little. */
const SLOTS_MAX = { duckdb: 3, file: 3, folder: 8 } as const
const SLOTS_KEPT = 2
/** After this time, a further slot is better than waiting for the readers of the spare one. */
const READERS_WAIT_MS = 1_000
const APPENDED_BYTES_MAX = 8 * 2 ** 20

const NOTHING = { fetch: () => Promise.resolve(null), onBytes: () => undefined }

const CANCEL_WAIT_MS = 2_000
/** A takeover hashes a spare of this size anew, in about a second. The audit covers others. */
const REHASHED_BYTES_MAX = 2 ** 30

export class CopyStore {
  readonly #deps: CopyStoreDeps
  readonly #released: Changes
  /** Slots that are not served, the most recently used last. */
  #spares: Slot[] = []
  readonly #read = new Set<Slot>()
  #served: Served | null = null
  #building: Slot | null = null
  /** Names of the slots that an earlier run has left. */
  #left: string[] = []
  #lastName = 0
  /** The target of the link. */
  #target = ''
  /** The state that was served when damage was found, until mending it was tried. */
  #damaged: Served | null = null
  #measured: { readonly served: Served | null; slots: number; bytes: number } | null = null
  #isDurable: boolean
  #hasSpare = false
  readonly #synced = new WeakSet<State>()
  /** Settles when the record and the served files agree again. */
  #switching: Promise<unknown> = Promise.resolve()

  constructor(deps: CopyStoreDeps) {
    this.#isDurable = existsSync(tailPathOf(deps.folder))
    this.#deps = deps
    this.#released = new Changes(deps.clock)
  }

  get served(): Served | null {
    return this.#served
  }

  /** Whether `tidy` has made a spare slot in this run. */
  get hasSpare(): boolean {
    return this.#hasSpare
  }

  get slots(): readonly Slot[] {
    return this.#served === null ? [...this.#spares] : [this.#served.slot, ...this.#spares]
  }

  /** The size of all slots. Files that they share count once. */
  get diskBytes(): number {
    const { served, slots } = this
    const known = this.#measured
    if (known?.served === served && known.slots === slots.length && this.#building === null)
      return known.bytes
    const sizes = new Map(slots.flatMap((slot) => [...slot.sizes()]))
    const bytes = [...sizes.values()].reduce((sum, size) => sum + size, 0)
    this.#measured = this.#building === null ? { served, slots: slots.length, bytes } : null
    return bytes
  }

  /** Whether the link is as the store has made it. */
  get isLinked(): boolean {
    try {
      return readlinkSync(join(this.#deps.folder, 'served')) === this.#target
    } catch {
      return false // It is gone, or no link any more.
    }
  }

  /** The path that the engine opens. It leads to whichever slot is served. */
  pathOf({ root }: Layout): string {
    return join(this.#deps.folder, 'served', root)
  }

  /** Finds the slots of an earlier run, and serves the held state if its files are right. */
  async open(held: HeldState | null): Promise<void> {
    const { folder, signal } = this.#deps
    await mkdir(join(folder, 'slots'), { recursive: true, mode: 0o700 })
    // Each kill may leave a half-written record.
    for (const name of await readdir(folder))
      if (/^state\.json\.\w+\.tmp$/.test(name)) await rm(join(folder, name), { force: true })
    const names = (await readdir(join(folder, 'slots'))).filter((name) => /^\d+$/.test(name))
    // A seeding that is tried again opens the store again. Two slots must never share a folder.
    const used = held === null ? this.slots.map(nameOf) : [held.slot]
    this.#left = names.filter((name) => !used.includes(name))
    this.#lastName = Math.max(0, ...[...used, ...names].map(Number))
    if (held === null) return
    const { stamp, description, digest, logBytes } = held
    const slot = new Slot(join(folder, 'slots', held.slot), description)
    const log = slot.pathOf(logNameOf(description))
    if (((await stat(log).catch(ignoreMissing))?.size ?? 0) > logBytes)
      await (logBytes === 0 ? rm(log) : truncate(log, logBytes))
    this.#spares = [slot]
    await slot.scan(signal)
    if (digestOf(slot.files) !== digest) return
    await this.#link(slot)
    this.#spares = []
    this.#served = { state: { stamp, description, digest, files: new Map(slot.files) }, slot }
  }

  /** Builds a state and serves it. Returns the blocks that were missing; then nothing is served. */
  async advance(state: State, staging: Staging): Promise<readonly BlockPlace[]> {
    const served = this.#served
    if (served !== null && isSameLayout(served.slot.layout, state.description)) {
      if (state.digest === served.state.digest) return await this.#show(state, served.slot, staging)
      if (staging.mayAppend && (await this.#append(state, served, staging))) return []
    }
    const slot = await this.#freeSlot(state.description)
    this.#building = slot
    try {
      const beside = isSameLayout(this.#served?.slot.layout, slot.layout)
        ? this.#served?.slot
        : null
      const { signal } = this.#deps
      const missed = await slot.build(state.files, { ...staging, beside: beside ?? null, signal })
      return missed.length > 0 ? missed : await this.#show(state, slot, staging)
    } finally {
      this.#building = null
    }
  }

  /** Keeps one spare slot that is near the served one, so that the next switch is quick. */
  async tidy(): Promise<void> {
    const { folder, signal } = this.#deps
    const served = this.#served
    if (served === null) return
    if (!this.#spares.some((slot) => isSameLayout(slot.layout, served.slot.layout))) {
      const spare = this.#newSlot(served.slot.layout)
      await spare.build(served.state.files, { ...NOTHING, beside: served.slot, signal })
      this.#measured = null
    }
    this.#hasSpare = true
    const surplus = this.#spares.filter((slot) => !this.#read.has(slot)).slice(0, 1 - SLOTS_KEPT)
    this.#spares = this.#spares.filter((slot) => !surplus.includes(slot))
    const left = this.#left.splice(0).map((name) => join(folder, 'slots', name))
    for (const path of [...surplus.map(({ path }) => path), ...left])
      await rm(path, { recursive: true, force: true })
  }

  /** Syncs the served state, and from now on each later one before it is recorded. */
  async syncServed(): Promise<State | null> {
    if (!this.#isDurable) {
      this.#isDurable = true
      await this.#switching
    }
    const served = this.#served
    if (served === null) return null
    if (!this.#synced.has(served.state)) await this.#sync(served.state, served.slot)
    return served.state
  }

  /** Gives up a spare slot with the served state. No state may be built meanwhile. */
  async takeSpare(signal: AbortSignal): Promise<Slot> {
    const served = this.#served
    if (served === null) throw new Error('no state is served')
    const slot = await this.#freeSlot(served.slot.layout, signal)
    if (bytesOf(served.state.files) <= REHASHED_BYTES_MAX) slot.distrust()
    const missed = await slot.build(served.state.files, { ...NOTHING, beside: served.slot, signal })
    if (missed.length > 0) throw new Error('the served files are damaged')
    this.#spares = this.#spares.filter((spare) => spare !== slot)
    this.#left.push(nameOf(slot))
    return slot
  }

  /** Deletes all files of the store. No query may read them any more. */
  async remove(): Promise<void> {
    const { folder } = this.#deps
    for (const name of ['state.json', 'served', 'slots'])
      await rm(join(folder, name), { recursive: true, force: true })
    await rm(tailPathOf(folder), { force: true })
  }

  /**
   * Serves nothing until the next state is built, for which these files, or all, are hashed again.
   */
  handleDamage(files?: readonly string[]): void {
    if (this.#served !== null) this.#retire(this.#served.slot)
    this.#damaged = this.#served
    this.#served = null
    for (const slot of this.#spares) slot.distrust(files)
  }

  /** Tries once to serve the damaged state again without fetching, as after a file was added. */
  async mend(): Promise<State | null> {
    const damaged = this.#damaged
    this.#damaged = null
    if (damaged === null || this.#served !== null) return null
    const { state, slot } = damaged
    await this.#released.until(() => !this.#read.has(slot), READERS_WAIT_MS, this.#deps.signal)
    const staging = { ...NOTHING, mayAppend: false, onShowing: () => undefined }
    return (await this.advance(state, staging)).length === 0 ? state : null
  }

  /** Returns the block from the served state or from the one that is being built; or null. */
  async read(place: BlockPlace, hash: string): Promise<Uint8Array | null> {
    for (const slot of [this.#building, this.#served?.slot, ...this.#spares]) {
      const bytes = (await slot?.read(place, hash)) ?? null
      if (bytes !== null) return bytes
    }
    return null
  }

  has({ file, index }: BlockPlace, hash: string): boolean {
    return [this.#building, this.#served?.slot].some(
      (slot) => slot?.files.get(file)?.hashes[index] === hash,
    )
  }

  /** Returns false if the state is more than the served one with a longer log. */
  async #append(state: State, served: Served, staging: Staging): Promise<boolean> {
    const { slot } = served
    const { kind, root } = state.description
    const name = logNameOf(state.description)
    const log = state.files.get(name)
    const addedBytes = (log?.size ?? 0) - (slot.files.get(name)?.size ?? 0)
    if (kind !== 'duckdb' || log === undefined || addedBytes <= 0) return false
    if (
      addedBytes > APPENDED_BYTES_MAX ||
      !isSameEntry(slot.files.get(root), state.files.get(root))
    )
      return false
    const end = await slot.fetchEnd(name, log, staging.fetch)
    if (end === null || !slot.isIntact(root) || !slot.isIntact(name)) return false
    return await this.#switch(async () => {
      // A query may see the new commits at once, so a restart must not cut them off.
      await this.#record(state, slot, served.state)
      staging.onShowing()
      await slot.append(name, log, end)
      if (this.#isDurable) await this.#sync(state, slot)
      if (this.#served?.slot !== slot) return false
      this.#served = { state, slot }
      return true
    })
  }

  #show(state: State, slot: Slot, { onShowing }: Staging): Promise<[]> {
    return this.#switch(async () => {
      if (this.#isDurable) await this.#sync(state, slot)
      await this.#record(state, slot)
      const before = this.#served?.slot
      onShowing()
      if (slot !== before) await this.#link(slot)
      this.#served = { state, slot }
      this.#spares = this.#spares.filter((spare) => spare !== slot)
      if (before !== undefined && before !== slot) this.#retire(before)
      return []
    })
  }

  #switch<T>(work: () => Promise<T>): Promise<T> {
    const switched = work()
    this.#switching = Promise.allSettled([switched])
    return switched
  }

  async #sync(state: State, slot: Slot): Promise<void> {
    await slot.sync()
    this.#synced.add(state)
  }

  #record(state: State, slot: Slot, before?: State): Promise<void> {
    return writeHeldState(this.#deps.folder, {
      ...summaryOf(state),
      description: state.description,
      isEmpty: bytesOf(state.files) === 0,
      slot: nameOf(slot),
      before: before && summaryOf(before),
    })
  }

  async #link(slot: Slot): Promise<void> {
    const path = join(this.#deps.folder, 'served')
    const target = join('slots', nameOf(slot))
    // A start on a full disk has no room for a new link.
    if ((await readlink(path).catch(() => null)) !== target) {
      await rm(`${path}.new`, { force: true })
      await symlink(target, `${path}.new`, 'dir')
      // The link and its record change in one turn, so that no check sees them differ.
      renameSync(`${path}.new`, path)
    }
    this.#target = target
  }

  #retire(slot: Slot): void {
    if (!this.#spares.includes(slot)) this.#spares.push(slot)
    this.#read.add(slot)
    background(
      this.#deps.untilReleased(slot).then(() => {
        this.#read.delete(slot)
        this.#released.notify()
      }),
    )
  }

  async #freeSlot(layout: Layout, signal = this.#deps.signal): Promise<Slot> {
    const { database } = this.#deps
    const fitting = (): Slot[] => this.#spares.filter((slot) => isSameLayout(slot.layout, layout))
    const free = (): Slot | undefined => fitting().findLast((slot) => !this.#read.has(slot))
    if (fitting().length > 0)
      await this.#released.until(() => free() !== undefined, READERS_WAIT_MS, signal)
    const slot = free()
    if (slot !== undefined) return slot
    if (fitting().length + 1 < SLOTS_MAX[layout.kind]) return this.#newSlot(layout)
    const [oldest] = fitting()
    if (oldest !== undefined && this.#deps.mayCancelReaders?.() === true) {
      await waitAtMost(this.#deps.clock, CANCEL_WAIT_MS, this.#deps.untilReleased(oldest, true))
      await this.#released.until(() => free() !== undefined, READERS_WAIT_MS, signal)
      if (!this.#read.has(oldest)) return oldest
      // DuckDB cannot interrupt every query. It reads on in the deleted file.
      this.#spares = this.#spares.filter((spare) => spare !== oldest)
      await rm(oldest.path, { recursive: true, force: true })
      return this.#newSlot(layout)
    }
    throw followError(
      `queries or transactions still read earlier states of ${database}, so there is no room for the next`,
      'End them, or wait: the copy goes on by itself.',
    )
  }

  #newSlot(layout: Layout): Slot {
    const name = this.#left.pop() ?? String(++this.#lastName)
    const slot = new Slot(join(this.#deps.folder, 'slots', name), layout)
    this.#spares.push(slot)
    return slot
  }
}

function summaryOf(state: State): Pick<HeldState, 'stamp' | 'digest' | 'logBytes'> {
  const { stamp, digest, files, description } = state
  return { stamp, digest, logBytes: files.get(logNameOf(description))?.size ?? 0 }
}

function nameOf({ path }: Slot): string {
  return basename(path)
}

function isSameLayout(a: Layout | undefined, b: Layout): boolean {
  return a?.kind === b.kind && a.root === b.root
}
