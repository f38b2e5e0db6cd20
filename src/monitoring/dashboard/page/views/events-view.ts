/** The list of events. */
import { EVENTS_MAX, type ShownEvent } from '../state/dashboard-state.ts'
import type { View } from '../state/store.ts'
import { byId, element, setText } from './elements.ts'
import { entryItem } from './feed-entry.ts'
import { countText, FeedList } from './feed-list.ts'
import { describeEvent } from './summaries.ts'

export function createEventsView(): View {
  const events = new FeedList(byId('events'), {
    title: 'No events yet',
    detail: 'Members that join, leave or fail will appear here.',
  })
  return (state, before) => {
    if (state.events === before?.events) return
    events.draw(
      state.events.map((shown) => ({ key: String(shown.key), create: () => eventItem(shown) })),
    )
    setText(byId('events-count'), countText(state.events.length, EVENTS_MAX))
  }
}

function eventItem({ event }: ShownEvent): HTMLElement {
  const { atWallMs, reason } = event
  const details = reason === '' ? [] : [element('p', { class: 'entry-detail' }, reason)]
  return entryItem({ ...describeEvent(event), atWallMs, details })
}
