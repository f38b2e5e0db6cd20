/** Metrics that count queries as they end. */
import type { Registry } from '@prometheus-io/client'
import {
  type Metrics,
  tallied,
  timed,
  type ObservedDefinition,
} from '../base/metrics/definition.ts'
import { createHistogram, Tally } from '../base/metrics/observing.ts'
import { Timings } from '../base/metrics/timings.ts'
import type { PeerLabels, Site } from '../mesh/membership/peer-labels.ts'
import {
  DATABASE_LABEL,
  DatabaseLabels,
  type DatabaseLabelsDeps,
} from '../databases/database-labels.ts'
import { MESH_DATABASE } from '../base/name-forms.ts'
import type { QuerySum } from './log/relayed-queries.ts'
import type { QueryRecord } from './log/views.ts'

const definitions = {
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
    `Finished queries of clients and peers. ${DATABASE_LABEL} access: read, write or unknown. outcome: ok, error, cancelled or declined (not started, and returned to the peer that sent it).`,
  ),
  rows: tallied('query_rows', ['database'], `Rows returned by queries. ${DATABASE_LABEL}`),
  localities: tallied(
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
} satisfies Readonly<Record<string, ObservedDefinition>>

export const queryMetrics: Metrics = Object.values(definitions)

interface QueryMetricsDeps extends DatabaseLabelsDeps {
  readonly registry: Registry
  readonly self: Site & { readonly peerId: string }
  readonly peers: Pick<PeerLabels, 'site'>
}

/** Updates the query metrics. It only increments a few counters per query, so it is cheap. */
export class QueryMetrics {
  readonly #deps: QueryMetricsDeps
  readonly #databases: DatabaseLabels
  readonly #decisions
  readonly #durations: Timings
  readonly #outcomes: Tally
  readonly #rows: Tally
  readonly #localities: Tally
  readonly #crossDatacenter: Tally

  constructor(deps: QueryMetricsDeps) {
    const { registry } = deps
    this.#deps = deps
    this.#databases = new DatabaseLabels(deps, (database) => {
      this.#outcomes.remove(database)
      this.#rows.remove(database)
      this.#durations.drop(database)
    })
    this.#decisions = createHistogram(definitions.decisions, registry)
    this.#durations = new Timings(definitions.durations, registry)
    this.#outcomes = new Tally(definitions.outcomes, registry)
    this.#rows = new Tally(definitions.rows, registry)
    this.#localities = new Tally(definitions.localities, registry)
    this.#crossDatacenter = new Tally(definitions.crossDatacenter, registry)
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
    isDeclined,
  }: QueryRecord): void {
    // Do not count queries on the built-in database that describes the mesh itself.
    if (name === MESH_DATABASE) return
    const database = this.#databases.label(name, outcome === 'ok')
    this.#outcomes.add(1, database, access, isDeclined ? 'declined' : outcome)
    this.#durations.add(database, durationMs / 1000)
    if (rows > 0) this.#rows.add(rows, database)
    if (decisionUs !== null) this.#decisions.observe(decisionUs / 1e6)
    if (sentBy === null && executedBy !== null && outcome === 'ok')
      this.#countLocality(executedBy.peerId)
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
    if (executedBy !== null) this.#countLocality(executedBy.peerId, durationsMs.length)
  }

  #countLocality(peerId: string, queries = 1): void {
    const { self } = this.#deps
    const site = peerId === self.peerId ? self : this.#deps.peers.site(peerId)
    if (site === null) return
    if (site === self) this.#localities.add(queries, 'node')
    else if (site.datacenter !== self.datacenter) this.#crossDatacenter.add(queries)
    else this.#localities.add(queries, site.rack === self.rack ? 'rack' : 'datacenter')
  }
}
