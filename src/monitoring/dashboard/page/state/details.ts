/** Loads what the page of a node, a database or the settings shows beside the live state. */
import type { MemberView } from '../../../../mesh/membership/views.ts'
import type { DatabaseView } from '../../../../databases/views.ts'
import type { SlowQueryView, StatementGroupView } from '../../../../queries/log/views.ts'
import type { SeriesForecastView } from '../../../forecast/views.ts'
import { type Change, databasesCame, type Details } from './dashboard-state.ts'
import { getCost, getNodes, getSettings, loadList } from './node-requests.ts'
import type { Route } from './route.ts'

/** Details change rarely, so they are loaded less often than the live state. */
const refreshMs = 5_000
/** The node asks every member for its state of the settings, or for its costs. */
const settingsRefreshMs = 15_000
const slowestMax = 10

type DetailsRoute = Exclude<Route, { readonly page: 'overview' }>

/** Returns a function that follows the route, and loads again while a page stays open. */
export function createDetailsLoader({
  change,
}: {
  readonly change: (change: Change) => void
}): (route: Route) => void {
  let timer: ReturnType<typeof setTimeout> | undefined
  let opened = 0
  const load = async (route: DetailsRoute, turn: number): Promise<void> => {
    const details = document.hidden ? null : await detailsOf(route)
    // Another page was opened in the meantime.
    if (turn !== opened) return
    // Without an answer, the last known settings stay.
    if (details !== null)
      change((state) => ({
        ...state,
        details: { ...details, settings: details.settings ?? state.details?.settings ?? null },
      }))
    const asksAll = details !== null && (details.settings !== null || details.cost !== undefined)
    timer = setTimeout(() => void load(route, turn), asksAll ? settingsRefreshMs : refreshMs)
  }
  return (route) => {
    clearTimeout(timer)
    opened += 1
    change((state) => ({ ...state, details: null }))
    if (route.page !== 'overview') void load(route, opened)
  }
}

/**
 * Returns a function to call with each live state. It loads the readiness and lag of all copies
 * when they are due, so nothing is asked of a node that is unreachable or wants a token.
 */
export function createDatabasesLoader({
  change,
}: {
  readonly change: (change: Change) => void
}): () => void {
  let dueMs = performance.now() + refreshMs
  const load = async (): Promise<void> => {
    dueMs = Number.POSITIVE_INFINITY
    const { items, problem } = await loadList<DatabaseView>('/api/v1/databases', 'databases')
    dueMs = performance.now() + refreshMs
    // Without an answer, the last known copies stay.
    if (problem === null) change(databasesCame(items))
  }
  return () => {
    if (!document.hidden && performance.now() >= dueMs) void load()
  }
}

const none: Details = {
  members: [],
  copies: [],
  forecasts: [],
  statements: null,
  slowest: null,
  settings: null,
}

async function detailsOf(route: DetailsRoute): Promise<Details> {
  if (route.page === 'settings') return { ...none, settings: await getSettings().catch(() => null) }
  if (route.page === 'cost') return { ...none, cost: await getCost().catch(() => undefined) }
  const { page, name } = route
  const forecasts = listOf<SeriesForecastView>('/api/v1/forecast', 'series')
  if (page === 'database') {
    const database = `database=${encodeURIComponent(name)}`
    const [copies, statements, slowest] = await Promise.all([
      copiesOf(name),
      loadList<StatementGroupView>(`/api/v1/statements?${database}`, 'statements'),
      loadList<SlowQueryView>(
        `/api/v1/slow-queries?${database}&order=slowest&limit=${slowestMax}`,
        'queries',
      ),
    ])
    return { ...none, ...copies, statements, slowest, forecasts: await forecasts }
  }
  const members = await listOf<MemberView>('/api/v1/members', 'members')
  const member = members.find((other) => other.name === name || other.record.peerId === name)
  const database = member?.record.databases[0]?.name
  const copies = database === undefined ? {} : await copiesOf(database)
  return { ...none, members, ...copies, forecasts: await forecasts }
}

async function copiesOf(
  database: string,
): Promise<Pick<Details, 'copies' | 'reads' | 'costliest'>> {
  const view = await getNodes(database).catch(() => null)
  return { copies: view?.nodes ?? [], reads: view?.reads, costliest: view?.statements }
}

/** Returns an empty list if the request fails; the page still shows the live state. */
async function listOf<T>(path: string, name: string): Promise<readonly T[]> {
  return (await loadList<T>(path, name)).items
}
