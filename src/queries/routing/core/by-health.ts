/**
 * Finds the copies that may run a query, by health and load, and has them ordered: by their
 * estimates (estimate/), or by another strategy than the default.
 *
 * Local first: running here saves a hop, and while the node is below its thresholds and has no
 * queue, no peer is even looked at. A read leaves an overloaded node for a healthy peer, or one
 * that answers much sooner; otherwise it runs here with a warning (`local-overloaded`). The only
 * copy warns nobody.
 * Only a share of the reads leaves, which grows with the excess (load-sharing.ts). If the query
 * cannot run here at all, degraded peers are better than none, then ejected ones, then overloaded
 * ones.
 *
 * A strain (mesh/load/core/strain.ts) moves reads as an overload does, but warns nobody. Reads stay
 * in either if the node is too starved to forward them (starvation.ts).
 *
 * A forecast may move reads before an overload begins (foresight.ts).
 *
 * A replica that has lost its primary answers only if no other copy still follows one.
 *
 * A write runs on the primary of its database, however loaded that is, and warns nobody.
 *
 * A forwarded query runs here or is refused; it is never forwarded again. An overloaded node
 * refuses a share of forwarded reads that grows with its excess: the sender chose by old figures
 * and moves on to its next peer or runs the query itself. Refusing all of them above the threshold
 * would make the senders alternate between flooding this node and leaving it idle. If the sender
 * has no better target, it marks the query as a last resort, and the query runs.
 */
import {
  eligibilityOf,
  inOrder,
  lastResortOf,
  standingOf,
  tiers,
  type Eligibility,
  type Tiers,
} from './candidates.ts'
import { withFirst, type Choice, type Situation } from './choice.ts'
import { byEstimate, type Contest } from './estimate/by-estimate.ts'
import { measuredOf } from './estimate/estimate.ts'
import { deferExpecting, shareEarly } from './foresight.ts'
import { forwardedRatio, isRelief } from './load-sharing.ts'
import { findObstacle, prefersRemote, QUEUE, type Obstacle } from './local-obstacle.ts'
import type { RoutingOptions } from './options.ts'
import { whyStarvedStays } from './starvation.ts'
import { lowest } from './strategies/choices.ts'
import type { LoadShare, LocalView, PeerView, RefusalCode, RouteRequest } from './types.ts'

export function byHealth(input: Situation): Choice {
  const { request, local } = input
  const obstacle = findObstacle(request, local) ?? (hasQueue(input) ? QUEUE : null)
  // The hot path: nothing in it grows with the number of peers.
  if (obstacle === null) return here('local', 'Local node is below its thresholds')
  // Nobody can send a write elsewhere, so an overload is no reason for a warning.
  if (request.access === 'write' && (obstacle.kind === 'overload' || obstacle.kind === 'draining'))
    return here('local', `${obstacle.reason}, but writes to ${request.database} run on its primary`)
  if (request.forwarded) {
    const { pinnedTo } = request.hints
    const mustRun = request.lastResort || pinnedTo === local.peerId
    return decideHere(
      input,
      obstacle,
      mustRun || (obstacle.kind === 'overload' && input.random() >= local.excessRatio),
    )
  }
  // The only copy has nowhere to send a query, so an overload there is no reason for a warning.
  if (
    obstacle.kind === 'overload' &&
    !input.isDetour &&
    input.peers().every(({ role }) => role === null)
  )
    return here('local', `${obstacle.reason}, and no other node serves ${request.database}`)
  const { localOnly, pinnedTo } = request.hints
  if (localOnly) return decideHere(input, obstacle, true, ', and the query must run here')
  if (pinnedTo === local.peerId)
    return decideHere(input, obstacle, true, ', and the session last wrote here')
  return decideAmongPeers(input, obstacle)
}

function here(otherwise: Choice['otherwise'], cause: string): Choice {
  return { chain: [], otherwise, cause }
}

/** Whether the read would wait for a local core, and may leave for that. */
function hasQueue(input: Situation): boolean {
  const isFull = (input.measured?.fullCores ?? null) !== null
  return isFull && input.request.costMs !== 0 && measuredOf(input) !== null
}

/**
 * Runs the query here or refuses it. `mustRun`: neither overload nor the shutdown is a reason to
 * refuse.
 */
function decideHere(
  input: Situation,
  { kind, code, reason }: Obstacle,
  mustRun: boolean,
  because = '',
): Choice {
  if (kind === 'preference' || kind === 'slow' || kind === 'strain' || kind === 'orphaned')
    return here('local', reason + because)
  if (kind === 'draining' && mustRun) return here('local', reason + because)
  if (kind === 'overload' && mustRun) return here('local-overloaded', reason + because)
  const isReplica = input.request.access === 'write' && input.local.role === 'replica'
  return here(code ?? (isReplica ? 'ERR_NOT_PRIMARY' : 'ERR_NOT_SERVING'), reason + because)
}

