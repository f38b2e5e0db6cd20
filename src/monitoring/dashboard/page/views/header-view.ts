/** The top of the page: name, connection and key figures of the node. */
import {
  type Connection,
  type DashboardState,
  localMember,
  type Freshness,
  freshnessOf,
} from '../state/dashboard-state.ts'
import { listedServersOf } from '../state/database-copies.ts'
import type { LiveRatesView } from '../../../live-views.ts'
import type { View } from '../state/store.ts'
import { byId, element, setAttribute, setText } from './elements.ts'
import {
  formatClock,
  formatCount,
  formatDatabases,
  formatMs,
  formatPercent,
  formatPlace,
  formatRate,
  formatShare,
  shortPeerId,
  UNKNOWN,
} from './format.ts'
import { healthSummary, overviewOf, quorumPill, type Weight } from './summaries.ts'
import { withServers } from '../state/listed-servers.ts'

interface Figure {
  readonly label: string
  readonly value: string
  readonly detail: string
  readonly weight?: Weight
}

export function createHeaderView(): View {
  const drawFigures = createFigures(byId('overview'))
  return (state, before) => {
    const { connection, live, alerts } = state
    const freshness = freshnessOf(state)
    const isNew = live !== before?.live || freshness.kind !== freshnessOf(before).kind
    if (isNew) {
      setAttribute(document.body, 'data-freshness', freshness.kind)
      drawNode(state)
      drawStay(state)
      drawFigures(figuresOf(state), freshness)
    }
    if (isNew || alerts !== before.alerts) drawPills(state, freshness)
    if (connection !== before?.connection) {
      setAttribute(document.body, 'data-connection', connection.phase)
      drawPill('pill-connection', ...connectionPill(connection))
    }
  }
}

function drawNode(state: DashboardState): void {
  const member = localMember(state)
  if (member === null) return
  const { name, peerId, place } = member
  const listing = state.databases
    .filter((view) => listedServersOf(view).length > 0)
    .map((view) => ({ name: view.name, role: 'listed servers' }))
  const details = [
    shortPeerId(peerId),
    formatPlace(place),
    formatDatabases({ databases: [...member.databases, ...listing] }) || 'no database',
  ]
  setText(byId('node-name'), name)
  setText(byId('node-detail'), details.filter((part) => part !== UNKNOWN).join(' · '))
}

function figuresOf(state: DashboardState): Figure[] {
  const { live, alerts } = state
  if (live === null)
    return [
      'Nodes up',
      'Median round trip',
      'Queries',
      'Forwarded',
      'Failed',
      'CPU here',
      'Alerts',
    ].map((label) => ({ label, value: UNKNOWN, detail: ' ' }))
  const { up, known, medianMs, farthestMs, attention } = overviewOf(withServers(live))
  const { queriesPerSecond: all, failedPerSecond: failed } = live.rates
  const local = localMember(state)
  const firing = alerts.filter((alert) => alert.state === 'firing' && !alert.isDrill).length
  return [
    {
      label: 'Nodes up',
      value: `${up} / ${known}`,
      detail: healthSummary(withServers(live)),
      weight: up < known ? 'bad' : attention > 0 ? 'warning' : 'plain',
    },
    {
      label: 'Median round trip',
      value: formatMs(medianMs),
      detail: medianMs === null ? 'no peer measured' : `farthest ${formatMs(farthestMs)}`,
    },
    { label: 'Queries', value: `${formatRate(all)} /s`, detail: 'from clients here' },
    shareFigure(live.rates),
    {
      label: 'Failed',
      value: `${formatRate(failed)} /s`,
      detail:
        failed === 0 ? 'none in 10 s' : `${formatShare(failed / Math.max(all, failed))} of queries`,
      weight: failed > 0 ? 'warning' : 'plain',
    },
    {
      label: 'CPU here',
      value: formatPercent(local?.cpuPercent ?? null),
      detail: local?.isDrill
        ? 'of a drill'
        : `memory ${formatPercent(local?.memoryPercent ?? null)}`,
      weight: local?.overloaded && !local.isDrill ? 'bad' : 'plain',
    },
    {
      label: 'Alerts',
      value: String(firing),
      detail: firing === 0 ? 'none firing' : 'firing',
      weight: firing > 0 ? 'bad' : 'plain',
    },
  ]
}

