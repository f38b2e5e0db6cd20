/** Keeps a node that retries its seeds from filling its log with the same warnings. */
import { RecentMap } from '../../../base/core/recent-map.ts'
import type { Log } from '../../../base/log.ts'
import type { Clock } from '../../../base/time/clock.ts'

/** A problem that lasts is logged as a warning again after this time. */
const REMIND_MS = 600_000
const MESSAGES_MAX = 1_024

export class JoinWarnings {
  readonly #log: Pick<Log, 'warn' | 'debug'>
  readonly #clock: Pick<Clock, 'nowMs'>
  /** The time of the last warning, by its message. */
  #warnedMs = new RecentMap<string, number>(MESSAGES_MAX)

  constructor(log: Pick<Log, 'warn' | 'debug'>, clock: Pick<Clock, 'nowMs'>) {
    this.#log = log
    this.#clock = clock
  }

  /** Logs a warning, or a debug line if the same warning is recent. */
  warn(fields: object, message: string): void {
    const nowMs = this.#clock.nowMs()
    const isRecent = nowMs - (this.#warnedMs.get(message) ?? -Infinity) < REMIND_MS
    if (!isRecent) this.#warnedMs.set(message, nowMs)
    this.#log[isRecent ? 'debug' : 'warn'](fields, message)
  }

  /** The node has had peers, so each problem is news again. */
  reset(): void {
    this.#warnedMs = new RecentMap(MESSAGES_MAX)
  }
}
