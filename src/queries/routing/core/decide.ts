/**
 * Decides which copies are tried for a query, and in which order.
 *
 * The local copy comes first, because it saves a network hop. If nothing speaks against it
 * (obstacles.ts), the peers are not even examined. Otherwise there are three steps:
 *
 * 1. **Pressure:** the local load determines what share of the reads goes to peers (pressure.ts).
 * 2. **Health:** the peers are sorted into tiers (candidates.ts). The reason for leaving the local
 *    copy determines which tiers are acceptable.
 * 3. **Estimate:** the copies are ordered by their estimated response time (order.ts).
 *
 * A write always runs on its database's primary, however loaded, and causes no overload warning.
 *
 * A query from a peer runs here or is refused. It is never forwarded again. An overloaded node
 * refuses a share of such reads, which grows with its load above the threshold. The sender then
 * tries its next peer, or runs the query itself. Refusing all of them would make the senders
 * alternate between flooding this node and leaving it idle. A sender that has no better target
 * marks the query as a last resort, and then overload is no reason to refuse it.
 */
import {
  eligibilityOf,
  inOrder,
  lastResortOf,
  standingOf,
  tiers,
  type Tiers,
} from './candidates.ts'
import type { Choice, Situation } from './choice.ts'
import { choosesByEstimate } from './estimate/estimate.ts'
import { deferExpecting, shareEarly } from './foresight.ts'
import { findObstacle, OBSTACLES, prefersRemote, QUEUE, type Obstacle } from './obstacles.ts'
import { order, type Contest } from './order.ts'
import { shareThatLeaves } from './pressure.ts'
import { describeWrite, refusalOf } from './refusal.ts'
import type { LoadShare, ObstacleCode, PeerView } from './types.ts'

export function decide(input: Situation): Choice {
  const { request, local } = input
  const obstacle = findObstacle(request, local) ?? (hasQueue(input) ? QUEUE : null)
  // The common case: run locally. Its cost does not depend on the number of peers.
  if (obstacle === null) return here('local', 'Local node is below its thresholds')
  const { code, reason } = obstacle
  const { localOnly, pinnedTo } = request.hints
  // A write can only run on the primary, so run it here without an overload warning.
  if (request.access === 'write' && OBSTACLES[code].otherwise !== null)
    return here('local', `${reason}, but writes to ${request.database} run on its primary`)
  if (request.forwarded) {
    const mustRun = request.lastResort || pinnedTo === local.peerId
    const isTaken = mustRun || (code === 'overload' && input.random() >= local.excessRatio)
    return decideHere(input, obstacle, isTaken)
  }
  // If this node has the only copy, run the query here without an overload warning.
  if (code === 'overload' && !input.isDetour && input.peers().every(({ role }) => role === null))
    return here('local', `${reason}, and no other node serves ${request.database}`)
  if (localOnly) return decideHere(input, obstacle, true, ', and the query must run here')
  if (pinnedTo === local.peerId)
    return decideHere(input, obstacle, true, ', and the session last wrote here')
  const { wroteOn } = obstacle
  return decideAmongPeers(
    input,
    wroteOn === undefined ? obstacle : { code, reason: describeWrite(wroteOn, input.peers()) },
  )
}

function here(otherwise: Choice['otherwise'], cause: string): Choice {
  return { chain: [], otherwise, cause }
}

/**
 * Whether the read would queue behind other local statements, and may go to a peer to avoid that.
 */
function hasQueue(input: Situation): boolean {
  const { request, local, measured, wasSlow } = input
  if (measured === undefined) return false
  const isFull =
    wasSlow === true
      ? measured.statementsAt(local.peerId).count > 0
      : measured.fullCores !== null && request.costMs !== 0
  return isFull && choosesByEstimate(input)
}

/**
 * Decides for a query that cannot go to a peer: it runs here or is refused. With `mustRun`, it is
 * refused only if the local copy cannot run it at all.
 */
function decideHere(
  { request, local }: Situation,
  { code, reason }: Obstacle,
  mustRun: boolean,
  because = '',
): Choice {
  const { otherwise, refusal } = OBSTACLES[code]
  if (otherwise !== null && (mustRun || refusal === undefined))
    return here(otherwise, reason + because)
  const isReplica = request.access === 'write' && local.role === 'replica'
  return here(refusal ?? (isReplica ? 'ERR_NOT_PRIMARY' : 'ERR_NOT_SERVING'), reason + because)
}

