/**
 * Sets up a node's query handling: the query service, the query log, the server for clients and
 * peers, and the queries of an embedding program.
 */
import { background } from '../base/background.ts'
import { openPlane, type Closers, type Stoppable } from '../base/closers.ts'
import { MeshError, notStarted } from '../base/errors.ts'
import { pause } from '../base/time/clock.ts'
import { withDeadline } from '../base/time/with-deadline.ts'
import type { Tracing } from '../base/tracing.ts'
import type { Engines } from '../databases/local/open-engines.ts'
import type { DatabasesOptions } from '../databases/options.ts'
import { isListed } from '../databases/writer/core/primary-choice.ts'
import { LOCAL_CLIENTS_MAX, STREAMS_PER_CONNECTION_MAX } from '../query-protocol/limits.ts'
import { QueryServer } from '../query-protocol/server/server.ts'
import { QUERY_PROTOCOL } from '../query-protocol/types.ts'
import { admissionCounters, AdmissionDriver } from './admission/admission-driver.ts'
import { Admission } from './admission/core/admission.ts'
import { QueryCoalescer } from './cache/coalescing.ts'
import { ResultCache } from './cache/core/result-cache.ts'
import { SharedReads } from './cache/shared-reads.ts'
import { ListedQueries } from './listed-queries.ts'
import { QueryLog, type QueryLogDeps } from './log/query-log.ts'
import { RelayedQueries, type QuerySum } from './log/relayed-queries.ts'
import { SlowQueries, type SlowQueriesDeps } from './log/slow-queries.ts'
import { StatementCosts } from './log/statement-costs.ts'
import { StatementPlans } from './log/statement-plans.ts'
import type { QueryRecord, SlowQueryView } from './log/views.ts'
import { withOnlyDatabase } from './only-database.ts'
import type { QueriesOptions } from './options.ts'
import { OwnQueries } from './own-queries.ts'
import { Sessions } from './placement/sessions.ts'
import { UnservedClassifier } from './placement/unserved-classifier.ts'
import { Waits } from './placement/waits.ts'
import { QueryService, type QueryServiceDeps } from './query-service.ts'
import { Hedging } from './routing/core/hedging.ts'
import { canRelieve } from './routing/core/pressure.ts'
import { RetryBudget } from './routing/core/retry-budget.ts'
import type { StrategyFactory } from './routing/core/strategies/registry.ts'
import { DatabaseStrategies } from './routing/database-strategies.ts'
import { HotspotDriver } from './routing/hotspots.ts'
import type { RoutingDeps, RoutingPlane } from './routing/open-routing.ts'
import { PriceRouting } from './routing/price-routing.ts'
import { OverloadLog } from './routing/overload-consequence.ts'
import { ReadBalance } from './routing/read-balance.ts'
import { isShortThroughPeer, type ReadShares } from './routing/read-shares.ts'
import type { Discovery } from '../databases/discovery/open-discovery.ts'
import type { PausesPlane } from '../databases/pauses/open-pauses.ts'
import { withPauses } from './paused-queries.ts'

const REPLACED_PING_MS = 250
const LOSS_REPORT_MS = 1_000

export interface QueriesDeps extends Omit<RoutingDeps, 'options' | 'memberViews'> {
  readonly options: QueriesOptions &
    DatabasesOptions & {
      readonly queryLog: QueryLogDeps['mode']
      readonly slowQueries: SlowQueriesDeps['limits']
    }
  /** Routing strategies and tracing supplied by the program that embeds the node. */
  readonly plugins: {
    readonly strategies: Readonly<Record<string, StrategyFactory>>
    readonly strategy: string | null
    readonly strategyOf: ReadonlyMap<string, string>
    readonly tracing?: Tracing | undefined
  }
  readonly engines: Engines
  readonly discovery?: Pick<Discovery, 'lookup'>
  readonly pauses: Pick<PausesPlane, 'gate'>
  readonly routing: RoutingPlane
  /** Called when a query has ended. */
  readonly onQuery: (query: QueryRecord) => void
  /**
   * Called with batched totals of PostgreSQL clients' queries, when there are too many queries to
   * call `onQuery` for each.
   */
  readonly onQuerySum: (sum: QuerySum) => void
  /** Called when a slow query has been recorded, together with its execution plan. */
  readonly onSlowQuery: (query: SlowQueryView) => void
}

