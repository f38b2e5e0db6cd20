/** Metrics of routing: decisions, retries, hedges, hotspots and ejections. */
import {
  type Counted,
  counted,
  countedBy,
  counterBy,
  gauge,
  held,
  type Metrics,
} from '../../base/metrics/definition.ts'
import { LABELLED_DATABASES_MAX } from '../../databases/database-labels.ts'
import { STAY_REASONS } from './core/stay-reasons.ts'
import type { ReadTotals } from './read-shares.ts'

interface RoutingSnapshot extends Counted {
  readonly reads: readonly ReadTotals[]
  readonly rates: {
    readonly queriesPerSecond: number
    /** Share of recent queries that were forwarded to peers; null if there were no queries. */
    readonly forwardRatio: number | null
  }
}

/**
 * Maps each kind of routing decision to its counter. The counters cover both the queries of this
 * node's clients and the queries that peers forwarded here.
 */
export const decisionCounters = {
  local: 'queriesLocal',
  forward: 'queriesForwarded',
  'local-overloaded': 'queriesLocalOverloaded',
  refused: 'queriesRefused',
} as const

export const routingMetrics: Metrics<RoutingSnapshot> = [
  countedBy(
    'queries',
    'decision',
    decisionCounters,
    'Queries and statements of PostgreSQL clients, by routing decision. decision: local, forward (to a peer or a listed server), local-overloaded (ran here despite overload) or refused.',
  ),
  counted(
    'client_queries',
    'queriesOfClients',
    "Queries and statements of this node's own clients: reedbase_queries_total without those from peers.",
  ),
  counterBy(
    'reads',
    ['database', 'server'],
    "Reads of this node's clients, by where they ran. database: its name, for the first 64. server: the name of a node, host:port of a listed server, or other beyond 64.",
    ({ reads }) =>
      reads
        .slice(0, LABELLED_DATABASES_MAX)
        .flatMap(({ database, servers }) =>
          [...servers].map(([server, count]) => [{ database, server }, count] as const),
        ),
  ),
  counterBy(
    'reads_at_replicas',
    ['database'],
    "Reads of this node's clients that a replica or follower answered. Divide by reedbase_reads_total for their share. database: its name, for the first 64.",
    ({ reads }) =>
      reads
        .slice(0, LABELLED_DATABASES_MAX)
        .map(({ database, atReplicas }) => [{ database }, atReplicas] as const),
  ),
  counterBy(
    'reads_stayed',
    ['database', 'reason'],
    `Reads of this node's clients that stayed at the primary or the local copy; rdb db:nodes says what to do. database: its name, for the first 64. reason: ${Object.keys(STAY_REASONS).join(', ')}.`,
    ({ reads }) =>
      reads
        .slice(0, LABELLED_DATABASES_MAX)
        .flatMap(({ database, stays }) =>
          [...stays].map(([reason, count]) => [{ database, reason }, count] as const),
        ),
  ),
  counted(
    'routing_failures',
    'queriesRefused',
    'Queries that no node could run: refused by the router or by every node that was asked.',
  ),
  counted(
    'query_failures',
    'queryLogFailed',
    'Routed queries that ended with an error. Attempts that were repeated, and queries declined to a peer, do not count.',
  ),
  gauge(
    'query_rate',
    'Routing decisions per second, over the last minute or since the start.',
    ({ rates }) => rates.queriesPerSecond,
    'per second',
  ),
  gauge(
    'forward_ratio',
    'Share of queries that were forwarded, over the last minute or since the start; absent without queries. Always 1 at a node without a copy.',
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
    'Changes in how this node distributes queries. cause: hotspot, ejection or return (of a peer), slow-here (reads began to avoid the local copy) or relay (a two-hop route).',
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
  held(
    'slow_here',
    'slowHere',
    'Databases whose reads avoid the local copy, because it is slow, stalled, damaged, failing or behind. An overload does not count.',
  ),
]
