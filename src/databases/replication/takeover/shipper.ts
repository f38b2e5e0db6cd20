/**
 * Brings the commits of a primary onto the disk of one follower. Small commits travel as the end of
 * the log, in one round trip. After anything else the follower is told which state to fetch.
 */
import type { Clock } from '../../../base/time/clock.ts'
import { readLogAfter } from '../source/log-end.ts'
import type { Source } from '../source/source.ts'
import { isSameLog, type LogPlace } from './core/log-tail.ts'
import { PADDING, type SyncLink } from './sync-link.ts'
import type { Answer, Question } from './wire.ts'

/** A round fails after this long without progress, or in all. */
const ROUND_MS_MAX = { stalled: 30_000, whole: 600_000 } as const
const PIECE_BYTES_MAX = 2 ** 20

export interface ShipperDeps {
  readonly database: string
  readonly source: Source
  readonly link: SyncLink
  readonly clock: Clock
}

export class Shipper {
  readonly link: SyncLink
  readonly #deps: ShipperDeps
  /** How far the follower has got, by its last answer. */
  #place: LogPlace | null = null

  constructor(deps: ShipperDeps) {
    this.link = deps.link
    this.#deps = deps
  }

  /** Resolves when the follower has all that was committed before the call. @throws Error */
  async ship(): Promise<void> {
    if (await this.#shipLog()) return
    const { database, source, clock } = this.#deps
    const startedMs = clock.nowMs()
    const { sequence } = source.position()
    let progress = { doneBytes: 0, atMs: startedMs }
    const limitMs = (): number =>
      Math.min(progress.atMs + ROUND_MS_MAX.stalled, startedMs + ROUND_MS_MAX.whole)
    while (clock.nowMs() < limitMs()) {
      const { run } = source.history
      const question = { type: 'state', database, run, sequence } as const
      const { doneBytes = 0, ...held } = await this.#ask(question, PADDING)
      if (held.place.run === run && held.sequence >= sequence) return
      if (doneBytes > progress.doneBytes) progress = { doneBytes, atMs: clock.nowMs() }
    }
    throw new Error(`it has not caught up within ${Math.round((limitMs() - startedMs) / 1000)} s`)
  }

  async #shipLog(): Promise<boolean> {
    const { database, source } = this.#deps
    const place = this.#place
    if (place?.run !== source.history.run) return false
    const bytes = await readLogAfter(source.path, place, PIECE_BYTES_MAX)
    if (bytes === null) return false
    const held = await this.#ask({ type: 'log', database, place }, bytes)
    return isSameLog(held.place, place) && held.place.logBytes >= place.logBytes + bytes.length
  }

  async #ask(question: Question, bytes?: Uint8Array): Promise<Extract<Answer, { type: 'held' }>> {
    const answer = await this.link.ask(question, bytes)
    if (answer.type !== 'held') throw new Error(`it has answered ${answer.type}`)
    this.#place = answer.place
    return answer
  }
}
