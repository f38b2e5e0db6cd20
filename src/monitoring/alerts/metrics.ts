/** Metrics of the alerts that are firing. */
import { gaugeBy, type Metrics, type Series } from '../../base/metrics/definition.ts'
import type { AlertView } from './views.ts'

interface AlertsSnapshot {
  readonly alerts: readonly AlertView[]
}

export const alertMetrics: Metrics<AlertsSnapshot> = [
  gaugeBy(
    'alerts_firing',
    ['rule', 'severity'],
    'Firing alerts without those of fire drills. rule: its name in the configuration. severity: warning or critical.',
    firingAlerts,
  ),
  gaugeBy(
    'alert_active',
    ['rule', 'severity', 'node', 'subject', 'drill'],
    '1 for each firing alert, at most 100. rule, severity: as in reedbase_alerts_firing. node: the member to look at. subject: the watched object, such as a database. drill: true if only a fire drill causes it.',
    ({ alerts }) =>
      alerts
        .filter(({ state }) => state === 'firing')
        .slice(0, 100)
        .map(({ rule, severity, node, subject, isDrill }) => [
          { rule, severity, node: node ?? '', subject, drill: String(isDrill) },
          1,
        ]),
    'state',
  ),
]

/** A rule with a recently resolved alert keeps its series at 0, so that the end is visible. */
function firingAlerts({ alerts }: AlertsSnapshot): Series[] {
  const counts = new Map<string, [labels: Record<string, string>, count: number]>()
  for (const { rule, severity, state, isDrill } of alerts) {
    if (isDrill) continue
    const key = `${severity} ${rule}`
    const entry = counts.get(key) ?? [{ rule, severity }, 0]
    if (state === 'firing') entry[1]++
    counts.set(key, entry)
  }
  return [...counts.values()]
}
