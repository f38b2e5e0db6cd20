/** Opens the query plane of a node: routing, the query server and the program's own queries. */
import { ResultCache } from './cache/core/result-cache.ts'
import { Hedging } from './routing/core/hedging.ts'
import { RetryBudget } from './routing/core/retry-budget.ts'
import { MeshError, notStarted } from '../base/errors.ts'
import { LOCAL_CLIENTS_MAX, STREAMS_PER_CONNECTION_MAX } from '../query-protocol/limits.ts'
import { withOnlyDatabase } from './only-database.ts'
import { QueryServer } from '../query-protocol/server/server.ts'
import { QueryCoalescer } from './cache/coalescing.ts'
import { QUERY_PROTOCOL } from '../query-protocol/types.ts'
import { type Closers, openPlane, type Stoppable } from '../base/closers.ts'
import { DatabaseStrategies } from './routing/database-strategies.ts'
import { HotspotDriver } from './routing/hotspots.ts'
import { gateCounters } from './admission/admission-driver.ts'
import { QueryLog, type QueryLogParts } from './log/query-log.ts'
import { RelayedQueries } from './log/relayed-queries.ts'
import { SlowQueries } from './log/slow-queries.ts'
import type { Peers } from './routing/open-peers.ts'
import { OwnQueries } from './own-queries.ts'
import { PrimaryWait } from '../databases/writer/primary-wait.ts'
import { ReturnWait } from '../databases/copies/return-wait.ts'
import { QueryService, type QueryServiceParts } from './query-service.ts'
import { Sessions } from './placement/sessions.ts'
import { SharedReads } from './cache/shared-reads.ts'
import type { PeersNeeds } from './routing/open-peers.ts'
import { StatementPlans } from './log/statement-plans.ts'
import { UnservedClassifier } from './placement/unserved-classifier.ts'

export interface QueriesNeeds extends PeersNeeds {
  readonly peers: Peers
}

export interface Queries extends Stoppable {
  readonly service: QueryService
  readonly strategies: DatabaseStrategies
  readonly queryLog: QueryLog
  readonly slowQueries: SlowQueries
  /** Statements that PostgreSQL clients send to servers. */
  readonly relayed: RelayedQueries
  /** Queries of the program that runs the node. */
  readonly ownQueries: OwnQueries
  /** Queries of clients and peers. */
  readonly server: QueryServer
  /** Drops the cached results of a database that was replaced or removed. */
  forget(database: string): void
  counters(): object
}

export async function openQueries(needs: QueriesNeeds): Promise<Queries> {
  const { options, plugins, membership, observation, peers, clock, log } = needs
  return await openPlane(log, async (closers) => {
    const routing = openRouting(needs, closers)
    const { service } = routing
    membership.listeners.add({
      handleUnreachable: (peerId) => {
        service.handlePeerDown(peerId)
      },
    })
    const slowQueries = openSlowQueries(needs)
    const logParts = {
      clock,
      mode: options.queryLog,
      self: membership.self,
      nameOf: membership.nameOf,
      isSlow: (database, facts) => slowQueries.isSlow(database, facts),
      onEnd: (query, request) => {
        observation.listeners.tell((listener) => listener.handleQuery?.(query))
        if (query.isSlow) slowQueries.handleSlow(query, request)
      },
      tracing: plugins.tracing,
      defer: setImmediate,
    } satisfies QueryLogParts
    const queryLog = new QueryLog(logParts)
    const relayed = new RelayedQueries({
      ...logParts,
      keep: (query) => queryLog.keep(query),
      onSum: (sum) => observation.listeners.tell((listener) => listener.handleQuerySum?.(sum)),
      inFlightChanged: (inFlight) => needs.engines.monitor.setRelayed(inFlight),
    })
    observation.listeners.add({ handleReading: () => relayed.flush() })
    const handler = withOnlyDatabase(queryLog.watched(service.handle), () =>
      peers.views.databasesView([]).map(({ name }) => name),
    )
    const server = new QueryServer({
      handler,
      compression: peers.compression,
      localClientsMax: LOCAL_CLIENTS_MAX,
      clock,
      log,
    })
    await membership.mesh.handle(
      QUERY_PROTOCOL,
      (stream) => {
        server.accept(stream)
      },
      { inboundStreamsMax: STREAMS_PER_CONNECTION_MAX, isDirect: true },
    )
    return {
      ...routing,
      queryLog,
      slowQueries,
      relayed,
      server,
      ownQueries: new OwnQueries({ handler, clock, log }),
      counters: () => ({ ...routing.counters(), queryServer: server.counters() }),
    }
  })
}

