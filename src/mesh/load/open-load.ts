/** Sets up the load feature: measures this host's load, gossips it, and stores the peers' loads. */
import { openPlane, type Stoppable } from '../../base/closers.ts'
import { Listeners } from '../../base/listeners.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import type { LoadDigest } from '../membership/core/types.ts'
import type { MembershipPlane } from '../membership/open-membership.ts'
import { countRecipients, relayVerdict } from '../membership/relaying.ts'
import { decodeLoadSnapshot, encodeLoadSnapshot, type LoadReport } from './wire/load.ts'
import { LoadMonitor } from './core/load-monitor.ts'
import { PeerLoads } from './core/peer-loads.ts'
import { slowdownOf } from './core/slow-pace.ts'
import type { CopyReport, LoadSnapshot, LoadThresholds, LoadReading } from './core/types.ts'
import { type CpuWaitWatch, watchCpuWait } from './host/cpu-wait-watch.ts'
import { createSystemLoadProbe } from './host/system-load-probe.ts'
import { LoadDriver } from './load-driver.ts'
import { type OverloadOptions, thresholdsOf } from './options.ts'

type Thresholds = Readonly<Partial<LoadThresholds>>

export interface LoadMonitorDeps {
  readonly peerId: string
  readonly options: OverloadOptions & {
    readonly databases: ReadonlyArray<{ readonly name: string; readonly thresholds: Thresholds }>
  }
  /** Per-database overload thresholds that an embedding program has set, by database name. */
  readonly plugins: { readonly thresholdsOf: ReadonlyMap<string, Thresholds> }
}

export interface LoadDeps extends PlaneDeps {
  readonly monitor: LoadMonitor
  readonly membership: Pick<MembershipPlane, 'mesh' | 'members' | 'listeners'>
  /** Called with each load reading, once a second, after all `LoadListener`s. */
  readonly onReading: (reading: LoadReading) => void
}

export interface LoadListener {
  /** Called with each new load reading of this host, once a second. */
  handleReading?(reading: LoadReading): void
  /** Called each time the node has re-evaluated whether it is overloaded. */
  handleJudged?(): void
  /**
   * Called when a peer's load report arrives. `isLatest` is false if a newer one arrived before.
   */
  handleReport?(report: LoadReport, isLatest: boolean): void
  /** Called with the peer that delivered a gossiped load report, which need not be its author. */
  handleHeard?(peerId: string): void
}

/** Callbacks through which other features add data to this node's load reports and overload log. */
export interface ReportSources {
  /** Filters `peerIds` to the peers that this node can reach directly. */
  reachable(peerIds: readonly string[]): readonly string[]
  paths(): LoadReport['paths']
  copies(): readonly CopyReport[]
  /** Returns the expected time of a new query, by database. */
  serviceTimesMs(): Readonly<Record<string, number>>
  /**
   * Returns the log text that says how an overload affects queries on `database` (null: on all).
   */
  overloadConsequence(database: string | null): string | null
}

export interface LoadPlane extends Stoppable {
  /**
   * Holds the load of this host. The forecast feature passes its result to `monitor.setExpected`.
   */
  readonly monitor: LoadMonitor
  readonly driver: LoadDriver
  readonly cpuWait: CpuWaitWatch
  /** The loads that peers have reported. */
  readonly peers: PeerLoads
  readonly listeners: Listeners<LoadListener>
  /** Registers callbacks that supply extra data for load reports. Call it before `start`. */
  reportFrom(sources: Partial<ReportSources>): void
  /** Gossips a load report now, without waiting for the next interval. */
  publish(): void
  /** Stores a peer's short load report, which arrived on a datagram or a query response. */
  handleDigest(peerId: string, digest: LoadDigest): void
  /** Starts measuring the load. Resolves after the first reading. */
  start(): Promise<void>
  counters(): object
}

