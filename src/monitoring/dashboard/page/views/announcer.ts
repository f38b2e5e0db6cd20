import type { DashboardState } from '../state/dashboard-state.ts'

const alertsNamedMax = 3

/** Returns what a screen reader should say about a change; empty for nothing. */
export function announcement(state: DashboardState, before: DashboardState | null): string {
  return [
    connectionText(state, before),
    ...meshTexts(state.live, before?.live ?? null),
    ...(state.alerts === before?.alerts ? [] : alertTexts(firing(state), firing(before))),
  ]
    .filter((text) => text !== '')
    .join(' ')
}

function connectionText({ connection }: DashboardState, before: DashboardState | null): string {
  const previous = before?.connection
  if (connection.phase === previous?.phase) return ''
  switch (connection.phase) {
    case 'live':
      return (before?.live ?? null) === null ? 'Connected.' : 'Connected again.'
    case 'signed-out':
      return 'The node requires a token.'
    case 'waiting':
      if (previous?.phase === 'live') return 'Connection lost; trying again.'
      return previous?.phase === 'connecting' && previous.attempt === 0
        ? 'Not connected; trying again.'
        : ''
    case 'connecting':
      return ''
  }
}

function meshTexts(live: DashboardState['live'], before: DashboardState['live']): string[] {
  if (live === null || before === null) return []
  const texts: string[] = []
  if (live.hasQuorum !== before.hasQuorum)
    texts.push(live.hasQuorum ? 'Quorum regained.' : 'Quorum lost.')
  if ((live.partition === null) !== (before.partition === null))
    texts.push(live.partition === null ? 'The partition is over.' : 'The mesh is partitioned.')
  return texts
}

function alertTexts(alerts: readonly string[], before: readonly string[]): string[] {
  const fired = alerts.filter((alert) => !before.includes(alert))
  const ended = before.filter((alert) => !alerts.includes(alert))
  return [
    fired.length === 0 ? '' : `Alert: ${listText(fired)}.`,
    ended.length === 0 ? '' : `No longer firing: ${listText(ended)}.`,
  ]
}

function firing(state: DashboardState | null): string[] {
  return (state?.alerts ?? [])
    .filter((alert) => alert.state === 'firing')
    .map(({ rule, subject }) => (subject === '' ? rule : `${rule} of ${subject}`))
}

function listText(alerts: readonly string[]): string {
  const named = alerts.slice(0, alertsNamedMax).join(', ')
  return alerts.length <= alertsNamedMax
    ? named
    : `${named} and ${alerts.length - alertsNamedMax} more`
}
