/**
 * What the router knows of this node and of every peer that serves a database: record and state,
 * the way there, load, and experience from earlier queries.
 */
import {
  peerStatus,
  type StatusThresholds,
  type PeerStatus,
} from '../../mesh/latency/core/peer-status.ts'
import type { PeerLatencies } from '../../mesh/latency/core/peer-latencies.ts'
import type { TwoHopRoute } from '../../mesh/latency/core/two-hop.ts'
import type { LatencySummary } from '../../mesh/latency/core/latency-window.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import { type PeerLoads, serviceMsOf } from '../../mesh/load/core/peer-loads.ts'
import type { DatabaseOffer, Member } from '../../mesh/membership/core/types.ts'
import type { ElsewhereInput } from './core/comparison.ts'
import { excessRatio } from './core/load-sharing.ts'
import type { LocalView, PeerFeedback, PeerView } from './core/types.ts'
import type { Clock } from '../../base/clock.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import type { LoadView } from '../../mesh/load/views.ts'
import type { QueryGateDriver } from '../admission/admission-driver.ts'
import type { Primaries } from '../../databases/writer/primaries.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { PeerRefusals } from './refusals.ts'

export interface PeerDirectoryParts {
  readonly membership: Pick<MembershipPlane, 'members' | 'nameOf'> & {
    readonly access: Pick<MembershipPlane['access'], 'isAllowed'>
  }
  readonly latencies: Pick<PeerLatencies, 'summary'>
  readonly monitor: LoadMonitor
  readonly loads: PeerLoads
  readonly engines: ReadonlyMap<string, QueryEngine>
  readonly primaries: Pick<Primaries, 'refused'>
  readonly clock: Clock
  readonly thresholds: StatusThresholds
  readonly gate: Pick<
    QueryGateDriver,
    'running' | 'waitingTotal' | 'limit' | 'queueRatio' | 'services'
  >
  /** Queries sent from here to a peer that have not finished. */
  readonly inFlightTo: (peerId: string) => number
  readonly feedback: (peerId: string) => PeerFeedback | null
  /** Null when queries go directly. */
  readonly routeTo: (peerId: string) => TwoHopRoute | null
  readonly refusals: Pick<PeerRefusals, 'of'>
}

export interface Assessment {
  readonly status: PeerStatus
  readonly reason: string | null
}

export class PeerDirectory {
  readonly #parts: PeerDirectoryParts

  constructor(parts: PeerDirectoryParts) {
    this.#parts = parts
  }

  /**
   * `isForwarded`: for a query that another node sent here, which may queue before it is refused.
   */
  localView(database: string, isForwarded = false): LocalView {
    const { membership, monitor, engines, gate } = this.#parts
    const { running, waitingTotal, limit } = gate
    const { selfState, self } = membership.members
    const { peerId, datacenter, rack, labels } = self.record
    const isQueueing = waitingTotal > (isForwarded ? limit : 0)
    const engine = engines.get(database)
    const load = monitor.loadFor(database)
    return {
      peerId,
      name: membership.nameOf(peerId),
      site: { datacenter, rack },
      labels,
      role: engine?.role ?? null,
      ready: engine?.isReady() ?? false,
      draining: selfState === 'left',
      // No other node has a private database, and its queries do not queue.
      overloaded: engine?.isPrivate !== true && (load.overloaded || isQueueing),
      overloadReason:
        load.reason ??
        (isQueueing ? `${waitingTotal} queries wait behind ${running} running ones` : null),
      cpuPercent: monitor.cpuPercent,
      memoryPercent: monitor.memoryPercent,
      inFlight: running + waitingTotal,
      // The gate refuses queries, because a more urgent one may take another's place there.
      inFlightMax: Infinity,
      excessRatio: Math.max(
        excessRatio(monitor, load.thresholds),
        Math.min(1, waitingTotal / limit),
      ),
      lagMs: engine?.lagMs?.() ?? null,
      isOrphaned: engine?.failover?.isOrphaned() === true,
      stalenessMs: engine?.failover?.stalenessMs() ?? null,
      // The node that forwarded the query has compared already.
      ...(isForwarded
        ? {}
        : {
            comparison: gate.services.compare(database, gate.queueRatio, () =>
              this.#elsewhere(database),
            ),
          }),
    }
  }