export interface Queries extends Stoppable {
  readonly service: QueryService
  readonly waits: Pick<Waits, 'handleStopping'>
  readonly strategies: DatabaseStrategies
  readonly pricing: PriceRouting
  readonly queryLog: QueryLog
  readonly slowQueries: SlowQueries
  readonly statementCosts: StatementCosts
  /**
   * Records the statements that PostgreSQL clients send through this node to PostgreSQL servers.
   */
  readonly relayed: RelayedQueries
  readonly balance: ReadBalance
  readonly readShares: ReadShares
  /** Runs the queries of the program that embeds the node. */
  readonly ownQueries: OwnQueries
  /** Accepts query streams from clients and peers. */
  readonly server: QueryServer
  /** Drops the cached results of a database that was replaced or removed. */
  forget(database: string): void
  counters(): object
}

export async function openQueries(deps: QueriesDeps): Promise<Queries> {
  const {
    options,
    plugins,
    membership,
    load,
    databases,
    routing,
    onQuery,
    onQuerySum,
    clock,
    log,
  } = deps
  return await openPlane(log, async (closers) => {
    const placement = openPlacement(deps, closers)
    const { service, balance, readShares } = placement
    logOverloads(deps, balance)
    membership.listeners.add({
      handleUnreachable: (peerId) => {
        service.handlePeerDown(peerId)
      },
    })
    databases.listeners.add({
      handleReplaced: (database, peerId) =>
        background(leaveReplaced(deps, service, database, peerId)),
    })
    const slowQueries = openSlowQueries(deps)
    const logDeps = {
      clock,
      mode: options.queryLog,
      self: membership.self,
      nameOf: membership.nameOf,
      isSlow: (database, facts) => slowQueries.isSlow(database, facts),
      onEnd: (query, request) => {
        onQuery(query)
        if (query.isSlow) slowQueries.handleSlow(query, request)
      },
      tracing: plugins.tracing,
      defer: setImmediate,
    } satisfies QueryLogDeps
    const statementCosts = new StatementCosts({
      mode: options.queryLog,
      copyAt: (database, peerId) => databases.get(database).kindAt(peerId),
    })
    const queryLog = new QueryLog({ ...logDeps, costs: statementCosts })
    const relayed = new RelayedQueries({
      ...logDeps,
      onEnd: onQuery,
      onSlow: (query, request) => slowQueries.handleSlow(query, request),
      statementsAt: balance.at,
      isShortOfCpu: () => routing.readTimes.isStarved || load.monitor.isPressed,
      onStatement: (statement, decision, stay) => {
        const { database, peerId, isRead, endedMs } = statement
        routing.readTimes.handleEnd(statement)
        statementCosts.count(statement, stay)
        service.placement.dispatch.counts.countRelayed(decision)
        if (!isRead) return
        readShares.count(database, peerId, stay, endedMs)
        if (decision === 'forward' && isShortThroughPeer(statement, databases.get(database)))
          readShares.countShortThroughPeer(database, endedMs)
      },
      keep: (query) => queryLog.keep(query),
      onSum: onQuerySum,
      inFlightChanged: (inFlight) => load.monitor.setRelayed(inFlight),
    })
    load.listeners.add({ handleReading: () => relayed.flush() })
    const pausable = withPauses(queryLog.watched(service.handle), deps.pauses.gate, clock)
    const handler = withOnlyDatabase(pausable, () => databases.names())
    const server = new QueryServer({
      handler,
      compression: routing.compression,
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
      ...placement,
      queryLog,
      statementCosts,
      slowQueries,
      relayed,
      server,
      ownQueries: new OwnQueries({ handler, clock, log }),
      counters: () => ({
        ...placement.counters(),
        queryServer: server.counters(),
        queryLog: queryLog.counters,
      }),
    }
  })
}

/**
 * After a takeover, fails the requests that still wait at the old primary, if it does not answer a
 * ping. Failure detection would notice only later, or never if other members still reach that node.
 * An old primary that is reachable fails these requests itself.
 */
async function leaveReplaced(
  { membership, databases, clock }: QueriesDeps,
  service: QueryService,
  database: string,
  peerId: string,
): Promise<void> {
  // After a planned handover, the old primary no longer claims the role and has answered all its
  // requests. So act only if the peer still claims to be the primary.
  const isUnaware = (): boolean =>
    databases
      .get(database)
      .remoteCopies()
      .some((copy) => copy.peerId === peerId && copy.offer.role === 'primary')
  if (!isUnaware()) return
  const timeoutError = (): Error => new Error('the ping was not answered')
  const deadline = { clock, timeoutMs: REPLACED_PING_MS, timeoutError }
  const [ping] = await Promise.allSettled([
    withDeadline(deadline, () => membership.mesh.ping(peerId)),
  ])
  if (ping.status === 'rejected' && isUnaware()) service.handlePeerDown(peerId, database)
}

function openSlowQueries({
  options,
  onSlowQuery,
  databases,
  membership,
  engines: { engines, uses },
  routing: { admission },
  clock,
  log,
}: QueriesDeps): SlowQueries {
  const { self } = membership
  const plans = new StatementPlans({
    self,
    engines,
    listedOf: (database) => databases.get(database).listed,
    admission,
    uses,
    clock,
    mode: options.queryLog,
  })
  const slowQueries = new SlowQueries({
    clock,
    log,
    mode: options.queryLog,
    limits: options.slowQueries,
    planOf: (query, request) => plans.planOf(query, request),
    onRecorded: onSlowQuery,
  })
  for (const { name, slowQueries: limits } of options.databases) slowQueries.setLimits(name, limits)
  return slowQueries
}

function openPlacement(
  deps: QueriesDeps,
  closers: Closers,
): Pick<
  Queries,
  'service' | 'waits' | 'strategies' | 'pricing' | 'balance' | 'readShares' | 'forget' | 'counters'
> {
  const { options, databases, clock } = deps
  const { engines } = deps.engines
  const { admission } = deps.routing
  closers.add('queue', () => {
    admission.close(notStarted('ERR_DRAINING', 'the node has stopped'))
  })
  const unserved = openClassifier(deps)
  closers.add('classifier', () => unserved.close())
  const hotspots = openHotspots(deps)
  closers.add('hotspots', () => {
    hotspots.stop()
  })
  const strategies = openStrategies(deps)
  const pricing = new PriceRouting(
    options.withinMs,
    (database) => deps.load.monitor.loadFor(database).thresholds.cpuPercent,
  )
  for (const { name, price } of options.databases) pricing.setWishes(name, price)
  const sharedReads = new SharedReads({
    cache: new ResultCache({ bytesMax: options.cacheBytes, ageMsMax: options.cacheAgeMs }),
    coalescer: options.coalesce ? new QueryCoalescer(clock) : null,
    engines,
    clock,
  })
  closers.add('shared reads', () => {
    sharedReads.stop()
  })
  const balance = openBalance(deps)
  const local = localDeps(deps)
  const waits = new Waits(clock)
  const { readShares } = deps.routing
  const listed = new ListedQueries({
    ...local,
    databases,
    refusalOf: (access) => deps.membership.partitions.refusalOf(access),
    createAdmission: () => new AdmissionDriver(new Admission(options.routing.gate), clock),
  })
  closers.add('queries of listed servers', () => listed.stop())
  const service = new QueryService({
    lookup: deps.discovery?.lookup,
    readShares,
    readTimes: deps.routing.readTimes,
    databases,
    waits,
    log: deps.log,
    ...peerDeps(deps, listed),
    ...local,
    classifyUnserved: unserved.classify,
    hotspots,
    sharedReads,
    pricing,
    balance,
    strategies: (database) => strategies.of(database),
  })
  closers.add('transactions', () => {
    service.stop()
  })
  return {
    service,
    waits,
    strategies,
    pricing,
    readShares,
    balance,
    forget: (database) => {
      sharedReads.handleWrite(database)
    },
    counters: () => ({
      queries: service.counters,
      transactions: service.transactionCounters,
      hotspots: hotspots.counters,
      queue: admissionCounters(admission),
      sharedReads: sharedReads.counters,
      returning: waits.counters,
      ...deps.routing.avoided.counters,
    }),
  }
}

function logOverloads({ routing, load, clock, log }: QueriesDeps, balance: ReadBalance): void {
  const overloads = new OverloadLog({
    totals: () => routing.readShares.totals(),
    monitor: load.monitor,
    localView: (database) => routing.directory.localView(database),
    fullCores: (database) => balance.fullCores(database),
    clock,
    log,
  })
  load.listeners.add({ handleReading: () => overloads.review() })
}

function openBalance({ membership, load, routing }: QueriesDeps): ReadBalance {
  return new ReadBalance({
    selfPeerId: membership.self.peerId,
    coresFor: (database) => load.monitor.coresFor(database),
    localView: (database) => routing.directory.localView(database),
  })
}

function openClassifier({ engines: { processes }, databases }: QueriesDeps): UnservedClassifier {
  return new UnservedClassifier({
    kindsOf: (database) => databases.get(database).remoteEngineKinds(),
    create: {
      duckdb: () => Promise.resolve(processes.classifier),
      postgres: async () =>
        (
          await import('../engines/postgres/statements/offline-classifier.ts')
        ).createOfflineClassifier(),
    },
  })
}

function openHotspots({ options, routing, ...deps }: QueriesDeps): HotspotDriver {
  return new HotspotDriver({
    ...deps,
    options: options.routing.hotspots,
    otherCopies: (database) => routing.directory.peerViews(database).filter(canRelieve).length,
  })
}

function openStrategies({ options, plugins, random }: QueriesDeps): DatabaseStrategies {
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

/** Collects the query service's dependencies for running queries on the local node. */
function localDeps({ options, clock, random, ...deps }: QueriesDeps) {
  const { engines, uses } = deps.engines
  const { monitor } = deps.load
  const { admission, experience } = deps.routing
  return {
    engines,
    admission,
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
      warmPeers: experience.warmPeers,
      clock,
    }),
  } satisfies Partial<QueryServiceDeps>
}

