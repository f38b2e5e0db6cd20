/**
 * The state of the page, and how messages of the node change it. All lists are bounded. Unchanged
 * parts keep their identity, so that views can skip redrawing them.
 */
import type { SeriesForecastView } from '../../../forecast/views.ts'
import type { MemberView } from '../../../../mesh/membership/views.ts'
import type { EventView } from '../../../events/views.ts'
import type { LiveMemberView, LiveStateView } from '../../../live-views.ts'
import type { AlertView } from '../../../alerts/views.ts'
import type {
  QueryRecord,
  SlowQueryView,
  StatementGroupView,
} from '../../../../queries/log/views.ts'
import type {
  DatabaseView,
  NodeView,
  ReadsView,
  StatementCostView,
} from '../../../../databases/views.ts'
import type { CostView } from '../../../cost/views.ts'
import type { MeshSettingsView } from '../../../../node/mesh-settings/views.ts'
import type { Loaded } from './node-requests.ts'
import { OVERVIEW, type Route } from './route.ts'

export type Connection =
  | { readonly phase: 'connecting'; readonly attempt: number }
  | { readonly phase: 'live' }
  | {
      readonly phase: 'waiting'
      readonly attempt: number
      readonly retryAtMs: number
      readonly problem: string
    }
  | { readonly phase: 'signed-out'; readonly problem: string }

export interface ShownEvent {
  readonly key: number
  readonly event: EventView
}

export interface ShownQuery {
  readonly key: string
  readonly query: QueryRecord
}

/** Parts of the page of a node, a database or the settings that the live state lacks. */
export interface Details {
  /** All members with their records; empty on the page of a database. */
  readonly members: readonly MemberView[]
  /** Copies of the database; on the page of a node, of its first database. */
  readonly copies: readonly NodeView[]
  /** Absent if the node's clients have not read that database lately. */
  readonly reads?: ReadsView | undefined
  readonly costliest?: readonly StatementCostView[] | undefined
  /** Null on other pages than that of a database, like `slowest`. */
  readonly statements: Loaded<StatementGroupView> | null
  readonly slowest: Loaded<SlowQueryView> | null
  /** Forecasts of the node that serves the dashboard. */
  readonly forecasts: readonly SeriesForecastView[]
  /** Settings of the whole mesh; null on other pages, and if the node gave none. */
  readonly settings: MeshSettingsView | null
  /** Absent on other pages than that of the costs, and if the node gave none. */
  readonly cost?: CostView | undefined
}

export interface DashboardState {
  readonly connection: Connection
  /** Null until the first message. */
  readonly live: LiveStateView | null
  /** Latest first. */
  readonly events: readonly ShownEvent[]
  /** Latest first. */
  readonly queries: readonly ShownQuery[]
  /** Firing, then pending, then resolved; critical ones first, then the latest. */
  readonly alerts: readonly AlertView[]
  /** Sorted by name. */
  readonly databases: readonly DatabaseView[]
  readonly route: Route
  /** PeerId of the member whose page is open. */
  readonly selected: string | null
  /** Null while the details load, and on the overview. */
  readonly details: Details | null
  /** Counts the additions of past values to the charts, which must redraw then. */
  readonly pasts: number
}

export const EVENTS_MAX = 200
export const QUERIES_MAX = 100
const ALERTS_MAX = 100

export const INITIAL_STATE: DashboardState = {
  connection: { phase: 'connecting', attempt: 0 },
  live: null,
  events: [],
  queries: [],
  alerts: [],
  databases: [],
  route: OVERVIEW,
  selected: null,
  details: null,
  pasts: 0,
}

export type Change = (state: DashboardState) => DashboardState

export function connectionChanged(connection: Connection): Change {
  return (state) => ({ ...state, connection })
}

export function liveStateCame(live: LiveStateView): Change {
  return (state) => ({
    ...state,
    live,
    alerts: inOrder(live.alerts),
    selected: selectedBy(state.route, live),
  })
}

/** Adds events, which may be older than those of the state. */
export function eventsCame(events: readonly EventView[]): Change {
  return (state) => {
    const next = Math.max(0, ...state.events.map(({ key }) => key)) + 1
    const known = new Set(state.events.map(({ event }) => eventKey(event)))
    const added = events
      .filter((event) => !known.has(eventKey(event)))
      .map((event, index) => ({ key: next + index, event }))
    if (added.length === 0) return state
    const all = [...added.reverse(), ...state.events].sort(
      (one, other) => other.event.atWallMs - one.event.atWallMs,
    )
    return { ...state, events: all.slice(0, EVENTS_MAX) }
  }
}

const memberStates: Partial<Record<EventView['type'], LiveMemberView['state']>> = {
  'member-suspected': 'suspect',
  'member-failed': 'failed',
  'member-left': 'left',
  'member-refuted': 'alive',
}

