/**
 * A node as src/node/node.ts composes it, on virtual time: the query plane's own classes
 * (QueryService with Forwarding, PeerExperience, admission, the load and latency drivers) over a
 * network that is a delay. Membership, keys, two-hop routes and sessions are left out.
 *
 * Views of self and peers are those of PeerDirectory.localView and #peerView, line by line; all
 * members are alive. Load and latencies come in where node.ts lets them in: snapshots by gossip,
 * digests on datagrams and on the answers of queries, round trips of datagrams and pings.
 */
import { Admission } from '../../../src/queries/admission/core/admission.ts'
import { ResultCache } from '../../../src/queries/cache/core/result-cache.ts'
import { PeerLatencies } from '../../../src/mesh/latency/core/peer-latencies.ts'
import { peerStatus, type StatusThresholds } from '../../../src/mesh/latency/core/peer-status.ts'
import { LoadMonitor } from '../../../src/mesh/load/core/load-monitor.ts'
import { PeerLoads, serviceMsOf } from '../../../src/mesh/load/core/peer-loads.ts'
import type { LoadSnapshot } from '../../../src/mesh/load/core/types.ts'
import type { LoadDigest } from '../../../src/mesh/membership/core/types.ts'
import { parseRoutingOptions } from '../../../src/queries/routing/core/options.ts'
import { Hedging } from '../../../src/queries/routing/core/hedging.ts'

import { excessRatio } from '../../../src/queries/routing/core/pressure.ts'
import { RetryBudget } from '../../../src/queries/routing/core/retry-budget.ts'
import { StrategySet } from '../../../src/queries/routing/core/strategies/registry.ts'
import type { LocalView, PeerView, Site } from '../../../src/queries/routing/core/types.ts'
import type { Random } from '../../../src/base/core/random.ts'
import { PriceRouting } from '../../../src/queries/routing/price-routing.ts'
import { ReadBalance } from '../../../src/queries/routing/read-balance.ts'
import { ReadTimes } from '../../../src/queries/routing/read-times.ts'
import { HotspotDriver } from '../../../src/queries/routing/hotspots.ts'
import { LatencyDriver } from '../../../src/mesh/latency/latency-driver.ts'
import { LoadDriver } from '../../../src/mesh/load/load-driver.ts'
import type { NodeOptions } from '../../../src/node/config/options.ts'
import { PeerExperience } from '../../../src/queries/routing/experience.ts'
import { AdmissionDriver } from '../../../src/queries/admission/admission-driver.ts'
import { QueryService } from '../../../src/queries/query-service.ts'
import { Sessions } from '../../../src/queries/placement/sessions.ts'
import { SharedReads } from '../../../src/queries/cache/shared-reads.ts'
import type { QueryResponse } from '../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../src/query-protocol/wire/types.ts'
import { DATABASE, type CpuBoundEngine, type SleepingEngine } from './engines.ts'
import type { VirtualTime } from './virtual-time.ts'
import { testDatabases, type TestDatabases } from '../../../test/support/databases.ts'
import { silentLog } from '../../../test/support/log.ts'

export type BenchEngine = SleepingEngine | CpuBoundEngine

/** The simulated mesh, as a node uses it. */
export interface Surroundings {
  send(
    from: SimulatedNode,
    toPeerId: string,
    request: QueryRequest,
    signal: AbortSignal,
  ): Promise<QueryResponse>
  publish(from: SimulatedNode, snapshot: LoadSnapshot): void
  /** Resolves with the round trip. */
  ping(from: SimulatedNode, toPeerId: string): Promise<number>
}

export interface SimulatedNodeDeps {
  readonly peerId: string
  readonly site: Site
  /** Null for an entry node without a copy. */
  readonly engine: BenchEngine | null
  readonly options: NodeOptions
  readonly time: VirtualTime
  readonly random: Random
  readonly surroundings: Surroundings
}

export class SimulatedNode {
  readonly peerId: string
  readonly site: Site
  readonly engine: BenchEngine | null
  readonly options: NodeOptions
  readonly monitor: LoadMonitor
  readonly loads = new PeerLoads()
  readonly service: QueryService
  readonly experience: PeerExperience
  /** The load digest that this node's datagrams carry. */
  datagramLoad: LoadDigest
  readonly #time: VirtualTime
  readonly #thresholds: StatusThresholds
  readonly #latencies: PeerLatencies
  readonly #latencyDriver: LatencyDriver
  readonly #loadDriver: LoadDriver
  readonly #admission: AdmissionDriver
  readonly #databases: TestDatabases
  readonly #readTimes: ReadTimes
  readonly #peers = new Map<string, SimulatedNode>()
  /** Queries dispatched to a peer whose answer has not ended (QueryConnections.inFlight). */
  readonly #inFlightTo = new Map<string, number>()

