/** The node's methods behind `rdb db:nodes`, `rdb db:latency` and `rdb db:explain-route`. */
import { invalid, oneOf, text, within } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import { databaseName } from '../../databases/control.ts'
import type { LatencyService } from '../../mesh/latency/latency-service.ts'
import { LATENCY_HOURS_MAX, LATENCY_HOURS_MIN } from '../../mesh/latency/views.ts'
import { parametersFromTexts } from '../../query-protocol/wire/json-values.ts'
import { decodeHints } from '../../sql/hints.ts'
import type { QueryService } from '../query-service.ts'
import type { CopyWatch } from '../../databases/replication/watch/open-watch.ts'
import type { NodesView } from '../../databases/views.ts'
import type { StatementCosts } from '../log/statement-costs.ts'

/** Maximum number of parameters of a query to explain; the same limit as for running a query. */
const parametersMax = 65_535

export interface Deps {
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  readonly servedNodes: (database: string) => NodesView
  readonly copyWatch: Pick<CopyWatch, 'describe'>
  readonly latency: { readonly service: Pick<LatencyService, 'view'> }
  readonly queries: {
    readonly service: Pick<QueryService, 'explain'>
    readonly statementCosts: Pick<StatementCosts, 'costliest'>
  }
}

const hintsText = text('the list of hints of a query to explain')
const priority = oneOf(['critical', 'high', 'normal', 'low'], 'the priority of a query')

export const routingMethods = {
  nodes: method(
    { database: databaseName },
    ({ servedNodes, copyWatch, queries }: Deps, { database }) =>
      copyWatch.describe({
        ...servedNodes(database),
        ...queries.statementCosts.costliest(null, database),
      }),
  ),
  latency: method(
    {
      database: databaseName,
      hours: within(LATENCY_HOURS_MIN, LATENCY_HOURS_MAX, 'the hours of latencies'),
    },
    ({ latency, servedNodes }: Deps, { database, hours }) =>
      latency.service.view(servedNodes(database), hours),
  ),
  /** Explains a query's route. `hints` and `parameters` are encoded as in a query request. */
  explain: method(
    {
      database: databaseName,
      sql: text('the SQL of a query to explain'),
      hints: (value) => hintsText(value ?? ''),
      priority: (value) => priority(value ?? 'normal'),
      parameters: parameterTexts,
    },
    ({ queries }: Deps, { hints, parameters = [], ...query }, signal) =>
      queries.service.explain(
        { ...query, hints: decodeHints(hints), parameters: parametersFromTexts(parameters) },
        signal,
      ),
  ),
}

function parameterTexts(value: unknown): readonly string[] | undefined {
  if (value === undefined) return undefined
  if (
    Array.isArray(value) &&
    value.length <= parametersMax &&
    value.every((item) => typeof item === 'string')
  )
    return value
  throw invalid(
    `the parameters of a query to explain must be a list of at most ${parametersMax} texts`,
  )
}
