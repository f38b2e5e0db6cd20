/**
 * The review of one database's routes. Sessions that hold a connection ask it before each
 * transaction. Its answers are data, which all sessions with the same question share. An answer
 * holds until the database's epoch rises, or for a round, since load changes without an event.
 */
import { createRandom, type Random } from '../../base/core/random.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import type { RouteHints } from '../../sql/hints.ts'
import { SHORT_READ_MS } from '../routing/core/record/statement-times.ts'
import type { Review } from '../routing/core/held-copy.ts'
import type { StayReason } from '../routing/core/stay-reasons.ts'
import type { ReadTimes } from '../routing/read-times.ts'
import {
  QUEUE_MOVE_MS,
  SHORT_AWAY_PATIENCE,
  type OpenSession,
  type OpenSessions,
} from './open-sessions.ts'

const ROUND_MS = 250
/** A split lasts longer than a round, so that sessions do not flap. */
const SPLIT_MS = 3_000
/** A session that has avoided a lagging local replica tries it again after this time. */
const DETOUR_MS = 1_000
/** A session's chances last this long. With new ones it follows small differences of copies. */
export const SETTLED_MS = 5_000
/** A replica gets an asynchronous commit within a round, and should get its reads back at once. */
const UNSENT_MS = 50
const ANSWERS_MAX = 256

interface Answer {
  readonly epoch: number
  readonly untilMs: number
}

/** Whether reads and writes may need different servers. If not, no statement is classified. */
export interface Split extends Answer {
  readonly isSplit: boolean
  readonly isSplitIfCheap: boolean
  readonly whyUnsplit: StayReason | null
  /** Whether a queue at the local server would split them. */
  readonly followsQueue: boolean
  /** Whether a read could leave its copy for another. Several writers share no reads. */
  readonly hasOtherCopies: boolean
}

/** Whether a session leaves its copy. It holds for transactions of about the same size. */
export interface Verdict extends Answer, Size {
  readonly outcome: Review['outcome']
  /** Why reads that may move run at that copy; null if they have moved. */
  readonly stay: StayReason | null
}

interface Size {
  /** See `ReadTimes.costMsOf`. */
  readonly costMs: number
  /** The expected statements of a block; undefined for a single statement. */
  readonly statements: number | undefined
}

/** A session and the transaction that it begins. */
export interface Reader extends Size, Pick<OpenSession, 'database' | 'hints'> {
  readonly chances: Chances
  readonly nowMs: number
}

/** Gives a session the same chances for a while, so that only a change of the mesh moves it. */
export class Chances {
  #seed = 0
  #untilMs = -Infinity

  areSpent(nowMs: number): boolean {
    return nowMs >= this.#untilMs
  }