/** Collects the query service's dependencies for reaching peers and listed servers. */
function peerDeps(
  { membership, latency, databases, routing, clock }: QueriesDeps,
  listed: ListedQueries,
) {
  const { connections, directory, experience, refusals } = routing
  const { twoHop, health } = latency
  return {
    self: membership.self,
    permissions: membership.permissions,
    refusalOf: (access) => membership.partitions.refusalOf(access),
    localView: (database, isForwarded) => directory.localView(database, isForwarded),
    peerViews: (database, needsNode) => directory.peerViews(database, needsNode),
    peerName: membership.nameOf,
    latencyTo: (peerId) =>
      databases.listedAt(peerId)?.engine.roundTripMs ?? health.latencyTo(peerId),
    smoothedRttTo: (peerId) => health.smoothedRttTo(peerId),
    // A server that has just gone fails its queries by itself, and they tell whether it crashed.
    ping: (peerId) =>
      databases
        .listedAt(peerId)
        ?.ping()
        .catch((error: unknown) =>
          pause(clock, LOSS_REPORT_MS).then(() => Promise.reject(error)),
        ) ?? membership.mesh.ping(peerId),
    receivedBytes: (peerId) => membership.mesh.receivedBytes(peerId),
    unansweredBytes: (peerId) => connections.unansweredBytes(peerId),
    routeTo: (peerId) => twoHop.routeTo(peerId),
    // Report listed PostgreSQL servers as unreachable, so that a peer cannot use this node as a
    // relay to one of them.
    isReachable: (peerId) => !isListed(peerId) && twoHop.isReachable(peerId),
    forward: async (peerId, request, forwardOptions) => {
      if (isListed(peerId)) return await listed.run(peerId, request, forwardOptions.signal)
      try {
        return await connections.query(peerId, request, forwardOptions)
      } catch (error) {
        if (error instanceof MeshError && error.code === 'ERR_FORBIDDEN') {
          const to = request.finalPeerId === '' ? peerId : request.finalPeerId
          // If the relay node was denied rather than this node, mark only the route through it as
          // down.
          if (to !== peerId && error.details['peerId'] === peerId)
            twoHop.handleRouteDown(to, peerId)
          else if (request.visited.length === 1) refusals.handleRefusal(to, error)
        }
        if (error instanceof MeshError && error.code === 'ERR_PEER_UNREACHABLE') {
          // If the request went through a relay node, mark only that route as down: the relay
          // itself may be fine.
          if (request.finalPeerId === '' || request.finalPeerId === peerId)
            twoHop.handlePathDown(peerId)
          else twoHop.handleRouteDown(request.finalPeerId, peerId)
        }
        throw error
      }
    },
    requestProbes: (candidates) => {
      experience.requestProbes(candidates)
    },
    onDispatch: (peerId) => experience.handleDispatch(peerId),
    onOutcome: (peerId, attempt) => experience.handleOutcome(peerId, attempt),
    onDelivered: (peerId, traffic) => {
      if (!isListed(peerId)) latency.service.handleQuery(clock.nowMs(), peerId, traffic)
    },
  } satisfies Partial<QueryServiceDeps>
}
