import { element, emptyNote } from './elements.ts'

export interface FeedEntry {
  readonly key: string
  readonly create: () => HTMLElement
  /** Updates an entry whose text changes while it is listed. */
  readonly refresh?: (item: HTMLElement) => void
}

export interface EmptyText {
  readonly title: string
  readonly detail: string
}

/** A list with the latest entries first. Reuses its elements, which keeps the scroll position. */
export class FeedList {
  /** The list element, whose children are the entries. */
  readonly element = element('ol', { class: 'feed' })
  readonly #region: HTMLElement
  readonly #items = new Map<string, HTMLElement>()
  #empty: HTMLElement

  constructor(region: HTMLElement, { title, detail }: EmptyText) {
    this.#region = region
    this.#empty = emptyNote(title, detail)
    region.append(this.#empty)
  }

  setEmptyText({ title, detail }: EmptyText): void {
    const note = emptyNote(title, detail)
    this.#empty.replaceWith(note)
    this.#empty = note
  }

  draw(entries: readonly FeedEntry[]): void {
    const keys = new Set(entries.map(({ key }) => key))
    for (const [key, item] of this.#items) {
      if (keys.has(key)) continue
      item.remove()
      this.#items.delete(key)
    }
    let next: HTMLElement | null = null
    for (const { key, create, refresh } of entries.toReversed()) {
      let item = this.#items.get(key)
      if (item === undefined) this.#items.set(key, (item = create()))
      else refresh?.(item)
      if (item.parentNode !== this.element || item.nextSibling !== next)
        this.element.insertBefore(item, next)
      next = item
    }
    const content = entries.length === 0 ? this.#empty : this.element
    if (this.#region.firstElementChild !== content) this.#region.replaceChildren(content)
  }
}

export function countText(count: number, max: number): string {
  return count === 0 ? '' : count === max ? `last ${max}` : String(count)
}