function decideAmongPeers(input: Situation, found: Obstacle): Choice {
  const { request, local, options } = input
  const { stickTo, warmAt } = request.hints
  const preferRemote = prefersRemote(request)
  const peers = input.peers()
  const obstacle =
    found.wroteOn === undefined ? found : { ...found, reason: describeWrite(found.wroteOn, peers) }
  const { kind, reason } = obstacle
  const eligibility = eligibilityOf(request, local, options)
  const all = tiers(peers, eligibility)
  const early = kind === 'forecast' ? shareEarly(all, local, options) : null
  const usable = early?.usable ?? all
  const measured = measuredOf(input)
  if (kind === 'overload' && measured === null)
    for (const peer of usable.overloaded)
      if (isRelief(peer, local, options)) usable.fresh.push(peer)
  const lastResort = kind === 'hard' || kind === 'overload' ? lastResortOf(usable) : null
  const runsHereAs = kind === 'overload' ? 'local-overloaded' : 'local'
  const stay = (because: string, share: LoadShare | null = null): Choice =>
    kind === 'forecast' && hasQueue(input)
      ? decideAmongPeers(input, QUEUE)
      : { ...here(runsHereAs, reason), because, lastResort, share, mayLeave: mayLeave(kind, all) }

  if (early?.ratio === 0) return stay(', but no peer nearby has room')
  const sticky = healthyPeer(usable, request, stickTo)
  if (kind === 'preference' && !preferRemote && sticky === undefined)
    return stay(', which cannot take the query')
  const isShared =
    usable.fresh.length + usable.stale.length > 0 && !preferRemote && sticky === undefined
  const ratio = isShared ? (early?.ratio ?? shareOf(local, kind, options)) : null
  const isKept = ratio !== null && ratio < 1 && input.random() >= ratio
  if (isKept && (kind === 'forecast' || !hasQueue(input)))
    return stay(`; ${Math.round(100 * ratio)}% of the reads go to peers, and this one stays here`, {
      forwardedRatio: ratio,
      isKept,
    })

  const starved = isShared && (kind === 'overload' || kind === 'strain') && measured?.starved
  const whyStarved = starved && whyStarvedStays(starved, measured.statementsAt(local.peerId).count)
  if (whyStarved) return stay(whyStarved)

  const first = sticky ?? healthyPeer(usable, request, warmAt)
  const mayDefer = first === undefined && request.access !== 'write'
  const deferred = mayDefer ? deferExpecting(usable, options, input.random) : ''
  const wanted = kind === 'hard' ? 'any' : kind === 'orphaned' ? 'following' : 'healthy'
  const { chain, because } =
    measured === null
      ? { chain: buildChain(input, usable, wanted, first), because: '' }
      : byEstimate({ usable, wanted, local: localTerms(kind, isKept, input) }, input, measured)
  const [chosen] = chain
  const share = ratio === null ? null : { forwardedRatio: ratio, isKept: chosen === undefined }
  if (chosen === undefined) {
    if (kind !== 'hard') return stay(because || describeLack(kind, usable), share)
    const refusal = refusalOf(input, obstacle, { peers, eligibility })
    return { ...here(refusal.code, refusal.reason), lastResort }
  }
  const isOverloaded = standingOf(chosen, eligibility) === 'overloaded'
  const relief =
    isOverloaded && kind === 'overload' && (measured === null || chosen.isCalm)
      ? `; ${describeRelief(chosen, local)}`
      : ''
  return {
    chain,
    otherwise: kind === 'hard' ? 'ERR_NO_HEALTHY_PEER' : runsHereAs,
    cause: reason,
    because: (because || relief) + (usable.fresh.includes(chosen) ? deferred : ''),
    isRelief: isOverloaded && (kind !== 'hard' || lastResort !== 'all-overloaded'),
    lastResort,
    share,
  }
}

/** `isKept`: the read belongs to the share that stays, but would have to queue. */
function localTerms(kind: Obstacle['kind'], isKept: boolean, input: Situation): Contest['local'] {
  if (kind === 'queue' || isKept) return 'equal'
  const isLoaded = kind === 'overload' || kind === 'strain' || (kind === 'slow' && hasQueue(input))
  return isLoaded && !prefersRemote(input.request) ? 'reserve' : 'out'
}

/** Whether a read that stays might leave the next time, without news of any peer's health. */
function mayLeave(kind: Obstacle['kind'], usable: Tiers): boolean {
  const needsHealthy = kind === 'slow' || kind === 'strain' || kind === 'forecast'
  if (!needsHealthy && kind !== 'overload' && kind !== 'queue') return true
  return inOrder(usable, needsHealthy ? 'healthy' : 'any').some((tier) => tier.length > 0)
}

/** Says why no peer takes a query that would rather leave. */
function describeLack(kind: Obstacle['kind'], { orphaned }: Tiers): string {
  if (kind === 'orphaned') return ', and neither does any other copy'
  const lagging = orphaned.filter(({ isLagging }) => isLagging).map(({ name }) => name)
  return lagging.length > 0
    ? `, but the commits that it must see are not known to be at ${lagging.join(', ')} yet`
    : ', but no healthy peer can take the query'
}

