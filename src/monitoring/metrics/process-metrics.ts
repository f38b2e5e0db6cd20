/** Node.js metrics of the process. All its nodes share them, and they never stop. */
import { collectDefaultMetrics, Registry } from '@prometheus-io/client'

/**
 * Effectively disables the Prometheus client's two event loop monitors, which have no switch. The
 * percentiles of the lag include the sampling interval, are reset by every reader and cost 1 % of a
 * core at the default of 10 ms. Sampling the utilization would wake an idle node every 100 ms.
 * `reedbase_event_loop_delay_seconds` replaces both.
 */
const EVENT_LOOP_SAMPLING_MS = 3_600_000
const eventLoopPercentiles = ['min', 'max', 'mean', 'stddev', 'p50', 'p90', 'p99'].map(
  (figure) => `nodejs_eventloop_lag_${figure}_seconds`,
)
const eventLoopUtilization = [
  'nodejs_eventloop_utilization_summary',
  'nodejs_eventloop_utilization_histogram',
]
/** Gauges named like counters, which promtool rejects. The ones without suffix show the same. */
const misnamed = [
  'nodejs_active_handles_total',
  'nodejs_active_requests_total',
  'nodejs_active_resources_total',
]

let registry: Registry | null = null

export function processMetrics(): Registry {
  if (registry !== null) return registry
  registry = new Registry()
  collectDefaultMetrics({
    register: registry,
    eventLoopMonitoringPrecision: EVENT_LOOP_SAMPLING_MS,
    eventLoopUtilizationTimeout: EVENT_LOOP_SAMPLING_MS,
  })
  for (const name of [...eventLoopPercentiles, ...eventLoopUtilization, ...misnamed])
    registry.removeSingleMetric(name)
  return registry
}