function openSlowQueries({
  options,
  observation,
  membership,
  engines: { engines, gate, uses },
  clock,
  log,
}: QueriesNeeds): SlowQueries {
  const { self } = membership
  const plans = new StatementPlans({ self, engines, gate, uses, clock, mode: options.queryLog })
  const slowQueries = new SlowQueries({
    clock,
    log,
    mode: options.queryLog,
    limits: options.slowQueries,
    planOf: (query, request) => plans.planOf(query, request),
    onKept: (query) => {
      observation.listeners.tell((listener) => listener.handleSlowQuery?.(query))
    },
  })
  for (const { name, slowQueries: limits } of options.databases) slowQueries.setLimits(name, limits)
  return slowQueries
}

function openRouting(
  needs: QueriesNeeds,
  closers: Closers,
): Pick<Queries, 'service' | 'strategies' | 'forget' | 'counters'> {
  const { options, clock } = needs
  const { engines, gate } = needs.engines
  closers.add('queue', () => {
    gate.close(notStarted('ERR_DRAINING', 'the node has stopped'))
  })
  const unserved = openClassifier(needs)
  closers.add('classifier', () => unserved.close())
  const hotspots = openHotspots(needs)
  closers.add('hotspots', () => {
    hotspots.stop()
  })
  const strategies = openStrategies(needs)
  const sharedReads = new SharedReads({
    cache: new ResultCache({ bytesMax: options.cacheBytes, ageMsMax: options.cacheAgeMs }),
    coalescer: options.coalesce ? new QueryCoalescer(clock) : null,
    engines,
    clock,
  })
  closers.add('shared reads', () => {
    sharedReads.stop()
  })
  const primaryWait = new PrimaryWait({
    primaryOf: (database) => needs.engines.primaries.inUse(database)?.peerId ?? null,
    isPrimaryUp: (database) => needs.peers.directory.hasPrimary(database),
    clock,
  })
  closers.add('waiting writes', () => {
    primaryWait.stop()
  })
  const parts = engineParts(needs)
  const { retryBudget } = parts
  const returnWait = new ReturnWait({ returning: needs.peers.returning, retryBudget, clock })
  const service = new QueryService({
    primaryWait,
    returnWait,
    ...peerParts(needs),
    ...parts,
    classifyUnserved: unserved.classify,
    hotspots,
    sharedReads,
    strategies: (database) => strategies.of(database),
  })
  closers.add('transactions', () => {
    service.stop()
  })
  return {
    service,
    strategies,
    forget: (database) => {
      sharedReads.handleWrite(database)
    },
    counters: () => ({
      queries: service.counters,
      transactions: service.transactionCounters,
      hotspots: hotspots.counters,
      queue: gateCounters(gate),
      sharedReads: sharedReads.counters,
      returning: returnWait.counters,
      ...gate.services.counters,
    }),
  }
}

function openClassifier({
  engines: { processes },
  peers: { directory },
}: QueriesNeeds): UnservedClassifier {
  return new UnservedClassifier({
    kindsOf: (database) => directory.engineKinds(database),
    create: {
      duckdb: () => Promise.resolve(processes.classifier),
      postgres: async () =>
        (
          await import('../engines/postgres/statements/offline-classifier.ts')
        ).createOfflineClassifier(),
    },
  })
}