function describeRelief({ name, serviceMs, isCalm }: PeerView, { comparison }: LocalView): string {
  if (isCalm === true) return `${name} was overloaded too, but its load has fallen`
  return `${name} is overloaded too, but needs ${Math.round(serviceMs ?? 0)} ms for a query that takes ${Math.round(comparison?.hereMs ?? 0)} ms here`
}

/** The peer of a hint, if it is healthy. Writes have one target and follow no such hint. */
function healthyPeer(
  { fresh, stale }: Tiers,
  { access }: RouteRequest,
  wanted: string | null,
): PeerView | undefined {
  if (access === 'write' || wanted === null) return undefined
  const isWanted = ({ peerId }: PeerView): boolean => peerId === wanted
  return fresh.find(isWanted) ?? stale.find(isWanted)
}

/** Share of the reads that leaves for overload or slowness; null if neither is the reason. */
function shareOf(local: LocalView, kind: Obstacle['kind'], options: RoutingOptions): number | null {
  const slowRatio = local.comparison?.forwardedRatio ?? 0
  const excess = kind === 'strain' ? (local.strain?.excessRatio ?? 0) : local.excessRatio
  if (kind === 'overload' || kind === 'strain')
    return Math.max(forwardedRatio(excess, options), slowRatio)
  return kind === 'slow' ? slowRatio : null
}

/**
 * The chosen peer and its successors, tier by tier. The strategy chooses in the best tier that has
 * peers; those of later tiers follow by score, so that they take no turn of its cursor. `first`
 * goes before all others.
 */
function buildChain(
  { nowMs, local: { site }, random, strategy, options }: Situation,
  usable: Tiers,
  wanted: Parameters<typeof inOrder>[1],
  first: PeerView | undefined,
): PeerView[] {
  const chain: PeerView[] = []
  const total = 1 + options.failoverMax
  for (const tier of inOrder(usable, wanted)) {
    const places = total - chain.length
    if (tier.length === 0 || places <= 0) continue
    const order =
      chain.length === 0
        ? strategy.rank(tier, { options, random, nowMs, site, places }).order
        : lowest(strategy.score(tier, { options, nowMs, site }), places, null)
    for (const index of order) chain.push(tier[index] as PeerView)
  }
  return first === undefined ? chain : withFirst(first, chain).slice(0, total)
}

/** Why a query is refused that neither this node nor any peer can run. */
function refusalOf(
  { request: { database, access, hints }, local }: Situation,
  { code, reason }: Obstacle,
  {
    peers,
    eligibility,
  }: { readonly peers: readonly PeerView[]; readonly eligibility: Eligibility },
): { readonly code: RefusalCode; readonly reason: string } {
  const servedElsewhere = peers.some(({ role }) => role !== null)
  const isAny = (standing: 'too-stale' | 'too-many-in-flight'): boolean =>
    peers.some((peer) => standingOf(peer, eligibility) === standing)
  if (code !== null) return { code, reason: `${reason}; no other node can take the query` }
  if (local.role === null && !servedElsewhere)
    return { code: 'ERR_DATABASE_UNKNOWN', reason: `No node of the mesh serves ${database}` }
  if (hints.pinnedTo !== null)
    return {
      code: 'ERR_NO_HEALTHY_PEER',
      reason: `${describeWrite(hints.pinnedTo, peers)}, which cannot take the query`,
    }
  const refusal = peers.find((peer) => standingOf(peer, eligibility) === 'forbidden')?.refusal
  if (refusal) return { code: 'ERR_FORBIDDEN', reason: refusal.reason }
  if (access === 'write')
    return { code: 'ERR_NO_PRIMARY', reason: `No reachable node serves ${database} as its primary` }
  if (hints.maxStalenessMs !== null && isAny('too-stale'))
    return {
      code: 'ERR_TOO_STALE',
      reason: `${reason}; no other copy is known to be at most ${Math.round(hints.maxStalenessMs)} ms behind`,
    }
  if (hints.zone !== null)
    return {
      code: 'ERR_NO_HEALTHY_PEER',
      reason: `No node in zone ${hints.zone} can take the query`,
    }
  if (hints.labels !== null)
    return {
      code: 'ERR_NO_HEALTHY_PEER',
      reason: `No node labelled ${hints.labels.join(', ')} can take the query`,
    }
  if (isAny('too-many-in-flight'))
    return {
      code: 'ERR_OVERLOADED',
      reason: `${reason}; the other copies already run as many queries from this node as allowed`,
    }
  return servedElsewhere
    ? {
        code: 'ERR_NO_HEALTHY_PEER',
        reason: `${reason}; no other copy is reachable, healthy and ready`,
      }
    : { code: 'ERR_NOT_SERVING', reason: `${reason}; no other node serves ${database}` }
}

function describeWrite(peerId: string, peers: readonly PeerView[]): string {
  const name = peers.find((peer) => peer.peerId === peerId)?.name
  return `The session last wrote on ${name ?? 'a node that has left'}`
}
