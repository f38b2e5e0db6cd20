/**
 * Explains where a query would run now. It makes the same decision from the same figures, without
 * side effects. Where chance decides, it shows a query that leaves this node, and the best of
 * nearly equal peers.
 */
import { formatDuration } from '../../base/duration-text.ts'
import type { MeshError } from '../../base/errors.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Databases } from '../../databases/databases.ts'
import { isListed } from '../../databases/writer/core/primary-choice.ts'
import type { QueryValue } from '../../query-protocol/core/query-value.ts'
import type { CandidateExplanation } from '../../query-protocol/core/route-explanation.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { AdmissionDriver } from '../admission/admission-driver.ts'
import type { SharedReads } from '../cache/shared-reads.ts'
import { withTarget, type Sessions } from '../placement/sessions.ts'
import type { PlacementDeps } from '../placement/types.ts'
import type { Narrowed } from '../placement/writer-choice.ts'
import { decide } from './core/decide.ts'
import { lowest } from './core/strategies/choices.ts'
import type { RankContext, Ranking, RoutingStrategy } from './core/strategies/strategy.ts'
import type { Decision, LocalView, PeerView, Site } from './core/types.ts'
import type { HotspotDriver } from './hotspots.ts'
import type { ExplainCandidateView, ExplainView } from './views.ts'
import { isLoadReason } from '../../mesh/load/core/overload-text.ts'

export interface RouteExplainerDeps extends Pick<
  PlacementDeps,
  'self' | 'peerViews' | 'peerName' | 'routeTo' | 'refusalOf' | 'strategies' | 'routing' | 'pricing'
> {
  readonly clock: Pick<Clock, 'nowMs'>
  /** Supplies the names to suggest for a misspelt one. */
  readonly databases: Pick<Databases, 'names'>
  readonly sessions: Pick<Sessions, 'targetOf'> & Partial<Pick<Sessions, 'warmed'>>
  readonly hotspots: Pick<HotspotDriver, 'shareToMove' | 'hotOf'>
  readonly sharedReads?: Pick<SharedReads, 'look'>
  readonly admission: Pick<AdmissionDriver, 'positionOf'>
}

export interface ExplainInput {
  readonly database: string
  readonly sql: string
  readonly parameters: readonly QueryValue[]
  readonly access: ExplainView['access']
  readonly tables: readonly string[]
  readonly priority: ExplainView['priority']
  readonly hints: RouteHints
  readonly consistency?: ExplainView['consistency']
  readonly local: LocalView
  /** Whether a replica is known to lack commits that the read must see. */
  readonly isRuledOut?: (peerId: string) => boolean
  /** Present where several servers take writes. */
  readonly among?: Narrowed | undefined
}

/** Bounds the candidates in the answer, which must fit one line of the control protocol. */
const candidatesMax = 1_000
const SLOW_TEXT = 'has answered recent reads slowly'

/** @throws MeshError ERR_OPTION_INVALID for a strategy that does not exist */
export function explainRoute(deps: RouteExplainerDeps, input: ExplainInput): ExplainView {
  const { database, sql, parameters, access, tables, priority, hints: given, local, among } = input
  const hotspotRatio = deps.hotspots.shareToMove(database, tables)
  const spread = hotspotRatio > 0 && !given.localOnly ? { ...given, preferRemote: true } : given
  const keptTo =
    among !== undefined ? null : deps.sessions.targetOf(database, given.session, tables)
  const hints = among?.hints ?? withTarget(spread, keptTo)
  const views =
    among?.peers ??
    deps
      .peerViews(database)
      .map((peer) =>
        input.isRuledOut?.(peer.peerId) === true ? { ...peer, isLagging: true } : peer,
      )
  const peers = deps.sessions.warmed?.(views, database, tables) ?? views
  const { standard, byName } = deps.strategies(database)
  const asked = {
    nowMs: deps.clock.nowMs(),
    request: {
      database,
      access: among?.access ?? access,
      priority,
      forwarded: false,
      lastResort: false,
      hints,
    },
    local: among?.local ?? local,
    peers: () => peers,
    // Below every share, so that this query is one that leaves.
    random: () => 0,
    options: deps.routing,
    strategy: withoutTurns(standard),
    strategies: { get: (name: string) => withoutTurns(byName.get(name)) },
    explain: true,
  }
  const usual = decide(asked)
  const decision = deps.pricing?.revise(usual, asked, input) ?? usual
  const { price } = decision.explanation
  const refusal = deps.refusalOf(access)
  const candidates = explainCandidates(deps, input, { decision, peers, hints, refusal })
  const runsHere =
    refusal === null && (decision.kind === 'local' || decision.kind === 'local-overloaded')
  // A bound on staleness excludes shared results: their age is unknown.
  const shared =
    runsHere && access === 'read' && hints.maxStalenessMs === null
      ? (deps.sharedReads?.look({ database, sql, parameters, priority }) ?? null)
      : null
  const isUnknown = decision.kind === 'refuse' && decision.code === 'ERR_DATABASE_UNKNOWN'
  const suggestion = isUnknown ? didYouMean(database, deps.databases.names()) : ''
  return {
    database,
    access,
    tables,
    priority,
    session: given.session,
    ...(input.consistency === undefined ? {} : { consistency: input.consistency }),
    node: deps.self,
    decision: refusal === null ? decision.kind : 'refuse',
    code: refusal?.code ?? (decision.kind === 'refuse' ? decision.code : null),
    reason: refusal?.message ?? `${among?.reason ?? decision.explanation.reason}${suggestion}`,
    strategy: decision.explanation.strategy,
    ...(price && { price }),
    target: refusal === null ? targetOf(deps, decision) : null,
    forwardedRatio: decision.explanation.share?.forwardedRatio ?? null,
    hotspotRatio,
    hotspots: deps.hotspots.hotOf(database, tables),
    keptTo: keptTo === null ? null : { ...keptTo, name: deps.peerName(keptTo.peerId) },
    shared,
    queue: runsHere && shared === null ? deps.admission.positionOf(priority) : null,
    candidates: candidates.slice(0, candidatesMax),
    omitted: Math.max(0, candidates.length - candidatesMax),
  }
}

