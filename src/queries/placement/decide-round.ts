/** Asks the router where a request runs, and lets prices and the balance of reads revise that. */
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import { decide } from '../routing/core/decide.ts'
import type { LocalView, Decision, PeerView } from '../routing/core/types.ts'
import { withoutTurns } from '../routing/route-explainer.ts'
import { copiesWith } from './own-writes.ts'
import type { PlacementDeps, Round } from './types.ts'

export interface DecidedRound extends Pick<
  Round,
  'request' | 'hints' | 'lacking' | 'tables' | 'among' | 'revise' | 'isCheap' | 'random'
> {
  /** No request follows the decision, so it takes no turn of a strategy. */
  readonly isPreview?: boolean
}

export function decideRound(
  deps: PlacementDeps,
  round: DecidedRound,
  view: LocalView,
  nowMs: number,
): Decision {
  const {
    request,
    hints,
    lacking,
    tables,
    among,
    revise,
    isCheap = false,
    isPreview = false,
  } = round
  const local = isCheap ? withoutLoad(view) : view
  const { database, priority, lastResort, visited, explain } = request
  const { access } = among ?? request
  const { routing, sessions, requestProbes } = deps
  const forwarded = visited.length > 0
  const strategies = deps.strategies(database)
  let candidates: readonly PeerView[] = []
  const input = {
    nowMs,
    request: { database, access, priority, forwarded, lastResort, hints },
    local,
    peers: () => {
      if (!forwarded && candidates.length === 0)
        candidates = sessions.warmed(
          among?.peers ?? copiesWith(copiesFor(deps, request, hints), request.after, lacking),
          database,
          tables,
        )
      return candidates
    },
    random: round.random ?? deps.random,
    options: routing,
    strategy: isPreview ? withoutTurns(strategies.standard) : strategies.standard,
    strategies: isPreview
      ? { get: (name: string) => withoutTurns(strategies.byName.get(name)) }
      : strategies.byName,
    isCheap,
    explain,
  }
  const usual = decide(input)
  const priced = deps.pricing?.revise(usual, input, request) ?? usual
  const decision = among === undefined ? (revise?.(priced, input) ?? priced) : priced
  if (
    candidates.length > 0 &&
    strategies.byName.get(decision.explanation.strategy).usesProbes === true
  )
    requestProbes(candidates)
  if (!isPreview && access !== 'write' && !forwarded && decision.kind !== 'refuse') {
    const chosen = decision.kind === 'forward' ? (decision.chain[0] as string) : local.peerId
    deps.readTimes?.handlePlaced(deps.databases.get(database), chosen)
  }
  return decision
}

/** Lists the other copies, and marks the replicas that are known to lack what a read must see. */
export function copiesFor(
  { databases, peerViews }: PlacementDeps,
  { database, access, transaction }: QueryRequest,
  hints: RouteHints,
): readonly PeerView[] {
  // Only the node beside a primary recovers the branches of transactions across databases.
  if (access === 'write') return peerViews(database, transaction?.scope === 'part')
  const owner = databases.get(database)
  const level = owner.consistencyOf(hints)
  return peerViews(database).map((peer) =>
    owner.reads.isRuledOut(peer.peerId, level) ? { ...peer, isLagging: true } : peer,
  )
}

/** The local copy as a read sees it that is too cheap to forward. */
export function withoutLoad(local: LocalView): LocalView {
  return { ...local, overloaded: false, expectedOverload: null }
}
