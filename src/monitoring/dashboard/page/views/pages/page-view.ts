/** Shows the page that the URL names: the overview, a node, a database, settings or costs. */
import { type DashboardState, freshnessOf } from '../../state/dashboard-state.ts'
import { hrefOf, type Route } from '../../state/route.ts'
import type { View } from '../../state/store.ts'
import { CostPage } from './cost-page.ts'
import { DatabasePage } from './database-page.ts'
import { byId, emptyNote, setAttribute, showOnly } from '../elements.ts'
import { NodePage } from './node-page.ts'
import { SettingsPage } from './settings-page.ts'

export function createPageView(): View {
  const region = byId('details')
  const node = new NodePage()
  const database = new DatabasePage()
  const settings = new SettingsPage()
  const cost = new CostPage()
  const waiting = emptyNote('Waiting for the node', 'The page appears with its first data.')
  const contentOf = (state: DashboardState): HTMLElement => {
    const { route } = state
    if (freshnessOf(state).kind === 'unknown') return waiting
    if (route.page === 'database')
      return database.draw(state, route.name) ? database.element : database.unknown
    if (route.page === 'settings') return settings.draw(state) ? settings.element : settings.unknown
    if (route.page === 'cost') return cost.draw(state) ? cost.element : cost.unknown
    return node.draw(state) ? node.element : node.unknown
  }
  return (state, before) => {
    const { route, live, details, events, databases } = state
    const isNewPage = before === null || addressOf(route) !== addressOf(before.route)
    if (isNewPage && before !== null) scrollTo(0, 0)
    if (
      route.page === 'overview' ||
      !(
        isNewPage ||
        live !== before.live ||
        details !== before.details ||
        events !== before.events ||
        databases !== before.databases
      )
    )
      return
    const content = contentOf(state)
    showOnly(region, content)
    // The other cards of a page make sense only for a node or database that exists.
    const isFound = [node, database, settings, cost].some((page) => page.element === content)
    setAttribute(byId('main'), 'data-subject', isFound ? 'found' : 'missing')
    // Screen readers start at the title, as after the load of a page.
    if (isNewPage && before !== null) content.querySelector('h2')?.focus({ preventScroll: true })
  }
}

function addressOf(route: Route): string {
  return hrefOf({ ...route, query: '' })
}
