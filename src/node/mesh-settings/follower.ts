/**
 * Follows the agreed settings, stores them on disk and applies them. A node that was away reads the
 * current settings as soon as it sees a leader. Until then the last known ones apply.
 */
import { anySignal } from '../../base/any-signal.ts'
import { authorOf, isSameChange, type SettingRecords, versionOf } from './core/records.ts'
import { background } from '../../base/background.ts'
import {
  type CachedSettings,
  type SettingsSource,
  acceptSettings,
  hasGoneBack,
  type AcceptedSettings,
} from './core/accept-settings.ts'
import type { Random } from '../../base/core/random.ts'
import { MeshError } from '../../base/errors.ts'
import { shownSetting } from './apply-settings.ts'
import { type Clock, type Timer, waitAtMost } from '../../base/time/clock.ts'
import type { Coordination } from '../../coordination/coordination.ts'
import type { Log } from '../../base/log.ts'
import { withoutRetiredSettings } from './retired-settings.ts'
import { decodeSetting, SETTING_PREFIX } from './wire/mesh-settings.ts'

/** Interval of the periodic read, which covers missed notifications and retries failed settings. */
const READ_INTERVAL_MS = 60_000
const RETRY_MS_MIN = 1_000
const READ_TIMEOUT_MS = 5_000
/** Maximum time for a member to catch up before it reports its settings. */
const CATCH_UP_MS = 2_500

export interface FollowerDeps {
  readonly agreement: Pick<Coordination, 'values' | 'observe'>
  /** Returns the group or etcd that this node belongs to; null without one. */
  readonly source: () => SettingsSource | null
  /** Settings from the disk. */
  readonly loaded: CachedSettings
  readonly save: (settings: CachedSettings) => Promise<void>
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
  readonly #deps: FollowerDeps
  #accepted: SettingRecords
  /** Id of the source of the accepted settings. */
  #acceptedFrom: string | null
  #refused: AcceptedSettings['refused'] = new Map()
  /** The settings that a quorum last reported; null before the first answer. */
  #agreed: SettingRecords | null = null
  #reading: Promise<void> = Promise.resolve()
  /** A read that has not begun yet, so it will see every change made until now. */
  #next: Promise<void> | null = null
  #retryMs = RETRY_MS_MIN
  #timer: Timer | null = null
  #unobserve: () => void = () => undefined
  readonly #stopping = new AbortController()

  constructor(deps: FollowerDeps) {
    this.#deps = deps
    this.#accepted = deps.loaded.records
    this.#acceptedFrom = deps.loaded.source
  }

  /** The settings that this node has accepted. */
  get accepted(): SettingRecords {
    return this.#accepted
  }

  /** Agreed changes that this node refuses. */
  get refused(): AcceptedSettings['refused'] {
    return this.#refused
  }

  /** The settings that a quorum last reported; null before the first answer. */
  get agreed(): SettingRecords | null {
    return this.#agreed
  }

