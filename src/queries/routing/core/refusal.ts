/** Chooses the error code and message for a query that neither this node nor any peer can run. */
import { standingOf, type Eligibility } from './candidates.ts'
import type { Situation } from './choice.ts'
import { OBSTACLES, type Obstacle } from './obstacles.ts'
import type { PeerView, RefusalCode } from './types.ts'

export function refusalOf(
  { request: { database, access, hints }, local }: Situation,
  { code: obstacle, reason }: Obstacle,
  peers: readonly PeerView[],
  eligibility: Eligibility,
): { readonly code: RefusalCode; readonly reason: string } {
  const servedElsewhere = peers.some(({ role }) => role !== null)
  const isAny = (standing: 'too-stale' | 'too-many-in-flight'): boolean =>
    peers.some((peer) => standingOf(peer, eligibility) === standing)
  const code = OBSTACLES[obstacle].refusal
  if (code !== undefined) return { code, reason: `${reason}; no other node can take the query` }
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

export function describeWrite(peerId: string, peers: readonly PeerView[]): string {
  const name = peers.find((peer) => peer.peerId === peerId)?.name
  return `The session last wrote on ${name ?? 'a node that has left'}`
}
