/**
 * Sets up the state that routing decisions are based on: this node's admission queue, its query
 * connections to peers, and its measurements of earlier queries. The router reads this state
 * through `directory`.
 */
import { openPlane, type Stoppable } from '../../base/closers.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import type { Databases } from '../../databases/databases.ts'
import type { LatencyPlane } from '../../mesh/latency/open-latency.ts'
import type { LoadPlane } from '../../mesh/load/open-load.ts'
import type { MemberViews } from '../../mesh/member-views.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import { QueryConnections } from '../../query-protocol/client/connections.ts'
import { Compression } from '../../query-protocol/compression.ts'
import { AdmissionDriver } from '../admission/admission-driver.ts'
import { Admission } from '../admission/core/admission.ts'
import type { QueriesOptions } from '../options.ts'
import { AvoidedCopies } from './avoided-copies.ts'
import { CheapReads } from './cheap-reads.ts'
import { canRelieve } from './core/pressure.ts'
import { PeerDirectory } from './directory.ts'
import { PeerExperience } from './experience.ts'
import { overloadConsequence } from './overload-consequence.ts'
import { ReadShares } from './read-shares.ts'
import { ReadTimes } from './read-times.ts'
import { PeerRefusals } from './refusals.ts'
import type { RoutingEventView } from './views.ts'

export interface RoutingDeps extends Pick<PlaneDeps, 'clock' | 'random' | 'log'> {
  readonly options: QueriesOptions
  readonly publish: (event: RoutingEventView) => void
  readonly membership: MembershipPlane
  readonly load: LoadPlane
  readonly latency: Pick<LatencyPlane, 'health' | 'peers' | 'service' | 'twoHop'>
  readonly memberViews: Pick<MemberViews, 'list'>
  readonly databases: Databases
}

export interface RoutingPlane extends Stoppable {
  readonly directory: PeerDirectory
  readonly readTimes: ReadTimes
  readonly avoided: AvoidedCopies
  readonly readShares: ReadShares
  readonly cheapReads: CheapReads
  readonly admission: AdmissionDriver
  readonly experience: PeerExperience
  readonly connections: QueryConnections
  readonly compression: Compression
  readonly refusals: PeerRefusals
  counters(): object
}