/** The same strategy without side effects: uses `rank` if it has none, otherwise the score. */
export function withoutTurns(strategy: RoutingStrategy): RoutingStrategy {
  const rank = (candidates: readonly PeerView[], context: RankContext): Ranking => {
    // Rank all candidates: a random sample could miss the best.
    if (strategy.isStateless === true)
      return strategy.rank(candidates, {
        ...context,
        random: () => 0,
        options: { ...context.options, scanMax: candidates.length },
      })
    return { order: lowest(strategy.score(candidates, context), context.places, null) }
  }
  return {
    name: strategy.name,
    score: (candidates, context) => strategy.score(candidates, context),
    rank,
  }
}

function targetOf(
  { self, peerName, routeTo }: RouteExplainerDeps,
  decision: Decision,
): ExplainView['target'] {
  switch (decision.kind) {
    case 'refuse':
      return null
    case 'local':
    case 'local-overloaded':
      return { ...self, latencyMs: null, via: null }
    case 'forward': {
      const peerId = decision.chain[0] as string
      const route = routeTo(peerId)
      return {
        peerId,
        name: peerName(peerId),
        latencyMs: decision.latencyMs,
        via: route === null ? null : peerName(route.via),
      }
    }
  }
}

interface Judged {
  readonly decision: Decision
  readonly peers: readonly PeerView[]
  readonly hints: RouteHints
  readonly refusal: MeshError | null
}

function explainCandidates(
  deps: RouteExplainerDeps,
  input: ExplainInput,
  judged: Judged,
): ExplainCandidateView[] {
  const { decision, peers } = judged
  const positions = new Map(
    decision.kind === 'forward' ? decision.chain.map((peerId, index) => [peerId, index]) : [],
  )
  const views = new Map(peers.map((peer) => [peer.peerId, peer]))
  return [
    localCandidate(deps, input, judged),
    ...decision.explanation.candidates.map((candidate): ExplainCandidateView => {
      const peer = views.get(candidate.peerId) as PeerView
      const route = deps.routeTo(candidate.peerId)
      return {
        ...candidate,
        isLocal: false,
        place: siteText(peer.site),
        role: peer.role ?? '',
        via: route === null ? null : deps.peerName(route.via),
        reason: reasonOf(candidate, peer, {
          ...judged,
          database: input.database,
          deps,
          position: positions.get(candidate.peerId) ?? null,
        }),
      }
    }),
  ]
}

function localCandidate(
  { self }: RouteExplainerDeps,
  { local, among }: ExplainInput,
  { decision, refusal }: Judged,
): ExplainCandidateView {
  const isChosen =
    refusal === null && (decision.kind === 'local' || decision.kind === 'local-overloaded')
  const isFallback = refusal === null && decision.kind === 'forward' && decision.ifNobody !== null
  const reason = refusal?.message ?? among?.reason ?? decision.explanation.reason
  return {
    ...self,
    isLocal: true,
    place: siteText(local.site),
    role: local.role ?? '',
    via: null,
    latencyMs: null,
    score: null,
    cpuPercent: local.cpuPercent,
    memoryPercent: local.memoryPercent,
    inFlight: local.inFlight,
    ...(decision.explanation.localPrice && { price: decision.explanation.localPrice }),
    verdict: isChosen ? 'chosen' : isFallback ? 'fallback' : 'passed-over',
    reason: isFallback ? `${reason}; it runs here if no peer answers` : reason,
  }
}

