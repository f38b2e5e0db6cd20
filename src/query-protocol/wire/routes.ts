/** The report of where a query ran, on the wire. */
import type { CandidateExplanation } from '../core/route-explanation.ts'
import { cleanShownName } from '../../base/name-forms.ts'
import type { Route } from './generated/query.ts'
import type { RouteReport } from './types.ts'

/** The index is sent on the wire: append only. */
const decisions = ['local', 'forward', 'local-overloaded'] as const
const verdicts: ReadonlyArray<CandidateExplanation['verdict']> = [
  'chosen',
  'fallback',
  'does-not-serve',
  'not-ready',
  'not-primary',
  'not-alive',
  'unhealthy',
  'overloaded',
  'stale-load',
  'too-many-in-flight',
  'spare',
  'degraded',
  'ejected',
  'too-stale',
  'other-zone',
  'pinned-elsewhere',
  'slow',
  'orphaned',
  'other-labels',
  'forbidden',
]

/** Nodes and clients of 0.9.0 refuse a report with one of the last three verdicts. */
const verdictsOf0_9: Partial<
  Readonly<Record<CandidateExplanation['verdict'], CandidateExplanation['verdict']>>
> = { orphaned: 'too-stale', 'other-labels': 'other-zone', forbidden: 'not-ready' }

export function encodeRoute({ decision, executedBy, latencyMs, ...route }: RouteReport): Route {
  return {
    reason: route.reason,
    strategy: route.strategy,
    decisionUs: route.decisionUs,
    ...(route.price && { price: route.price }),
    ...(route.transport && { transport: route.transport }),
    decision: decisions.indexOf(decision),
    executedByPeerId: executedBy.peerId,
    executedByName: executedBy.name,
    ...(latencyMs === null ? {} : { latencyMs }),
    failedAttempts: [...route.failedAttempts],
    candidates: route.candidates.map(
      ({
        peerId,
        name,
        inFlight,
        verdict,
        latencyMs,
        cpuPercent,
        memoryPercent,
        score,
        price,
      }) => ({
        peerId,
        name,
        inFlight,
        verdict: verdicts.indexOf(verdictsOf0_9[verdict] ?? verdict),
        ...(latencyMs === null ? {} : { latencyMs }),
        ...(cpuPercent === null ? {} : { cpuPercent }),
        ...(memoryPercent === null ? {} : { memoryPercent }),
        ...(score === null ? {} : { score }),
        ...(price && { expectedCost: price.expectedCost }),
        ...(typeof price?.perGb === 'number' && { pricePerGb: price.perGb }),
        ...(typeof price?.perSecond === 'number' && { pricePerSecond: price.perSecond }),
      }),
    ),
  }
}

/** Null if the decision or a verdict is unknown. */
export function decodeRoute(wire: Route): RouteReport | null {
  const { executedByPeerId, executedByName, latencyMs = null, transport, ...route } = wire
  const decision = decisions[wire.decision]
  if (decision === undefined) return null
  const candidates: CandidateExplanation[] = []
  for (const candidate of wire.candidates) {
    const verdict = verdicts[candidate.verdict]
    if (verdict === undefined) return null
    const { expectedCost, pricePerGb: perGb = null, pricePerSecond: perSecond = null } = candidate
    candidates.push({
      peerId: candidate.peerId,
      name: cleanShownName(candidate.name),
      latencyMs: candidate.latencyMs ?? null,
      cpuPercent: candidate.cpuPercent ?? null,
      memoryPercent: candidate.memoryPercent ?? null,
      inFlight: candidate.inFlight,
      score: candidate.score ?? null,
      verdict,
      ...(expectedCost !== undefined && { price: { perGb, perSecond, expectedCost } }),
    })
  }
  return {
    ...route,
    ...((transport === 'tls' || transport === 'libp2p') && { transport }),
    decision,
    executedBy: { peerId: executedByPeerId, name: cleanShownName(executedByName) },
    latencyMs,
    failedAttempts: wire.failedAttempts.map((attempt) => ({
      ...attempt,
      name: cleanShownName(attempt.name),
    })),
    candidates,
  }
}
