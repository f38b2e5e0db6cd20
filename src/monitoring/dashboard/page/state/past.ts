/** Recorded values from before the page opened: minutes of latency, and the local load. */
import type { LatencyView } from '../../../../mesh/latency/views.ts'
import type { LiveHistoryView, LivePointView } from '../../../live-views.ts'
import type { DatabaseView } from '../../../../databases/views.ts'

export interface PastRoundTrip {
  /** Unix time, in the middle of the interval that `ms` averages. */
  readonly atSeconds: number
  readonly ms: number
}

export interface Past {
  /** Load and rates of the local node, oldest first. */
  readonly own: readonly LivePointView[]
  /** Round trips by PeerId, oldest first. */
  readonly roundTrips: ReadonlyMap<string, readonly PastRoundTrip[]>
}

/** Nodes report latencies by database, and a mesh may have many. */
export const DATABASES_ASKED_MAX = 4

/** Chooses databases whose copies together cover the most peers. */
export function databasesToAsk(databases: readonly DatabaseView[]): string[] {
  const chosen: string[] = []
  const covered = new Set<string>()
  while (chosen.length < DATABASES_ASKED_MAX) {
    const [best] = databases
      .map(({ name, copies }) => ({
        name,
        peers: copies.filter(({ peerId, isLocal }) => !isLocal && !covered.has(peerId)),
      }))
      .sort((one, other) => other.peers.length - one.peers.length)
    if (best === undefined || best.peers.length === 0) break
    chosen.push(best.name)
    for (const { peerId } of best.peers) covered.add(peerId)
  }
  return chosen
}

/**
 * Joins what the node recorded. The latencies may contain a peer several times, with the same
 * values.
 */
export function pastOf(history: LiveHistoryView | null, latencies: readonly LatencyView[]): Past {
  const roundTrips = latencies.flatMap(({ pointMs, nodes }) =>
    nodes.map(({ peerId, points }) => {
      const trips = points.map(({ atWallMs, meanMs }) => ({
        // Whole seconds, so that the same minute in two responses has the same time.
        atSeconds: Math.round((atWallMs + pointMs / 2) / 1000),
        ms: meanMs,
      }))
      return [peerId, trips] as const
    }),
  )
  return { own: history?.points ?? [], roundTrips: new Map(roundTrips) }
}
