/** Stores the states that a follower serves, and deletes those that are too old or too many. */
import { background } from '../../../base/background.ts'
import type { Log } from '../../../base/log.ts'
import { Changes } from '../../../base/time/changes.ts'
import { type Clock, pause } from '../../../base/time/clock.ts'
import { statesToDrop } from '../core/kept-states.ts'
import { type BlockPlace, bytesOf, type State } from '../core/state.ts'
import { diskError } from '../follow-error.ts'
import type { KeepSettings } from '../types.ts'
import { KeptStore } from './kept-store.ts'

export interface KeeperDeps {
  readonly database: string
  readonly folder: string
  readonly keep: KeepSettings
  readonly read: (place: BlockPlace, hash: string) => Promise<Uint8Array | null>
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Log
}

/** The pause between two kept states. It grows with the time that storing one takes. */
const PAUSE_MS = 1_000
const PAUSE_FACTOR = 5
const SWEEP_MS = 10 * 60_000
const AFTER_FAILURE_MS = 60_000
const DEFAULT_BYTES_MIN = 1e9
const DEFAULT_SIZE_FACTOR = 3
/** A sweep goes this far below the limit, so that the next is not due at once. */
const SWEPT_SHARE = 0.9

export class Keeper {
  readonly done: Promise<void>
  readonly #deps: KeeperDeps
  readonly #store: KeptStore
  readonly #changes: Changes
  #due: { readonly state: State; readonly wallMs: number } | null = null
  #keptDigest: string | null = null
  #bytesMax = Infinity
  #sweepAtMs = 0
  #bytes = 0

  constructor(deps: KeeperDeps) {
    this.#deps = deps
    this.#store = new KeptStore(deps.folder)
    this.#changes = new Changes(deps.clock)
    this.done = this.#run()
    background(this.done)
  }

  /** The size of the kept blocks, as of the last state that was stored. */
  get bytes(): number {
    return this.#bytes
  }

  handleServed(state: State): void {
    this.#due = { state, wallMs: Math.round(this.#deps.clock.wallMs()) }
    this.#changes.notify()
  }

  async #run(): Promise<void> {
    const { database, folder, signal, clock, log } = this.#deps
    const isDue = (): boolean => this.#due !== null
    for (;;) {
      await this.#changes.until(isDue, SWEEP_MS, signal)
      if (signal.aborted) return
      const startedMs = clock.nowMs()
      try {
        await this.#keep()
        await this.#tidy()
        this.#bytes = this.#store.bytes
        const tookMs = clock.nowMs() - startedMs
        await pause(clock, Math.min(SWEEP_MS, Math.max(PAUSE_MS, PAUSE_FACTOR * tookMs)), signal)
      } catch (error) {
        const { message, nextStep } = diskError(database, folder, error)
        log.warn({ database }, `No earlier states are kept, because ${message}. ${nextStep}`)
        await pause(clock, AFTER_FAILURE_MS, signal)
      }
    }
  }

  async #keep(): Promise<void> {
    const { keep, read, signal } = this.#deps
    const due = this.#due
    if (due === null) return
    const { state, wallMs } = due
    const usualBytes = Math.max(DEFAULT_BYTES_MIN, DEFAULT_SIZE_FACTOR * bytesOf(state.files))
    this.#bytesMax = keep.bytesMax ?? usualBytes
    if (this.#keptDigest === null) {
      const last = (await this.#store.list()).at(-1)
      this.#keptDigest = (last === undefined ? null : await this.#store.read(last))?.digest ?? ''
    }
    const readUnlessClosed: KeeperDeps['read'] = (place, hash) =>
      signal.aborted ? Promise.resolve(null) : read(place, hash)
    const isKept = state.digest === this.#keptDigest
    if (!isKept && !(await this.#store.add(state, wallMs, readUnlessClosed))) return
    this.#keptDigest = state.digest
    if (this.#due === due) this.#due = null
  }

  async #tidy(): Promise<void> {
    const { keep, clock } = this.#deps
    const states = await this.#store.list()
    const times = states.map(({ wallMs }) => wallMs)
    const dropped = new Set(statesToDrop(times, clock.wallMs(), keep.forMs))
    for (const [index, kept] of states.entries())
      if (dropped.has(index)) await this.#store.remove(kept)
    // The blocks of a first state that is not whole yet would look unused.
    if (states.length === 0) return
    if (clock.nowMs() < this.#sweepAtMs && this.#store.bytes <= this.#bytesMax) return
    await this.#store.sweep(this.#bytesMax * SWEPT_SHARE)
    this.#sweepAtMs = clock.nowMs() + SWEEP_MS
  }
}