function decideAmongPeers(input: Situation, obstacle: Obstacle): Choice {
  const { request, local, options } = input
  const { code, reason } = obstacle
  const { wanted, otherwise } = OBSTACLES[code]
  const peers = input.peers()
  const eligibility = eligibilityOf(request, options)
  const all = tiers(peers, eligibility)
  const early = code === 'forecast' ? shareEarly(all, local, options) : null
  const usable = early?.usable ?? all
  const lastResort = otherwise === 'local' ? null : lastResortOf(usable)
  const stay = (because: string, share: LoadShare | null = null): Choice =>
    code === 'forecast' && hasQueue(input)
      ? decideAmongPeers(input, QUEUE)
      : {
          ...here(otherwise ?? 'local', reason),
          ...{ because, lastResort, share, mayLeave: mayLeave(code, all) },
        }

  if (early?.ratio === 0) return stay(', but no peer nearby has room')
  const sticky = healthyPeer(usable, input, request.hints.stickTo)
  const isChosen = prefersRemote(request) || sticky !== undefined
  if (code === 'preference' && !isChosen) return stay(', which cannot take the query')
  const isShared = usable.fresh.length + usable.stale.length > 0 && !isChosen
  const ratio = isShared ? (early?.ratio ?? shareThatLeaves(code, local, options)) : null
  const isKept = ratio !== null && ratio < 1 && input.random() >= ratio
  if (isKept && (code === 'forecast' || !hasQueue(input)))
    return stay(`; ${Math.round(100 * ratio)}% of the reads go to peers, and this one stays here`, {
      forwardedRatio: ratio,
      isKept,
    })

  const first = sticky ?? healthyPeer(usable, input, input.trialAt ?? null)
  const warm = first ?? healthyPeer(usable, input, request.hints.warmAt)
  const mayDefer = warm === undefined && request.access !== 'write'
  const deferred = mayDefer ? deferExpecting(usable, options, input.random) : ''
  const terms: Contest['local'] = isKept ? 'equal' : isChosen ? 'out' : OBSTACLES[code].local
  const { chain, because } = order({ usable, wanted, local: terms, first, warm }, input)
  const [chosen] = chain
  const share = ratio === null ? null : { forwardedRatio: ratio, isKept: chosen === undefined }
  if (chosen === undefined) {
    if (otherwise !== null) return stay(because || describeLack(code, usable), share)
    const refusal = refusalOf(input, obstacle, peers, eligibility)
    return { ...here(refusal.code, refusal.reason), lastResort }
  }
  const isOverloaded = standingOf(chosen, eligibility) === 'overloaded'
  const isCalm = isOverloaded && code === 'overload' && chosen.isCalm === true
  const relief = isCalm ? `; ${chosen.name} was overloaded too, but its load has fallen` : ''
  return {
    chain,
    otherwise: otherwise ?? 'ERR_NO_HEALTHY_PEER',
    obstacle: code,
    cause: reason,
    because: (because || relief) + (usable.fresh.includes(chosen) ? deferred : ''),
    isRelief: isOverloaded && (otherwise !== null || lastResort !== 'all-overloaded'),
    lastResort,
    share,
  }
}

/**
 * For a read that stays local, returns whether the next such read might go to a peer even if no
 * peer's health changes.
 */
function mayLeave(code: ObstacleCode, usable: Tiers): boolean {
  const needsHealthy = code === 'slow' || code === 'strain' || code === 'forecast'
  if (!needsHealthy && code !== 'overload' && code !== 'queue') return true
  return inOrder(usable, needsHealthy ? 'healthy' : 'any').some((tier) => tier.length > 0)
}

/** Returns a clause that explains why no peer can take a query that should leave this node. */
function describeLack(code: ObstacleCode, { orphaned }: Tiers): string {
  if (code === 'orphaned') return ', and neither does any other copy'
  const lagging = orphaned.filter(({ isLagging }) => isLagging).map(({ name }) => name)
  return lagging.length > 0
    ? `, but the commits that it must see are not known to be at ${lagging.join(', ')} yet`
    : ', but no healthy peer can take the query'
}

/** Returns the peer with the PeerId `wanted` if it is healthy. Always undefined for a write. */
function healthyPeer(
  { fresh, stale }: Tiers,
  { request }: Situation,
  wanted: string | null,
): PeerView | undefined {
  if (request.access === 'write' || wanted === null) return undefined
  const isWanted = ({ peerId }: PeerView): boolean => peerId === wanted
  return fresh.find(isWanted) ?? stale.find(isWanted)
}
