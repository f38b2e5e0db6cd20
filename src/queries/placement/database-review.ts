/**
 * Caches routing decisions for the open PostgreSQL sessions of one database. Before each
 * transaction, a session asks whether it should keep its server connection. Sessions with the same
 * question share the answer. An answer expires when the database's route epoch rises (a copy's role
 * or health changed), and usually after 250 ms, because load changes without any event.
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
/**
 * How long the decision to route reads separately from writes is cached. It is long, so that
 * sessions do not flap between the two modes.
 */
const SPLIT_MS = 3_000
/** A session that left the local replica because it lagged considers it again after this time. */
const DETOUR_MS = 1_000
/**
 * How long a session keeps its random seed for routing. When the seed expires, the session also
 * moves for small differences between copies.
 */
export const SETTLED_MS = 5_000
/**
 * Short cache time for a decision that kept reads at the primary because it had not yet sent an
 * asynchronous commit. The replica gets that commit soon, and should get its reads back at once.
 */
const UNSENT_MS = 50
const ANSWERS_MAX = 256

interface Answer {
  readonly epoch: number
  readonly untilMs: number
}

/**
 * A cached answer to whether a session's reads and writes may need different servers. If not, the
 * session can skip classifying its statements.
 */
export interface Split extends Answer {
  readonly isSplit: boolean
  readonly isSplitIfCheap: boolean
  readonly whyUnsplit: StayReason | null
  /**
   * True if reads go to the same server as writes now, but would move if the local server had a
   * queue.
   */
  readonly followsQueue: boolean
  /**
   * True if reads could move to a different copy. False if the database has several writable
   * servers.
   */
  readonly hasOtherCopies: boolean
}

/**
 * A cached decision on whether a session stays at its copy or moves. It applies to transactions of
 * about the same duration and number of statements.
 */
export interface Verdict extends Answer, Size {
  readonly outcome: Review['outcome']
  /**
   * Why the session's reads are at the local copy or the primary; null if they have moved
   * elsewhere.
   */
  readonly stay: StayReason | null
}

interface Size {
  /**
   * The read's usual duration; 0 if it is too cheap to be worth moving, and Infinity if unknown.
   */
  readonly costMs: number
  /** The expected number of statements in the transaction; undefined for a single statement. */
  readonly statements: number | undefined
}

/** A session that is about to begin a transaction, with that transaction's expected size. */
export interface Reader extends Size, Pick<OpenSession, 'database' | 'hints'> {
  readonly chances: Chances
  readonly nowMs: number
}

/**
 * Gives a session the same random numbers for 5 s, so that repeated routing decisions differ only
 * if the state of the mesh has changed.
 */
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
  readonly readTimes: Pick<ReadTimes, 'isStarved' | 'troubleAt'>
}

export class DatabaseReview {
  readonly owner: Database
  readonly #deps: ReviewDeps
  readonly #sessions: ReviewDeps['openSessions']
  readonly #readTimes: ReviewDeps['readTimes']
  readonly #clock: Pick<Clock, 'nowMs'>
  /** Cached decisions on whether reads need a different server than writes, keyed by the hints. */
  readonly #splits = new RecentMap<string, Split>(ANSWERS_MAX)
  readonly #stays = new RecentMap<string, Verdict>(ANSWERS_MAX)

  constructor(owner: Database, deps: ReviewDeps, clock: Pick<Clock, 'nowMs'>) {
    this.owner = owner
    this.#deps = deps
    this.#sessions = deps.openSessions
    this.#readTimes = deps.readTimes
    this.#clock = clock
  }

  /**
   * Returns whether reads with these hints may need a different server than writes. `key`
   * identifies the hints in the cache. With `isNew`, a cached "no" is computed again from the
   * current load.
   */
  splitFor(key: string, hints: Partial<RouteHints>, isNew: boolean, nowMs: number): Split {
    const { owner } = this
    const last = this.#splits.get(key)
    if (last?.epoch === owner.epoch && nowMs < last.untilMs) {
      // Do not trust a cached "no" if a local queue has formed, because it grows faster than the
      // cache entry expires.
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

  /**
   * Returns the initial "stay" decision for a session that has just been connected to a copy. `how`
   * determines when the decision expires: at once if the copy was chosen only for a login.
   */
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
   * Decides whether a session runs its next transaction at its current copy or moves. Usually it
   * returns the cached decision `last`. If `followsQueue` is false, it skips the check for a
   * shorter queue that otherwise precedes each transaction.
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
    // A decision to stay at a copy can be cached for all similar sessions (`isShared`). A decision
    // for only one session expires after a random time, so that the sessions do not all reconsider
    // their copy, and move to a different copy, at the same moment.
    const isShared = isCommon && outcome === 'stay' && isByChance !== true
    const forMs = isShared ? (isForQueue ? QUEUE_MOVE_MS : roundMs) : roundMs * (1 + Math.random())
    const isPatient =
      stay === null &&
      (isForQueue === true || isByChance === true || this.#readTimes.isStarved) &&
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
    // Without a local copy, treat a cost of 0 (a short read) as `SHORT_READ_MS`, so that reads just
    // below and just above that limit can share a cached decision.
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