/** A node that lists its servers forwards everything, so that share would say nothing. */
function shareFigure(rates: LiveRatesView): Figure {
  const { queriesPerSecond: all, forwardedPerSecond: forwarded, replicaPercent, stay } = rates
  // Reads of a database without a primary, such as a folder, count only as forwarded or not.
  if (replicaPercent === undefined || (replicaPercent === null && all > 0))
    return {
      label: 'Forwarded',
      value: formatPercent(all === 0 ? 0 : (forwarded / all) * 100),
      detail: `${formatRate(forwarded)} /s`,
    }
  const detail =
    replicaPercent === null
      ? 'no reads lately'
      : stay
        ? 'the rest at the primary'
        : 'none at the primary'
  return { label: 'Reads at replicas', value: formatPercent(replicaPercent), detail }
}

function drawStay({ live }: DashboardState): void {
  const stay = live?.rates.stay
  const note = byId('stay-note')
  note.hidden = live?.rates.replicaPercent === undefined
  setText(
    note,
    stay
      ? `Most reads at the primary ran there because ${stay.reason}. ${stay.nextStep}`
      : 'No read has run at the primary lately.',
  )
}

/** Figures of a lost connection show their time instead of details, and no warnings. */
function createFigures(overview: HTMLElement): (figures: Figure[], freshness: Freshness) => void {
  const cells: Array<readonly [cell: HTMLElement, ...texts: HTMLElement[]]> = []
  const createCell = (): (typeof cells)[number] => {
    const texts = [
      element('dt'),
      element('dd', { class: 'figure-value' }),
      element('dd', { class: 'figure-detail' }),
    ]
    return [overview.appendChild(element('div', { class: 'figure' }, ...texts)), ...texts]
  }
  return (figures, freshness) => {
    const isOld = freshness.kind === 'old'
    for (const [at, { label, value, detail, weight = 'plain' }] of figures.entries()) {
      const [cell, ...texts] = (cells[at] ??= createCell())
      setAttribute(cell, 'data-weight', isOld ? 'plain' : weight)
      const shown = [label, value, isOld ? `at ${formatClock(freshness.atWallMs)}` : detail]
      for (const [index, text] of texts.entries()) setText(text, shown[index] ?? '')
    }
  }
}

function drawPill(id: string, weight: Weight, text: string | null): void {
  const target = byId(id)
  target.hidden = text === null
  if (text === null) return
  setText(target, text)
  setAttribute(target, 'data-weight', weight)
}

function drawPills({ live, alerts }: DashboardState, freshness: Freshness): void {
  if (live === null) return
  const isOld = freshness.kind === 'old'
  const quorum = quorumPill(live, freshness)
  const firing = alerts.filter((alert) => alert.state === 'firing' && !alert.isDrill)
  const isCritical = firing.some(({ severity }) => severity === 'critical')
  drawPill('pill-quorum', quorum.weight, quorum.text)
  drawPill(
    'pill-partition',
    isOld ? 'plain' : 'bad',
    live.partition === null ? null : `Partition: ${live.partition.away} away`,
  )
  drawPill(
    'pill-alerts',
    isOld ? 'plain' : isCritical ? 'bad' : 'warning',
    firing.length === 0 ? null : formatCount(firing.length, 'alert'),
  )
}

function connectionPill(connection: Connection): readonly [Weight, string] {
  switch (connection.phase) {
    case 'live':
      return ['good', 'Live']
    case 'connecting':
      return ['plain', connection.attempt === 0 ? 'Connecting' : 'Reconnecting']
    case 'waiting':
      return ['bad', 'Disconnected']
    case 'signed-out':
      return ['warning', 'Signed out']
  }
}
