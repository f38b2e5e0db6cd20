/** The list of events. */
import type { EventView } from '../../../events/views.ts'
import { EVENTS_MAX, type ShownEvent } from '../state/dashboard-state.ts'
import { isProtocolEvent } from '../state/protocol-events.ts'
import type { View } from '../state/store.ts'
import { byId, element, setText } from './elements.ts'
import { entryItem } from './feed-entry.ts'
import { type EmptyText, FeedList } from './feed-list.ts'
import { formatCount } from './format.ts'
import { describeEvent } from './summaries.ts'

export function createEventsView(): View {
  const events = new EventList(byId('events'), EVENTS_MAX, {
    title: 'No events yet',
    detail: 'Members that join, leave or fail will appear here.',
  })
  byId('events-title').after(events.toggle)
  return (state, before) => {
    if (state.events !== before?.events) events.draw(state.events)
  }
}

/** A list of events, with a button that adds those of the protocols. */
export class EventList {
  readonly toggle = element('button', { type: 'button', class: 'small' })
  readonly #list: FeedList
  readonly #max: number
  #events: readonly ShownEvent[] = []
  #showsAll = false

  constructor(region: HTMLElement, max: number, empty: EmptyText) {
    this.#list = new FeedList(region, empty)
    this.#max = max
    this.toggle.addEventListener('click', () => {
      this.#showsAll = !this.#showsAll
      this.draw(this.#events)
    })
    this.draw([])
  }

  draw(events: readonly ShownEvent[]): void {
    this.#events = events
    const notable = events.filter(({ event }) => !isProtocolEvent(event))
    const shown = (this.#showsAll ? events : notable).slice(0, this.#max)
    this.#list.draw(
      shown.map(({ key, event }) => ({ key: String(key), create: () => eventItem(event) })),
    )
    const count = events.length - notable.length
    this.toggle.hidden = count === 0
    setText(
      this.toggle,
      `${this.#showsAll ? 'Hide' : 'Show'} ${formatCount(count, 'protocol event')}`,
    )
  }
}

function eventItem(event: EventView): HTMLElement {
  const { atWallMs, reason } = event
  const details = reason === '' ? [] : [element('p', { class: 'entry-detail' }, reason)]
  return entryItem({ ...describeEvent(event), atWallMs, details })
}