  constructor({ peerId, site, engine, options, time, random, surroundings }: SimulatedNodeDeps) {
    this.peerId = peerId
    this.site = site
    this.engine = engine
    this.options = options
    this.#time = time
    this.#thresholds = {
      cpuPercent: options.cpuThresholdPercent,
      memoryPercent: options.memoryThresholdPercent,
      latencyMs: options.latencyThresholdMs,
      failures: options.unhealthyAfterFailures,
    }
    const common = { clock: time, random, log: silentLog }
    this.#latencies = new PeerLatencies(
      { pingIntervalMs: options.pingIntervalMs, pingTimeoutMs: options.pingTimeoutMs },
      random,
    )
    this.#latencyDriver = new LatencyDriver({
      ...common,
      latencies: this.#latencies,
      isConnected: () => true,
      ping: (to) => surroundings.ping(this, to),
      onRtt: () => undefined,
      onLost: () => undefined,
    })
    this.monitor = new LoadMonitor({
      peerId,
      intervalMs: options.loadIntervalMs,
      thresholds: {
        cpuPercent: options.cpuThresholdPercent,
        memoryPercent: options.memoryThresholdPercent,
        leaveMarginPercent: options.overloadLeaveMarginPercent,
        dwellMs: options.overloadDwellMs,
      },
    })
    this.monitor.setReadyDatabases(engine === null ? [] : [DATABASE])
    this.datagramLoad = this.monitor.digest()
    this.experience = new PeerExperience({
      ...common,
      nameOf: (id) => id,
      publish: () => undefined,
      inFlightAt: (id) => this.loads.get(id)?.inFlight ?? null,
      roundTripMs: (id) => this.#latencyTo(id),
      ping: (id) => surroundings.ping(this, id),
    })
    this.#loadDriver = new LoadDriver({
      ...common,
      monitor: this.monitor,
      probe: {
        read: () =>
          Promise.resolve({
            cpuPercent: engine?.readCpuPercent() ?? 5,
            memoryPercent: 20,
            memoryBytes: 1e8,
            processCpuPercent: 0,
            eventLoopDelayMs: 0,
          }),
        close: () => undefined,
      },
      publish: (snapshot) => {
        surroundings.publish(this, snapshot)
      },
      serviceTimesMs: () =>
        this.#admission.services.expected(time.nowMs(), this.#admission.queueRatio),
      onDigest: (digest) => {
        this.datagramLoad = digest
      },
      onReading: ({ eventLoopDelayMs: delayMs }) => {
        this.experience.handleLoopDelay(delayMs)
      },
    })
    this.#admission = new AdmissionDriver(new Admission({ limitMax: options.inFlightMax }), time)
    const byName = new StrategySet({ random })
    const standard = byName.get(options.strategy)
    const self = { peerId, name: peerId }
    this.#databases = testDatabases({ self, engines: engine === null ? [] : [engine], clock: time })
    const routing = parseRoutingOptions({
      failoverMax: options.failoverMax,
      staleAfterMs: 3 * options.loadIntervalMs,
    })
    const views = {
      selfPeerId: peerId,
      databases: this.#databases.databases,
      localView: (_database: string, isForwarded = false) => this.#localView(isForwarded),
      peerViews: () => this.#peerViews(),
    }
    this.#readTimes = new ReadTimes({
      ...views,
      monitor: this.monitor,
      options: routing,
      clock: time,
    })
    this.service = new QueryService({
      ...common,
      ...views,
      balance: new ReadBalance({ ...views, coresFor: (name) => this.monitor.coresFor(name) }),
      readTimes: this.#readTimes,
      self,
      engines: new Map(engine === null ? [] : [[DATABASE, engine]]),
      peerName: (id) => id,
      latencyTo: (id) => this.#latencyTo(id),
      isReachable: () => true,
      routeTo: () => null,
      ping: () => Promise.resolve(),
      forward: async (to, request, { signal }) => {
        this.#countInFlight(to, 1)
        try {
          return await surroundings.send(this, to, request, signal)
        } finally {
          this.#countInFlight(to, -1)
        }
      },
      localLoad: () => this.monitor.digest(),
      classifyUnserved: () => Promise.resolve('read'),
      inFlightChanged: (inFlight) => {
        this.monitor.setInFlight(inFlight)
      },
      refusalOf: () => null,
      onDelivered: () => undefined,
      onDispatch: (to) => this.experience.handleDispatch(to),
      onOutcome: (to, attempt) => this.experience.handleOutcome(to, attempt),
      requestProbes: (candidates) => {
        this.experience.requestProbes(candidates)
      },
      // Off, as by default.
      sharedReads: new SharedReads({
        cache: new ResultCache({ bytesMax: options.cacheBytes, ageMsMax: options.cacheAgeMs }),
        coalescer: null,
        clock: time,
      }),
      retryBudget: new RetryBudget(),
      hedging: new Hedging({ afterMs: options.hedgeAfterMs }),
      hotspots: new HotspotDriver({
        ...common,
        options: { queriesPerSecond: options.hotspotPerSecond },
        publish: () => undefined,
        otherCopies: () =>
          this.#peerViews().filter(
            ({ status, ready, overloaded }) => status === 'healthy' && ready && !overloaded,
          ).length,
      }),
      sessions: new Sessions({
        affinity: this.experience.affinity,
        readYourWritesMs: options.readYourWritesMs,
        warmPeers: this.experience.warmPeers,
        clock: time,
      }),
      pricing: new PriceRouting(options.withinMs, () => options.cpuThresholdPercent),
      strategies: () => ({ standard, byName }),
      admission: this.#admission,
      routing,
    })
  }

  /** Adds peers as if they had joined: they are measured from now on, and start slowly. */
  meet(peers: readonly SimulatedNode[]): void {
    for (const peer of peers) {
      if (peer === this) continue
      this.#peers.set(peer.peerId, peer)
      this.#latencyDriver.addPeer(peer.peerId)
      if (peer.engine === null) continue
      const { kind: engine, role } = peer.engine
      this.#databases.setMember(peer.peerId, [{ name: DATABASE, engine, role }])
      this.experience.handleServing(peer.peerId, [DATABASE], true)
    }
  }

  start(): void {
    this.#loadDriver.start().catch((error: unknown) => {
      this.#time.fail(error)
    })
  }

  /** Pins the load, as `rdb drill` does. */
  drill(cpuPercent: number, forMs: number): void {
    this.#loadDriver.startDrill({ cpuPercent, memoryPercent: null, forMs })
  }

  handleRtt(peerId: string, rttMs: number): void {
    this.#latencyDriver.handleRtt(peerId, rttMs)
  }

  handleDigest(peerId: string, digest: LoadDigest): void {
    this.loads.handleDigest(this.#time.nowMs(), peerId, digest)
  }

  handleSnapshot(snapshot: LoadSnapshot): void {
    this.loads.handleSnapshot(this.#time.nowMs(), snapshot)
  }

  /** Queries that run or wait here. */
  get queriesHere(): number {
    return this.#admission.running + this.#admission.waitingTotal
  }

  get limit(): number {
    return this.#admission.limit
  }

  #countInFlight(peerId: string, change: 1 | -1): void {
    this.#inFlightTo.set(peerId, (this.#inFlightTo.get(peerId) ?? 0) + change)
  }

  #latencyTo(peerId: string): number | null {
    const summary = this.#latencies.summary(peerId)
    return summary !== null && summary.samples > 0 ? summary.distanceMs : null
  }

  #localView(isForwarded: boolean): LocalView {
    const { monitor } = this
    const { running, waitingTotal, limit } = this.#admission
    const isQueueing = waitingTotal > (isForwarded ? limit : 0)
    return {
      peerId: this.peerId,
      name: this.peerId,
      site: this.site,
      prices: this.options.prices,
      role: this.engine?.role ?? null,
      ready: this.engine !== null,
      draining: false,
      overloaded: monitor.overloaded || isQueueing,
      isInDrill: monitor.drill,
      overloadReason:
        monitor.overloadReason ??
        (isQueueing ? `queue holds ${waitingTotal} behind ${running} that run` : null),
      cpuPercent: monitor.cpuPercent,
      memoryPercent: monitor.memoryPercent,
      inFlight: running + waitingTotal,
      excessRatio: Math.max(
        excessRatio(monitor, monitor.options),
        Math.min(1, waitingTotal / limit),
      ),
      lagMs: null,
      expectedOverload:
        this.options.forecast === 'on' ? monitor.expectedOverload(monitor.options) : null,
      serviceMs: this.#admission.services.typicalMs(this.#time.nowMs(), DATABASE),
      trouble: isForwarded ? undefined : this.#troubleAt(this.peerId),
    }
  }

  #troubleAt(peerId: string): PeerView['trouble'] {
    const owner = this.#databases.databases.get(DATABASE)
    return this.#readTimes.troubleAt(owner, peerId, this.#time.nowMs())
  }

  #peerViews(): PeerView[] {
    const views: PeerView[] = []
    for (const peer of this.#peers.values())
      if (peer.engine !== null) views.push(this.#peerView(peer.peerId, peer.engine.role, peer))
    return views
  }

  #peerView(
    peerId: string,
    role: 'replica',
    { site, options: { capacity, prices } }: SimulatedNode,
  ): PeerView {
    const [load, trouble] = [this.loads.get(peerId), this.#troubleAt(peerId)]
    return {
      peerId,
      trouble,
      isSlowed: trouble?.code === 'slow',
      name: peerId,
      role,
      site,
      capacity,
      prices,
      lagMs: null,
      feedback: this.experience.feedback(peerId),
      state: 'alive',
      status: peerStatus({
        state: 'alive',
        latency: this.#latencies.summary(peerId),
        load,
        thresholds: this.#thresholds,
      }).status,
      ready: load?.readyDatabases?.includes(DATABASE) ?? true,
      latencyMs: this.#latencyTo(peerId),
      overloaded: load?.overloaded ?? false,
      isInDrill: load?.drill === true,
      cpuPercent: load?.cpuPercent ?? null,
      memoryPercent: load?.memoryPercent ?? null,
      expected: this.options.forecast === 'on' ? (load?.expected ?? null) : null,
      inFlightThere: load?.inFlight ?? 0,
      serviceMs: load === null ? null : serviceMsOf(load, DATABASE),
      inFlightFromHere: this.#inFlightTo.get(peerId) ?? 0,
      loadAgeMs: load === null ? null : this.#time.nowMs() - load.reportedAtMs,
    }
  }
}
