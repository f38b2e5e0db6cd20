/** Explains for every peer whether it was chosen and, if not, why it was passed over. */
import { eligibilityOf, inOrder, standingOf, tiers, type Eligibility } from './candidates.ts'
import type { RankContext, RoutingStrategy } from './strategies/strategy.ts'
import type { AnswerEstimate, PeerView, RouteRequest } from './types.ts'
import type { CandidateExplanation } from '../../../query-protocol/core/route-explanation.ts'

/**
 * Returns one explanation per peer, sorted by failover order (`chain`), then score, then name. A
 * healthy peer that is not in `chain` gets the verdict `spare`.
 */
export function explainCandidates(
  peers: readonly PeerView[],
  chain: readonly PeerView[],
  {
    request,
    strategy,
    context,
    estimates,
  }: {
    readonly request: RouteRequest
    readonly strategy: RoutingStrategy
    readonly context: Omit<RankContext, 'random' | 'places'>
    /** The response-time estimates by PeerId. If given, they replace the strategy's scores. */
    readonly estimates: ReadonlyMap<string, AnswerEstimate> | null
  },
): CandidateExplanation[] {
  const eligibility = eligibilityOf(request, context.options)
  const scores = new Map<PeerView, number>()
  for (const tier of inOrder(tiers(peers, eligibility), 'any')) {
    if (tier.length === 0) continue
    const figures = strategy.score(tier, context)
    tier.forEach((peer, index) =>
      scores.set(peer, estimates?.get(peer.peerId)?.totalMs ?? (figures[index] as number)),
    )
  }
  const positions = new Map(chain.map((peer, index) => [peer, index]))
  return peers
    .toSorted(
      (a, b) =>
        compare(positions.get(a), positions.get(b)) ||
        compare(scores.get(a), scores.get(b)) ||
        (a.name < b.name ? -1 : 1),
    )
    .map((peer) => ({
      peerId: peer.peerId,
      name: peer.name,
      latencyMs: measuredLatencyMs(peer),
      cpuPercent: peer.cpuPercent,
      memoryPercent: peer.memoryPercent,
      inFlight: peer.inFlightThere + peer.inFlightFromHere,
      score: scores.get(peer) ?? null,
      verdict: verdictOf(peer, eligibility, positions.get(peer)),
    }))
}

/** Sort comparator: ascending, with undefined values last. */
function compare(a = Infinity, b = Infinity): number {
  return a === b ? 0 : a - b
}

function verdictOf(
  peer: PeerView,
  eligibility: Eligibility,
  position: number | undefined,
): CandidateExplanation['verdict'] {
  if (position !== undefined) return position === 0 ? 'chosen' : 'fallback'
  const standing = standingOf(peer, eligibility)
  switch (standing) {
    case 'fresh':
      return 'spare'
    case 'stale':
      return 'stale-load'
    case 'orphaned':
      // The tier `orphaned` also holds replicas that merely lag. Report those as too stale.
      return peer.isOrphaned === true ? standing : 'too-stale'
    case 'degraded':
      return peer.isSlowed === true ? 'slow' : standing
    case 'sick':
      return 'unhealthy'
    default:
      return standing
  }
}

/** Returns the peer's latency, or null if it is unmeasured or Infinity (no ping was answered). */
export function measuredLatencyMs({ latencyMs }: PeerView): number | null {
  return latencyMs !== null && Number.isFinite(latencyMs) ? latencyMs : null
}
