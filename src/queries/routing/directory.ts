/**
 * Builds the router's view of the local node and of every peer that serves a database. A view
 * combines the state of the copy, the network latency, the reported load, and the results of this
 * node's earlier queries.
 */
import type { Clock } from '../../base/time/clock.ts'
import type { RemoteCopy } from '../../databases/copies/remote-copies.ts'
import { settingsTrouble, type Trouble } from '../../databases/copies/core/trouble.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import type { ListedServer } from '../../databases/listed/listed-server.ts'
import type { TwoHopRoute } from '../../mesh/latency/core/two-hop.ts'
import type { PeerHealth } from '../../mesh/latency/peer-health.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import { serviceMsOf, type PeerLoads } from '../../mesh/load/core/peer-loads.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { AdmissionDriver } from '../admission/admission-driver.ts'
import { excessRatio } from './core/pressure.ts'
import type { LocalView, PeerFeedback, PeerView } from './core/types.ts'
import type { ReadTimes } from './read-times.ts'
import type { PeerRefusals } from './refusals.ts'

export interface PeerDirectoryDeps {
  readonly membership: Pick<MembershipPlane, 'members' | 'nameOf'>
  readonly databases: Pick<Databases, 'get'>
  readonly health: PeerHealth
  readonly monitor: LoadMonitor
  readonly loads: PeerLoads
  readonly admission: Pick<
    AdmissionDriver,
    'running' | 'waitingTotal' | 'limit' | 'queueRatio' | 'services'
  >
  /** Returns the number of unfinished queries that this node has sent to a peer. */
  readonly inFlightTo: (peerId: string) => number
  readonly feedback: (peerId: string, nowMs: number) => PeerFeedback | null
  /** Returns the route to a peer through a relay node; null if queries go to the peer directly. */
  readonly routeTo: (peerId: string) => TwoHopRoute | null
  readonly refusals: Pick<PeerRefusals, 'of'>
  readonly troubleAt?: ReadTimes['troubleAt']
  readonly clock: Clock
}

/**
 * Lower bound for the latency of a directly connected PostgreSQL server. Its round trip is measured
 * with a query, so differences below 1 ms say nothing about network distance.
 */
const ROUND_TRIP_MS_MIN = 1

/**
 * Default host figures for a PostgreSQL server that has no node on its host. `loadAgeMs` is 0, so
 * that the missing load report does not count as stale.
 */
const UNKNOWN_HOST = {
  site: { datacenter: '', rack: '' },
  capacity: 1,
  overloaded: false,
  cpuPercent: null,
  memoryPercent: null,
  inFlightThere: 0,
  loadAgeMs: 0,
} as const satisfies Partial<PeerView>

/**
 * Returns why a copy cannot take any read now, for example because it hangs or its settings differ
 * from the primary's. Returns undefined if it can take reads.
 */
export function stallAt(owner: Database, peerId: string): Trouble | undefined {
  const code = owner.reads.isFrozen(peerId) ? 'frozen' : owner.engineAt(peerId)?.stall?.()
  return code ? { code } : settingsTrouble(owner.kindAt(peerId).otherSettings)
}

export class PeerDirectory {
  /** Whether routing takes load forecasts into account (the option `forecast=on`). */
  usesForecasts = false
  readonly #deps: PeerDirectoryDeps

  constructor(deps: PeerDirectoryDeps) {
    this.#deps = deps
  }

  /**
   * Returns the router's view of the local node for one database. `isForwarded` is true for a query
   * from a peer. For such a query, a short queue does not yet count as overload.
   */
  localView(database: string, isForwarded = false): LocalView {
    const { membership, monitor, databases, admission, clock } = this.#deps
    const nowMs = clock.nowMs()
    const { running, waitingTotal, limit } = admission
    const { selfState, self } = membership.members
    const { peerId, datacenter, rack, labels, prices } = self.record
    const isQueueing = waitingTotal > (isForwarded ? limit : 0)
    const owner = databases.get(database)
    const { local } = owner
    const load = monitor.loadFor(database)
    const mayLeave = local !== null && !local.isPrivate && !isForwarded && owner.hasOtherCopies
    const cpuPercent = mayLeave ? monitor.strainFor(database) : null
    return {
      peerId,
      name: membership.nameOf(peerId),
      site: { datacenter, rack },
      labels,
      prices,
      role: local?.role ?? null,
      ready: local?.ready ?? false,
      listsServers: owner.listed.length > 0,
      draining: selfState === 'left',
      // A private database, such as the node's monitoring tables, never counts as overloaded: no
      // other node has it, and its queries bypass the queue.
      overloaded: local?.isPrivate !== true && (load.overloaded || isQueueing),
      isInDrill: monitor.drill,
      overloadReason:
        load.reason ??
        (isQueueing ? `${waitingTotal} queries wait behind ${running} running ones` : null),
      strain:
        cpuPercent === null
          ? null
          : {
              reason: `CPU ${Math.ceil(cpuPercent)}% exceeds threshold ${load.thresholds.cpuPercent}% at the moment`,
              excessRatio: excessRatio({ cpuPercent, memoryPercent: 0 }, load.thresholds),
            },
      cpuWaitMs: monitor.strain.waitMs,
      cpuPercent: monitor.cpuPercent,
      memoryPercent: monitor.memoryPercent,
      inFlight: running + waitingTotal,
      excessRatio: Math.max(
        excessRatio(
          { cpuPercent: monitor.presentCpuPercent, memoryPercent: monitor.memoryPercent },
          load.thresholds,
        ),
        Math.min(1, waitingTotal / limit),
      ),
      lagMs: local?.lagMs ?? null,
      isOrphaned: local?.isOrphaned ?? false,
      stalenessMs: local?.stalenessMs ?? null,
      expectedOverload:
        this.usesForecasts && local?.isPrivate !== true
          ? monitor.expectedOverload(load.thresholds)
          : null,
      serviceMs: admission.services.typicalMs(nowMs, database),
      // For a peer's query, report only a stall: that peer tracks slow copies itself.
      trouble: isForwarded ? stallAt(owner, peerId) : this.#troubleAt(owner, peerId, nowMs),
    }
  }

