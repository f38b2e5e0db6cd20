/** The reasons not to run a query on the local copy, and what follows from each. */
import { hasLabels } from '../../../base/core/labels.ts'
import { isTooStale } from '../../../databases/copies/core/staleness.ts'
import { describeTrouble, type Trouble } from '../../../databases/copies/core/trouble.ts'
import { isInZone, wantedLabels } from '../../../sql/places.ts'
import type { Wanted } from './candidates.ts'
import { foreseenOverload } from './foresight.ts'
import type { LocalView, ObstacleCode, RefusalCode, RouteRequest } from './types.ts'

export interface ObstacleRule {
  /** The peers that are better than the local copy. */
  readonly wanted: Wanted
  /** The local copy competes with them on equal terms, as a reserve, or not at all. */
  readonly local: 'equal' | 'reserve' | 'out'
  /** How the query runs here if no peer takes it; null if it cannot run here. */
  readonly otherwise: 'local' | 'local-overloaded' | null
  /** The error for a query that may not leave, or that a peer has sent; absent if that one runs. */
  readonly refusal?: RefusalCode
  /** The node or its copy is unfit. Other queries leave by design, such as writes. */
  readonly isShortage?: true
}

const CANNOT_RUN = { wanted: 'any', local: 'out', otherwise: null } as const
const GIVES_WAY = { wanted: 'healthy', local: 'out', otherwise: 'local' } as const
const UNFIT = { ...GIVES_WAY, isShortage: true } as const

export const OBSTACLES: Readonly<Record<ObstacleCode, ObstacleRule>> = {
  /** The query needs another copy: the primary, a zone, a label, or any copy at all. */
  'wrong-copy': CANNOT_RUN,
  'not-ready': { ...CANNOT_RUN, isShortage: true },
  'too-stale': { ...CANNOT_RUN, refusal: 'ERR_TOO_STALE' },
  /** The node stops, and has accepted this query before. */
  draining: { ...GIVES_WAY, refusal: 'ERR_DRAINING' },
  /** The copy fails reads, or keeps them waiting (record/copy-health.ts). */
  sick: { ...UNFIT, wanted: 'answering', refusal: 'ERR_OVERLOADED' },
  /** The copy has lost its primary. */
  orphaned: { ...UNFIT, wanted: 'answering' },
  overload: {
    ...UNFIT,
    local: 'reserve',
    otherwise: 'local-overloaded',
    refusal: 'ERR_OVERLOADED',
  },
  /** The first moments of an overload (mesh/load/core/strain.ts). */
  strain: { ...UNFIT, local: 'reserve' },
  /** The copy answers several times as slowly as another one. */
  slow: { ...UNFIT, local: 'equal' },
  /** A hint, a session or a hot table prefers another copy. */
  preference: GIVES_WAY,
  forecast: GIVES_WAY,
  /** The read would wait for a core. */
  queue: { ...UNFIT, local: 'equal' },
}

export interface Obstacle {
  readonly code: ObstacleCode
  readonly reason: string
  /** PeerId of the node in the reason; its name is known only once the peers are looked at. */
  readonly wroteOn?: string
}

export const QUEUE: Obstacle = { code: 'queue', reason: 'Local reads have had to queue' }

/** Returns the first obstacle that applies, except `QUEUE`; null if there is none. */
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
