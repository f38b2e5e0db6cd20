/** Metrics of queries: routing, waiting, transactions and shared results. */
import {
  counted,
  countedBy,
  DATABASE_LABEL,
  gauge,
  gaugeBy,
  held,
  type ReadDefinition,
} from '../base/metrics/definition.ts'
import { LABELLED_DATABASES_MAX } from '../mesh/membership/peer-labels.ts'

/** Counters of the router's decisions, at entry nodes and at nodes with forwarded queries. */
export const decisionCounters = {
  local: 'queriesLocal',
  forward: 'queriesForwarded',
  'local-overloaded': 'queriesLocalOverloaded',
  refused: 'queriesRefused',
} as const

export const routingMetrics: readonly ReadDefinition[] = [
  countedBy(
    'queries',
    'decision',
    decisionCounters,
    'Queries by routing decision. decision: local, forward, local-overloaded (ran here despite overload) or refused.',
  ),
  counted(
    'routing_failures',
    'queriesRefused',
    'Queries that no node could run: refused by the router or by every node that was asked.',
  ),
  gauge(
    'query_rate',
    'Routing decisions per second, over the last minute or since the start.',
    ({ rates }) => rates.queriesPerSecond,
    'per second',
  ),
  gauge(
    'forward_ratio',
    'Share of queries that were forwarded, over the last minute or since the start; absent without queries.',
    ({ rates }) => rates.forwardRatio,
  ),
  counted('queries_served_for_peers', 'queriesServedForPeers', 'Queries received from peers.'),
  counted('queries_relayed', 'queriesRelayed', 'Queries of other nodes relayed on two-hop routes.'),
  countedBy(
    'queries_without_choice',
    'reason',
    { ejected: 'queriesAllEjected', overloaded: 'queriesAllOverloaded' },
    'Queries for which no healthy peer was left. reason: ejected (all others failed too often) or overloaded.',
  ),
  counted('query_retries', 'queriesFailovers', 'Attempts at another peer after a failed one.'),
  counted(
    'query_silences',
    'queriesSilences',
    'Reads that went on to another node because their peer hung.',
  ),
  counted(
    'query_retries_denied',
    'queriesRetryBudgetExhausted',
    'Retries prevented by the retry budget.',
  ),
  counted(
    'session_copies_behind',
    'queriesCopiesBehind',
    'Queries that left a copy because it did not have the last write of their session.',
  ),
  counted(
    'session_writes_lost',
    'queriesWritesLost',
    'Sessions that learned that a failover has lost their last write.',
  ),
  counted('query_hedges', 'queriesHedges', 'Reads also sent to a second peer after a slow start.'),
  counted(
    'query_hedges_won',
    'queriesHedgesWon',
    'Hedged reads that the second peer answered first.',
  ),
  counted('query_hedges_throttled', 'queriesHedgesThrottled', 'Hedges prevented by their budget.'),
  counted('two_hop_queries', 'queriesTwoHop', 'Query attempts through a relay.'),
  held('two_hop_routes', 'twoHopRoutes', 'Peers currently reached through a relay.'),
  held('two_hop_vectors', 'twoHopVectors', 'Members that reported their latencies to others.'),
  counted('two_hop_looks', 'twoHopLooks', 'Searches for faster routes through relays.'),
  countedBy(
    'two_hop_changes',
    'change',
    { taken: 'twoHopRoutesTaken', left: 'twoHopRoutesLeft' },
    'Changes of routes through relays.',
  ),

  counted(
    'hotspots_detected',
    'hotspotsDetected',
    'Times that a table, or this node as a whole, became hot.',
  ),
  held('hotspots_active', 'hotspotsHot', 'Current hotspots: tables, and this node as a whole.'),
  counted(
    'hotspot_queries_moved',
    'hotspotsMoved',
    'Queries sent to other copies because their tables are hot here.',
  ),
  countedBy(
    'rebalances',
    'cause',
    {
      hotspot: 'hotspotsDetected',
      ejection: 'experienceEjected',
      return: 'experienceReturned',
      'slow-here': 'slowHereEntered',
      relay: 'twoHopRoutesTaken',
    },
    'Changes in how this node distributes queries. cause: hotspot, ejection or return (of a peer), slow-here (slower than other copies) or relay (a two-hop route).',
  ),
  countedBy(
    'peer_ejections',
    'outcome',
    { ejected: 'experienceEjected', returned: 'experienceReturned', spared: 'experienceSpared' },
    'Ejections of failing or slow peers. outcome: ejected, returned or spared (too many would be out).',
  ),
  countedBy(
    'peer_answers_uncounted',
    'reason',
    {
      ignored: 'experienceIgnored',
      uncompared: 'experienceUncompared',
      outcome: 'experienceOutcomesIgnored',
      'no-room': 'experiencePeersRefused',
    },
    'Answers of peers left out of their statistics. reason: ignored (unknown peer), outcome (invalid duration), uncompared (too few copies to compare) or no-room (too many peers).',
  ),
  countedBy(
    'load_probes_unused',
    'reason',
    { ignored: 'experienceProbesIgnored', lost: 'experienceProbesLost' },
    'Load probes without a usable answer. reason: ignored (unusable) or lost.',
  ),
  held('sessions', 'experienceSessions', 'Sessions bound to a node.'),
  held('slow_here', 'slowHere', 'Databases whose reads currently take longer here than elsewhere.'),

  counted('queue_started', 'queueStarted', 'Queries admitted to run.'),
  countedBy(
    'queries_shed',
    'priority',
    {
      critical: 'queueShedCritical',
      high: 'queueShedHigh',
      normal: 'queueShedNormal',
      low: 'queueShedLow',
    },
    'Queries turned away because the queue is full.',
  ),
  counted(
    'queue_aged',
    'queueAged',
    'Queries started before ones of a higher priority because of their waiting time.',
  ),
  counted('queue_expired', 'queueExpired', 'Queries whose deadline passed in the queue.'),
  held('queries_running', 'queueRunning', 'Running queries that occupy a place.'),
  held(
    'queries_admitted',
    'queueAdmitted',
    'Running queries without a place, such as statements of transactions.',
  ),
  counted(
    'queries_waited_for_restart',
    'returningWaits',
    'Queries that waited because every node that could answer them was restarting.',
  ),
  held('queries_waiting', 'queueWaiting', 'Queries waiting for a place.'),
  held('queue_limit', 'queueLimit', 'Current number of places.'),
  gauge(
    'queries_in_flight',
    'Running and waiting queries, as reported to other nodes.',
    ({ status }) => status.load.inFlight,
  ),

  countedBy(
    'query_server_requests',
    'outcome',
    {
      succeeded: 'queryServerSucceeded',
      failed: 'queryServerFailed',
      cancelled: 'queryServerCancelled',
      'timed-out': 'queryServerTimedOut',
      stalled: 'queryServerStalled',
      refused: 'queryServerRequestsRefused',
    },
    'Finished queries from the local socket and from peers. outcome: succeeded, failed, cancelled, timed-out, stalled (the client stopped reading) or refused (too many, or malformed).',
  ),
  countedBy(
    'query_streams_refused',
    'reason',
    { malformed: 'queryServerStreamsMalformed', version: 'queryServerStreamsVersionRefused' },
    'Query streams closed by this node.',
  ),
  countedBy(
    'bulk_transfers',
    'outcome',
    { opened: 'queryServerBulkTransfers', refused: 'queryServerBulkRefused' },
    'Requests for a separate stream for a large result.',
  ),

  counted('transactions_begun', 'transactionsBegun', 'Transactions begun on this node.'),
  countedBy(
    'transactions_ended',
    'outcome',
    {
      committed: 'transactionsCommitted',
      'rolled-back': 'transactionsRolledBack',
      idle: 'transactionsIdle',
      lifetime: 'transactionsLifetime',
      lost: 'transactionsLost',
    },
    'Transactions ended on this node. outcome: committed, rolled-back, idle or lifetime (rolled back at these limits) or lost (the client, a peer or the engine failed).',
  ),
  counted(
    'transactions_refused',
    'transactionsRefused',
    'Transactions refused because too many are open.',
  ),
  held('transactions_open', 'transactionsOpen', 'Open transactions on this node.'),
  held('transactions_waiting', 'transactionsWaiting', 'Transactions that wait for a place here.'),
  held(
    'transactions_pinned',
    'transactionsPinned',
    'Open transactions that clients began at this node, wherever they run.',
  ),

  countedBy(
    'cache_lookups',
    'outcome',
    { hit: 'sharedReadsHits', miss: 'sharedReadsMisses' },
    'Lookups in the result cache.',
  ),
  counted('cache_stored', 'sharedReadsStored', 'Results stored in the cache.'),
  countedBy(
    'cache_not_stored',
    'reason',
    { 'too-large': 'sharedReadsTooLarge', outdated: 'sharedReadsOutdated' },
    'Results not stored in the cache. reason: too-large or outdated (a write happened meanwhile).',
  ),
  countedBy(
    'cache_dropped',
    'reason',
    {
      evicted: 'sharedReadsEvicted',
      expired: 'sharedReadsExpired',
      invalidated: 'sharedReadsInvalidated',
    },
    'Results removed from the cache. reason: evicted (to make room), expired or invalidated (by a write or new data).',
  ),
  held('cache_results', 'sharedReadsCachedResults', 'Results in the cache.'),
  held('cache_size_bytes', 'sharedReadsCachedBytes', 'Size of the results in the cache.'),
  counted(
    'data_versions_asked',
    'sharedReadsVersionsAsked',
    'Checks whether the data of an engine changed.',
  ),
  counted(
    'data_versions_unknown',
    'sharedReadsVersionsUnknown',
    'Checks for changed data without an answer.',
  ),
  countedBy(
    'shared_runs',
    'outcome',
    {
      led: 'sharedReadsLed',
      joined: 'sharedReadsJoined',
      detached: 'sharedReadsDetached',
      'retried-alone': 'sharedReadsRetriedAlone',
      cut: 'sharedReadsCut',
    },
    'Equal reads that shared one run. outcome: led (ran it), joined (read along), detached (left early), retried-alone (ran the query itself) or cut (read too slowly).',
  ),

  gaugeBy(
    'database_ready',
    ['database', 'role', 'engine'],
    `1 while the copy on this node answers queries. ${DATABASE_LABEL} role: primary or replica. engine: its kind.`,
    ({ status }) =>
      status.databases
        .slice(0, LABELLED_DATABASES_MAX)
        .map(
          ({ name, role, engine, ready }) =>
            [{ database: name, role, engine }, ready ? 1 : 0] as const,
        ),
    'state',
  ),
  gaugeBy(
    'database_replication_lag_seconds',
    ['database'],
    `Lag of this node's replica behind its primary; absent if unknown. ${DATABASE_LABEL}`,
    ({ status }) =>
      status.databases
        .slice(0, LABELLED_DATABASES_MAX)
        .flatMap(({ name, lagMs }) =>
          lagMs === null ? [] : [[{ database: name }, lagMs / 1000] as const],
        ),
  ),
  gaugeBy(
    'database_differing_tables',
    ['database'],
    `Tables that are not the same on all nodes, at most 20, of a database with a copy here. ${DATABASE_LABEL}`,
    ({ status, differences }) =>
      status.databases
        .slice(0, LABELLED_DATABASES_MAX)
        .map(
          ({ name }) =>
            [
              { database: name },
              differences.filter(({ database }) => database === name).length,
            ] as const,
        ),
  ),
]
