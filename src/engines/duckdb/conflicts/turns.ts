/**
 * Lets writers take turns, and repeats the work of one that has met a conflict. Turns only prevent
 * conflicts; writer.ts finds them all. So each turn ends by itself after a short time, and neither
 * a slow client nor one with two connections can stop the others.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { raceSignal } from 'race-signal'
import { anySignal } from '../../../base/any-signal.ts'
import type { MeshError } from '../../../base/errors.ts'
import { type Release, Semaphore } from '../../../base/semaphore.ts'
import { cancelledError, lockTimeoutError } from '../../engine-errors.ts'
import { ANY } from '../statements/table-uses.ts'
import { isConflict } from './find-conflict.ts'
import type { Writer } from './writer.ts'
import type { Writers } from './writers.ts'

export const TURN_MS = 250
/** The longest wait for a turn in a queue that keeps moving. */
const QUEUED_MS_MAX = 5_000
/** The next single statement starts beside one that has run for this long. */
const SINGLE_MS = 25
const PAUSE_FIRST_MS = 5
const PAUSE_MS_MAX = 500
/** A writer that has lost to ever new ones this often keeps them out, while the open ones end. */
const ROUNDS_BEFORE_STARVED = 3
const STARVED_WAIT_MS = 3_000

export interface Turn {
  /** The tables in which the writer changes or locks rows. */
  readonly tables: ReadonlySet<string>
  /** No other turn for one of these tables runs meanwhile. */
  readonly isAlone: boolean
  readonly forMs: number
}

/** A turn that has run out, with the number of all such turns at its start and at its end. */
interface Expiry {
  readonly start: number
  readonly end: number
}

type TurnEnd = Promise<Expiry | null>

const ALL_TABLES: ReadonlySet<string> = new Set([ANY])

export class Turns {
  readonly #writers: Writers
  /** The node's admission bounds both queues. */
  readonly #singles = new Semaphore({ slots: 1, waitingMax: Infinity, abortError: cancelledError })
  /** The running and the waiting turns, by their ends. */
  readonly #turns = new Map<TurnEnd, Turn>()
  #expiries = 0

  constructor(writers: Writers) {
    this.#writers = writers
  }