export async function openRouting(deps: RoutingDeps): Promise<RoutingPlane> {
  const { options, membership, load, latency, memberViews, databases, clock, log } = deps
  return await openPlane(log, (closers) => {
    const admission = new AdmissionDriver(new Admission(options.routing.gate), clock)
    load.reportFrom({
      serviceTimesMs: () => admission.services.expected(clock.nowMs(), admission.queueRatio),
      overloadConsequence: (database) =>
        overloadConsequence(memberViews.list(), cheapReads.view(), database),
    })
    const { mesh } = membership
    const roundTripMs = (peerId: string): number | null => latency.health.latencyTo(peerId)
    const compression = new Compression(options.compression, clock, roundTripMs)
    const connections = new QueryConnections({
      open: mesh.openShared.bind(mesh),
      openDirect: options.queryTransport === 'auto' ? mesh.openAlone.bind(mesh) : undefined,
      roundTripMs,
      compression,
      clock,
      log,
    })
    closers.add('query connections', () => connections.close())
    connections.onPeerLoad(load.handleDigest)
    load.listeners.add({ handleReading: () => connectToFarPrimaries(deps, connections) })
    const experience = closers.keep('experience', openExperience(deps))
    const refusals = new PeerRefusals(clock)
    const readTimes = new ReadTimes({
      selfPeerId: membership.self.peerId,
      databases,
      monitor: load.monitor,
      localView: (database) => directory.localView(database),
      peerViews: (database) => directory.peerViews(database),
      options: options.routing.decision,
      clock,
    })
    const directory: PeerDirectory = new PeerDirectory({
      troubleAt: (database, peerId, nowMs) => readTimes.troubleAt(database, peerId, nowMs),
      membership,
      databases,
      health: latency.health,
      monitor: load.monitor,
      loads: load.peers,
      admission,
      inFlightTo: (peerId) => connections.inFlight(peerId),
      feedback: (peerId, nowMs) => experience.feedback(peerId, nowMs),
      routeTo: (peerId) => latency.twoHop.routeTo(peerId),
      refusals,
      clock,
    })
    directory.usesForecasts = options.forecast === 'on'
    const { nameOf, self } = membership
    const avoided = new AvoidedCopies({
      ...deps,
      selfPeerId: self.peerId,
      nameOf,
      readTimes,
      isOverloadedHere: (database) => load.monitor.loadFor(database).overloaded,
    })
    load.listeners.add({
      handleReading: (reading) => {
        readTimes.costs.handleReading(clock.nowMs(), reading)
        avoided.review()
      },
    })
    const readShares = new ReadShares({
      clock,
      nameOf: membership.nameOf,
      whyBehind: (name) => {
        const database = deps.databases.get(name)
        if (database.primary === null && database.isPostgres && database.hasWriter())
          return 'no-positions'
        return database.reads.progress.lacksUnsent ? 'async-commit' : null
      },
      isReplica: (name, peerId) => {
        const database = deps.databases.get(name)
        if (!database.hasOtherCopies || database.primary === null) return null
        const { engineKind, isPrimary } = database.kindAt(peerId)
        return engineKind === 'duckdb' && !database.hasWritableSource ? null : !isPrimary
      },
    })
    const cheapReads = new CheapReads({
      totals: () => readShares.totals(),
      monitor: load.monitor,
      readMsOf: (database) => readTimes.recordOf(databases.get(database)).statements.shortMs,
      hasRoomElsewhere: (database) => directory.peerViews(database).some(canRelieve),
      clock,
      log,
    })
    load.listeners.add({ handleReading: (reading) => cheapReads.review(reading) })
    return {
      directory,
      avoided,
      readTimes,
      readShares,
      cheapReads,
      admission,
      experience,
      connections,
      compression,
      refusals,
      counters: () => ({ experience: experience.counters, compression: compression.counters }),
    }
  })
}

/**
 * For each local DuckDB follower whose primary is far away, opens the query stream to the primary
 * in advance. Otherwise the first write would wait two extra round trips for it.
 */
function connectToFarPrimaries(
  { databases, log }: RoutingDeps,
  connections: QueryConnections,
): void {
  for (const { local, primary, reads } of databases.served()) {
    if (local?.engine.kind !== 'duckdb' || local.isOrphaned || primary === null) continue
    if (!reads.positions.isPrimaryFar) continue
    connections.warm(primary.peerId).catch((err: unknown) => {
      log.debug({ err }, 'no stream to a primary was opened; the next query tries again')
    })
  }
}

function openExperience(deps: RoutingDeps): PeerExperience {
  const { options, publish, membership, load, latency, clock, random, log } = deps
  const experience = new PeerExperience({
    nameOf: membership.nameOf,
    publish,
    clock,
    random,
    log,
    inFlightAt: (peerId) => load.peers.get(peerId)?.inFlight ?? null,
    roundTripMs: (peerId) => latency.health.latencyTo(peerId),
    ping: (peerId) => deps.databases.listedAt(peerId)?.ping() ?? membership.mesh.ping(peerId),
    options: options.routing,
  })
  load.listeners.add({
    handleReading: ({ eventLoopDelayMs }) => experience.handleLoopDelay(eventLoopDelayMs),
  })
  membership.listeners.add({
    handleEvent: ({ type, record: { peerId, databases } }) => {
      if (type !== 'member-joined' && type !== 'member-updated') return
      const names = databases.map(({ name }) => name)
      experience.handleServing(peerId, names, type === 'member-joined')
    },
    handleGone: (peerId) => experience.handleGone(peerId),
  })
  return experience
}
