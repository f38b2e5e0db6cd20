/** Metrics that are counted as things happen, because no other part of the node keeps them. */
import type { Registry } from 'prom-client'
import type { LatencySource } from '../../mesh/latency/core/latency-window.ts'
import type { NodeListener } from '../inspection.ts'
import type { QuerySum } from '../../queries/log/relayed-queries.ts'
import { type EventView, isMemberEvent } from '../events/views.ts'
import type { QueryRecord } from '../../queries/log/views.ts'
import { MESH_DATABASE } from '../../databases/views.ts'
import {
  DATABASE_LABEL,
  PEER_LABEL,
  tallied,
  timed,
  type ObservedDefinition,
} from '../../base/metrics/definition.ts'
import { DatabaseLabels, type PeerLabels, type Site } from '../../mesh/membership/peer-labels.ts'
import { createHistogram, Tally } from '../../base/metrics/observing.ts'
import { Timings } from '../../base/metrics/timings.ts'

const definitions = {
  roundTrips: timed(
    'peer_round_trip',
    ['peer'],
    `Round trips of answered pings and datagrams. ${PEER_LABEL}`,
    [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.2, 0.5, 1],
  ),
  checks: tallied(
    'health_checks',
    ['kind'],
    'Finished checks of peers, answered or not. kind: ping (on a stream) or datagram.',
    ['ping', 'datagram'],
  ),
  failedChecks: tallied(
    'health_check_failures',
    ['kind'],
    'Checks of peers without a timely answer. kind: ping (on a stream) or datagram.',
    ['ping', 'datagram'],
  ),
  decisions: timed(
    'routing_decision',
    [],
    'Time to decide where a query runs.',
    [0.000_005, 0.000_01, 0.000_025, 0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.005, 0.025],
  ),
  durations: timed(
    'query_duration',
    ['database'],
    `Time from the arrival of a query to the end of its result, including pauses of the client. ${DATABASE_LABEL}`,
    [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 60],
  ),
  outcomes: tallied(
    'database_queries',
    ['database', 'access', 'outcome'],
    `Finished queries of clients and peers. ${DATABASE_LABEL} access: read, write or unknown. outcome: ok, error or cancelled.`,
  ),
  rows: tallied('query_rows', ['database'], `Rows returned by queries. ${DATABASE_LABEL}`),
  placed: tallied(
    'locality_hits',
    ['locality'],
    "Queries of this node's clients by the distance to where they ran. locality: node (here), rack (same rack) or datacenter (same datacenter, another rack).",
    ['node', 'rack', 'datacenter'],
  ),
  crossDatacenter: tallied(
    'cross_datacenter_queries',
    [],
    "Queries of this node's clients that ran in another datacenter.",
  ),
  migrations: tallied(
    'session_migrations',
    [],
    'Sessions of PostgreSQL clients that continued elsewhere after the server behind them had failed.',
  ),
  events: tallied('events', ['type'], 'Events of this node. type: as shown by rdb monitor.'),
} satisfies Readonly<Record<string, ObservedDefinition>>

export const observedMetrics: readonly ObservedDefinition[] = Object.values(definitions)

export interface ObservedParts {
  readonly registry: Registry
  readonly self: Site & { readonly peerId: string }
  readonly peers: PeerLabels
  /** Names of the databases that members announce. */
  readonly databases: () => ReadonlySet<string>
}

/** Listens to a node. Each call costs a few increments, and a query one call at its end. */
export class Observed implements NodeListener {
  readonly #parts: ObservedParts
  readonly #databases: DatabaseLabels
  readonly #roundTrips
  readonly #checks
  readonly #failedChecks
  readonly #decisions
  readonly #durations
  readonly #outcomes
  readonly #rows
  readonly #placed
  readonly #crossDatacenter
  readonly #migrations
  readonly #events

  constructor(parts: ObservedParts) {
    const { registry } = parts
    this.#parts = parts
    this.#databases = new DatabaseLabels({
      announced: parts.databases,
      onGone: (database) => {
        this.#outcomes.remove(database)
        this.#rows.remove(database)
        this.#durations.drop(database)
      },
    })
    this.#roundTrips = createHistogram(definitions.roundTrips, registry)
    this.#checks = new Tally(definitions.checks, registry)
    this.#failedChecks = new Tally(definitions.failedChecks, registry)
    this.#decisions = createHistogram(definitions.decisions, registry)
    this.#durations = new Timings(definitions.durations, registry)
    this.#outcomes = new Tally(definitions.outcomes, registry)
    this.#rows = new Tally(definitions.rows, registry)
    this.#placed = new Tally(definitions.placed, registry)
    this.#crossDatacenter = new Tally(definitions.crossDatacenter, registry)
    this.#migrations = new Tally(definitions.migrations, registry)
    this.#events = new Tally(definitions.events, registry)
  }

  handleRtt(peerId: string, rttMs: number, source: LatencySource): void {
    this.#checks.add(1, source)
    const peer = this.#parts.peers.name(peerId)
    if (peer !== null) this.#roundTrips.observe({ peer }, rttMs / 1000)
  }

  handleLost(_peerId: string, source: LatencySource): void {
    this.#checks.add(1, source)
    this.#failedChecks.add(1, source)
  }

  handleEvent(event: EventView): void {
    this.#events.add(1, event.type)
    if (event.type === 'session-moved') this.#migrations.add(1)
    if (!isMemberEvent(event)) return
    const { type, record } = event
    if (type === 'member-left') this.#parts.peers.handleGone(record.peerId)
    else if (record.peerId !== this.#parts.self.peerId) this.#parts.peers.handlePresent(event)
  }

  handleQuery({
    database: name,
    access,
    outcome,
    rows,
    durationMs,
    decisionUs,
    sentBy,
    executedBy,
  }: QueryRecord): void {
    // Queries about the mesh itself do not count as its use.
    if (name === MESH_DATABASE) return
    const database = this.#databases.label(name, outcome === 'ok')
    this.#outcomes.add(1, database, access, outcome)
    this.#durations.add(database, durationMs / 1000)
    if (rows > 0) this.#rows.add(rows, database)
    if (decisionUs !== null) this.#decisions.observe(decisionUs / 1e6)
    if (sentBy === null && executedBy !== null && outcome === 'ok')
      this.#handlePlace(executedBy.peerId)
  }

  handleQuerySum({
    database: name,
    access,
    outcome,
    executedBy,
    durationsMs,
    rows,
  }: QuerySum): void {
    const database = this.#databases.label(name, true)
    this.#outcomes.add(durationsMs.length, database, access, outcome)
    for (const durationMs of durationsMs) this.#durations.add(database, durationMs / 1000)
    if (rows > 0) this.#rows.add(rows, database)
    if (executedBy !== null) this.#handlePlace(executedBy.peerId, durationsMs.length)
  }

  forgetPeer(name: string): void {
    this.#roundTrips.remove({ peer: name })
  }

  #handlePlace(peerId: string, queries = 1): void {
    const { self } = this.#parts
    const site = peerId === self.peerId ? self : this.#parts.peers.site(peerId)
    if (site === null) return
    if (site === self) this.#placed.add(queries, 'node')
    else if (site.datacenter !== self.datacenter) this.#crossDatacenter.add(queries)
    else this.#placed.add(queries, site.rack === self.rack ? 'rack' : 'datacenter')
  }
}