/** Shows the new state of a member with its event, up to a second before the live state. */
export function memberStatesReported(events: readonly EventView[]): Change {
  return (state) => {
    const { live } = state
    if (live === null) return state
    const reported = new Map<string, LiveMemberView['state']>()
    for (const event of events) {
      const next = memberStates[event.type]
      if ('record' in event && next !== undefined) reported.set(event.record.peerId, next)
    }
    const members = live.members.map((member) => {
      const next = reported.get(member.peerId)
      return next === undefined || (next === 'alive' && member.state !== 'suspect')
        ? member
        : { ...member, state: next }
    })
    return members.every((member, index) => member === live.members[index])
      ? state
      : { ...state, live: { ...live, members } }
  }
}

/** Identifies events that arrive again after a lost connection. */
function eventKey(event: EventView): string {
  const peerId = 'record' in event ? event.record.peerId : ''
  return [event.atWallMs, event.type, peerId, event.reason].join(' ')
}

export function queriesCame(queries: readonly QueryRecord[]): Change {
  return (state) => {
    const seen = new Set(state.queries.map(({ key }) => key))
    const fresh = queries
      .filter(({ isInternal, isSlow }) => isInternal !== true || isSlow)
      .map((query) => ({ key: queryKey(query), query }))
      .filter(({ key }) => !seen.has(key) && seen.add(key))
    if (fresh.length === 0) return state
    const all = [...fresh, ...state.queries].sort(
      (one, other) =>
        endedWallMs(other.query) - endedWallMs(one.query) || other.query.id - one.query.id,
    )
    return { ...state, queries: all.slice(0, QUERIES_MAX) }
  }
}

/** Includes the time, because query ids start at 1 again when a node restarts. */
export function queryKey({ id, startedWallMs }: QueryRecord): string {
  return `${startedWallMs}-${id}`
}

export function endedWallMs({ startedWallMs, durationMs }: QueryRecord): number {
  return startedWallMs + durationMs
}

export function alertsCame(alerts: readonly AlertView[]): Change {
  return (state) => {
    const byKey = new Map([...state.alerts, ...alerts].map((alert) => [alertKey(alert), alert]))
    return { ...state, alerts: inOrder([...byKey.values()]) }
  }
}

/** A drill may raise the same alert beside a real one. */
export function alertKey(alert: AlertView): string {
  return `${alert.rule}\n${alert.subject}\n${alert.isDrill ? 'drill' : ''}`
}

const alertOrder = { firing: 0, pending: 1, resolved: 2 }

function inOrder(alerts: readonly AlertView[]): AlertView[] {
  return [...alerts]
    .sort(
      (one, other) =>
        alertOrder[one.state] - alertOrder[other.state] ||
        Number(other.severity === 'critical') - Number(one.severity === 'critical') ||
        changedWallMs(other) - changedWallMs(one),
    )
    .slice(0, ALERTS_MAX)
}

/** Returns when the alert entered its current state. */
export function changedWallMs({
  state,
  sinceWallMs,
  firedAtWallMs,
  resolvedAtWallMs,
}: AlertView): number {
  return (
    (state === 'resolved' ? resolvedAtWallMs : state === 'firing' ? firedAtWallMs : null) ??
    sinceWallMs
  )
}

export function databasesCame(databases: readonly DatabaseView[]): Change {
  return (state) => ({
    ...state,
    databases: [...databases].sort((one, other) => one.name.localeCompare(other.name)),
  })
}

export function pastCame(): Change {
  return (state) => ({ ...state, pasts: state.pasts + 1 })
}

export function routeChanged(route: Route): Change {
  return (state) => ({ ...state, route, selected: selectedBy(route, state.live) })
}

/** Links may name a node by its PeerId, which no other node can take. */
function selectedBy(route: Route, live: LiveStateView | null): string | null {
  if (route.page !== 'node') return null
  const { name } = route
  const members = live?.members ?? []
  const found =
    members.find((member) => member.name === name) ?? members.find(({ peerId }) => peerId === name)
  return found?.peerId ?? null
}

/** Whether the live state is current, from before the connection broke, or still missing. */
export type Freshness =
  | { readonly kind: 'now' }
  | { readonly kind: 'old'; readonly atWallMs: number }
  | { readonly kind: 'unknown' }

export function freshnessOf({
  connection,
  live,
}: Pick<DashboardState, 'connection' | 'live'>): Freshness {
  if (live === null) return { kind: 'unknown' }
  return connection.phase === 'live' ? { kind: 'now' } : { kind: 'old', atWallMs: live.atWallMs }
}

export function localMember({ live }: Pick<DashboardState, 'live'>): LiveMemberView | null {
  return live?.members.find(({ isLocal }) => isLocal) ?? null
}
