/**
 * Answers the questions of a session that has a server connection: whether its reads need a server
 * of their own, and whether the router would still choose the present one.
 */
import { ALL_WRITERS } from '../../base/core/clusters.ts'
import type { Access } from '../../engines/engine.ts'
import { NO_HINTS, type RouteHints } from '../../sql/hints.ts'
import type { HeldCopy, Review } from '../routing/core/held-copy.ts'
import type { Plan } from '../routing/core/plan-route.ts'
import type { RouteQuestion, Router, RouterDeps } from '../routing/router.ts'
import { FROM_CLIENT, type Routable } from './routable.ts'
import type { ConnectRequest } from './types.ts'

export type OpenSession = Pick<
  ConnectRequest<unknown>,
  'database' | 'hints' | 'costMs' | 'statements' | 'random'
>
type Deps = Pick<RouterDeps, 'self' | 'readTimes' | 'databases' | 'localView' | 'balance' | 'clock'>

/**
 * A move costs the servers as much as several short reads, whose queues come and go in bursts. So
 * of the sessions with shorter reads than this, one leaves a queue in this time.
 */
export const QUEUE_MOVE_MS = 50
/** Below this multiple of the cost of forwarding, a better copy saves less than a review costs. */
const SHORT_AWAY_RATIO = 5
/** Reviews and moves are this many times rarer where `isShortAway` holds. */
export const SHORT_AWAY_PATIENCE = 4

export class OpenSessions {
  readonly #deps: Deps
  readonly #router: Router
  /** By database: when a session last left a queue. */
  readonly #movedMs = new WeakMap<object, number>()

  constructor(deps: Deps, router: Router) {
    this.#deps = deps
    this.#router = router
  }

  /** Whether reads queue at the local server, and may leave it. Runs for each statement. */
  hasQueue(database: string): boolean {
    const { databases, balance } = this.#deps
    const { hasOtherCopies, cluster } = databases.get(database)
    return hasOtherCopies && (balance?.fullCores(database) ?? null) !== null && cluster === null
  }

  /**
   * Plans a read with these hints. Unless that is split from the writes, the local copy takes
   * everything, and a session need not classify its statements.
   */
  splitOf(
    database: string,
    hints: Partial<RouteHints>,
    costMs?: number,
  ): Pick<Plan, 'isSplit' | 'stay'> {
    const local = this.#deps.localView(database)
    const { cluster, isWorker } = this.#deps.databases.get(database)
    // A session stays with one server, which takes its reads and writes.
    if (cluster === ALL_WRITERS)
      return { isSplit: hints.localOnly === true && local.role !== 'primary', stay: 'has-room' }
    if (isWorker || local.role !== 'primary') return { isSplit: true, stay: null }
    // An unknown strategy is the error of the statement that is placed.
    const read = questionOf({ database, hints: { ...hints, strategy: null }, costMs }, 'read')
    return this.#router.preview(read, local)[0]
  }

  /** Whether a copy has so much to do that each of its sessions should look for itself. */
  isBusy(session: OpenSession, peerId: string): boolean {
    return this.#deps.balance?.isBusy(peerId) === true && !this.isShortAway(session, peerId)
  }

  /**
   * Whether a short read has left the local copy. This host is then short of CPU, so that every
   * peer seems to have a queue. A review for each read would cost as much as forwarding the read.
   */
  isShortAway({ database, costMs = Infinity }: OpenSession, peerId: string): boolean {
    const { databases, readTimes, self } = this.#deps
    const shortMs = SHORT_AWAY_RATIO * (readTimes?.costs.forwardMs ?? 0)
    return costMs < shortMs && peerId !== self.peerId && databases.get(database).local !== null
  }

  /** Whether a session should leave its copy's queue before its next read. */
  leavesQueue(session: OpenSession, peerId: string): boolean {
    if (!this.isBusy(session, peerId) || this.#awaitsTurn(session, peerId)) return false
    return this.review(session, { peerId, leavesFor: 'queue' }).outcome === 'move'
  }

  /** Decides whether a session should take a new connection for its next read. */
  review(session: OpenSession, held: HeldCopy): Review {
    const { databases, clock } = this.#deps
    const review = this.#router.review(questionOf(session, 'read'), held)
    if (review.isForQueue !== true) return review
    if (this.#awaitsTurn(session, held.peerId)) return { ...review, outcome: 'stay' }
    this.#movedMs.set(databases.get(session.database), clock.nowMs())
    return review
  }

  /** Beside a local copy, reads leave its queue at once, and long reads also that of a peer. */
  #awaitsTurn(session: OpenSession, peerId: string): boolean {
    const { database, costMs = Infinity } = session
    const owner = this.#deps.databases.get(database)
    const takesTurns =
      owner.local === null ? costMs < QUEUE_MOVE_MS : this.isShortAway(session, peerId)
    if (!takesTurns) return false
    const turnMs = QUEUE_MOVE_MS * (owner.local === null ? 1 : SHORT_AWAY_PATIENCE)
    return this.#deps.clock.nowMs() - (this.#movedMs.get(owner) ?? -Infinity) < turnMs
  }

  /** Returns the plan that a new connection would follow. */
  planFor(session: OpenSession, access: Access): Plan {
    const local = this.#deps.localView(session.database)
    return this.#router.preview(questionOf(session, access), local)[0]
  }
}

export function questionOf(session: OpenSession, access: Access): RouteQuestion {
  const { database, hints, costMs, statements, random } = session
  const request = connectionFor({ database, hints, access })
  return { request, hints: { ...NO_HINTS, ...hints }, tables: [], costMs, statements, random }
}

export function connectionFor(
  session: Pick<ConnectRequest<unknown>, 'database' | 'access' | 'hints' | 'after'>,
): Routable {
  const { database, access, hints, after } = session
  return { database, access, priority: hints.priority ?? 'normal', after, ...FROM_CLIENT }
}
