/**
 * Lets writers take turns, and repeats the work of one that has met a conflict. Turns only prevent
 * conflicts; writer.ts finds them all. So each turn ends by itself after a short time, and neither
 * a slow client nor one with two connections can stop the others.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { anySignal } from '../../../base/any-signal.ts'
import type { MeshError } from '../../../base/errors.ts'
import { type Release, Semaphore } from '../../../base/semaphore.ts'
import { cancelledError } from '../../engine-errors.ts'
import { isConflict } from './find-conflict.ts'
import type { Writer } from './writer.ts'
import type { Writers } from './writers.ts'

export const TURN_MS = 250
/** The next single statement starts beside one that has run for this long. */
const SINGLE_MS = 25
const PAUSE_FIRST_MS = 5
const PAUSE_MS_MAX = 500
/** A writer that has lost to ever new ones this often keeps them out, while the open ones end. */
const ROUNDS_BEFORE_STARVED = 3
const STARVED_WAIT_MS = 3_000

export class Turns {
  readonly #writers: Writers
  /** The node's admission bounds both queues. */
  readonly #gate = new Semaphore({ slots: 1, waitingMax: Infinity, abortError: cancelledError })
  readonly #singles = new Semaphore({ slots: 1, waitingMax: Infinity, abortError: cancelledError })
  /** The ends of the shared turns. */
  readonly #shared = new Set<Promise<void>>()
  /** The number of writers that wait for a turn to repeat their work, or are repeating it. */
  #repeating = 0

  constructor(writers: Writers) {
    this.#writers = writers
  }

  /** Waits for all earlier turns, and keeps later ones waiting. @throws MeshError */
  async alone(forMs: number, signal: AbortSignal): Promise<Release> {
    const release = await this.#gate.acquire(signal)
    await Promise.all(this.#shared)
    return atLatestAfter(forMs, release)
  }

  /** Waits only for earlier turns that are not shared. @throws MeshError */
  async shared(forMs: number, signal: AbortSignal): Promise<Release> {
    const release = this.#gate.tryAcquire() ?? (await this.#gate.acquire(signal))
    const end = this.#share(forMs)
    release()
    return end
  }

  /** The turn of a statement that is a transaction by itself. @throws MeshError */
  async single(takesRows: boolean, signal: AbortSignal): Promise<Release> {
    // New rows are in nobody's way, except in that of a writer that has had a conflict already.
    if (!takesRows)
      return this.#repeating > 0 ? await this.shared(TURN_MS, signal) : this.#share(TURN_MS)
    const leave = atLatestAfter(SINGLE_MS, await this.#singles.acquire(signal))
    const end = await this.shared(TURN_MS, signal)
    return () => {
      end()
      leave()
    }
  }

  /**
   * Repeats work after a conflict, alone, until it meets none. Returns its value, and the end of
   * its turn. A failed attempt must leave no transaction open.
   * @param givesUp gets the time for which the same writers have been open
   * @throws MeshError ERR_QUERY_CANCELLED; the errors of `attempt`
   */
  async repeat<T>(
    attempt: () => Promise<T>,
    givesUp: (conflict: MeshError, blockedMs: number) => boolean,
    signal: AbortSignal,
  ): Promise<readonly [T, Release]> {
    let round = { number: 0, sinceMs: 0, awaited: [] as readonly Writer[] }
    const isRoundOver = (): boolean =>
      !this.#writers.open.some((one) => round.awaited.includes(one))
    for (let pauseMs = PAUSE_FIRST_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      const isStarved = round.number >= ROUNDS_BEFORE_STARVED && isRoundOver()
      let end: Release | undefined
      let startedMs = 0
      this.#repeating++
      try {
        end = await this.alone(isStarved ? STARVED_WAIT_MS + TURN_MS : TURN_MS, signal)
        if (isStarved) await untilEnded(this.#rivals, STARVED_WAIT_MS, signal)
        startedMs = performance.now()
        return [await attempt(), end]
      } catch (error) {
        end?.()
        if (isRoundOver())
          round = { number: round.number + 1, sinceMs: performance.now(), awaited: this.#rivals }
        if (!isConflict(error) || givesUp(error, performance.now() - round.sinceMs)) throw error
      } finally {
        this.#repeating--
      }
      // An attempt holds up other writers, so they get at least as much time as it took.
      const limitMs = pauseMs + performance.now() - startedMs
      // Without an open writer, the cause is a commit, or a reader that keeps a table in use.
      await untilEnded(round.awaited.length > 0 ? round.awaited : null, limitMs, signal)
    }
  }

  /** The open writers that have changed or locked something. */
  get #rivals(): Writer[] {
    return this.#writers.open.filter(({ footprint }) => footprint.tables.length > 0)
  }

  #share(forMs: number): Release {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#shared.add(promise)
    return atLatestAfter(forMs, () => {
      this.#shared.delete(promise)
      resolve()
    })
  }
}

function atLatestAfter(ms: number, release: Release): Release {
  const timer = setTimeout(release, ms)
  return () => {
    clearTimeout(timer)
    release()
  }
}

/** Waits for the writers, or for the whole time with null. @throws MeshError */
async function untilEnded(
  writers: readonly Writer[] | null,
  limitMs: number,
  signal: AbortSignal,
): Promise<void> {
  const done = new AbortController()
  const limit = sleep(limitMs, null, { signal: anySignal([signal, done.signal]) })
  const ends = writers === null ? [] : [Promise.all(writers.map(({ ended }) => ended))]
  await Promise.race([Promise.allSettled([limit]), ...ends])
  done.abort()
  if (signal.aborted) throw cancelledError()
}
