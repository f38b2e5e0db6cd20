/** The table of nodes: sortable, filterable, and redrawn only where something changed. */
import type { LiveMemberView } from '../../../live-views.ts'
import { conditionOf, conditionWord } from '../state/condition.ts'
import { type Column, type Order, orderedMembers } from '../state/node-order.ts'
import { hrefOf } from '../state/route.ts'
import type { View } from '../state/store.ts'
import {
  byId,
  classNames,
  conditionMark,
  element,
  emptyNote,
  setAttribute,
  setText,
  showOnly,
} from './elements.ts'
import { formatCount, formatMs, formatPercent, formatPlace, UNKNOWN } from './format.ts'
import { makeSingleTabStop } from './tab-stop.ts'
import { pageOf, withServers } from '../state/listed-servers.ts'

interface TextColumn {
  readonly column: Column
  readonly label: string
  readonly className: string
  readonly text: (member: LiveMemberView) => string
}

const nameColumn = { column: 'name', label: 'Node', className: 'name' } as const
const textColumns: readonly TextColumn[] = [
  { column: 'condition', label: 'Status', className: 'status', text: conditionWord },
  {
    column: 'latencyMs',
    label: 'Round trip',
    className: 'number',
    text: ({ isLocal, latencyMs }) => (isLocal ? 'here' : formatMs(latencyMs)),
  },
  {
    column: 'cpuPercent',
    label: 'CPU',
    className: 'number load',
    text: ({ cpuPercent }) => formatPercent(cpuPercent),
  },
  {
    column: 'memoryPercent',
    label: 'Memory',
    className: 'number is-memory',
    text: ({ memoryPercent }) => formatPercent(memoryPercent),
  },
  {
    column: 'inFlight',
    label: 'In flight',
    className: 'number is-in-flight',
    text: ({ inFlight }) => String(inFlight ?? UNKNOWN),
  },
  {
    column: 'place',
    label: 'Place',
    className: 'place',
    text: ({ place }) => formatPlace(place),
  },
]

/** Rows outside the visible part are redrawn only every tenth time, which saves their layout. */
const drawsPerHidden = 10

interface Row {
  readonly row: HTMLTableRowElement
  readonly link: HTMLAnchorElement
  readonly mark: HTMLElement
  readonly texts: readonly HTMLElement[]
  readonly bar: HTMLElement
}

export function createNodesView(): View {
  const table = new NodesTable()
  return ({ live }, before) => {
    if (live !== before?.live) table.update(live === null ? [] : withServers(live).members)
  }
}

