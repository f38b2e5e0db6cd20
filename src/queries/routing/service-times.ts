/**
 * Compares how long reads of each database take on this node, until their first rows, with the
 * times that peers report and that forwarded reads took there.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import { ServiceTimes, type RunningQuery } from '../../mesh/load/core/service-times.ts'
import { type AwayChange, type ElsewhereInput, ServiceComparison } from './core/comparison.ts'
import { parseRoutingOptions, type RoutingOptions } from './core/options.ts'
import type { Comparison } from './core/types.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { AttemptEnd } from '../placement/peer-attempt.ts'

interface Watched {
  readonly times: ServiceTimes
  readonly comparison: ServiceComparison
}

/** Bounds the map, because queries may name databases that nobody serves. */
const DATABASES_MAX = 256
const REPORTS_READ_EVERY_MS = 1_000
const NOTHING: Comparison = Object.freeze({
  hereMs: null,
  elsewhereMs: null,
  elsewhereName: null,
  forwardedRatio: 0,
})

export class ServiceWatch {
  readonly #clock: Clock
  readonly #options: RoutingOptions
  readonly #log: Log | null
  #slowHereEntered = 0
  /** The watched databases, oldest first. */
  readonly #databases = new RecentMap<string, Watched>(DATABASES_MAX)

  constructor(
    clock: Clock,
    options: RoutingOptions = parseRoutingOptions(),
    log: Log | null = null,
  ) {
    this.#clock = clock
    this.#options = options
    this.#log = log
  }

  /** `slowHere`: databases whose reads go to other nodes now. */
  get counters(): { readonly slowHereEntered: number; readonly slowHere: number } {
    let slowHere = 0
    for (const { comparison } of this.#databases.values()) if (comparison.isAway) slowHere++
    return { slowHereEntered: this.#slowHereEntered, slowHere }
  }

  /** Starts to time a read. Call it only outside transactions. */
  start(database: string): ServiceRun {
    const watched = this.#watched(database)
    return new ServiceRun(watched, watched.times.handleStart(this.#clock.nowMs()), this.#clock)
  }

  handleDispatch({ database, access }: Pick<AttemptEnd, 'database' | 'access'>): void {
    if (access === 'read')
      this.#databases.get(database)?.comparison.handleDispatch(this.#clock.nowMs())
  }

  /** Compares only reads with a result, as on this node. */
  handleOutcome({ database, access, hasResult, firstRowMs }: AttemptEnd): void {
    if (access === 'read' && hasResult)
      this.#databases.get(database)?.comparison.handleAnswer(this.#clock.nowMs(), firstRowMs)
  }

  /** Expected time of a new query, by database. `queueRatio`: waiting queries per slot. */
  expected(queueRatio: number): Readonly<Record<string, number>> {
    const nowMs = this.#clock.nowMs()
    const expected: Record<string, number> = {}
    for (const [database, { times }] of this.#databases) {
      times.handleTime(nowMs)
      const ms = times.expectedMs(nowMs)
      if (ms !== null) expected[database] = ms * (1 + queueRatio)
    }
    return expected
  }

  /** Compares the local time with that of the peers. Calls `elsewhere` about once a second. */
  compare(
    database: string,
    queueRatio: number,
    elsewhere: () => readonly ElsewhereInput[],
  ): Comparison {
    const nowMs = this.#clock.nowMs()
    const known = this.#databases.get(database)
    const reports =
      known === undefined || nowMs - known.comparison.reportedAtMs >= REPORTS_READ_EVERY_MS
        ? elsewhere()
        : null
    // Do not let names that nobody serves push out real databases.
    if (known === undefined && reports?.length === 0) return NOTHING
    const { times, comparison } = known ?? this.#watched(database)
    if (reports !== null) comparison.handleElsewhere(nowMs, reports)
    times.handleTime(nowMs)
    const ms = times.expectedMs(nowMs)
    const here = {
      expectedMs: ms === null ? null : ms * (1 + queueRatio),
      isSlowed: times.isSlowed,
      running: times.running,
      startedAtMs: times.startedAtMs,
    }
    const change = comparison.handleHere(nowMs, here)
    if (change !== null) this.#report(database, change)
    return comparison.comparison(nowMs, here)
  }

  #report(database: string, { kind, ...figures }: AwayChange): void {
    if (kind === 'begins') {
      this.#slowHereEntered++
      this.#log?.warn(
        { database, ...figures },
        'Reads take much longer here than elsewhere and go to other nodes.',
      )
    } else this.#log?.info({ database, ...figures }, 'Reads stay here again.')
  }

  #watched(database: string): Watched {
    const known = this.#databases.get(database)
    if (known !== undefined) return known
    const watched = { times: new ServiceTimes(), comparison: new ServiceComparison(this.#options) }
    this.#databases.set(database, watched)
    return watched
  }
}

/** One read on this node. */
export class ServiceRun {
  readonly #watched: Watched
  readonly #query: RunningQuery
  readonly #clock: Clock

  constructor(watched: Watched, query: RunningQuery, clock: Clock) {
    this.#watched = watched
    this.#query = query
    this.#clock = clock
  }

  /** The engine has answered. Its rows wait for the reader. */
  answered(): void {
    this.#watched.times.handleAnswered(this.#clock.nowMs(), this.#query)
  }

  /** The reader asks for rows. */
  asked(): void {
    this.#watched.times.handleAsked(this.#clock.nowMs(), this.#query)
  }

  /** Call it with the first rows, or when there are none. Further calls have no effect. */
  end(outcome: 'completed' | 'failed' | 'cancelled', serviceMs: number): void {
    if (this.#query.state === 'ended') return
    const nowMs = this.#clock.nowMs()
    this.#watched.times.handleEnd(nowMs, this.#query, outcome, serviceMs)
    if (outcome === 'completed') this.#watched.comparison.handleEnd(nowMs, serviceMs)
  }
}
