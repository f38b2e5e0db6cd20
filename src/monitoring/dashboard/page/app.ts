/** Starts the dashboard: the node's event stream changes one state, and views draw it. */
import type { EventView } from '../../events/views.ts'
import type { AlertView } from '../../alerts/views.ts'
import type { QueryRecord } from '../../../queries/log/views.ts'
import type { DatabaseView } from '../../../databases/views.ts'
import { Batch } from './state/batch.ts'
import {
  alertsCame,
  connectionChanged,
  databasesCame,
  eventsCame,
  liveStateCame,
  memberStatesReported,
  pastCame,
  QUERIES_MAX,
  queriesCame,
  routeChanged,
} from './state/dashboard-state.ts'
import { createDatabasesLoader, createDetailsLoader } from './state/details.ts'
import { History } from './state/history.ts'
import { LiveStream } from './state/live-stream.ts'
import { getLatency, getList, getLiveHistory } from './state/node-requests.ts'
import { databasesToAsk, pastOf } from './state/past.ts'
import { hrefOf, routeOf } from './state/route.ts'
import { Store } from './state/store.ts'
import { createAlertsView } from './views/alerts-view.ts'
import { announcement } from './views/announcer.ts'
import { createDatabasesView } from './views/databases-view.ts'
import { byId, setText } from './views/elements.ts'
import { createEventsView } from './views/events-view.ts'
import { createHeaderView } from './views/header-view.ts'
import { createLayoutView } from './views/layout-view.ts'
import { createMapView } from './views/map-view.ts'
import { createNodesView } from './views/nodes-view.ts'
import { createNoticesView } from './views/notices-view.ts'
import { createPageView } from './views/pages/page-view.ts'
import { createStatementsView } from './views/pages/statements-view.ts'
import { createTablesView } from './views/pages/tables-view.ts'
import { createQueriesView } from './views/queries-view.ts'
import { createQueryView } from './views/query-view.ts'
import { createSessionView } from './views/session-view.ts'
import { createSignIn } from './views/sign-in.ts'
import { followSkipLinks } from './views/skip-links.ts'
import { createTabView } from './views/tab-view.ts'
import { pageOf, withServers } from './state/listed-servers.ts'
import type { LiveMemberView } from '../../live-views.ts'

const history = new History()
const retryNow = (): void => stream.retryNow()
const openSignIn = createSignIn(retryNow)
const openNode = (member: LiveMemberView): void => {
  location.hash = hrefOf(pageOf(member))
}
const queryBox = createQueryView({ signIn: openSignIn })
const store = new Store([
  createLayoutView(),
  createPageView(),
  createTabView(),
  createHeaderView(),
  createNoticesView({ retryNow }),
  createNodesView(),
  createDatabasesView(),
  createAlertsView(),
  createMapView({ openNode }),
  createEventsView(),
  createQueriesView(),
  queryBox.view,
  createTablesView({ run: queryBox.run }),
  createStatementsView(),
  createSessionView({ signIn: openSignIn, forget: queryBox.forget }),
  (state, before) => {
    const text = announcement(state, before)
    if (text !== '') setText(byId('announcer'), text)
  },
])

const queries = new Batch<QueryRecord>({ waitMs: 1_100, max: QUERIES_MAX }, (items) =>
  store.change(queriesCame(items)),
)

const refreshDatabases = createDatabasesLoader({ change: (change) => store.change(change) })

const stream = new LiveStream({
  events: ({ state, mesh, query, alert }) => {
    if (mesh.length > 0) {
      store.change(eventsCame(mesh))
      store.change(memberStatesReported(mesh))
    }
    if (query.length > 0) queries.add(query)
    if (alert.length > 0) store.change(alertsCame(alert))
    for (const live of state) history.add(withServers(live))
    const latest = state.at(-1)
    if (latest === undefined) return
    // Draw queries and state in one frame, because painting is this page's largest cost.
    queries.flush()
    store.change(liveStateCame(latest))
    refreshDatabases()
  },
  connection: (connection) => store.change(connectionChanged(connection)),
  connected: () => void loadPast(),
})

/** Loads what happened before the stream began. The page still works if a request fails. */
async function loadPast(): Promise<void> {
  await Promise.allSettled([
    getList<QueryRecord>('/api/v1/routes?limit=50', 'queries').then((queries) =>
      store.change(queriesCame(queries)),
    ),
    getList<EventView>('/api/v1/events', 'events').then((events) =>
      store.change(eventsCame(events)),
    ),
    getList<AlertView>('/api/v1/alerts', 'alerts').then((alerts) =>
      store.change(alertsCame(alerts)),
    ),
    getList<DatabaseView>('/api/v1/databases', 'databases').then(async (databases) => {
      store.change(databasesCame(databases))
      const [own, latencies] = await Promise.all([
        getLiveHistory().catch(() => null),
        Promise.allSettled(databasesToAsk(databases).map(getLatency)),
      ])
      const loaded = latencies.flatMap((latency) =>
        latency.status === 'fulfilled' ? latency.value : [],
      )
      history.addPast(pastOf(own, loaded))
      store.change(pastCame())
    }),
  ])
}

const loadDetails = createDetailsLoader({ change: (change) => store.change(change) })
const followRoute = (): void => {
  const route = routeOf(location.hash)
  store.change(routeChanged(route))
  loadDetails(route)
}
addEventListener('hashchange', followRoute)
followSkipLinks(byId('skips'))
followRoute()
addEventListener('online', retryNow)
document.addEventListener('visibilitychange', () => {
  if (!document.hidden) retryNow()
})
void stream.run()
// The chart library is the largest part of the page, and useful only after the second reading.
void import('./views/charts-view.ts').then(({ createChartsView }) =>
  store.addView(createChartsView(history)),
)
