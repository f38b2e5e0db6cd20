/**
 * The plane that measures the paths to the peers: round trips, distances, and detours around broken
 * paths. Together with their loads, that gives the health of the peers.
 */
import { openPlane, type Stoppable } from '../../base/closers.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import type { LoadPlane } from '../load/open-load.ts'
import type { MembershipPlane } from '../membership/open-membership.ts'
import { PeerLatencies } from './core/peer-latencies.ts'
import { TwoHopRoutes } from './core/two-hop.ts'
import type { TwoHopOptions } from './core/two-hop-options.ts'
import { DeadConnections } from './dead-connections.ts'
import { Distances } from './distances.ts'
import { LatencyDriver, type LatencyDriverDeps } from './latency-driver.ts'
import { LatencyService } from './latency-service.ts'
import type { PingOptions } from './options.ts'
import { PeerHealth } from './peer-health.ts'
import { TwoHopDriver } from './two-hop.ts'
import { isActive } from '../membership/core/members/member-table.ts'

export interface LatencyDeps extends PlaneDeps, Pick<LatencyDriverDeps, 'onRtt' | 'onLost'> {
  readonly options: PingOptions & {
    readonly loadIntervalMs: number
    readonly routing: { readonly twoHop: TwoHopOptions }
  }
  readonly membership: MembershipPlane
  readonly load: LoadPlane
}

export interface LatencyPlane extends Stoppable {
  /** Recent round trips to each peer. */
  readonly peers: PeerLatencies
  readonly driver: LatencyDriver
  /** History and traffic of each path. */
  readonly service: LatencyService
  readonly twoHop: TwoHopDriver
  readonly distances: Distances
  readonly health: PeerHealth
  counters(): object
}

export async function openLatency(deps: LatencyDeps): Promise<LatencyPlane> {
  const { options, membership, load, onRtt, onLost, clock, random, log } = deps
  const { pingIntervalMs, pingTimeoutMs, latencyThresholdMs, unhealthyAfterFailures } = options
  const { mesh } = membership
  return await openPlane(log, (closers) => {
    const isLeftOut = (peerId: string): boolean => mesh.isLeftOut(peerId)
    const hasCopy = (peerId: string): boolean =>
      membership.members.member(peerId)?.signed.record.databases.length !== 0
    const latencies = new PeerLatencies(
      { pingIntervalMs, pingTimeoutMs },
      random,
      isLeftOut,
      hasCopy,
    )
    const twoHop = new TwoHopDriver({
      routes: new TwoHopRoutes({ selfPeerId: mesh.peerId, options: options.routing.twoHop }),
      membership,
      latencies,
      loads: load.peers,
      failuresMax: unhealthyAfterFailures,
      vectorIntervalMs: 1.5 * options.loadIntervalMs,
      clock,
      log,
    })
    closers.keep('two-hop routes', twoHop)
    const deadConnections = new DeadConnections({
      mesh,
      twoHop,
      isAlive: (peerId) => membership.members.stateOf(peerId) === 'alive',
      pathTo: (peerId) => membership.members.paths().find((path) => path.peerId === peerId),
      nameOf: membership.nameOf,
      pingTimeoutMs,
      failuresMax: unhealthyAfterFailures,
      clock,
      log,
    })
    closers.keep('dead connections', deadConnections)
    const service = new LatencyService({
      clock,
      thresholdMs: latencyThresholdMs,
      latencyTo: (peerId) => latencies.summary(peerId),
    })
    const driver = new LatencyDriver({
      latencies,
      clock,
      log,
      isConnected: (peerId) => mesh.connectedPeers().includes(peerId),
      ping: (peerId) => mesh.ping(peerId),
      probe: (peerId) => membership.driver.probe(peerId),
      onRtt: (peerId, rttMs, source) => {
        service.handleRtt(peerId, rttMs, source)
        onRtt(peerId, rttMs, source)
        twoHop.handleAnswered(peerId, source)
      },
      onLost: (peerId, source) => {
        service.handleLost(peerId, source)
        onLost(peerId, source)
        twoHop.handleLost(peerId, source)
        deadConnections.handleLost(peerId)
      },
    })
    closers.keep('latency', driver)
    followMembers(deps, { driver, service, twoHop })
    twoHop.start()
    return {
      peers: latencies,
      driver,
      service,
      twoHop,
      distances: createDistances(membership, latencies),
      health: new PeerHealth({
        latencies,
        monitor: load.monitor,
        loads: load.peers,
        isAllowed: membership.access.isAllowed,
        thresholds: { latencyMs: latencyThresholdMs, failures: unhealthyAfterFailures },
      }),
      counters: () => ({ twoHop: twoHop.counters }),
    }
  })
}

function createDistances(
  { mesh: { peerId: selfPeerId }, members, coordinates, nameOf }: MembershipPlane,
  latencies: PeerLatencies,
): Distances {
  return new Distances({
    selfPeerId,
    latencyTo: (peerId) => latencies.summary(peerId),
    members: () =>
      [{ state: members.selfState, signed: members.self }, ...members.members()]
        .filter(({ state }) => state !== 'left')
        .map(({ state, signed: { record } }) => ({
          peerId: record.peerId,
          name: nameOf(record.peerId),
          state,
        })),
    coordinateOf: (peerId) => (peerId === selfPeerId ? coordinates.self : coordinates.of(peerId)),
  })
}

function followMembers(
  { membership: { mesh, members, listeners }, load }: LatencyDeps,
  { driver, service, twoHop }: Pick<LatencyPlane, 'driver' | 'service' | 'twoHop'>,
): void {
  mesh.onConnection(({ peerId, kind }) => {
    if (kind !== 'opened' || !isActive({ state: members.stateOf(peerId) })) return
    twoHop.handleConnected(peerId)
    driver.addPeer(peerId)
  })
  load.reportFrom({
    paths: () => twoHop.vector(),
    reachable: (peerIds) => twoHop.reachable(peerIds),
  })
  load.listeners.add({
    handleReport: ({ peerId, paths }) => twoHop.handleVector(peerId, paths),
    handleHeard: (peerId) => driver.handleHeard(peerId),
  })
  listeners.add({
    handleEvent: ({ type, record: { peerId } }) => {
      if (type === 'member-joined')
        driver.addPeer(peerId, { isOnDemand: members.topology.isFellowLeaf(peerId) })
      if (type === 'path-restored') twoHop.handlePathUp(peerId)
      if (type === 'path-restored' || type === 'path-degraded') twoHop.handlePathChange()
      if (type === 'member-suspected') twoHop.handleSuspected(peerId)
    },
    handleGone: (peerId) => {
      driver.removePeer(peerId)
      twoHop.removePeer(peerId)
    },
    handleForgotten: (peerId) => service.forget(peerId),
    handleRtt: (peerId, rttMs) => driver.handleRtt(peerId, rttMs),
    handleLost: (peerId) => driver.handleLost(peerId),
  })
}