function openHotspots({ options, peers, observation, ...needs }: QueriesNeeds): HotspotDriver {
  return new HotspotDriver({
    ...needs,
    options: options.routing.hotspots,
    otherCopies: (database) =>
      peers.directory
        .peerViews(database)
        .filter(({ status, ready, overloaded }) => status === 'healthy' && ready && !overloaded)
        .length,
    publish: observation.publish,
  })
}

function openStrategies({ options, plugins, random }: QueriesNeeds): DatabaseStrategies {
  return new DatabaseStrategies({
    standard: plugins.strategy ?? options.strategy,
    custom: plugins.strategies,
    random,
    ofDatabase: new Map([
      ...options.databases.flatMap(({ name, strategy }): Array<[string, string]> =>
        strategy === null ? [] : [[name, strategy]],
      ),
      ...plugins.strategyOf,
    ]),
  })
}

/** Parts of the local node that the query service uses. */
function engineParts({ options, clock, random, ...needs }: QueriesNeeds) {
  const { engines, gate, uses, monitor } = needs.engines
  const { experience } = needs.peers
  return {
    engines,
    gate,
    uses,
    clock,
    random,
    localLoad: () => monitor.digest(),
    inFlightChanged: (inFlight) => {
      monitor.setInFlight(inFlight)
    },
    transactions: {
      openMax: options.transactionsMax,
      idleMs: options.transactionIdleMs,
      lifetimeMs: options.transactionLimitMs,
    },
    retryBudget: new RetryBudget(options.routing.retries),
    hedging: new Hedging(options.routing.hedging),
    routing: options.routing.decision,
    sessions: new Sessions({
      affinity: experience.affinity,
      readYourWritesMs: options.readYourWritesMs,
      isTableAffine: options.tableAffinity,
      warmPlaces: experience.warmPlaces,
      clock,
    }),
  } satisfies Partial<QueryServiceParts>
}

/** Parts of the peer plane that the query service uses. */
function peerParts({ engines, membership, peers, clock }: QueriesNeeds) {
  const { connections, directory, experience, twoHop, latencyService, refusals, views } = peers
  const { services } = engines.gate
  return {
    self: membership.self,
    permissions: membership.permissions,
    refusalOf: (access) => membership.partitions.refusalOf(access),
    localView: (database, isForwarded) => directory.localView(database, isForwarded),
    peerViews: (database) => directory.peerViews(database),
    databaseNames: () => views.databasesView([]).map(({ name }) => name),
    peerName: membership.nameOf,
    latencyTo: (peerId) => directory.latencyTo(peerId),
    ping: (peerId) => membership.mesh.ping(peerId),
    routeTo: (peerId) => twoHop.routeTo(peerId),
    isReachable: (peerId) => twoHop.isReachable(peerId),
    forward: async (peerId, request, forwardOptions) => {
      try {
        return await connections.query(peerId, request, forwardOptions)
      } catch (error) {
        if (error instanceof MeshError && error.code === 'ERR_FORBIDDEN') {
          const to = request.finalPeerId === '' ? peerId : request.finalPeerId
          // The peer forbids it to the relay, not to this node: take another way.
          if (to !== peerId && error.details['peerId'] === peerId) twoHop.handleWayDown(to, peerId)
          else if (request.visited.length === 1) refusals.handleRefusal(to, error)
        }
        if (error instanceof MeshError && error.code === 'ERR_PEER_UNREACHABLE') {
          // Behind a relay only the route is known to be down, not the relay itself.
          if (request.finalPeerId === '' || request.finalPeerId === peerId)
            twoHop.handlePathDown(peerId)
          else twoHop.handleWayDown(request.finalPeerId, peerId)
        }
        throw error
      }
    },
    requestProbes: (candidates) => {
      experience.requestProbes(candidates)
    },
    onDispatch: (peerId, request) => {
      experience.handleDispatch(peerId)
      services.handleDispatch(request)
    },
    onOutcome: (peerId, attempt) => {
      experience.handleOutcome(peerId, attempt)
      services.handleOutcome(attempt)
    },
    onDelivered: (peerId, traffic) => {
      latencyService.handleQuery(clock.nowMs(), peerId, traffic)
    },
  } satisfies Partial<QueryServiceParts>
}
