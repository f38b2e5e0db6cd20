/**
 * The plane that knows how every peer is doing: round trips, load, detours around broken paths, and
 * experience from this node's own queries. The router reads `directory`, operators read `views`.
 */
import { createSystemLoadProbe } from '../../mesh/load/host/system-load-probe.ts'
import { PeerLatencies } from '../../mesh/latency/core/peer-latencies.ts'
import { TwoHopRoutes } from '../../mesh/latency/core/two-hop.ts'
import { PeerLoads } from '../../mesh/load/core/peer-loads.ts'
import type { LoadSnapshot } from '../../mesh/load/core/types.ts'
import type { LoadDigest } from '../../mesh/membership/core/types.ts'
import { QueryConnections } from '../../query-protocol/client/connections.ts'
import { Compression } from '../../query-protocol/compression.ts'
import { decodeLoadSnapshot, encodeLoadSnapshot } from '../../mesh/membership/wire/load.ts'
import { type Closers, openPlane, type Stoppable } from '../../base/closers.ts'
import type { Engines } from '../../databases/local/open-engines.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import { countRecipients, relayVerdict } from '../../mesh/membership/relaying.ts'
import { MemberViews } from '../../mesh/member-views.ts'
import { overloadConsequence } from './overload-consequence.ts'
import { CopiesDriver } from '../../databases/copies/copies.ts'
import { PeerDirectory, roundTripMs } from './directory.ts'
import { Distances } from '../../mesh/latency/distances.ts'
import { PeerExperience } from './experience.ts'
import { LatencyDriver } from '../../mesh/latency/latency-driver.ts'
import { LatencyService } from '../../mesh/latency/latency-service.ts'
import { LoadDriver } from '../../mesh/load/load-driver.ts'
import { Positions } from '../../databases/copies/positions.ts'
import { ReachabilityService } from '../../mesh/membership/reachability.ts'
import { PeerRefusals } from './refusals.ts'
import { ReturningPeers } from '../../databases/copies/returning.ts'
import { watchRivals } from '../../databases/writer/rivals.ts'
import type { NodeContext } from '../../node/context.ts'
import { TwoHopDriver } from '../../mesh/latency/two-hop.ts'

export interface PeersNeeds extends NodeContext {
  readonly engines: Engines
  readonly membership: MembershipPlane
}

interface Paths {
  readonly latencies: PeerLatencies
  readonly latencyDriver: LatencyDriver
  readonly latencyService: LatencyService
  readonly loads: PeerLoads
  readonly twoHop: TwoHopDriver
  readonly copies: CopiesDriver
}

interface Queried {
  readonly experience: PeerExperience
  readonly connections: QueryConnections
  readonly compression: Compression
  readonly refusals: PeerRefusals
}

interface Read {
  readonly directory: PeerDirectory
  readonly views: MemberViews
  readonly loadDriver: LoadDriver
}

export interface Peers extends Paths, Queried, Read, Stoppable {
  readonly reachability: ReachabilityService
  readonly distances: Distances
  readonly returning: ReturningPeers
  counters(): object
}

export async function openPeers(needs: PeersNeeds): Promise<Peers> {
  const { engines, membership, clock, log } = needs
  return await openPlane(log, async (closers) => {
    const paths = openPaths(needs, closers)
    const queried = openQueried(needs, closers, paths)
    const read = openDirectory(needs, closers, { ...paths, ...queried })
    watchRivals({ engines, membership, loads: paths.loads, log })
    followMembers(needs, { ...paths, ...queried })
    const { mesh, members, coordinates } = membership
    const reachability = new ReachabilityService({
      selfPeerId: mesh.peerId,
      mesh,
      clock,
      paths: () => members.paths(),
      members: () => members.members(),
      isAllowed: membership.access.isAllowed,
      nameOf: membership.nameOf,
    })
    const distances = new Distances({
      selfPeerId: mesh.peerId,
      latencyTo: (peerId) => paths.latencies.summary(peerId),
      members: () =>
        read.views
          .memberViews()
          .filter(({ state }) => state !== 'left')
          .map(({ record: { peerId }, name, state }) => ({ peerId, name, state })),
      coordinateOf: (peerId) =>
        peerId === mesh.peerId ? coordinates.self : coordinates.of(peerId),
    })
    await reachability.start()
    const positions = new Positions({
      selfPeerId: mesh.peerId,
      mesh,
      engines: engines.engines,
      primaries: engines.primaries,
      clock,
      log,
    })
    await positions.start()
    engines.primaries.followPositions((database) => positions.ask(database))
    paths.twoHop.start()
    paths.copies.start()
    await read.loadDriver.start()
    return {
      ...paths,
      ...queried,
      ...read,
      reachability,
      distances,
      returning: new ReturningPeers({
        selfState: () => members.selfState,
        member: (peerId) => members.member(peerId),
        isServed: (database) => read.directory.peerViews(database).length > 0,
        clock,
      }),
      counters: () => ({
        reachability: reachability.counters,
        experience: queried.experience.counters,
        twoHop: paths.twoHop.counters,
        compression: queried.compression.counters,
        load: read.loadDriver.counters,
      }),
    }
  })
}

