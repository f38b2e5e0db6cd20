/**
 * Stores the states of a follower or a primary, records the time that each covers, and deletes
 * those that are too old or too many.
 */
import { raceSignal } from 'race-signal'
import { background } from '../../../base/background.ts'
import type { Log } from '../../../base/log.ts'
import { Changes } from '../../../base/time/changes.ts'
import { type Clock, pause, waitAtMost } from '../../../base/time/clock.ts'
import { type KeptState, withoutStates } from '../core/coverage.ts'
import { statesToDrop } from '../core/kept-states.ts'
import { bytesOf, type State } from '../core/state.ts'
import { diskError } from '../follow-error.ts'
import type { KeepSettings, TakenState } from '../types.ts'
import { KeptStore } from './kept-store.ts'

export interface KeeperDeps {
  readonly database: string
  readonly folder: string
  readonly keep: KeepSettings
  /** Returns the newest state of the copy; null if it is not known to be that of the database. */
  readonly take: () => Promise<TakenState | null>
  readonly clock: Clock
  readonly log: Log
}

/** The pause between two kept states. It grows with the time that storing one takes. */
const PAUSE_MS = 1_000
const PAUSE_FACTOR = 5
/** The shortest time between two rounds. */
const REST_MS = 100
/** A longer unknown time between two states is a gap. Slow storing raises the limit up to `max`. */
const GAP_MS = { min: 5_000, max: 15_000 } as const
/** The coverage of an idle database is saved this often. A crash turns the rest into a gap. */
const SAVE_MS = 5_000
const CLOSE_MS = 2_000
const SWEEP_MS = 10 * 60_000
const AFTER_FAILURE_MS = 10_000
const DEFAULT_BYTES_MIN = 1e9
const DEFAULT_SIZE_FACTOR = 3
/** A sweep goes this far below the limit, so that the next is not due at once. */
const SWEPT_SHARE = 0.9

export class Keeper {
  readonly #deps: KeeperDeps
  readonly #store: KeptStore
  readonly #changes: Changes
  readonly #closing = new AbortController()
  readonly #stopped = new AbortController()
  readonly #running: Promise<void>
  /** The oldest first. Each change replaces the list. */
  #states: readonly KeptState[] = []
  /** The list as the disk has it; null until it is read. */
  #saved: readonly KeptState[] | null = null
  /** The content of the last of `#states`. */
  #newest: State | null = null
  /** 0 until this run has seen a state, so that even a short restart is a gap. */
  #gapMs = 0
  #hasChanged = false
  #isFailing = false
  #waitingRecoveries = 0
  #bytesMax = Infinity
  #storeAtMs = 0
  #saveAtMs = 0
  #sweepAtMs = 0

