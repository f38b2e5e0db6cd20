/**
 * Builds the output of `rdb db:explain-route`: where a query would run and why, without running it.
 * Where routing is random, the output shows the case in which the query leaves this node, and picks
 * the best of nearly equal peers.
 */
import { describeTrouble } from '../../databases/copies/core/trouble.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import type { MeshError } from '../../base/errors.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import { isListed } from '../../databases/writer/core/primary-choice.ts'
import type { QueryValue } from '../../query-protocol/core/query-value.ts'
import type { CandidateExplanation } from '../../query-protocol/core/route-explanation.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { AdmissionDriver } from '../admission/admission-driver.ts'
import type { SharedReads } from '../cache/shared-reads.ts'
import { FROM_CLIENT } from '../placement/routable.ts'
import { withTarget, type Sessions } from '../placement/sessions.ts'
import type { PlacementDeps } from '../placement/types.ts'
import type { Narrowed } from '../placement/writer-choice.ts'
import type { Plan } from './core/plan-route.ts'
import type { Decision, LocalView, PeerView, Site } from './core/types.ts'
import { maySpread, type HotspotDriver } from './hotspots.ts'
import type { Router } from './router.ts'
import type { ExplainCandidateView, ExplainView } from './views.ts'
import { isLoadReason } from '../../mesh/load/core/overload-text.ts'

export interface RouteExplainerDeps extends Pick<
  PlacementDeps,
  'self' | 'databases' | 'peerName' | 'routeTo' | 'refusalOf' | 'readTimes'
> {
  readonly sessions: Pick<Sessions, 'targetOf' | 'positionOf'>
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
  /** The copies that may take the query, if the database has several writable servers. */
  readonly among?: Narrowed | undefined
}

/** Maximum number of copies in an explanation, which must fit in one control protocol message. */
const candidatesMax = 1_000

/** @throws MeshError ERR_OPTION_INVALID for a strategy that does not exist */
export function explainRoute(
  deps: RouteExplainerDeps,
  router: Router,
  input: ExplainInput,
): ExplainView {
  const { database, sql, parameters, access, tables, priority, hints: given, local, among } = input
  const hotspotRatio = deps.hotspots.shareToMove(database, tables)
  const keptTo =
    among !== undefined ? null : deps.sessions.targetOf(database, given.session, tables)
  const hints = among?.hints ?? withTarget(given, keptTo)
  const after = given.session === null ? null : deps.sessions.positionOf(database, given.session)
  const request = { ...FROM_CLIENT, database, sql, parameters, access, priority, explain: true }
  const [decision, peers] = router.preview(
    {
      request: after === null ? request : { ...request, after },
      hints,
      tables,
      among,
      isHot: hotspotRatio > 0 && maySpread(deps.databases.get(database), given),
      costMs: access === 'write' ? undefined : deps.readTimes?.costMsOf(database, () => [sql]),
      // A random value of 0 makes the query leave this node whenever any share of the reads leaves.
      random: () => 0,
    },
    among?.local ?? local,
  )
  const { price } = decision.explanation
  const refusal = deps.refusalOf(access)
  const candidates = explainCandidates(deps, input, { decision, peers: peers(), hints, refusal })
  const runsHere =
    refusal === null && (decision.kind === 'local' || decision.kind === 'local-overloaded')
  // A query with a staleness limit cannot use cached or shared results, whose age is unknown.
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
  readonly decision: Plan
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
        ...estimateAt(candidate.peerId, decision),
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
    ...estimateAt(self.peerId, decision),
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
        ? `First by ${groundOf(decision)}`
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
      if (peer.trouble) return `It ${describeTrouble(peer.trouble)}`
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
      return `It ${describeTrouble(peer.trouble ?? { code: 'slow' })}`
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

function groundOf({ explanation: { price, strategy, estimates, candidates } }: Plan): string {
  if (price?.expectedSaving) return 'price'
  const [first, second] = candidates
  if (estimates === undefined || first === undefined || second?.verdict !== 'fallback')
    return strategy
  if (Number(first.score) > Number(second.score))
    return 'its health, or by its role and load in a tie'
  return Number(first.latencyMs) > Number(second.latencyMs) ? 'its estimate' : strategy
}

function estimateAt(peerId: string, { explanation }: Plan): Pick<ExplainCandidateView, 'estimate'> {
  const estimate = explanation.estimates?.get(peerId)
  return estimate === undefined ? {} : { estimate }
}

/** Returns a sentence about the peer's overload; null if load is not the cause of its status. */
function overloadOf({ statusReason = null }: PeerView): string | null {
  return statusReason !== null && isLoadReason(statusReason)
    ? `It is overloaded: ${statusReason}`
    : null
}

/**
 * Returns a clause that says why a fallback peer ranks low despite its score: it lags or is sick.
 */
function drawbackOf(peer: PeerView): string {
  if (peer.isLagging === true) return `; it ${lagText(peer)}`
  return peer.trouble ? `; it ${describeTrouble(peer.trouble)}` : ''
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
