/** Options for the history on disk, the query log, alerts and traces. */
import { MeshError } from '../base/errors.ts'
import { writeDuration } from '../base/options/core/quantity.ts'
import { HOUR_MS } from '../base/options/core/ranges.ts'
import { choice, inRange, url } from '../base/options/forms.ts'
import { fieldsOf, type OptionSpecs, type ValuesByKey } from '../base/options/specs.ts'
import { ALERT_RULE_NAMES, type AlertRuleOverrides } from './alerts/core/rules.ts'
import { ALERT_RECEIVERS_MAX, alertReceiver, type AlertReceiver } from './alerts/receiver-option.ts'
import { alertRule, alertRulesOfMapping } from './alerts/rule-option.ts'

export const MONITORING_OPTION_SPECS = {
  'tables.write': {
    form: choice(['on', 'off']),
    default: 'on',
    help: 'Whether to record latency.csv, load.csv and metrics/p2p.csv in the data folder. Set off to save disk writes.',
  },
  'tables.rawRetention': {
    field: 'tables.rawRetentionMs',
    form: inRange({ unit: 'ms', min: HOUR_MS, max: 8_760 * HOUR_MS }),
    default: '168h',
    help: 'How long single samples are kept. Raise it to look further back in detail.',
  },
  'tables.aggregateRetention': {
    field: 'tables.aggregateRetentionMs',
    form: inRange({ unit: 'ms', min: HOUR_MS, max: 87_600 * HOUR_MS }),
    default: '2160h',
    help: 'How long averages per minute are kept; not shorter than tables.rawRetention. Raise it for a longer history.',
  },
  'tables.sizeMax': {
    field: 'tables.bytesMax',
    form: inRange({ unit: 'bytes', min: 1_000_000, max: 1e12 }),
    default: '1GB',
    help: 'Maximum disk space of the history; the oldest rows go first. Raise it in large meshes.',
  },
  'tables.metricsInterval': {
    field: 'tables.metricsIntervalMs',
    form: inRange({ unit: 'ms', min: 1_000, max: HOUR_MS }),
    default: '60s',
    help: 'Time between two samples in metrics/p2p.csv. Lower it to see short peaks.',
  },
  queryLog: {
    form: choice(['full', 'redacted', 'off']),
    default: 'full',
    help: 'What the node remembers of the last 1,000 queries for the dashboard. Set redacted to leave out the SQL text, or off to keep nothing.',
  },
  'slowQueries.after': {
    field: 'slowQueries.afterMs',
    form: inRange({ unit: 'ms', min: 1, max: 24 * HOUR_MS }),
    default: '1s',
    help: 'Time that a client waits for a query, from which the query is slow and is kept with its plan. Set it to what your users accept.',
  },
  'slowQueries.rows': {
    form: inRange({ unit: 'count', min: 1, max: 1e12 }),
    default: '100000',
    help: 'Returned rows from which a query is slow. Raise it where large results are normal.',
  },
  'alerts.webhook': {
    form: url,
    default: null,
    help: 'URL that receives a JSON POST when an alert starts or ends. Set it to get alerts in your chat or pager.',
  },
  'alerts.receivers': {
    form: alertReceiver,
    default: null,
    flag: 'alert-receiver',
    listMax: ALERT_RECEIVERS_MAX,
    help: 'Post alerts in the format of Slack, Alertmanager or PagerDuty; repeat it for each receiver. Set it on several nodes, so that one can report the failure of another.',
  },
  'alerts.rules': {
    form: alertRule,
    default: null,
    flag: 'alert',
    listMax: ALERT_RULE_NAMES.length,
    fromMapping: alertRulesOfMapping,
    help: 'Change an alert rule, such as cpu=95,for=2m,severity=warning or disk=off; repeat it for each rule. Set it if an alert fires too early or too often.',
  },
  'traces.endpoint': {
    form: url,
    default: null,
    help: 'OTLP/HTTP address for traces, such as http://127.0.0.1:4318/v1/traces. Set it to see queries in your tracing system.',
  },
  'traces.sampleRatio': {
    form: inRange({ unit: 'ratio', min: 0, max: 1 }),
    default: '1',
    help: 'Share of queries that are traced, unless the caller decides. Lower it under heavy load.',
  },
} as const satisfies OptionSpecs

export type MonitoringOptions = Readonly<ReturnType<typeof monitoringOptionsOf>>

/** @throws MeshError ERR_OPTION_INVALID */
export function monitoringOptionsOf(values: ValuesByKey) {
  const fields = fieldsOf(MONITORING_OPTION_SPECS, values)
  const { write, ...tables } = fields.tables
  if (tables.aggregateRetentionMs < tables.rawRetentionMs) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `tables.aggregateRetention (${writeDuration(tables.aggregateRetentionMs)}) must not be below tables.rawRetention (${writeDuration(tables.rawRetentionMs)})`,
      { nextStep: 'Keep averages at least as long as the samples.' },
    )
  }
  const { webhook } = fields.alerts
  const receivers: readonly AlertReceiver[] =
    webhook === null
      ? fields.alerts.receivers
      : [{ format: 'json', url: webhook }, ...fields.alerts.receivers]
  const rules: AlertRuleOverrides = Object.fromEntries(
    fields.alerts.rules.map(({ rule, ...settings }) => [rule, settings]),
  )
  return {
    ...fields,
    tables: { isWritten: write === 'on', ...tables },
    alerts: { ...fields.alerts, receivers, rules },
  }
}