  constructor(deps: KeeperDeps) {
    this.#deps = deps
    this.#store = new KeptStore(deps.folder)
    this.#changes = new Changes(deps.clock)
    this.#running = this.#run()
    background(this.#running)
  }

  get settings(): KeepSettings {
    return this.#deps.keep
  }

  /** The size of the kept blocks. */
  get bytes(): number {
    return this.#store.bytes
  }

  /** Call it when the copy may have a new state. */
  handleChange(): void {
    this.#hasChanged = true
    this.#changes.notify()
  }

  /** Waits a few seconds for the coverage on disk to reach a recent moment. */
  async untilCovered(wallMs: number, signal: AbortSignal): Promise<void> {
    const isCovered = (): boolean => (this.#saved?.at(-1)?.coveredMs ?? -Infinity) >= wallMs
    if (isCovered()) return
    this.#waitingRecoveries++
    this.handleChange()
    await this.#changes.until(isCovered, GAP_MS.min, signal)
    this.#waitingRecoveries--
  }

  /** Keeps the last commits, and stops. */
  async close(): Promise<void> {
    this.#closing.abort()
    await waitAtMost(this.#deps.clock, CLOSE_MS, this.#running)
    this.#stopped.abort()
    await this.#running
  }

  async #run(): Promise<void> {
    const { clock } = this.#deps
    const { signal } = this.#closing
    while (!signal.aborted) {
      this.#hasChanged = false
      await this.#attempt(() => this.#round(this.#waitingRecoveries > 0))
      const restMs = Math.min(PAUSE_MS, Math.max(REST_MS, this.#storeAtMs - clock.nowMs()))
      await pause(clock, this.#isFailing ? AFTER_FAILURE_MS : restMs, signal)
      await this.#changes.until(() => this.#hasChanged, PAUSE_MS - restMs, signal)
    }
    await this.#attempt(() => this.#round(true))
  }

  /** Logs the first failure of a row. */
  async #attempt(work: () => Promise<void>): Promise<void> {
    const { database, folder, log } = this.#deps
    try {
      await work()
      this.#isFailing = false
    } catch (error) {
      if (this.#isFailing || this.#stopped.signal.aborted) return
      this.#isFailing = true
      const { message, nextStep } = diskError(database, folder, error)
      log.warn({ database }, `No earlier states are kept, because ${message}. ${nextStep}`)
    }
  }

  async #round(isUrgent: boolean): Promise<void> {
    const { take, clock } = this.#deps
    const { signal } = this.#stopped
    if (this.#saved === null) await this.#load()
    const before = this.#newest
    try {
      const taken = signal.aborted ? null : await raceSignal(take(), signal)
      if (taken !== null) await this.#keep(taken, isUrgent)
    } finally {
      // Old states also go after a failure, which may come from a full disk.
      if (isUrgent || this.#newest !== before || clock.nowMs() >= this.#saveAtMs) {
        await this.#tidy()
        await this.#save()
      }
    }
  }

  async #load(): Promise<void> {
    const states = await this.#store.list()
    const last = states.at(-1)
    this.#newest = last === undefined ? null : await this.#store.read(last)
    this.#states = this.#saved = states
  }

  async #keep(taken: TakenState, isUrgent: boolean): Promise<void> {
    const { keep, clock } = this.#deps
    const { state, currentMs } = taken
    const usualBytes = Math.max(DEFAULT_BYTES_MIN, DEFAULT_SIZE_FACTOR * bytesOf(state.files))
    this.#bytesMax = keep.bytesMax ?? usualBytes
    const last = this.#states.at(-1)
    if (last !== undefined && isUnchanged(this.#newest, state)) {
      const coveredMs = Math.max(last.wallMs, currentMs)
      if (currentMs > (last.currentMs ?? -Infinity))
        this.#states = this.#states.with(-1, { ...last, currentMs, coveredMs })
      this.#gapMs ||= GAP_MS.min
    } else if (isUrgent || clock.nowMs() >= this.#storeAtMs) await this.#add(taken)
  }

  async #add({ state, wallMs, currentMs, read }: TakenState): Promise<void> {
    const { clock } = this.#deps
    const startedMs = clock.nowMs()
    const isWhole = await this.#store.add(state, wallMs, (place, hash) =>
      this.#stopped.signal.aborted ? Promise.resolve(null) : read(place, hash),
    )
    if (!isWhole) return
    const last = this.#states.at(-1)
    if (last?.currentMs !== undefined && wallMs - last.currentMs <= this.#gapMs)
      this.#states = this.#states.with(-1, { ...last, coveredMs: Math.max(last.wallMs, wallMs) })
    const { sequence } = state.stamp
    const coveredMs = Math.max(wallMs, currentMs)
    this.#states = [...this.#states, { sequence, wallMs, currentMs, coveredMs }]
    this.#newest = state
    const pauseMs = PAUSE_FACTOR * (clock.nowMs() - startedMs)
    this.#storeAtMs = clock.nowMs() + Math.min(SWEEP_MS, Math.max(PAUSE_MS, pauseMs))
    this.#gapMs = Math.min(GAP_MS.max, GAP_MS.min + pauseMs)
  }

  async #tidy(): Promise<void> {
    const { keep, clock } = this.#deps
    const states = this.#states
    // The blocks of a first state that is not whole yet would look unused.
    if (states.length === 0) return
    const times = states.map(({ wallMs }) => wallMs)
    // An upgrade deletes no state: those without coverage stay for one more period of `keep`.
    const upgradedMs = states.find(({ currentMs }) => currentMs !== undefined)?.wallMs ?? Infinity
    const sparesOlder = clock.wallMs() - upgradedMs < keep.forMs
    const dropped = statesToDrop(times, clock.wallMs(), keep.forMs)
      .flatMap((index) => states[index] ?? [])
      .filter(({ wallMs }) => !sparesOlder || wallMs >= upgradedMs)
    for (const kept of dropped) await this.#store.remove(kept)
    if (dropped.length > 0) this.#states = withoutStates(states, new Set(dropped))
    if (clock.nowMs() < this.#sweepAtMs && this.#store.bytes <= this.#bytesMax) return
    await this.#store.sweep(this.#bytesMax * SWEPT_SHARE)
    const left = new Set((await this.#store.list()).map(({ wallMs }) => wallMs))
    if (!left.has(times.at(-1) ?? 0)) this.#newest = null
    this.#states = this.#states.filter(({ wallMs }) => left.has(wallMs))
    this.#sweepAtMs = clock.nowMs() + SWEEP_MS
  }

  async #save(): Promise<void> {
    if (this.#states !== this.#saved) await this.#store.saveCoverage(this.#states)
    this.#saved = this.#states
    this.#saveAtMs = this.#deps.clock.nowMs() + SAVE_MS
    this.#changes.notify()
  }
}

/** A written DuckDB file never gets its earlier bytes again. Other files may be changed back. */
function isUnchanged(before: State | null, { digest, stamp }: State): boolean {
  return (
    before?.digest === digest && (stamp.mark !== null || stamp.sequence === before.stamp.sequence)
  )
}
