/** Facts and tables whose texts change in place, so that links keep the focus. */
import { conditionMark, element, setAttribute, setText } from '../elements.ts'
import type { Condition } from '../../state/condition.ts'
import { makeSingleTabStop } from '../tab-stop.ts'

export class FactSheet {
  readonly element = element('dl', { class: 'facts' })
  readonly #items = new Map<string, { readonly item: HTMLElement; readonly value: HTMLElement }>()

  /** Leaves out facts without a value. */
  draw(facts: ReadonlyArray<readonly [label: string, value: string]>): void {
    for (const [label, text] of facts) {
      const known = this.#items.get(label) ?? this.#add(label)
      known.item.hidden = text === ''
      setText(known.value, text)
    }
  }

  #add(label: string): { readonly item: HTMLElement; readonly value: HTMLElement } {
    const value = element('dd')
    const item = element('div', {}, element('dt', {}, label), value)
    this.element.append(item)
    const added = { item, value }
    this.#items.set(label, added)
    return added
  }
}

export interface RowOfTexts {
  readonly key: string
  /** Address of the first cell. */
  readonly href?: string
  /** Shown as a mark before the second cell. */
  readonly condition?: Condition
  readonly cells: readonly string[]
}

interface DrawnRow {
  readonly row: HTMLTableRowElement
  readonly texts: readonly HTMLElement[]
  readonly mark: HTMLElement
}

export class TextTable {
  readonly element: HTMLElement
  readonly #body = element('tbody')
  readonly #rows = new Map<string, DrawnRow>()
  readonly #heads: ReadonlyArray<readonly [label: string, className: string]>

  /** @param heads label and class of each column */
  constructor(label: string, heads: ReadonlyArray<readonly [label: string, className: string]>) {
    this.#heads = heads
    makeSingleTabStop(this.#body, 'a')
    const cells = heads.map(([text, className]) =>
      element('th', { scope: 'col', class: className }, text),
    )
    this.element = element(
      'div',
      { class: 'wide-table', role: 'group', 'aria-label': label, tabindex: '0' },
      element(
        'table',
        { 'aria-label': label },
        element('thead', {}, element('tr', {}, ...cells)),
        this.#body,
      ),
    )
  }

  draw(rows: readonly RowOfTexts[]): void {
    const focused = document.activeElement
    const keys = new Set(rows.map(({ key }) => key))
    for (const [key, { row }] of this.#rows)
      if (!keys.has(key)) {
        row.remove()
        this.#rows.delete(key)
      }
    for (const [index, { key, href, condition, cells }] of rows.entries()) {
      const { row, texts, mark } = this.#rows.get(key) ?? this.#add(key, href)
      if (this.#body.children[index] !== row)
        this.#body.insertBefore(row, this.#body.children[index] ?? null)
      for (const [column, text] of cells.entries()) setText(texts[column] as HTMLElement, text)
      if (condition === undefined || row.dataset['condition'] === condition) continue
      setAttribute(row, 'data-condition', condition)
      mark.replaceChildren(conditionMark(condition))
    }
    // Moving a row takes the focus away from it.
    if (focused instanceof HTMLElement && this.#body.contains(focused))
      focused.focus({ preventScroll: true })
  }

  #add(key: string, href: string | undefined): DrawnRow {
    const mark = element('span', { class: 'row-mark' })
    const texts: HTMLElement[] = []
    const cells = this.#heads.map(([label, className], index) => {
      const text = index === 0 && href !== undefined ? element('a', { href }) : element('span')
      texts.push(text)
      // Narrow layouts without a head row show the label in the cell.
      const attributes = { class: className, 'data-label': label }
      return index === 0
        ? element('th', { scope: 'row', ...attributes }, text)
        : element('td', attributes, index === 1 ? mark : null, text)
    })
    const row = element('tr', {}, ...cells)
    const added = { row, texts, mark }
    this.#rows.set(key, added)
    return added
  }
}