  /** The agreed settings, plus cached ones that have disappeared from the source. */
  get known(): SettingRecords {
    if (this.#agreed === null) return this.#accepted
    const missing = [...this.#refused.values()].filter(({ refusal }) => refusal === 'missing')
    return new Map([...this.#agreed, ...missing.map(({ record }) => [record.key, record] as const)])
  }

  /** The version of the last change that this node knows of. */
  get version(): number {
    return versionOf(this.#agreed ?? this.#accepted)
  }

  start(): void {
    const read = (): void => {
      background(this.#readInBackground())
    }
    this.#unobserve = this.#deps.agreement.observe({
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
   * Drops settings that this node has cached although its mesh does not have them.
   * @throws MeshError ERR_NO_COORDINATION if the node has a group that does not answer
   */
  async forget(): Promise<void> {
    const { source, apply } = this.#deps
    try {
      await this.refresh()
    } catch (error) {
      if (source() !== null) throw error
    }
    const work = this.#reading.then(async () => {
      const current = source()
      if (current !== null) return await this.#acceptFromScratch(current)
      this.#accepted = new Map()
      this.#acceptedFrom = null
      await Promise.all([this.#save(), apply(this.#accepted)])
    })
    this.#reading = work.catch(() => undefined)
    await work
  }

  /** Resolves when this node has applied the version as far as possible, or after `CATCH_UP_MS`. */
  async catchUp(version: number): Promise<void> {
    // Ignore errors: the version shows whether the read succeeded.
    const work = (this.version < version ? this.refresh() : this.#reading).catch(() => undefined)
    await waitAtMost(this.#deps.clock, CATCH_UP_MS, work)
  }

  async #readInBackground(): Promise<void> {
    const { clock, random, log } = this.#deps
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
    this.#timer = clock.setTimer(delayMs, () => background(this.#readInBackground()))
  }

  async #read(): Promise<void> {
    const { agreement, source: currentSource } = this.#deps
    const signal = anySignal([this.#stopping.signal, AbortSignal.timeout(READ_TIMEOUT_MS)])
    const asked = currentSource()
    const values = await agreement.values(SETTING_PREFIX, signal)
    this.counters.reads++
    const source = currentSource()
    // The values may be those of the former group. Joining another one triggers a read.
    if (source === null || (asked !== null && asked.id !== source.id)) return
    this.#agreed = withoutRetiredSettings(values.map(decodeSetting)).kept
    if (this.#acceptedFrom === null || source.continues(this.#acceptedFrom))
      return await this.#accept(this.#accepted, source)
    this.#deps.log.info(
      { source: source.id, earlier: this.#acceptedFrom },
      'this node belongs to another mesh: the settings of its earlier mesh end here',
    )
    await this.#acceptFromScratch(source)
  }

  /** Accepts the agreed settings and discards all earlier ones. */
  async #acceptFromScratch(source: SettingsSource): Promise<void> {
    await this.#accept(new Map(), source)
    // A discarded `peers.settings` rule may have refused changes, so try those again.
    if (this.#refused.size > 0) await this.#accept(this.#accepted, source)
  }

  async #accept(before: SettingRecords, source: SettingsSource): Promise<void> {
    const { mayChange, apply } = this.#deps
    const { id } = source
    const agreed = this.#agreed ?? new Map<string, never>()
    const mayRollBack =
      source.mayRollBack || (id === this.#acceptedFrom && hasGoneBack(before, agreed))
    const { accepted, refused } = acceptSettings(before, agreed, { mayChange, mayRollBack })
    const isNew = this.#logChanges(this.#accepted, accepted) || id !== this.#acceptedFrom
    this.#accepted = accepted
    this.#acceptedFrom = id
    this.#refused = refused
    await Promise.all([isNew ? this.#save() : null, apply(accepted)])
  }

  /** Logs each change. Returns whether there was any. */
  #logChanges(before: SettingRecords, after: SettingRecords): boolean {
    const changed = [...after.values()].filter((record) => {
      const known = before.get(record.key)
      return known === undefined || !isSameChange(known, record)
    })
    for (const { key, value, version, by, node } of changed) {
      const shown = value === null ? null : shownSetting(key, value)
      this.#deps.log.info(
        { key, value: shown, version, by, node },
        `${key} ${shown === null ? 'was removed from the settings of' : `is ${shown} for`} the whole mesh, changed by ${authorOf({ by, node })}`,
      )
    }
    return changed.length > 0 || before.size !== after.size
  }

  /** Stores the settings. A failure, such as a full disk, does not prevent their use. */
  async #save(): Promise<void> {
    try {
      await this.#deps.save({ records: this.#accepted, source: this.#acceptedFrom })
    } catch (error) {
      this.#deps.log.warn(
        { err: error },
        'the settings of the mesh could not be stored: the next start begins with older ones',
      )
    }
  }
}