/** Opens the measurements of paths, and the loads that peers report. */
function openPaths(needs: PeersNeeds, closers: Closers): Paths {
  const { options, membership, observation, clock, random, log } = needs
  const { pingIntervalMs, pingTimeoutMs } = options
  const latencies = new PeerLatencies({ pingIntervalMs, pingTimeoutMs }, random)
  const loads = new PeerLoads()
  const twoHop = new TwoHopDriver({
    routes: new TwoHopRoutes({
      selfPeerId: membership.self.peerId,
      options: options.routing.twoHop,
    }),
    membership,
    latencies,
    loads,
    failuresMax: options.unhealthyAfterFailures,
    vectorIntervalMs: 1.5 * options.loadIntervalMs,
    clock,
    log,
  })
  const latencyService = new LatencyService({
    clock,
    thresholdMs: options.latencyThresholdMs,
    latencyTo: (peerId) => latencies.summary(peerId),
  })
  const latencyDriver = new LatencyDriver({
    latencies,
    clock,
    log,
    isConnected: (peerId) => membership.mesh.connectedPeers().includes(peerId),
    ping: pingOf(needs),
    onRtt: (peerId, rttMs, source) => {
      latencyService.handleRtt(peerId, rttMs, source)
      observation.listeners.tell((listener) => listener.handleRtt?.(peerId, rttMs, source))
    },
    onLost: (peerId, source) => {
      latencyService.handleLost(peerId, source)
      observation.listeners.tell((listener) => listener.handleLost?.(peerId, source))
      twoHop.handleLost(peerId)
    },
  })
  const copies = new CopiesDriver({
    selfPeerId: membership.self.peerId,
    engines: needs.engines.engines,
    intervalMs: options.loadIntervalMs,
    clock,
    log,
  })
  closers.keep('copies', copies)
  closers.keep('two-hop routes', twoHop)
  closers.keep('latency', latencyDriver)
  return { latencies, latencyDriver, latencyService, loads, twoHop, copies }
}

/** The connections that queries take, and what this node learns from its queries. */
function openQueried(
  needs: PeersNeeds,
  closers: Closers,
  { latencies, loads }: Pick<Paths, 'latencies' | 'loads'>,
): Queried {
  const { options, membership, observation, clock, random, log } = needs
  const { mesh } = membership
  const compression = new Compression(
    options.compression,
    clock,
    (peerId) => latencies.summary(peerId)?.minMs ?? null,
  )
  const connections = new QueryConnections({
    open: (peerId, protocol, signal) => mesh.openDirect(peerId, protocol, signal),
    compression,
    clock,
    log,
  })
  closers.add('query connections', () => connections.close())
  const experience = new PeerExperience({
    nameOf: membership.nameOf,
    publish: observation.publish,
    clock,
    random,
    log,
    inFlightAt: (peerId) => loads.get(peerId)?.inFlight ?? null,
    roundTripMs: (peerId) => roundTripMs(latencies.summary(peerId)),
    ping: pingOf(needs),
    options: options.routing,
  })
  const refusals = new PeerRefusals(clock)
  return { compression, connections, refusals, experience: closers.keep('experience', experience) }
}

function openDirectory(needs: PeersNeeds, closers: Closers, peers: Paths & Queried): Read {
  const { options, membership, startedWallMs, clock } = needs
  const { engines, gate, monitor, primaries } = needs.engines
  const { latencies, loads, twoHop, copies, connections, experience, refusals } = peers
  const shared = { membership, latencies, monitor, loads, engines, primaries, clock }
  const thresholds = {
    // Read the value each time: the node's thresholds may change while it runs.
    get cpuPercent() {
      return monitor.options.cpuPercent
    },
    get memoryPercent() {
      return monitor.options.memoryPercent
    },
    latencyMs: options.latencyThresholdMs,
    failures: options.unhealthyAfterFailures,
  }
  const directory = new PeerDirectory({
    ...shared,
    thresholds,
    gate,
    inFlightTo: (peerId) => connections.inFlight(peerId),
    feedback: (peerId) => experience.feedback(peerId),
    routeTo: (peerId) => twoHop.routeTo(peerId),
    refusals,
  })
  const views: MemberViews = new MemberViews({
    ...shared,
    directory,
    copies,
    thresholds,
    startedWallMs,
    lastReadingWallMs: () => loadDriver.lastReadingWallMs,
  })
  const loadDriver = closers.keep('load', openLoad(needs, peers, views))
  return { directory, views, loadDriver }
}

