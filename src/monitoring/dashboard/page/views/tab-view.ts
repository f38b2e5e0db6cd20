/** The tab's title and icon, which signal trouble while another page is in front. */
import { causesOf, countCauses } from '../state/causes.ts'
import type { View } from '../state/store.ts'
import { byId, setAttribute } from './elements.ts'
import { tabTitle } from './summaries.ts'

export function createTabView(): View {
  const icon = byId('icon')
  return (state, before) => {
    const { live, alerts, route, connection } = state
    if (
      live === before?.live &&
      alerts === before?.alerts &&
      route === before.route &&
      connection === before.connection
    )
      return
    const count = countCauses(causesOf(state))
    const title = tabTitle(state, count)
    if (document.title !== title) document.title = title
    setAttribute(icon, 'href', `/assets/${count > 0 ? 'icon-trouble' : 'icon'}.svg`)
  }
}
