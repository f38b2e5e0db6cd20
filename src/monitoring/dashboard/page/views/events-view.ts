/** The list of events. */
import type { EventView } from '../../../events/views.ts'
import { EVENTS_MAX } from '../state/dashboard-state.ts'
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
      state.events.map(({ key, event }) => ({ key: String(key), create: () => eventItem(event) })),
    )
    setText(byId('events-count'), countText(state.events.length, EVENTS_MAX))
  }
}

export function eventItem(event: EventView): HTMLElement {
  const { atWallMs, reason } = event
  const details = reason === '' ? [] : [element('p', { class: 'entry-detail' }, reason)]
  return entryItem({ ...describeEvent(event), atWallMs, details })
}