/** Measures this host and gossips its load. */
function openLoad(
  {
    engines: { monitor, gate, states, listeners },
    membership,
    observation,
    clock,
    log,
  }: PeersNeeds,
  { twoHop, copies, experience }: Pick<Peers, 'twoHop' | 'copies' | 'experience'>,
  views: MemberViews,
): LoadDriver {
  const { mesh, members } = membership
  const publish = (snapshot: LoadSnapshot): void => {
    // A connection stays open for a while after its path has broken.
    const recipients = countRecipients(members, twoHop.reachable(mesh.subscribers('load')))
    const bytes = encodeLoadSnapshot(snapshot, twoHop.vector(), copies.reports, recipients)
    mesh.publish('load', bytes).catch((error: unknown) => {
      log.debug({ err: error }, 'load snapshot not published; datagrams carry its digest')
    })
  }
  listeners.add({
    handleReadiness: () => {
      publish(monitor.snapshot(clock.nowMs(), clock.wallMs()))
    },
  })
  return new LoadDriver({
    monitor,
    clock,
    log,
    probe: createSystemLoadProbe(),
    publish,
    serviceTimesMs: () => gate.services.expected(gate.queueRatio),
    onDigest: (digest) => {
      members.setLoad(digest)
      if (states.refresh()) publish(monitor.snapshot(clock.nowMs(), clock.wallMs()))
    },
    isAlone: () => views.memberViews().every(({ local, state }) => local || state === 'left'),
    overloadConsequence: (database) => overloadConsequence(views.memberViews(), database),
    onReading: (reading) => {
      members.setLoopDelay(reading.eventLoopDelayMs)
      experience.handleLoopDelay(reading.eventLoopDelayMs)
      observation.listeners.tell((listener) => listener.handleReading?.(reading))
    },
  })
}

function followMembers(
  { membership: { mesh, members, listeners }, engines: { primaries, states }, clock }: PeersNeeds,
  {
    latencyDriver,
    latencyService,
    loads,
    twoHop,
    copies,
    connections,
    experience,
  }: Paths & Queried,
): void {
  // Load sequence numbers restart with the peer, so they are compared within one epoch only.
  const epochOf = (peerId: string): number =>
    members.member(peerId)?.signed.record.datagramEpoch ?? 0
  const handleLoad = (peerId: string, digest: LoadDigest): void => {
    loads.handleDigest(clock.nowMs(), peerId, digest, epochOf(peerId))
  }
  connections.onPeerLoad(handleLoad)
  mesh.onConnection(({ peerId, kind }) => {
    const state = members.stateOf(peerId)
    if (kind === 'opened' && (state === 'alive' || state === 'suspect'))
      latencyDriver.addPeer(peerId)
  })
  mesh.onGossip('load', (from, bytes) => {
    const decoded = decodeLoadSnapshot(bytes)
    if (!decoded.ok || decoded.value.peerId !== from) return 'reject'
    if ((members.stateOf(from) ?? 'left') === 'left') return 'ignore'
    if (loads.handleSnapshot(clock.nowMs(), decoded.value, epochOf(from)))
      copies.handleReports(from, decoded.value.copies ?? [])
    twoHop.handleVector(from, decoded.value.paths)
    return relayVerdict(members, from, decoded.value.recipients)
  })
  listeners.add({
    handleEvent: ({ type, record }) => {
      const { peerId, databases } = record
      const isNew = type === 'member-joined'
      const names = databases.map(({ name }) => name)
      if (isNew) latencyDriver.addPeer(peerId)
      if (isNew) states.handleNewMember()
      if (isNew || type === 'member-updated') {
        experience.handleServing(peerId, names, isNew)
        copies.handleServing(peerId, names)
      }
      if (isNew || type === 'member-updated' || type === 'member-returning')
        primaries.handleRecord(record)
      if (type === 'path-restored') twoHop.handlePathUp(peerId)
      if (type === 'path-restored' || type === 'path-degraded') twoHop.handlePathChange()
    },
    handleGone: (peerId) => {
      latencyDriver.removePeer(peerId)
      loads.remove(peerId)
      copies.handleServing(peerId, [])
      primaries.handleGone(peerId)
      experience.handleGone(peerId)
      twoHop.removePeer(peerId)
    },
    handleForgotten: (peerId) => {
      latencyService.forget(peerId)
    },
    handleRtt: (peerId, rttMs) => {
      latencyDriver.handleRtt(peerId, rttMs)
    },
    handleLost: (peerId) => {
      latencyDriver.handleLost(peerId)
    },
    handleLoad,
  })
}

function pingOf({ membership }: PeersNeeds): (peerId: string) => Promise<number> {
  return (peerId) => membership.mesh.ping(peerId)
}
