/**
 * Answers the questions of a session that has a server connection: whether its reads need a server
 * of their own, and whether the router would still choose the present one.
 */
import { ALL_WRITERS } from '../../base/core/clusters.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { NO_HINTS, namesPlace, type RouteHints } from '../../sql/hints.ts'
import { eligibilityOf, standingNumber } from '../routing/core/candidates.ts'
import { canRelieve } from '../routing/core/load-sharing.ts'
import { findObstacle } from '../routing/core/local-obstacle.ts'
import type { StayReason } from '../routing/core/stay-reasons.ts'
import { hasPrices } from '../routing/price-routing.ts'
import { copiesFor, decideRound, withoutLoad } from './decide-round.ts'
import { NONE_LACKING } from './own-writes.ts'
import type { ConnectRequest, PlacementDeps } from './types.ts'

export interface OpenSession extends Pick<
  ConnectRequest<unknown>,
  'database' | 'hints' | 'isCheap' | 'random'
> {
  /** The copy that the session reads at. */
  readonly peerId: string
  /** Whether it has read there long enough to follow small differences between copies. */
  readonly isSettled: boolean
}

export class OpenSessions {
  readonly #deps: PlacementDeps

  constructor(deps: PlacementDeps) {
    this.#deps = deps
  }

  /**
   * Whether reads and writes with these hints may need different copies. Otherwise the local one
   * takes everything, and a session need not classify its statements.
   */
  isSplit(database: string, hints: Partial<RouteHints>, isCheap = false): boolean {
    const view = this.#deps.localView(database)
    const local = isCheap ? withoutLoad(view) : view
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

  /** Whether a new session with the same wishes would get a better copy. */
  hasBetterCopy({ peerId, isSettled, ...session }: OpenSession): boolean {
    const { self, balance, localView, routing, clock } = this.#deps
    const request = beginOf({ ...session, access: 'read', timeoutMs: 0 })
    const hints = { ...NO_HINTS, ...session.hints }
    const claim = balance?.claim(true)
    const local = localView(session.database)
    const round = {
      ...session,
      request,
      hints,
      lacking: NONE_LACKING,
      tables: [],
      revise: claim?.revise,
      isPreview: true,
    }
    const decision = decideRound(this.#deps, round, local, clock.nowMs())
    claim?.end()
    if (decision.kind === 'refuse') return false
    const chosen = decision.kind === 'forward' ? decision.chain[0] : self.peerId
    if (chosen === peerId) return false
    if (isSettled || chosen === self.peerId || peerId === self.peerId) return true
    const peers = copiesFor(this.#deps, request, hints)
    const eligibility = eligibilityOf({ ...request, hints, forwarded: false }, local, routing)
    const tierOf = (id: string | undefined): number => {
      const peer = peers.find((one) => one.peerId === id)
      return peer === undefined ? Infinity : standingNumber(peer, eligibility)
    }
    return (
      tierOf(chosen) < tierOf(peerId) || balance?.isMuchBusier(peerId, chosen as string) === true
    )
  }

  /** Why a read that may move runs at a copy; null if that is a replica at another node. */
  whyStays(
    name: string,
    peerId: string,
    hints: Partial<RouteHints>,
    isCheap: boolean,
  ): StayReason | null {
    const { self, databases, localView, peerViews } = this.#deps
    const database = databases.get(name)
    const isLocal = peerId === self.peerId
    if (!isLocal && !database.isPrimaryAt(peerId)) return null
    if (namesPlace(hints)) return 'hint'
    if (isLocal && !localView(name).overloaded) return 'has-room'
    if (isLocal && isCheap) return 'cheap'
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

/** A connection is placed like the begin of a transaction. */
export function beginOf({
  database,
  access,
  hints,
  after,
  timeoutMs,
}: Pick<
  ConnectRequest<unknown>,
  'database' | 'access' | 'hints' | 'after' | 'timeoutMs'
>): QueryRequest {
  return {
    database,
    sql: '',
    parameters: [],
    access,
    priority: hints.priority ?? 'normal',
    timeoutMs,
    visited: [],
    explain: false,
    lastResort: false,
    finalPeerId: '',
    hints,
    after,
    transaction: { id: '', step: 'begin' },
  }
}