class NodesTable {
  readonly #region = byId('nodes')
  readonly #filter = byId<HTMLInputElement>('node-filter')
  readonly #caption = element('caption', { class: 'unseen' })
  readonly #heads = [nameColumn, ...textColumns].map((head) => this.#createHead(head))
  readonly #headRow = element('tr')
  readonly #body = element('tbody')
  readonly #table = element(
    'table',
    { class: 'nodes' },
    this.#caption,
    element('thead', {}, this.#headRow),
    this.#body,
  )
  readonly #noMatch = emptyNote(
    'No node matches the filter',
    'It searches names, places, states and databases.',
  )
  readonly #rows = new Map<string, Row>()
  readonly #visible = new Set<Element>()
  readonly #observer: IntersectionObserver
  #order: Order | null = null
  #members: readonly LiveMemberView[] = []
  #sequence = ''
  #draws = 0

  constructor() {
    this.#observer = new IntersectionObserver(
      (entries) => {
        for (const { target, isIntersecting } of entries)
          if (isIntersecting) this.#visible.add(target)
          else this.#visible.delete(target)
        if (entries.some(({ isIntersecting }) => isIntersecting)) this.#draw()
      },
      { root: this.#region },
    )
    this.#region.append(emptyNote('Waiting for the node', 'Its members will appear here.'))
    this.#filter.addEventListener('input', () => this.#draw(true))
    for (const { head } of this.#heads) this.#headRow.append(head)
    makeSingleTabStop(this.#headRow, 'button')
    makeSingleTabStop(this.#body, 'a')
  }

  update(members: readonly LiveMemberView[]): void {
    this.#members = members
    this.#draw()
  }

  #createHead({ column, label, className }: Omit<TextColumn, 'text'>) {
    const button = element('button', { type: 'button' }, label)
    button.addEventListener('click', () => this.#sortBy(column))
    return { column, head: element('th', { scope: 'col', class: className }, button) }
  }

  /** Changes from ascending to descending, then back to the default order. */
  #sortBy(column: Column): void {
    const isSame = this.#order?.column === column
    this.#order =
      isSame && this.#order?.isDescending === true ? null : { column, isDescending: isSame }
    const direction = isSame ? 'descending' : 'ascending'
    for (const { column: other, head } of this.#heads)
      setAttribute(head, 'aria-sort', this.#order?.column === other ? direction : null)
    this.#draw()
  }

  #draw(areAllNew = false): void {
    if (this.#members.length === 0) return
    const shown = orderedMembers(this.#members, this.#order, this.#filter.value)
    const total = shown.length === this.#members.length ? '' : ` of ${this.#members.length}`
    setText(this.#caption, `${formatCount(shown.length, 'node')}${total}`)
    const present = new Set(this.#members.map(({ peerId }) => peerId))
    for (const [peerId, { row }] of this.#rows) {
      if (present.has(peerId)) continue
      row.remove()
      this.#observer.unobserve(row)
      this.#visible.delete(row)
      this.#rows.delete(peerId)
    }
    const isHiddenDue = areAllNew || ++this.#draws % drawsPerHidden === 0
    for (const member of shown) {
      const row = this.#rows.get(member.peerId)
      if (row === undefined) this.#drawRow(member, this.#addRow(member.peerId))
      else if (isHiddenDue || this.#visible.has(row.row)) this.#drawRow(member, row)
    }
    this.#arrange(shown.map(({ peerId }) => peerId))
    showOnly(this.#region, shown.length === 0 ? this.#noMatch : this.#table)
  }

  #drawRow(member: LiveMemberView, { row, link, mark, texts, bar }: Row): void {
    const condition = conditionOf(member)
    setText(link, member.name)
    setAttribute(link, 'href', hrefOf(pageOf(member)))
    setAttribute(
      row,
      'class',
      classNames({ 'is-local': member.isLocal, 'is-leader': member.vote === 'leader' }) ?? null,
    )
    if (row.dataset['condition'] !== condition) {
      row.dataset['condition'] = condition
      mark.replaceChildren(conditionMark(condition))
    }
    for (const [index, { text }] of textColumns.entries())
      setText(texts[index] as HTMLElement, text(member))
    const width = `${Math.round((member.cpuPercent ?? 0) / 2) * 2}%`
    if (bar.style.width !== width) bar.style.width = width
  }

  #addRow(peerId: string): Row {
    const link = element('a', { class: 'node-link' })
    const mark = element('span')
    const bar = element('span', { class: 'bar' })
    const texts = textColumns.map(() => element('span'))
    const cells = textColumns.map(({ column, className }, index) =>
      element(
        'td',
        { class: className },
        column === 'condition' ? mark : null,
        texts[index] as HTMLElement,
        column === 'cpuPercent' ? bar : null,
      ),
    )
    const row = element('tr', {}, element('th', { scope: 'row', class: 'name' }, link), ...cells)
    const added = { row, link, mark, texts, bar }
    this.#rows.set(peerId, added)
    this.#observer.observe(row)
    return added
  }

  #arrange(peerIds: readonly string[]): void {
    const sequence = peerIds.join()
    if (sequence === this.#sequence) return
    this.#sequence = sequence
    // Moving a row takes the focus away from it.
    const focused = document.activeElement
    this.#body.replaceChildren(...peerIds.flatMap((peerId) => this.#rows.get(peerId)?.row ?? []))
    if (
      focused instanceof HTMLElement &&
      focused !== document.activeElement &&
      this.#body.contains(focused)
    )
      focused.focus({ preventScroll: true })
  }
}