  /**
   * Waits for the earlier turns that exclude this one. After `limitMs` it starts beside them,
   * because their rows may well differ.
   * @throws MeshError ERR_QUERY_CANCELLED
   */
  async take(turn: Turn, signal: AbortSignal, limitMs = Infinity): Promise<Release> {
    const earlier = [...this.#turns].flatMap(([end, other]) => (exclude(turn, other) ? [end] : []))
    const { promise, resolve } = Promise.withResolvers<Expiry | null>()
    this.#turns.set(promise, turn)
    const release = (expiry: Expiry | null = null): void => {
      this.#turns.delete(promise)
      resolve(expiry)
    }
    if (earlier.length > 0)
      await this.#waitFor(earlier, signal, limitMs).catch(() => {
        release()
        throw cancelledError()
      })
    const start = this.#expiries
    return atLatestAfter(turn.forMs, release, () => {
      release(turn.forMs === 0 ? null : { start, end: ++this.#expiries })
    })
  }

  async #waitFor(ends: readonly TurnEnd[], signal: AbortSignal, limitMs: number): Promise<void> {
    const starved = ends.filter((end) => (this.#turns.get(end) as Turn).forMs > TURN_MS)
    const stalled = Promise.all([untilStalled(ends), ...starved])
    const limit = Promise.withResolvers<void>()
    const stop = atLatestAfter(Math.min(limitMs, QUEUED_MS_MAX), limit.resolve)
    await raceSignal(Promise.race([Promise.all(ends), stalled, limit.promise]), signal).finally(
      stop,
    )
  }

  /** The turn of a statement that is a transaction by itself. @throws MeshError */
  async single(tables: readonly string[], signal: AbortSignal, limitMs?: number): Promise<Release> {
    const turn = { tables: new Set(tables), isAlone: false, forMs: TURN_MS }
    if (tables.length === 0) return await this.take(turn, signal, limitMs)
    const leave = atLatestAfter(SINGLE_MS, await this.#singles.acquire(signal))
    const end = await this.take(turn, signal, limitMs)
    return () => {
      end()
      leave()
    }
  }

  /**
   * Repeats work after a conflict, alone, until it meets none. Returns its value, and the end of
   * its turn. A failed attempt must leave no transaction open.
   * @param tables those of the first turns; a writer that keeps losing takes all
   * @param givesUp gets the time for which the same writers have been open
   * @throws MeshError ERR_QUERY_CANCELLED; `lockTimeoutError`; the errors of `attempt`
   */
  async repeat<T>(
    tables: ReadonlySet<string>,
    attempt: () => Promise<T>,
    givesUp: (conflict: MeshError, blockedMs: number) => boolean,
    signal: AbortSignal,
    lockTimeoutMs = Infinity,
  ): Promise<readonly [T, Release]> {
    const untilMs = performance.now() + lockTimeoutMs
    const limited = (ms: number): number => Math.max(0, Math.min(ms, untilMs - performance.now()))
    let round = { number: 0, sinceMs: 0, awaited: [] as readonly Writer[] }
    const isRoundOver = (): boolean =>
      !this.#writers.open.some((one) => round.awaited.includes(one))
    for (let pauseMs = PAUSE_FIRST_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      const isStarved = round.number >= ROUNDS_BEFORE_STARVED && isRoundOver()
      let end: Release | undefined
      let startedMs = 0
      try {
        const forMs = isStarved ? STARVED_WAIT_MS + TURN_MS : TURN_MS
        const isForAll = round.number > 1 || tables.size === 0
        end = await this.take(
          { tables: isForAll ? ALL_TABLES : tables, isAlone: true, forMs },
          signal,
          limited(QUEUED_MS_MAX),
        )
        if (isStarved) await untilEnded(this.#rivals, limited(STARVED_WAIT_MS), signal)
        startedMs = performance.now()
        return [await attempt(), end]
      } catch (error) {
        end?.()
        if (isRoundOver())
          round = { number: round.number + 1, sinceMs: performance.now(), awaited: this.#rivals }
        if (!isConflict(error) || givesUp(error, performance.now() - round.sinceMs)) throw error
      }
      if (performance.now() >= untilMs) throw lockTimeoutError(lockTimeoutMs)
      // An attempt holds up other writers, so they get at least as much time as it took.
      const limitMs = limited(pauseMs + performance.now() - startedMs)
      // Without an open writer, the cause is a commit, or a reader that keeps a table in use.
      await untilEnded(round.awaited.length > 0 ? round.awaited : null, limitMs, signal)
    }
  }

  /** The open writers that have changed or locked something. */
  get #rivals(): Writer[] {
    return this.#writers.open.filter(({ footprint }) => footprint.tables.length > 0)
  }
}

function exclude(one: Turn, other: Turn): boolean {
  if (!one.isAlone && !other.isAlone) return false
  // Transactions of a new kind share one set, which is still empty.
  if (one.tables === other.tables) return true
  return (
    one.tables.has(ANY) ||
    other.tables.has(ANY) ||
    [...one.tables].some((table) => other.tables.has(table))
  )
}

/**
 * Resolves once two of the turns have run out, one after the other. Their writers stay open, so
 * more waiting prevents no conflict. A single slow client must not break up a queue of quick ones.
 */
function untilStalled(ends: readonly TurnEnd[]): Promise<void> {
  return new Promise((resolve, reject) => {
    let first: Expiry | null = null
    const handleEnd = (expiry: Expiry | null): void => {
      if (first !== null && expiry !== null && expiry.start >= first.end) resolve()
      first ??= expiry
    }
    for (const end of ends) end.then(handleEnd, reject)
  })
}

function atLatestAfter(ms: number, release: Release, expire = release): Release {
  const timer = setTimeout(expire, ms)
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
