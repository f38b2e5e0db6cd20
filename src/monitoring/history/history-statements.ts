/**
 * Statements that read the history files through the mesh database, one row for each step and
 * series. They use literals (numbers, and constants of this file) instead of parameters, because
 * only then does DuckDB skip the files of other days.
 */
import { DAY_MS } from './core/retention.ts'
import type { TimeSteps } from '../../base/core/time-steps.ts'
import type { HistoryMetric } from './views.ts'
import { dayText } from './recording/history-names.ts'

/** Series of the `load` table, which has a row for each minute in which this node ran. */
export const OWN_SERIES = 'own'

export const PEER_CPU = 'reedbase_peer_cpu_ratio'
export const PEER_UP = 'reedbase_peer_up'
export const READS = 'reedbase_reads_total'
export const READS_AT_REPLICAS = 'reedbase_reads_at_replicas_total'

/**
 * `succeeded` includes cancelled queries. `served` counts the queries run for peers, which
 * `succeeded` and `failed` include.
 */
export type QuerySeries = 'succeeded' | 'failed' | 'forwarded' | 'served'

/**
 * Columns of every statement: `step`, which is -1 before the range, `series`, `labels`, `value`
 * (the mean), `peak` and `last`.
 */
export function historyStatement(metric: HistoryMetric, steps: TimeSteps): string {
  return {
    latency: latencyStatement,
    cpu: cpuStatement,
    queries: queriesStatement,
    'replica-reads': readsStatement,
  }[metric](steps)
}

function latencyStatement(steps: TimeSteps): string {
  return `SELECT ${stepOf(steps)} AS step, peer_id AS series, '' AS labels,
    sum(mean_ms * count) / sum(count) AS value, max(max_ms) AS peak, NULL::DOUBLE AS last
    FROM latency WHERE ${within(steps)} AND count > 0 GROUP BY ALL`
}

function cpuStatement(steps: TimeSteps): string {
  return `${ownLoad(steps)} UNION ALL
    SELECT ${stepOf(steps)}, metric, labels, avg(value), max(max_value), arg_max(value, timestamp)
    FROM metrics WHERE ${within(steps)} AND metric IN ('${PEER_CPU}', '${PEER_UP}') GROUP BY ALL`
}

function queriesStatement(steps: TimeSteps): string {
  const series = `CASE WHEN metric = 'reedbase_queries_total' THEN 'forwarded'
    WHEN metric = 'reedbase_queries_served_for_peers_total' THEN 'served'
    WHEN contains(labels, '"outcome":"error"') THEN 'failed' ELSE 'succeeded' END`
  const condition = `metric IN ('reedbase_database_queries_total',
      'reedbase_queries_served_for_peers_total', 'reedbase_queries_total')
    AND (metric <> 'reedbase_queries_total' OR labels = '{"decision":"forward"}')`
  return ratesStatement(steps, { series, labels: "''", condition })
}

function readsStatement(steps: TimeSteps): string {
  const condition = `metric IN ('${READS}', '${READS_AT_REPLICAS}')`
  return ratesStatement(steps, { series: 'metric', labels: "''", condition })
}

/** Returns this node's CPU, and the query rate of each database, whose name is in `labels`. */
export function loadAndRatesStatement(steps: TimeSteps): string {
  const labels = `regexp_extract(labels, '"database":"([^"]*)"', 1)`
  const condition = `metric = 'reedbase_database_queries_total'`
  return ratesStatement(steps, { series: "'database'", labels, condition })
}

/**
 * Differences of counters. A counter that is lower than before has started again at 0 with its
 * node; one that appears after the others has started at 0, too.
 */
function ratesStatement(
  steps: TimeSteps,
  { series, labels, condition }: Readonly<Record<'series' | 'labels' | 'condition', string>>,
): string {
  return `WITH counters AS (
      SELECT timestamp, ${series} AS series, ${labels} AS subject, max_value,
        lag(max_value) OVER (PARTITION BY metric, labels ORDER BY timestamp) AS before,
        min(timestamp) OVER () AS first
      FROM metrics WHERE ${within(steps)} AND ${condition}
    ), minutes AS (
      SELECT timestamp, series, subject, sum(CASE
        WHEN before IS NULL AND timestamp = first THEN 0
        WHEN before IS NULL OR max_value < before THEN max_value
        ELSE max_value - before END) AS queries
      FROM counters GROUP BY ALL
    )
    ${ownLoad(steps)} UNION ALL
    SELECT ${stepOf(steps)}, series, subject, sum(queries) / ${steps.stepMs / 1000},
      max(queries) / 60, NULL
    FROM minutes GROUP BY ALL`
}

function ownLoad(steps: TimeSteps): string {
  return `SELECT ${stepOf(steps)} AS step, '${OWN_SERIES}' AS series, '' AS labels,
    sum(cpu_mean_percent * count) / sum(count) AS value, max(cpu_max_percent) AS peak,
    NULL::DOUBLE AS last
    FROM load WHERE ${within(steps)} AND count > 0 GROUP BY ALL`
}

function stepOf({ fromWallMs, stepMs }: TimeSteps): string {
  return `greatest(floor((epoch_ms(timestamp) - ${fromWallMs}) / ${stepMs}), -1)::INTEGER`
}

/**
 * Selects whole days from the first one: metrics have rows only for changed values, and all of them
 * once a day.
 */
function within({ fromWallMs, stepMs, count }: TimeSteps): string {
  const toWallMs = fromWallMs + count * stepMs
  const [first, last] = [fromWallMs, toWallMs - 1].map((wallMs) =>
    dayText(Math.floor(wallMs / DAY_MS)),
  )
  return `resolution = '1m' AND day BETWEEN DATE '${first}' AND DATE '${last}'
    AND timestamp < make_timestamptz(${toWallMs}::BIGINT * 1000)`
}