export async function openLoad(deps: LoadDeps): Promise<LoadPlane> {
  const { monitor, membership, onReading, clock, log } = deps
  const { mesh, members } = membership
  return await openPlane(log, (closers) => {
    const listeners = new Listeners<LoadListener>(log)
    const sources: ReportSources = {
      reachable: (peerIds) => peerIds,
      paths: () => [],
      copies: () => [],
      serviceTimesMs: () => ({}),
      overloadConsequence: () => null,
    }
    const publish = (snapshot: LoadSnapshot): void => {
      // Count only reachable subscribers: a connection stays open for a while after its link broke.
      const recipients = countRecipients(members, sources.reachable(mesh.subscribers('load')))
      const bytes = encodeLoadSnapshot(snapshot, sources.paths(), sources.copies(), recipients)
      mesh.publish('load', bytes).catch((error: unknown) => {
        log.debug({ err: error }, 'load snapshot not published; datagrams carry its digest')
      })
    }
    const followed = followPeers(deps, listeners)
    const cpuWait = watchCpuWait(clock)
    const driver = new LoadDriver({
      monitor,
      clock,
      log,
      probe: createSystemLoadProbe({ log }),
      publish,
      serviceTimesMs: () => sources.serviceTimesMs(),
      overloadConsequence: (database) => sources.overloadConsequence(database),
      isAlone: () => members.members().every(({ state }) => state === 'left'),
      onDigest: (digest) => {
        members.setLoad(digest)
        listeners.notify((listener) => listener.handleJudged?.())
      },
      onReading: (reading) => {
        const slowdown = slowdownOf(members.aliveCount + 1)
        monitor.setSlowdown(members.self.record.databases.length === 0 ? slowdown : 1)
        followed.peers.slowdown = slowdown
        members.setLoopDelay(reading.eventLoopDelayMs)
        listeners.notify((listener) => listener.handleReading?.(reading))
        onReading(reading)
        cpuWait.tick()
      },
    })
    closers.keep('load', driver)
    return {
      monitor,
      driver,
      cpuWait,
      listeners,
      ...followed,
      reportFrom: (added: Partial<ReportSources>) => {
        Object.assign(sources, added)
      },
      publish: () => {
        publish(monitor.snapshot(clock.nowMs(), clock.wallMs()))
      },
      start: () => driver.start(),
      counters: () => ({ load: driver.counters }),
    }
  })
}

/**
 * Creates the load monitor and validates its thresholds. Call it before the node joins the mesh, so
 * that a start with invalid thresholds does not use up an invitation.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function createLoadMonitor({ peerId, options, plugins }: LoadMonitorDeps): LoadMonitor {
  return new LoadMonitor({
    peerId,
    intervalMs: options.loadIntervalMs,
    thresholds: thresholdsOf(options),
    thresholdsOf: new Map([
      ...options.databases
        .filter(({ thresholds }) => Object.keys(thresholds).length > 0)
        .map(({ name, thresholds }) => [name, thresholds] as const),
      ...plugins.thresholdsOf,
    ]),
  })
}

function followPeers(
  { membership, clock }: LoadDeps,
  listeners: Listeners<LoadListener>,
): Pick<LoadPlane, 'peers' | 'handleDigest'> {
  const { mesh, members } = membership
  const peers = new PeerLoads()
  // A peer's sequence numbers restart when it restarts. The epoch, its start time, tells its runs
  // apart.
  const epochOf = (peerId: string): number =>
    members.member(peerId)?.signed.record.datagramEpoch ?? 0
  const handleDigest = (peerId: string, digest: LoadDigest): void => {
    peers.handleDigest(clock.nowMs(), peerId, digest, epochOf(peerId))
  }
  mesh.onGossip('load', (from, bytes, via) => {
    const decoded = decodeLoadSnapshot(bytes)
    if (!decoded.ok || decoded.value.peerId !== from) return 'reject'
    if ((members.stateOf(from) ?? 'left') === 'left') return 'ignore'
    const isLatest = peers.handleSnapshot(clock.nowMs(), decoded.value, epochOf(from))
    listeners.notify((listener) => listener.handleReport?.(decoded.value, isLatest))
    listeners.notify((listener) => listener.handleHeard?.(via))
    return relayVerdict(members, from, decoded.value.recipients)
  })
  membership.listeners.add({
    handleLoad: handleDigest,
    handleGone: (peerId) => {
      peers.remove(peerId)
    },
  })
  return { peers, handleDigest }
}