  #troubleAt(owner: Database, peerId: string, nowMs: number): Trouble | undefined {
    if (!owner.hasOtherCopies) return undefined
    return stallAt(owner, peerId) ?? this.#deps.troubleAt?.(owner, peerId, nowMs)
  }

  /**
   * Returns the router's view of every remote copy of a database. If this node connects to a
   * PostgreSQL server directly, that server replaces the peer on its host, unless the request must
   * go through a node (`needsNode`).
   */
  peerViews(database: string, needsNode = false): PeerView[] {
    const { databases, clock } = this.#deps
    const owner = databases.get(database)
    // An empty source would fail the reads that the local follower can answer.
    if (owner.local?.engine.failover?.isSourceEmptied?.() === true) return []
    const copies = owner.candidates()
    const nowMs = clock.nowMs()
    const listed = needsNode && copies.some(({ role }) => role === 'primary') ? [] : owner.listed
    const views = listed.map((server) => this.#listedView(server, copies, database, nowMs))
    for (const copy of copies)
      if (!listed.some((server) => server.isSameAs(copy)))
        views.push(this.#peerView(copy, database, nowMs))
    return views.map((view) => {
      const trouble = this.#troubleAt(owner, view.peerId, nowMs)
      return trouble ? { ...view, trouble, isSlowed: trouble.code === 'slow' } : view
    })
  }

  /**
   * Builds the router's view of a directly connected PostgreSQL server. Its role and readiness come
   * from the server. Load and location come from the peer on the same host, if there is one.
   */
  #listedView(
    server: ListedServer,
    copies: readonly RemoteCopy[],
    database: string,
    nowMs: number,
  ): PeerView {
    const { health, feedback } = this.#deps
    const { address, role, ready, lagMs, isOrphaned, engine } = server
    const peer = server.peerAmong(copies)
    const host = peer === undefined ? UNKNOWN_HOST : this.#peerView(peer, database, nowMs)
    const isFar = (engine.roundTripMs ?? 0) > health.thresholds(database).latencyMs
    const { running, waiting } = engine.counts()
    return {
      ...host,
      peerId: address,
      name: address,
      role,
      ready,
      lagMs,
      isOrphaned,
      state: 'alive',
      status: isFar || host.overloaded || peer?.member.state === 'suspect' ? 'degraded' : 'healthy',
      ...(isFar && { statusReason: null }),
      latencyMs:
        engine.roundTripMs === null ? null : Math.max(ROUND_TRIP_MS_MIN, engine.roundTripMs),
      // Count one extra query for the primary, which also handles writes, so that a replica wins a
      // tie.
      inFlightThere: host.inFlightThere + Number(role === 'primary'),
      feedback: feedback(address, nowMs),
      refusal: null,
      inFlightFromHere: running + waiting,
    }
  }

  #peerView(copy: RemoteCopy, database: string, nowMs: number): PeerView {
    const { membership, health, loads, inFlightTo, feedback, routeTo, refusals } = this.#deps
    const { peerId, state } = copy
    const { signed } = copy.member
    const { datacenter, rack, labels, prices, capacity } = signed.record
    const load = loads.get(peerId)
    const route = routeTo(peerId)
    const { status, reason } = health.assess({ state, signed }, { route, database })
    return {
      peerId,
      name: membership.nameOf(peerId),
      role: copy.role,
      isOrphaned: copy.isOrphaned,
      hasPositions: copy.hasPositions,
      site: { datacenter, rack },
      labels,
      prices,
      capacity,
      feedback: feedback(peerId, nowMs),
      refusal: refusals.of(peerId),
      lagMs: copy.lagMs,
      state,
      status,
      statusReason: reason,
      ready: copy.ready,
      latencyMs: route?.totalMs ?? health.latencyTo(peerId),
      overloaded: load !== null && health.isOverloaded(load, database),
      isInDrill: load?.drill === true,
      isCalm: load !== null && health.isCalm(load, database),
      cpuPercent: load?.cpuPercent ?? null,
      memoryPercent: load?.memoryPercent ?? null,
      expected: this.usesForecasts ? (load?.expected ?? null) : null,
      inFlightThere: load?.inFlight ?? 0,
      serviceMs: load === null ? null : serviceMsOf(load, database),
      inFlightFromHere: inFlightTo(peerId),
      loadAgeMs: load === null ? null : nowMs - load.reportedAtMs,
    }
  }
}
