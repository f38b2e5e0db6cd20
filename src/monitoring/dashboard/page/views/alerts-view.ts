/** The list of alerts. */
import type { AlertView } from '../../../alerts/views.ts'
import { alertKey, changedWallMs, freshnessOf } from '../state/dashboard-state.ts'
import type { View } from '../state/store.ts'
import { byId, element, setText } from './elements.ts'
import { entryItem } from './feed-entry.ts'
import { FeedList } from './feed-list.ts'
import { formatSubject } from './format.ts'
import { alertCount, noAlerts } from './summaries.ts'

export function createAlertsView(): View {
  const alerts = new FeedList(byId('alerts'), noAlerts({ kind: 'unknown' }))
  return (state, before) => {
    if (state.alerts !== before?.alerts) {
      alerts.draw(
        state.alerts.map((alert) => ({
          key: `${alertKey(alert)}\n${alert.state}\n${changedWallMs(alert)}`,
          create: () => alertItem(alert),
          refresh: (item) => refreshAlert(item, alert),
        })),
      )
    }
    const freshness = freshnessOf(state)
    if (
      before === null ||
      state.alerts !== before.alerts ||
      freshness.kind !== freshnessOf(before).kind
    ) {
      alerts.setEmptyText(noAlerts(freshness))
      setText(byId('alerts-count'), alertCount(freshness, state.alerts))
    }
  }
}

function alertItem(alert: AlertView): HTMLElement {
  const { severity, state, summary, isDrill } = alert
  const weight = isDrill ? 'plain' : severity === 'critical' ? 'bad' : 'warning'
  const looks = {
    firing: { weight, word: severity === 'critical' ? 'Critical' : 'Warning' },
    pending: { weight, word: 'Pending', sign: '…' },
    resolved: { weight: 'plain', word: 'Resolved', sign: '✓' },
  } as const
  const { word, ...look } = looks[state]
  return entryItem({
    ...look,
    state,
    title: `${isDrill ? `Drill, ${word.toLowerCase()}` : word}: ${formatSubject(alert)}`,
    atWallMs: changedWallMs(alert),
    details: [
      element('p', { class: 'entry-detail' }, summary),
      element('p', { class: 'entry-detail number' }, measurementOf(alert)),
    ],
  })
}

function refreshAlert(item: HTMLElement, alert: AlertView): void {
  const [, summary, measurement] = item.querySelectorAll('p')
  if (summary !== undefined) setText(summary, alert.summary)
  if (measurement !== undefined) setText(measurement, measurementOf(alert))
}

function measurementOf({ value, threshold, unit }: AlertView): string {
  if (value === null) return ''
  const withUnit = (figure: number): string =>
    `${Number(figure.toPrecision(3))} ${unit === 'percent' ? '%' : unit}`.trim()
  return `${withUnit(value)}${threshold === null ? '' : `, threshold ${withUnit(threshold)}`}`
}
