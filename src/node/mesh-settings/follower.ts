/**
 * Follows the agreed settings, stores them on disk and applies them. A node that was away reads the
 * current settings as soon as it sees a leader. Until then the last known ones apply.
 */
import { authorOf, isSameChange, type SettingRecords, versionOf } from './core/records.ts'
import {
  type KeptSettings,
  type SettingsSource,
  takeSettings,
  type TakenSettings,
} from './core/accept-settings.ts'
import type { Random } from '../../base/core/random.ts'
import { MeshError } from '../../base/errors.ts'
import { shownSetting } from './apply-settings.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Coordination } from '../../coordination/coordination.ts'
import type { Log } from '../../base/log.ts'
import { decodeSetting, SETTING_PREFIX } from './wire/mesh-settings.ts'

/** Time between reads that make up for a missed notice, and that retry failed settings. */
const READ_INTERVAL_MS = 60_000
const RETRY_MS_MIN = 1_000
const READ_TIMEOUT_MS = 5_000
/** Maximum time for a member to catch up before it reports its settings. */
const CATCH_UP_MS = 2_500

export interface FollowerParts {
  readonly agreement: Pick<Coordination, 'values' | 'observe'>
  /** Returns the group or etcd that this node belongs to; null without one. */
  readonly source: () => SettingsSource | null
  /** Settings from the disk. */
  readonly loaded: KeptSettings
  readonly save: (settings: KeptSettings) => Promise<void>
  /** Applies the settings. It is called again from time to time, to retry failed ones. */
  readonly apply: (records: SettingRecords) => Promise<void>
  /** Returns whether this node accepts settings that were changed at the given node. */
  readonly mayChange: (peerId: string) => boolean
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
}

export class SettingsFollower {
  readonly counters = { reads: 0, readFailures: 0 }
  readonly #parts: FollowerParts
  #taken: SettingRecords
  /** Id of the source of the taken settings. */
  #takenFrom: string | null
  #refused: TakenSettings['refused'] = new Map()
  /** The settings that a quorum last reported; null before the first answer. */
  #agreed: SettingRecords | null = null
  #reading: Promise<void> = Promise.resolve()
  /** A read that has not begun yet, so it will see every change made until now. */
  #next: Promise<void> | null = null
  #retryMs = RETRY_MS_MIN
  #timer: Timer | null = null
  #unobserve: () => void = () => undefined
  readonly #stopping = new AbortController()

  constructor(parts: FollowerParts) {
    this.#parts = parts
    this.#taken = parts.loaded.records
    this.#takenFrom = parts.loaded.source
  }

  /** The settings that this node has accepted. */
  get taken(): SettingRecords {
    return this.#taken
  }

  /** Agreed changes that this node refuses. */
  get refused(): TakenSettings['refused'] {
    return this.#refused
  }

  /** The settings that a quorum last reported; null before the first answer. */
  get agreed(): SettingRecords | null {
    return this.#agreed
  }

