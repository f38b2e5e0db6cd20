/** Sets attributes by which the style sheet fits the layout to the amount of content. */
import type { View } from '../state/store.ts'
import { byId, setAttribute } from './elements.ts'

/** Up to this many nodes, the table needs no scrolling and the map stays small. */
const fewNodesMax = 8

export function createLayoutView(): View {
  const main = byId('main')
  return ({ live, alerts, queries, route }, before) => {
    if (route.page !== before?.route.page) {
      setAttribute(document.body, 'data-page', route.page)
      for (const page of ['cost', 'settings'])
        setAttribute(byId(`${page}-link`), 'aria-current', route.page === page ? 'page' : null)
    }
    const nodes = (live?.members.length ?? 0) + (live?.servers?.length ?? 0)
    setAttribute(main, 'data-nodes', nodes === 1 ? 'one' : nodes <= fewNodesMax ? 'few' : 'many')
    setAttribute(main, 'data-servers', live?.servers === undefined ? null : 'some')
    setAttribute(main, 'data-alerts', alerts.length === 0 ? 'none' : 'some')
    setAttribute(main, 'data-queries', queries.length === 0 ? 'none' : 'some')
  }
}
