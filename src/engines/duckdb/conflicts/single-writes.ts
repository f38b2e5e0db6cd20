/**
 * Repeats a statement outside of a transaction that has met a conflict, because applications do
 * not. It runs again when the open writers have ended, or after a pause that doubles.
 *
 * Short statements run one after the other, which is cheaper than to compare their rows.
 * A statement that keeps losing takes a turn: new writers wait, the recent ones get a moment to
 * end, and then it runs.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { anySignal } from '../../../base/any-signal.ts'
import { MeshError } from '../../../base/errors.ts'
import { type Release, Semaphore } from '../../../base/semaphore.ts'
import { cancelledError } from '../../engine-errors.ts'
import type { Writer } from './writer.ts'
import type { Writers } from './writers.ts'

const FAILURES_BEFORE_TURN = 2
const PAUSE_FIRST_MS = 5
const PAUSE_MS_MAX = 500
const MAKE_WAY_MS = 100
/** The next statement starts beside one that has run for this long. */
const SHORT_MS = 25
/** New writers wait no longer for one statement's turn. */
const TURN_MS_MAX = 10_000

export interface SingleWritesDeps {
  readonly writers: Writers
  /** The number of statements and transactions that use the database, readers included. */
  readonly users: () => number
}

export class SingleWrites {
  readonly #deps: SingleWritesDeps
  /** The node's admission bounds both queues. */
  readonly #lane = new Semaphore({ slots: 1, waitingMax: Infinity, abortError: cancelledError })
  readonly #turns = new Semaphore({ slots: 1, waitingMax: Infinity, abortError: cancelledError })

  constructor(deps: SingleWritesDeps) {
    this.#deps = deps
  }

  /** A new writer waits here for the turns that were asked for before it. */
  async untilTurnsPass(signal: AbortSignal): Promise<void> {
    if (this.#turns.taken > 0) await this.#turns.run(() => Promise.resolve(), signal)
  }

  /** @throws MeshError ERR_QUERY_CANCELLED with nothing kept; the errors of `attempt` */
  async run<T>(
    signal: AbortSignal,
    attempt: (seniority: number) => Promise<T>,
    mayRepeat?: (conflict: MeshError) => boolean,
  ): Promise<T> {
    const { writers, users } = this.#deps
    const seniority = writers.nextSeniority()
    let awaited: readonly Writer[] = []
    for (let failures = 0; ; failures++) {
      const endTurn = await this.#enter(failures >= FAILURES_BEFORE_TURN, awaited, signal)
      const [startedMs, commits, wasShared] = [performance.now(), writers.commits, users() > 0]
      try {
        return await attempt(seniority)
      } catch (error) {
        if (!(error instanceof MeshError) || error.code !== 'ERR_TRANSACTION_CONFLICT') throw error
        if (mayRepeat?.(error) === false) throw error
        // Its own commit may have been counted. With nobody else around, waiting cannot help.
        const isAlone = !wasShared && users() === 0 && writers.commits <= commits + 1
        if (isAlone && failures > FAILURES_BEFORE_TURN) throw error
      } finally {
        endTurn()
      }
      awaited = writers.open.filter((writer) => writer.seniority !== null)
      const pauseMs = Math.min(PAUSE_FIRST_MS * 2 ** failures, PAUSE_MS_MAX)
      const limitMs = pauseMs + performance.now() - startedMs
      // Without an open writer, the cause is a commit, or a reader that keeps a table in use.
      if (awaited.length > 0) await untilEnded(awaited, limitMs, signal)
      else if (failures >= FAILURES_BEFORE_TURN) await untilEnded(null, limitMs, signal)
    }
  }

  /** Returns the function that ends the turn. */
  async #enter(
    takesTurn: boolean,
    awaited: readonly Writer[],
    signal: AbortSignal,
  ): Promise<() => void> {
    if (!takesTurn) {
      await this.untilTurnsPass(signal)
      return await holdAtMost(this.#lane, SHORT_MS, signal)
    }
    const endTurn = await holdAtMost(this.#turns, TURN_MS_MAX, signal)
    try {
      const recent = this.#deps.writers.open.filter((writer) => !awaited.includes(writer))
      await untilEnded(recent, MAKE_WAY_MS, signal)
      return endTurn
    } catch (error) {
      endTurn()
      throw error
    }
  }
}

async function holdAtMost(slots: Semaphore, ms: number, signal: AbortSignal): Promise<Release> {
  const release = await slots.acquire(signal)
  const timer = setTimeout(release, ms)
  return () => {
    clearTimeout(timer)
    release()
  }
}

/** Waits for the writers, or for the whole time if there are none. @throws MeshError */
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