  /** The agreed settings, and those that this node keeps although they are gone. */
  get known(): SettingRecords {
    if (this.#agreed === null) return this.#taken
    const kept = [...this.#refused.values()].filter(({ refusal }) => refusal === 'missing')
    return new Map([...this.#agreed, ...kept.map(({ record }) => [record.key, record] as const)])
  }

  /** The version of the last change that this node knows of. */
  get version(): number {
    return versionOf(this.#agreed ?? this.#taken)
  }

  start(): void {
    const read = (): void => {
      void this.#readInBackground()
    }
    this.#unobserve = this.#parts.agreement.observe({
      handleValuesChanged: read,
      handleLeaderChanged: (peerId) => {
        if (peerId !== null) read()
      },
    })
    read()
  }

  stop(): void {
    this.#stopping.abort()
    this.#unobserve()
    this.#timer?.cancel()
  }

  /**
   * Reads the agreed settings from a quorum and applies them.
   * @throws MeshError
   */
  async refresh(): Promise<void> {
    this.#next ??= this.#reading.then(async () => {
      this.#next = null
      await this.#read()
    })
    this.#reading = this.#next.catch(() => undefined)
    await this.#next
  }

  /**
   * Drops settings that this node keeps although its mesh does not have them.
   * @throws MeshError ERR_NO_COORDINATION if the node has a group that does not answer
   */
  async forget(): Promise<void> {
    const { source, apply } = this.#parts
    try {
      await this.refresh()
    } catch (error) {
      if (source() !== null) throw error
    }
    const work = this.#reading.then(async () => {
      const current = source()
      if (current !== null) return await this.#takeAnew(current)
      this.#taken = new Map()
      this.#takenFrom = null
      await Promise.all([this.#save(), apply(this.#taken)])
    })
    this.#reading = work.catch(() => undefined)
    await work
  }

  /** Resolves when this node has applied the version as far as possible, or after `CATCH_UP_MS`. */
  async catchUp(version: number): Promise<void> {
    // Ignore errors: the version shows whether the read succeeded.
    const work = (this.version < version ? this.refresh() : this.#reading).catch(() => undefined)
    await settledWithin(CATCH_UP_MS, work, this.#parts.clock)
  }

  async #readInBackground(): Promise<void> {
    const { clock, random, log } = this.#parts
    let delayMs = READ_INTERVAL_MS * (0.75 + 0.5 * random())
    try {
      await this.refresh()
      this.#retryMs = RETRY_MS_MIN
    } catch (error) {
      if (this.#stopping.signal.aborted) return
      this.counters.readFailures++
      // Without a leader, do not retry early: the next leader triggers a read.
      if (!(error instanceof MeshError && error.code === 'ERR_NO_COORDINATION')) {
        log.debug({ err: error }, 'reading the settings of the mesh failed')
        delayMs = this.#retryMs
        this.#retryMs = Math.min(2 * this.#retryMs, READ_INTERVAL_MS)
      }
    }
    if (this.#stopping.signal.aborted) return
    this.#timer?.cancel()
    this.#timer = clock.setTimer(delayMs, () => void this.#readInBackground())
  }

  async #read(): Promise<void> {
    const { agreement, source: currentSource } = this.#parts
    const signal = AbortSignal.any([this.#stopping.signal, AbortSignal.timeout(READ_TIMEOUT_MS)])
    const asked = currentSource()
    const values = await agreement.values(SETTING_PREFIX, signal)
    this.counters.reads++
    const source = currentSource()
    // The values may be those of the former group. Joining another one triggers a read.
    if (source === null || (asked !== null && asked.id !== source.id)) return
    this.#agreed = new Map(values.map(decodeSetting).map((record) => [record.key, record]))
    if (this.#takenFrom === null || source.continues(this.#takenFrom))
      return await this.#take(this.#taken, source)
    this.#parts.log.info(
      { source: source.id, earlier: this.#takenFrom },
      'this node belongs to another mesh: the settings of its earlier mesh end here',
    )
    await this.#takeAnew(source)
  }

  /** Takes the agreed settings, and keeps nothing of those before. */
  async #takeAnew(source: SettingsSource): Promise<void> {
    await this.#take(new Map(), source)
    // A rule among the settings before may have refused changes. It has ended with them.
    if (this.#refused.size > 0) await this.#take(this.#taken, source)
  }

  async #take(before: SettingRecords, source: SettingsSource): Promise<void> {
    const { mayChange, apply } = this.#parts
    const { isGuarded, id } = source
    const agreed = this.#agreed ?? new Map<string, never>()
    const { taken, refused } = takeSettings(before, agreed, { mayChange, isGuarded })
    const isNew = this.#logChanges(this.#taken, taken) || id !== this.#takenFrom
    this.#taken = taken
    this.#takenFrom = id
    this.#refused = refused
    await Promise.all([isNew ? this.#save() : null, apply(taken)])
  }

  /** Logs each change. Returns whether there was any. */
  #logChanges(before: SettingRecords, after: SettingRecords): boolean {
    const changed = [...after.values()].filter((record) => {
      const known = before.get(record.key)
      return known === undefined || !isSameChange(known, record)
    })
    for (const { key, value, version, by, node } of changed) {
      const shown = value === null ? null : shownSetting(key, value)
      this.#parts.log.info(
        { key, value: shown, version, by, node },
        `${key} ${shown === null ? 'was removed from the settings of' : `is ${shown} for`} the whole mesh, changed by ${authorOf({ by, node })}`,
      )
    }
    return changed.length > 0 || before.size !== after.size
  }

  /** Stores the settings. A failure, such as a full disk, does not prevent their use. */
  async #save(): Promise<void> {
    try {
      await this.#parts.save({ records: this.#taken, source: this.#takenFrom })
    } catch (error) {
      this.#parts.log.warn(
        { err: error },
        'the settings of the mesh could not be stored: the next start begins with older ones',
      )
    }
  }
}

/** Resolves when the work is done, or after `waitMs`. The work then continues in the background. */
export async function settledWithin(
  waitMs: number,
  work: Promise<void>,
  clock: Clock,
): Promise<void> {
  await new Promise<void>((resolve) => {
    const timer = clock.setTimer(waitMs, resolve)
    void work.then(() => {
      timer.cancel()
      resolve()
    })
  })
}
