/**
 * Routing checks for a PostgreSQL session that already has a server connection: whether its reads
 * need a different server than its writes, and whether it should move to a different copy.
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
type Deps = Pick<RouterDeps, 'self' | 'databases' | 'localView' | 'balance' | 'clock'>

/**
 * Rate limit for moving sessions to a shorter queue. Among sessions whose reads are shorter than
 * this, only one moves in this interval. A move costs the servers as much as several short reads,
 * and their queues are brief.
 */
export const QUEUE_MOVE_MS = 50
/**
 * Sessions with short reads that have already left the local copy re-check their route, and move,
 * this many times less often.
 */
export const SHORT_AWAY_PATIENCE = 4
/**
 * With this many of this node's statements at a peer, the peer has a real queue. A node that is
 * short of CPU has a few statements at every peer, because it reads their answers late.
 */
const CROWD_STATEMENTS = 4

export class OpenSessions {
  readonly #deps: Deps
  readonly #router: Router
  /** For each database, the time at which a session last moved to a shorter queue. */
  readonly #movedMs = new WeakMap<object, number>()
  /** For each database, when a session in a long queue last asked for a shorter one. */
  readonly #crowdAskedMs = new WeakMap<object, number>()

  constructor(deps: Deps, router: Router) {
    this.#deps = deps
    this.#router = router
  }

  /**
   * Whether reads are queueing at the local server and could go elsewhere. Called for each
   * statement.
   */
  hasQueue(database: string): boolean {
    const { databases, balance } = this.#deps
    const { hasOtherCopies, cluster } = databases.get(database)
    return hasOtherCopies && (balance?.fullCores(database) ?? null) !== null && cluster === null
  }

  /**
   * Returns whether reads with these hints may run on a different server than writes. If not, the
   * local copy takes everything, and a session need not classify its statements.
   */
  splitOf(
    database: string,
    hints: Partial<RouteHints>,
    costMs?: number,
  ): Pick<Plan, 'isSplit' | 'stay'> {
    const local = this.#deps.localView(database)
    const { cluster, isWorker } = this.#deps.databases.get(database)
    // With `writers=all`, a session uses one server for both its reads and its writes.
    if (cluster === ALL_WRITERS)
      return { isSplit: hints.localOnly === true && local.role !== 'primary', stay: 'has-room' }
    if (isWorker || local.role !== 'primary') return { isSplit: true, stay: null }
    // Ignore the strategy hint here. An invalid one is reported when a statement is actually
    // routed.
    const read = questionOf({ database, hints: { ...hints, strategy: null }, costMs }, 'read')
    return this.#router.preview(read, local)[0]
  }

  /** Whether a copy is so busy that each session there should check for a shorter queue itself. */
  isBusy(session: OpenSession, peerId: string): boolean {
    return this.#deps.balance?.isBusy(peerId) === true && !this.isShortAway(session, peerId)
  }

  /**
   * Whether a session with reads shorter than `QUEUE_MOVE_MS` is using a remote copy although a
   * local copy exists. This host is then usually short of CPU, which makes every peer seem to have
   * a queue. Re-checking the route for each read, and the moves that follow, would use up the CPU
   * that forwarding needs.
   */
  isShortAway({ database, costMs = Infinity }: OpenSession, peerId: string): boolean {
    const { databases, self } = this.#deps
    const isAway = peerId !== self.peerId && databases.get(database).local !== null
    return isAway && costMs < QUEUE_MOVE_MS
  }

  /** Whether a session should move to a copy with a shorter queue before its next read. */
  leavesQueue(session: OpenSession, peerId: string): boolean {
    if (this.isShortAway(session, peerId)) return this.#leavesCrowd(session, peerId)
    if (!this.isBusy(session, peerId) || this.#awaitsTurn(session, peerId)) return false
    return this.review(session, { peerId, leavesFor: 'queue' }).outcome === 'move'
  }

  /**
   * Whether a session with short reads should leave a peer that has a long queue. Sessions that
   * stay in a long queue leave other copies idle, and a surge needs the CPU of all copies. Only one
   * session asks in each `QUEUE_MOVE_MS`, which limits the cost of asking.
   */
  #leavesCrowd(session: OpenSession, peerId: string): boolean {
    const { databases, balance, clock } = this.#deps
    if (balance?.isBusy(peerId) !== true || balance.at(peerId).count < CROWD_STATEMENTS)
      return false
    const [owner, nowMs] = [databases.get(session.database), clock.nowMs()]
    if (nowMs - (this.#crowdAskedMs.get(owner) ?? -Infinity) < QUEUE_MOVE_MS) return false
    this.#crowdAskedMs.set(owner, nowMs)
    const review = this.#router.review(questionOf(session, 'read'), { peerId, leavesFor: 'better' })
    return review.isForQueue === true
  }

  /** Decides whether a session should keep its server connection, or move to a different copy. */
  review(session: OpenSession, held: HeldCopy): Review {
    const { databases, clock } = this.#deps
    const review = this.#router.review(questionOf(session, 'read'), held)
    if (review.isForQueue !== true) return review
    if (this.#awaitsTurn(session, held.peerId)) return { ...review, outcome: 'stay' }
    this.#movedMs.set(databases.get(session.database), clock.nowMs())
    return review
  }

  /**
   * Whether a session with short reads must wait before it moves to a shorter queue, because a
   * different session has just moved. Sessions at the local copy never wait.
   */
  #awaitsTurn(session: OpenSession, peerId: string): boolean {
    const { database, costMs = Infinity } = session
    const owner = this.#deps.databases.get(database)
    const takesTurns =
      owner.local === null ? costMs < QUEUE_MOVE_MS : this.isShortAway(session, peerId)
    if (!takesTurns) return false
    const turnMs = QUEUE_MOVE_MS * (owner.local === null ? 1 : SHORT_AWAY_PATIENCE)
    return this.#deps.clock.nowMs() - (this.#movedMs.get(owner) ?? -Infinity) < turnMs
  }

  /** Returns the routing decision that a new connection for this session would get now. */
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
