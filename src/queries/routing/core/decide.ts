/**
 * Decides which copies are asked for a query, and in which order.
 *
 * Local first: running here saves a hop, so without an obstacle (obstacles.ts) no peer is even
 * looked at. Otherwise there are three steps:
 *
 * 1. **Pressure** gives the share of the reads that leaves (pressure.ts).
 * 2. **Health** sorts the peers into tiers (candidates.ts). The obstacle says which tiers are
 *    better than the local copy.
 * 3. **One estimate** of when each copy would answer orders them (order.ts).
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
  // The hot path: nothing in it grows with the number of peers.
  if (obstacle === null) return here('local', 'Local node is below its thresholds')
  const { code, reason } = obstacle
  const { localOnly, pinnedTo } = request.hints
  // Nobody can send a write elsewhere, so an overload is no reason for a warning.
  if (request.access === 'write' && OBSTACLES[code].otherwise !== null)
    return here('local', `${reason}, but writes to ${request.database} run on its primary`)
  if (request.forwarded) {
    const mustRun = request.lastResort || pinnedTo === local.peerId
    const isTaken = mustRun || (code === 'overload' && input.random() >= local.excessRatio)
    return decideHere(input, obstacle, isTaken)
  }
  // The only copy has nowhere to send a query, so an overload there is no reason for a warning.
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

/** Whether the read would wait behind others, and may leave for that. */
function hasQueue(input: Situation): boolean {
  const { request, local, measured, wasSlow } = input
  if (measured === undefined) return false
  const isFull =
    wasSlow === true
      ? measured.statementsAt(local.peerId).count > 0
      : measured.fullCores !== null && request.costMs !== 0
  return isFull && choosesByEstimate(input)
}

/** Runs the query here or refuses it. With `mustRun`, only one that cannot run here is refused. */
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

/** Whether a read that stays might leave the next time, without news of any peer's health. */
function mayLeave(code: ObstacleCode, usable: Tiers): boolean {
  const needsHealthy = code === 'slow' || code === 'strain' || code === 'forecast'
  if (!needsHealthy && code !== 'overload' && code !== 'queue') return true
  return inOrder(usable, needsHealthy ? 'healthy' : 'any').some((tier) => tier.length > 0)
}

/** Says why no peer takes a query that would rather leave. */
function describeLack(code: ObstacleCode, { orphaned }: Tiers): string {
  if (code === 'orphaned') return ', and neither does any other copy'
  const lagging = orphaned.filter(({ isLagging }) => isLagging).map(({ name }) => name)
  return lagging.length > 0
    ? `, but the commits that it must see are not known to be at ${lagging.join(', ')} yet`
    : ', but no healthy peer can take the query'
}

/** Returns the wanted peer if it is healthy. Writes have one target, and want no other. */
function healthyPeer(
  { fresh, stale }: Tiers,
  { request }: Situation,
  wanted: string | null,
): PeerView | undefined {
  if (request.access === 'write' || wanted === null) return undefined
  const isWanted = ({ peerId }: PeerView): boolean => peerId === wanted
  return fresh.find(isWanted) ?? stale.find(isWanted)
}
