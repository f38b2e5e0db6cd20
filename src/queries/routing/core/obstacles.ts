/** The reasons not to run a query on the local copy ("obstacles"), and how routing handles each. */
import { hasLabels } from '../../../base/core/labels.ts'
import { isTooStale } from '../../../databases/copies/core/staleness.ts'
import { describeTrouble, type Trouble } from '../../../databases/copies/core/trouble.ts'
import { isInZone, wantedLabels } from '../../../sql/places.ts'
import type { Wanted } from './candidates.ts'
import { foreseenOverload } from './foresight.ts'
import type { LocalView, ObstacleCode, RefusalCode, RouteRequest } from './types.ts'

export interface ObstacleRule {
  /** The health tiers of peers that are preferable to the local copy when this obstacle applies. */
  readonly wanted: Wanted
  /**
   * How the local copy competes with the peers: on `equal` terms, as a `reserve` that must be much
   * faster to win, or not at all (`out`).
   */
  readonly local: 'equal' | 'reserve' | 'out'
  /** How the query runs locally if no peer takes it; null if it cannot run locally at all. */
  readonly otherwise: 'local' | 'local-overloaded' | null
  /**
   * The error code if this obstacle makes the node refuse a query, such as one that a peer sent. If
   * absent, the query runs locally when that is possible.
   */
  readonly refusal?: RefusalCode
  /**
   * True if the obstacle is a problem of this node or its copy, rather than normal routing such as
   * sending a write to the primary.
   */
  readonly isShortage?: true
}

const CANNOT_RUN = { wanted: 'any', local: 'out', otherwise: null } as const
const GIVES_WAY = { wanted: 'healthy', local: 'out', otherwise: 'local' } as const
const UNFIT = { ...GIVES_WAY, isShortage: true } as const

export const OBSTACLES: Readonly<Record<ObstacleCode, ObstacleRule>> = {
  /**
   * The query needs a different copy: it is a write, has a zone or label hint, or there is none
   * here.
   */
  'wrong-copy': CANNOT_RUN,
  'not-ready': { ...CANNOT_RUN, isShortage: true },
  'too-stale': { ...CANNOT_RUN, refusal: 'ERR_TOO_STALE' },
  /** The node is shutting down, but accepted this query before the shutdown began. */
  draining: { ...GIVES_WAY, refusal: 'ERR_DRAINING' },
  /** The local copy recently failed or stalled reads (record/copy-health.ts). */
  sick: { ...UNFIT, wanted: 'answering', refusal: 'ERR_OVERLOADED' },
  /** The local replica has lost contact with its primary. */
  orphaned: { ...UNFIT, wanted: 'answering' },
  overload: {
    ...UNFIT,
    local: 'reserve',
    otherwise: 'local-overloaded',
    refusal: 'ERR_OVERLOADED',
  },
  /**
   * A CPU burst that has not yet lasted long enough to be an overload (mesh/load/core/strain.ts).
   */
  strain: { ...UNFIT, local: 'reserve' },
  /** The local copy answers several times more slowly than a different copy. */
  slow: { ...UNFIT, local: 'equal' },
  /** A hint, the session's affinity or a hotspot asks for a different copy. */
  preference: GIVES_WAY,
  forecast: GIVES_WAY,
  /** All local cores are busy with statements, so the read would have to wait. */
  queue: { ...UNFIT, local: 'equal' },
}

export interface Obstacle {
  readonly code: ObstacleCode
  readonly reason: string
  /** PeerId of the node where the session last wrote. Its name is added to `reason` later. */
  readonly wroteOn?: string
}

export const QUEUE: Obstacle = { code: 'queue', reason: 'Local reads have had to queue' }

/**
 * Returns the first reason not to run the query locally, or null. It does not check for a local
 * queue: the caller does.
 */
export function findObstacle(request: RouteRequest, local: LocalView): Obstacle | null {
  const { database, access, forwarded, hints } = request
  const isWrite = access === 'write'
  const { pinnedTo, stickTo, zone, maxStalenessMs, preferRemote } = hints
  if (local.listsServers === true)
    return wrongCopy(`Local node lists the servers of ${database}, and has no copy`)
  if (local.role === null) return wrongCopy(`Local node does not serve ${database}`)
  if (pinnedTo !== null && pinnedTo !== local.peerId)
    return { ...wrongCopy('The session last wrote on another node'), wroteOn: pinnedTo }
  if (isWrite && local.role !== 'primary')
    return wrongCopy(`Writes to ${database} go to its primary`)
  if (!local.ready) return { code: 'not-ready', reason: `Local copy of ${database} is not ready` }
  if (!isWrite && zone !== null && !isInZone(local.site, zone))
    return wrongCopy(`Local node is not in zone ${zone}`)
  if (!isWrite && hints.labels !== null && !hasLabels(wantedLabels(hints) ?? [], local.labels))
    return wrongCopy(`Local node is not labelled ${hints.labels.join(', ')}`)
  if (!isWrite && maxStalenessMs !== null && isTooStale(local, maxStalenessMs))
    return { code: 'too-stale', reason: describeLag(database, local, maxStalenessMs) }
  if (local.draining) return { code: 'draining', reason: 'Local node is shutting down' }
  const trouble = isWrite ? undefined : local.trouble
  if (trouble !== undefined && trouble.code !== 'slow') return troubled('sick', database, trouble)
  if (local.isOrphaned === true && !isWrite && !forwarded && pinnedTo === null)
    return { code: 'orphaned', reason: describeOrphan(database, local) }
  const isCheap = request.costMs === 0
  if (local.overloaded && !isCheap) {
    const reason = `Local ${local.overloadReason ?? 'node is above its thresholds'}`
    return { code: 'overload', reason }
  }
  if (isWrite || forwarded) return null
  if (local.strain && !isCheap) return { code: 'strain', reason: `Local ${local.strain.reason}` }
  if (trouble !== undefined) return troubled('slow', database, trouble)
  if (stickTo !== null && stickTo !== local.peerId)
    return { code: 'preference', reason: 'The session uses another node' }
  if (preferRemote) return { code: 'preference', reason: 'The query prefers another node' }
  if (request.isHot === true) return { code: 'preference', reason: 'The query reads a hotspot' }
  const foreseen = isCheap ? null : foreseenOverload(request, local)
  return foreseen === null ? null : { code: 'forecast', reason: foreseen }
}

export function prefersRemote({ hints, isHot }: RouteRequest): boolean {
  return hints.preferRemote || isHot === true
}

function wrongCopy(reason: string): Obstacle {
  return { code: 'wrong-copy', reason }
}

function troubled(code: ObstacleCode, database: string, trouble: Trouble): Obstacle {
  return { code, reason: `Local copy of ${database} ${describeTrouble(trouble)}` }
}

function describeLag(database: string, { lagMs }: LocalView, allowedMs: number): string {
  const lag = lagMs === null ? 'has an unknown lag' : `is ${Math.round(lagMs)} ms behind`
  return `Local copy of ${database} ${lag}, and the query allows ${Math.round(allowedMs)} ms`
}

function describeOrphan(database: string, { lagMs }: LocalView): string {
  const since = lagMs === null ? '' : ` for ${Math.round(lagMs / 1000)} s`
  return `Local copy of ${database} has not followed the primary${since}`
}
