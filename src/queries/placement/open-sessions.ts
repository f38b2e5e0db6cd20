/**
 * Answers the questions of a session that has a server connection: whether its reads need a server
 * of their own, and whether the router would still choose the present one.
 */
import { ALL_WRITERS } from '../../base/core/clusters.ts'
import type { Access } from '../../engines/engine.ts'
import { NO_HINTS, namesPlace, type RouteHints } from '../../sql/hints.ts'
import type { HeldCopy } from '../routing/core/held-copy.ts'
import { canRelieve } from '../routing/core/load-sharing.ts'
import { findObstacle } from '../routing/core/local-obstacle.ts'
import { firstOf } from '../routing/core/plan-route.ts'
import { hasPrices } from '../routing/core/prices.ts'
import type { StayReason } from '../routing/core/stay-reasons.ts'
import type { RouteQuestion, Router, RouterDeps } from '../routing/router.ts'
import { FROM_CLIENT, type Routable } from './routable.ts'
import type { ConnectRequest } from './types.ts'

export type OpenSession = Pick<
  ConnectRequest<unknown>,
  'database' | 'hints' | 'costMs' | 'statements' | 'random'
>
type Deps = Pick<
  RouterDeps,
  'self' | 'databases' | 'localView' | 'peerViews' | 'pricing' | 'balance'
>

export class OpenSessions {
  readonly #deps: Deps
  readonly #router: Router

  constructor(deps: Deps, router: Router) {
    this.#deps = deps
    this.#router = router
  }

  /** Whether reads leave the local server because they queue there. Runs for each statement. */
  isSharing(database: string): boolean {
    const { databases, balance } = this.#deps
    const owner = databases.get(database)
    return owner.hasOtherCopies && balance?.isSharing(database) === true && owner.cluster === null
  }

  /**
   * Whether reads and writes with these hints may need different copies. Otherwise the local one
   * takes everything, and a session need not classify its statements.
   */
  isSplit(database: string, hints: Partial<RouteHints>, costMs?: number): boolean {
    if (costMs !== 0 && hints.localOnly !== true && this.isSharing(database)) return true
    const local = this.#deps.localView(database)
    const owner = this.#deps.databases.get(database)
    // A session stays with one server, which takes its reads and writes.
    if (owner.cluster === ALL_WRITERS) return hints.localOnly === true && local.role !== 'primary'
    if (owner.isWorker || (owner.cluster !== null && !local.ready)) return true
    if (local.role !== 'primary') return true
    const read = {
      database,
      access: 'read',
      priority: 'normal',
      forwarded: false,
      lastResort: false,
      hints: { ...NO_HINTS, ...hints },
      costMs,
    } as const
    const obstacle = findObstacle(read, local)
    const { pricing, peerViews } = this.#deps
    if (pricing?.wantsCheapest(database, hints) && hasPrices(local, peerViews(database)))
      return true
    if (obstacle === null) return false
    const isLoad = ['overload', 'slow', 'forecast'].includes(obstacle.kind)
    if (!isLoad) return true
    if (hints.localOnly === true) return false
    // Overloaded copies share the reads of sessions among themselves (routing/core/less-busy.ts).
    const isShared = obstacle.kind === 'overload' && owner.cluster === null
    return peerViews(database).some(
      (peer) => canRelieve(peer) || (isShared && peer.ready && peer.state === 'alive'),
    )
  }

  /** Whether a session should take a new connection for its next read. */
  shouldMove(session: OpenSession, held: HeldCopy): boolean {
    if (held.leavesFor === 'queue' && !this.#router.isBusy(held.peerId)) return false
    return this.#router.shouldMove(questionOf(session, 'read'), held)
  }

  /** The copy that a new connection would lead to; null if there is none. */
  copyFor(session: OpenSession, access: Access): string | null {
    const local = this.#deps.localView(session.database)
    return firstOf(this.#router.preview(questionOf(session, access), local)[0], local.peerId)
  }

  /** Why a read that may move runs at a copy; null if that is a replica at another node. */
  whyStays(
    name: string,
    peerId: string,
    hints: Partial<RouteHints>,
    costMs?: number,
  ): StayReason | null {
    const { self, databases, localView, peerViews } = this.#deps
    const database = databases.get(name)
    const isLocal = peerId === self.peerId
    if (!isLocal && !database.isPrimaryAt(peerId)) return null
    if (namesPlace(hints)) return 'hint'
    if (isLocal && !localView(name).overloaded) return 'has-room'
    if (isLocal && costMs === 0) return 'cheap'
    const others = peerViews(name).filter((peer) => peer.peerId !== peerId)
    if (
      [self, ...others].some(
        (copy) =>
          database.reads.isLagging(copy.peerId) || database.reads.progress.isLagging(copy.peerId),
      )
    )
      return 'replica-behind'
    // The read has left the local replica.
    if (!isLocal && database.local !== null) return null
    return others.some(canRelieve) ? 'has-room' : 'no-other-copy'
  }
}

function questionOf(session: OpenSession, access: Access): RouteQuestion {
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