function reasonOf(
  { verdict, score, cpuPercent, memoryPercent }: CandidateExplanation,
  peer: PeerView,
  {
    deps,
    database,
    decision,
    hints,
    position,
    refusal,
  }: Judged &
    Pick<ExplainInput, 'database'> & {
      readonly deps: RouteExplainerDeps
      readonly position: number | null
    },
): string {
  switch (verdict) {
    case 'chosen':
      return refusal === null
        ? `First by ${decision.explanation.price?.expectedSaving ? 'price' : decision.explanation.strategy}`
        : 'It would be the first if this node forwarded the query'
    case 'fallback':
      return `Number ${(position ?? 0) + 1}, if those before it fail or refuse${drawbackOf(peer)}`
    case 'does-not-serve':
      return `It does not serve ${database}`
    case 'not-ready':
      if (isListed(peer.peerId)) return 'The server does not answer; rdb db:nodes says why'
      return `Its copy of ${database} is not ready`
    case 'not-primary':
      return 'It is a replica, and writes go to the primary'
    case 'not-alive':
      return `It ${peer.state === 'failed' || peer.state === 'left' ? 'has' : 'is'} ${peer.state}`
    case 'unhealthy':
      return 'It is unhealthy; rdb db:nodes says why'
    case 'overloaded':
      return (
        overloadOf(peer) ??
        `It is overloaded: CPU ${percentText(cpuPercent)}, memory ${percentText(memoryPercent)}`
      )
    case 'stale-load':
      return peer.loadAgeMs === null
        ? 'It has not reported its load yet'
        : `Its load figures are ${formatDuration(peer.loadAgeMs)} old`
    case 'too-many-in-flight':
      return `${peer.inFlightFromHere} queries from here are under way there`
    case 'spare':
      return decision.kind === 'forward'
        ? `Behind others by its score${score === null ? '' : `, ${Number(score.toPrecision(3))}`}`
        : 'It could take it, but it stays here'
    case 'slow':
      if (peer.isSlowed === true) return `It ${SLOW_TEXT}`
      return `A query takes ${Math.round(peer.serviceMs ?? 0)} ms there, much longer than elsewhere`
    case 'degraded':
      return peer.state === 'suspect'
        ? 'It is suspected to have failed'
        : (overloadOf(peer) ??
            `It is degraded${peer.latencyMs === null ? '' : `: latency ${formatDuration(peer.latencyMs)}`}`)
    case 'ejected':
      return `It is kept out for its errors, for another ${formatDuration(peer.feedback?.ejectedForMs ?? 0)}`
    case 'orphaned':
      return 'It has lost its primary, so its data are old'
    case 'too-stale':
      if (peer.isLagging === true) return `It ${lagText(peer)}`
      return `${peer.lagMs === null ? 'It does not know how far it is behind' : `It is ${formatDuration(peer.lagMs)} behind`}; the query allows ${formatDuration(hints.maxStalenessMs ?? 0)}`
    case 'other-zone':
      return `It is not in zone ${hints.zone ?? ''}`
    case 'other-labels':
      return `It is not labelled ${hints.labels?.join(', ') ?? ''}`
    case 'forbidden':
      return peer.refusal?.reason ?? 'It forbids queries of this node'
    case 'pinned-elsewhere':
      return `Its session wrote at ${hints.pinnedTo === null ? 'another node' : deps.peerName(hints.pinnedTo)}`
  }
}

/** Explains an overload as `rdb db:nodes` does; null if the peer's status has another cause. */
function overloadOf({ statusReason = null }: PeerView): string | null {
  return statusReason !== null && isLoadReason(statusReason)
    ? `It is overloaded: ${statusReason}`
    : null
}

/** Says why a fallback comes late although its score may be the best. */
function drawbackOf(peer: PeerView): string {
  if (peer.isLagging === true) return `; it ${lagText(peer)}`
  return peer.isSlowed === true ? `; it ${SLOW_TEXT}` : ''
}

function lagText({ lagMs }: PeerView): string {
  return `lacks commits that the read must see${lagMs ? `, and is ${formatDuration(lagMs)} behind` : ''}`
}

function percentText(percent: number | null): string {
  return percent === null ? 'unknown' : `${Math.round(percent)}%`
}

function siteText({ datacenter, rack }: Site): string {
  return rack === '' ? datacenter : `${datacenter}/${rack}`
}