  /** How long a query takes at each healthy copy that reports it, round trip included. */
  #elsewhere(database: string): ElsewhereInput[] {
    return this.peerViews(database).flatMap(({ name, status, ready, serviceMs, latencyMs }) =>
      status === 'unhealthy' || !ready || typeof serviceMs !== 'number'
        ? []
        : [{ name, expectedMs: serviceMs + (latencyMs ?? 0) }],
    )
  }

  latencyTo(peerId: string): number | null {
    return roundTripMs(this.#parts.latencies.summary(peerId))
  }

  /** Kinds of the engines that may run a query for the database at another node. */
  engineKinds(database: string): Set<string> {
    const serving = this.#serving(database).filter(
      ({ member: { state, signed } }) =>
        (state === 'alive' || state === 'suspect') && this.isReady(signed.record.peerId, database),
    )
    return new Set(serving.map(({ offer }) => offer.engine))
  }

  peerViews(database: string): PeerView[] {
    return this.#serving(database).map(({ member, offer }) =>
      this.#peerView(member, offer, database),
    )
  }

  /** Whether a write finds a primary, here or at a peer. */
  hasPrimary(database: string): boolean {
    const engine = this.#parts.engines.get(database)
    if (engine?.role === 'primary' && engine.isReady()) return true
    return this.peerViews(database).some(
      ({ role, ready, state, status }) =>
        role === 'primary' &&
        ready &&
        status !== 'unhealthy' &&
        (state === 'alive' || state === 'suspect'),
    )
  }

  /** Peers that offer the database. Runs for every routed query. */
  #serving(database: string): Array<{ readonly member: Member; readonly offer: DatabaseOffer }> {
    const { members, access } = this.#parts.membership
    const serving = []
    for (const member of members.members()) {
      const { peerId, databases } = member.signed.record
      const offer = databases.find(({ name }) => name === database)
      if (offer !== undefined && member.state !== 'left' && access.isAllowed(peerId))
        serving.push({ member, offer })
    }
    return serving
  }

  #peerView(member: Member, { role, server }: DatabaseOffer, database: string): PeerView {
    const { membership, loads, clock, inFlightTo, feedback, routeTo, primaries, refusals } =
      this.#parts
    const { peerId, datacenter, rack, labels, capacity } = member.signed.record
    const load = loads.get(peerId)
    const route = routeTo(peerId)
    // Its node may not know yet that another server has taken over.
    const isReplaced = server !== undefined && primaries.refused(database, peerId) !== null
    // A member on probation answers again. It is better than none, and may be the only primary.
    const state = member.probationUntilMs === null ? member.state : 'suspect'
    return {
      peerId,
      name: membership.nameOf(peerId),
      role: isReplaced ? 'replica' : role,
      isOrphaned: isReplaced || server?.isOrphaned === true,
      hasPositions: server !== undefined,
      site: { datacenter, rack },
      labels,
      capacity,
      feedback: feedback(peerId),
      refusal: refusals.of(peerId),
      lagMs: load?.lagsMs[database] ?? null,
      state,
      status: this.assess({ ...member, state }, { route, database }).status,
      ready: this.isReady(peerId, database),
      latencyMs: route?.totalMs ?? this.latencyTo(peerId),
      overloaded: load !== null && this.#isOverloaded(load, database),
      cpuPercent: load?.cpuPercent ?? null,
      memoryPercent: load?.memoryPercent ?? null,
      inFlightThere: load?.inFlight ?? 0,
      serviceMs: load === null ? null : serviceMsOf(load, database),
      inFlightFromHere: inFlightTo(peerId),
      loadAgeMs: load === null ? null : clock.nowMs() - load.reportedAtMs,
    }
  }

  /** A peer that has not reported which databases are ready counts as ready for all it offers. */
  isReady(peerId: string, database: string): boolean {
    return this.#parts.loads.get(peerId)?.readyDatabases?.includes(database) ?? true
  }

  /**
   * Judges a member by latency and load. `route`: the way that queries take; a broken direct path
   * then says nothing about the peer. `database`: judges it for queries on that database.
   */
  assess(
    { state, signed }: Pick<Member, 'state' | 'signed'>,
    {
      route = null,
      database,
    }: { readonly route?: TwoHopRoute | null; readonly database?: string } = {},
  ): Assessment {
    const { latencies, loads, monitor, membership } = this.#parts
    const { peerId } = signed.record
    if (!membership.access.isAllowed(peerId))
      return { status: 'unhealthy', reason: 'denied by the peer lists of this node' }
    const direct = latencies.summary(peerId)
    const latency =
      route === null || direct === null
        ? direct
        : { ...direct, smoothedMs: route.totalMs, consecutiveFailures: 0 }
    const load = loads.get(peerId)
    if (database === undefined || load === null)
      return peerStatus({ state, latency, load, thresholds: this.#parts.thresholds })
    const { cpuPercent, memoryPercent } = monitor.thresholdsFor(database)
    return peerStatus({
      state,
      latency,
      load: { ...load, overloaded: this.#isOverloaded(load, database) },
      thresholds: { ...this.#parts.thresholds, cpuPercent, memoryPercent },
    })
  }

  /**
   * Applies this node's thresholds for the database, if there are some: the peer's own flag is
   * about the whole node. A peer with lower thresholds refuses the query itself.
   */
  #isOverloaded({ cpuPercent, memoryPercent, overloaded }: LoadView, database: string): boolean {
    const { monitor } = this.#parts
    const thresholds = monitor.thresholdsFor(database)
    return thresholds === monitor.options
      ? overloaded
      : cpuPercent >= thresholds.cpuPercent || memoryPercent >= thresholds.memoryPercent
  }
}

/** Recent round trips weigh most. Null while unmeasured. */
export function roundTripMs(latency: LatencySummary | null): number | null {
  return latency !== null && latency.samples > 0 ? latency.smoothedMs : null
}