  draw(nowMs: number, isAnew = false): Random {
    if (isAnew || this.areSpent(nowMs))
      [this.#seed, this.#untilMs] = [Math.random() * 2 ** 32, nowMs + SETTLED_MS]
    return createRandom(this.#seed)
  }
}

export interface ReviewDeps extends Pick<OpenSessions, 'splitOf'> {
  readonly openSessions: Pick<
    OpenSessions,
    'hasQueue' | 'isBusy' | 'isShortAway' | 'leavesQueue' | 'review'
  >
  readonly readTimes: Pick<ReadTimes, 'troubleAt'>
}

export class DatabaseReview {
  readonly owner: Database
  readonly #deps: ReviewDeps
  readonly #sessions: ReviewDeps['openSessions']
  readonly #readTimes: ReviewDeps['readTimes']
  readonly #clock: Pick<Clock, 'nowMs'>
  /** The answers by their questions. */
  readonly #splits = new RecentMap<string, Split>(ANSWERS_MAX)
  readonly #stays = new RecentMap<string, Verdict>(ANSWERS_MAX)

  constructor(owner: Database, deps: ReviewDeps, clock: Pick<Clock, 'nowMs'>) {
    this.owner = owner
    this.#deps = deps
    this.#sessions = deps.openSessions
    this.#readTimes = deps.readTimes
    this.#clock = clock
  }

  /** `key` is equal for equal hints. A session that `isNew` to them sees the present load. */
  splitFor(key: string, hints: Partial<RouteHints>, isNew: boolean, nowMs: number): Split {
    const { owner } = this
    const last = this.#splits.get(key)
    if (last?.epoch === owner.epoch && nowMs < last.untilMs) {
      // Sharing must begin at once, because a queue builds up within a round.
      const mayBegin = isNew || (last.followsQueue && this.#sessions.hasQueue(owner.name))
      if (last.isSplit || !mayBegin) return last
    }
    const { isSplit, stay } = this.#deps.splitOf(owner.name, hints)
    const split = {
      isSplit,
      isSplitIfCheap: isSplit && this.#deps.splitOf(owner.name, hints, 0).isSplit,
      whyUnsplit: stay,
      followsQueue: !isSplit && owner.hasOtherCopies && hints.localOnly !== true,
      hasOtherCopies: owner.hasOtherCopies && owner.cluster === null,
      epoch: owner.epoch,
      untilMs: nowMs + (isSplit ? SPLIT_MS : ROUND_MS),
    }
    this.#splits.set(key, split)
    return split
  }

  /** Returns the verdict on a copy that has just been chosen: for a read, or only for a login. */
  placed(size: Size, stay: StayReason | null, how: 'read' | 'detour' | 'login'): Verdict {
    const { epoch, local } = this.owner
    const forMs =
      how === 'login'
        ? 0
        : this.#awaitsUnsent(stay)
          ? UNSENT_MS
          : how === 'detour' && local !== null
            ? DETOUR_MS
            : ROUND_MS
    const { costMs, statements } = size
    return {
      outcome: 'stay',
      stay,
      costMs,
      statements,
      epoch,
      untilMs: this.#clock.nowMs() + forMs,
    }
  }

  /**
   * Returns the verdict on a session's next transaction at a copy, which usually is the `last`.
   * `followsQueue` is false while the session has a reason to wait in one.
   */
  verdictOn(reader: Reader, peerId: string, last: Verdict, followsQueue: boolean): Verdict {
    const { owner } = this
    const { nowMs } = reader
    if (last.outcome !== 'stay') return last
    if (followsQueue && this.#sessions.leavesQueue(reader, peerId))
      return { ...last, outcome: 'move' }
    const isAvoided = this.#readTimes.troubleAt(owner, peerId, nowMs) !== undefined
    if (!isAvoided && this.#holds(last, reader, nowMs)) return last
    const { hints, costMs, statements, chances } = reader
    const leavesFor = chances.areSpent(nowMs) ? 'any' : 'better'
    const isCommon = !isAvoided && leavesFor === 'better' && !this.#sessions.isBusy(reader, peerId)
    const key = `${peerId} ${classOf(costMs)} ${classOf(statements)} ${JSON.stringify(hints)}`
    const known = isCommon ? this.#stays.get(key) : undefined
    if (known !== undefined && this.#holds(known, reader, nowMs)) return known
    const session = { ...reader, random: chances.draw(nowMs) }
    const { outcome, stay, isForQueue, isByChance } = this.#sessions.review(session, {
      peerId,
      leavesFor,
    })
    const roundMs = this.#awaitsUnsent(stay) ? UNSENT_MS : ROUND_MS
    // The spread keeps sessions with verdicts of their own from moving all at once.
    const isShared = isCommon && outcome === 'stay' && isByChance !== true
    const forMs = isShared ? (isForQueue ? QUEUE_MOVE_MS : roundMs) : roundMs * (1 + Math.random())
    const isPatient =
      stay === null &&
      (isForQueue === true || isByChance === true) &&
      this.#sessions.isShortAway(reader, peerId)
    const verdict = {
      outcome,
      stay,
      costMs,
      statements,
      epoch: owner.epoch,
      untilMs: nowMs + forMs * (isPatient ? SHORT_AWAY_PATIENCE : 1),
    }
    if (isShared) this.#stays.set(key, verdict)
    return verdict
  }

  #awaitsUnsent(stay: StayReason | null): boolean {
    return stay === 'replica-behind' && this.owner.reads.progress.lacksUnsent
  }

  #holds(verdict: Verdict, { costMs, statements }: Size, nowMs: number): boolean {
    if (verdict.epoch !== this.owner.epoch || nowMs >= verdict.untilMs) return false
    if (verdict.costMs === costMs && verdict.statements === statements) return true
    // Without a local copy, a read that is just short and one that is just not go the same way.
    const leastMs = this.owner.local === null ? SHORT_READ_MS : 0
    return (
      isNear(costMs || leastMs, verdict.costMs || leastMs) &&
      isNear(statements ?? 0, verdict.statements ?? 0)
    )
  }
}

function isNear(one: number, other: number): boolean {
  return one <= 2 * other && other <= 2 * one
}

function classOf(size = 0): number {
  return Math.floor(Math.log2(size))
}
