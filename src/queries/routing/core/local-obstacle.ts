/** Finds the reason not to run a query on the local node, and describes it for people. */
import { hasLabels } from '../../../base/core/labels.ts'
import { foreseenOverload } from './foresight.ts'
import { isInZone, wantedLabels } from '../../../sql/places.ts'
import { isTooStale } from '../../../databases/copies/core/staleness.ts'
import type { LocalView, RefusalCode, RouteRequest } from './types.ts'

export interface Obstacle {
  /**
   * `hard`: the query cannot run here. The others give way if no better node is available:
   * `draining` (the node stops, and refuses queries before they get here: this one was accepted
   * earlier), `orphaned` (the local copy has lost its primary), `overload`, `strain` (its first
   * moments), `slow` (other copies are much faster), `preference` (of the query or session),
   * `forecast` (of an overload) and `queue` (the read would wait for a core).
   */
  readonly kind:
    | 'hard'
    | 'draining'
    | 'orphaned'
    | 'overload'
    | 'strain'
    | 'slow'
    | 'preference'
    | 'forecast'
    | 'queue'
  /** Error code if no peer can help either; null if that depends on the peers. */
  readonly code: RefusalCode | null
  readonly reason: string
  /** PeerId of the node in the reason; its name is known only once the peers are looked at. */
  readonly wroteOn?: string
}

export const QUEUE: Obstacle = {
  kind: 'queue',
  code: null,
  reason: 'Local reads have had to queue',
}

/** The first obstacle that applies, hard ones first; null if the query runs here. */
export function findObstacle(request: RouteRequest, local: LocalView): Obstacle | null {
  const { database, access, forwarded, hints } = request
  const isWrite = access === 'write'
  const { pinnedTo, stickTo, zone, maxStalenessMs, preferRemote } = hints
  if (local.listsServers === true)
    return hard(`Local node lists the servers of ${database}, and has no copy`)
  if (local.role === null) return hard(`Local node does not serve ${database}`)
  if (pinnedTo !== null && pinnedTo !== local.peerId)
    return { ...hard('The session last wrote on another node'), wroteOn: pinnedTo }
  if (isWrite && local.role !== 'primary') return hard(`Writes to ${database} go to its primary`)
  if (!local.ready) return hard(`Local copy of ${database} is not ready`)
  if (!isWrite && zone !== null && !isInZone(local.site, zone))
    return hard(`Local node is not in zone ${zone}`)
  if (!isWrite && hints.labels !== null && !hasLabels(wantedLabels(hints) ?? [], local.labels))
    return hard(`Local node is not labelled ${hints.labels.join(', ')}`)
  if (!isWrite && maxStalenessMs !== null && isTooStale(local, maxStalenessMs)) {
    const lag =
      local.lagMs === null ? 'has an unknown lag' : `is ${Math.round(local.lagMs)} ms behind`
    return hard(
      `Local copy of ${database} ${lag}, and the query allows ${Math.round(maxStalenessMs)} ms`,
      'ERR_TOO_STALE',
    )
  }
  if (local.inFlight >= local.inFlightMax)
    return hard(
      `Local node runs ${local.inFlight} queries, and its limit is ${local.inFlightMax}`,
      'ERR_OVERLOADED',
    )
  if (local.draining)
    return { kind: 'draining', code: 'ERR_DRAINING', reason: 'Local node is shutting down' }
  if (local.isOrphaned === true && !isWrite && !forwarded && pinnedTo === null)
    return { kind: 'orphaned', code: null, reason: describeOrphan(database, local) }
  const isCheap = request.costMs === 0
  if (local.overloaded && !isCheap)
    return {
      kind: 'overload',
      code: 'ERR_OVERLOADED',
      reason: `Local ${local.overloadReason ?? 'node is above its thresholds'}`,
    }
  if (isWrite || forwarded) return null
  if (local.strain && !isCheap)
    return { kind: 'strain', code: null, reason: `Local ${local.strain.reason}` }
  if ((local.comparison?.forwardedRatio ?? 0) > 0)
    return { kind: 'slow', code: null, reason: describeSlowness(local) }
  if (stickTo !== null && stickTo !== local.peerId)
    return { kind: 'preference', code: null, reason: 'The session uses another node' }
  if (preferRemote)
    return { kind: 'preference', code: null, reason: 'The query prefers another node' }
  if (request.isHot === true)
    return { kind: 'preference', code: null, reason: 'The query reads a hotspot' }
  const foreseen = isCheap ? null : foreseenOverload(request, local)
  return foreseen === null ? null : { kind: 'forecast', code: null, reason: foreseen }
}

export function prefersRemote({ hints, isHot }: RouteRequest): boolean {
  return hints.preferRemote || isHot === true
}

const SHORTAGE =
  /^(?:Local (?!node |copy )|Local node (?:is above|runs) |Local copy of \S+ (?:is not ready|has not followed)|A query takes |Queries are slow)/

/**
 * Whether the reason of a route says that this node is overloaded or slow, or its copy unfit. Other
 * queries leave by design, such as writes and strong reads. A route carries only this text.
 */
export function isShortage(reason: string): boolean {
  return SHORTAGE.test(reason)
}

function hard(reason: string, code: RefusalCode | null = null): Obstacle {
  return { kind: 'hard', code, reason }
}

function describeOrphan(database: string, { lagMs }: LocalView): string {
  const since = lagMs === null ? '' : ` for ${Math.round(lagMs / 1000)} s`
  return `Local copy of ${database} has not followed the primary${since}`
}

function describeSlowness({ comparison }: LocalView): string {
  const { hereMs = null, elsewhereMs = null, elsewhereName } = comparison ?? {}
  if (hereMs === null || elsewhereMs === null) return 'Queries are slow here'
  const ratio = hereMs / elsewhereMs
  return `A query takes ${Math.round(hereMs)} ms here, ${ratio < 10 ? ratio.toFixed(1) : Math.round(ratio)} × as long as at ${elsewhereName ?? 'the other copies'}`
}
