/**
 * Reads this host's load once a second and feeds it to the `LoadMonitor`. Performs the monitor's
 * effects: gossips load reports, and logs when an overload begins or ends.
 */
import type { LoadEffect, LoadMonitor } from './core/load-monitor.ts'
import { background } from '../../base/background.ts'
import { GLANCE_MS, type Glance } from './core/strain.ts'
import type { LoadSnapshot, LoadThresholds, LoadReading } from './core/types.ts'
import type { LoadDigest } from '../membership/core/types.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { LoadProbe } from './host/system-load-probe.ts'
import type { Log } from '../../base/log.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'

const readingIntervalMs = 1_000
/**
 * Number of quick CPU samples to take after routing last asked for them (5 s worth), so that an
 * idle node takes none.
 */
const GLANCES_AFTER_ASKING = Math.ceil(5_000 / GLANCE_MS)

export interface LoadDriverDeps {
  readonly monitor: LoadMonitor
  readonly probe: LoadProbe
  readonly clock: Clock
  readonly log: Log
  readonly publish: (snapshot: LoadSnapshot) => void
  /** Called with the current short load report, which outgoing datagrams then carry. */
  readonly onDigest: (digest: LoadDigest) => void
  /** Returns the expected time of a new query, by database. */
  readonly serviceTimesMs?: () => Readonly<Record<string, number>>
  /**
   * Returns the log text that says how an overload affects queries on `database` (null: on all).
   */
  readonly overloadConsequence?: (database: string | null) => string | null
  /** Whether this node is the only member of the mesh, so that no peer can take its queries. */
  readonly isAlone?: () => boolean
  /** Called with each new load reading, once a second. */
  readonly onReading: (reading: LoadReading) => void
}

export class LoadDriver {
  readonly #deps: LoadDriverDeps
  readonly #timer: MachineTimer
  #readingTimer: Timer | null = null
  #glanceTimer: Timer | null = null
  #glancesLeft = 0
  #isStopped = false
  #last: { readonly reading: LoadReading; readonly atWallMs: number } | null = null
  readonly counters = { readings: 0, readingFailures: 0 }

  constructor(deps: LoadDriverDeps) {
    this.#deps = deps
    deps.monitor.onStrainAsked = this.#keepGlancing
    this.#timer = new MachineTimer(deps.clock, deps.monitor, (nowMs) => {
      this.#perform(deps.monitor.handleTimeout(nowMs))
    })
  }

  /** The latest load reading; null until the first one succeeds. */
  get lastReading(): LoadReading | null {
    return this.#last?.reading ?? null
  }

  get lastReadingWallMs(): number | null {
    return this.#last?.atWallMs ?? null
  }

  /**
   * Starts measuring. Resolves after the first reading, so that the node joins with a real load.
   */
  async start(): Promise<void> {
    await this.#read()
    this.#armReading()
  }

  startDrill(drill: Parameters<LoadMonitor['startDrill']>[1]): void {
    this.#perform(this.#deps.monitor.startDrill(this.#deps.clock.nowMs(), drill))
  }

  endDrill(): void {
    this.#perform(this.#deps.monitor.endDrill(this.#deps.clock.nowMs()))
  }

  /** @throws MeshError ERR_OPTION_INVALID */
  setThresholds(database: string, thresholds: Readonly<Partial<LoadThresholds>> | null): void {
    const { monitor, clock } = this.#deps
    this.#perform(monitor.setThresholds(clock.nowMs(), { database, thresholds }))
  }

  /** @throws MeshError ERR_OPTION_INVALID */
  setNodeThresholds(thresholds: LoadThresholds): void {
    const { monitor, clock } = this.#deps
    this.#perform(monitor.setNodeThresholds(clock.nowMs(), thresholds))
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.stop()
    this.#readingTimer?.cancel()
    this.#glanceTimer?.cancel()
    this.#deps.probe.close()
  }

  async #read(): Promise<void> {
    const { probe, monitor, clock, log, onReading, serviceTimesMs } = this.#deps
    try {
      const reading = await probe.read()
      if (this.#isStopped) return
      this.counters.readings++
      this.#last = { reading, atWallMs: clock.wallMs() }
      onReading(reading)
      const nowMs = clock.nowMs()
      const effects = monitor.handleReading(nowMs, reading)
      const news =
        serviceTimesMs === undefined ? [] : monitor.handleServiceTimes(nowMs, serviceTimesMs())
      // If a load report is already due, it includes the new query times, so do not send a second.
      const isPublished = effects.some(({ kind }) => kind === 'publish')
      this.#perform(isPublished ? effects : [...effects, ...news])
    } catch (error) {
      this.counters.readingFailures++
      // Keep using the last good reading. Warn once a minute, not once a second.
      if (this.counters.readingFailures % 60 === 1)
        log.warn({ err: error }, 'reading the load of this host failed')
    }
  }

  readonly #keepGlancing = (): void => {
    this.#glancesLeft = GLANCES_AFTER_ASKING
    if (!this.#isStopped) this.#glanceTimer ??= this.#deps.clock.setTimer(0, this.#glance)
  }

  readonly #glance = (): void => {
    const { probe, monitor, clock } = this.#deps
    this.#glanceTimer = null
    let glance: Glance | null = null
    try {
      glance = probe.glance?.() ?? null
    } catch {
      // The process is out of file descriptors. The next full load reading fails too, and logs it.
    }
    const goesOn = this.#glancesLeft-- > 0
    if (glance !== null && goesOn) monitor.strain.handleGlance(glance)
    else monitor.strain.clear()
    monitor.strain.isAwaited = glance === null && goesOn && probe.glance !== undefined
    if (goesOn) this.#glanceTimer = clock.setTimer(GLANCE_MS, this.#glance)
  }

  #armReading(): void {
    if (this.#isStopped) return
    this.#readingTimer = this.#deps.clock.setTimer(
      readingIntervalMs,
      () => background(this.#read().finally(() => this.#armReading())),
      'on-beat',
    )
  }

  #perform(effects: readonly LoadEffect[]): void {
    const { monitor, clock, log, publish, onDigest, overloadConsequence, isAlone } = this.#deps
    for (const effect of effects) {
      if (effect.kind === 'publish') {
        publish(monitor.snapshot(clock.nowMs(), clock.wallMs()))
        continue
      }
      const { reason, database } = effect
      const queries = database === null ? '' : ` for queries on ${database}`
      if (effect.kind === 'overload-left') {
        log[isAlone?.() === true ? 'debug' : 'info'](
          { reason, database },
          `no longer overloaded${queries}: ${reason}`,
        )
        continue
      }
      const consequence = overloadConsequence?.(database) ?? null
      log[isAlone?.() === true ? 'debug' : 'warn'](
        { reason, database },
        `overloaded${queries}: ${reason}${consequence === null ? '' : `; ${consequence}`}`,
      )
    }
    onDigest(monitor.digest())
    this.#timer.rearm()
  }
}
