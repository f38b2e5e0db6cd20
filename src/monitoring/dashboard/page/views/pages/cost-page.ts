/** The page of the bytes, the query time and the money of the whole mesh. */
import type { DashboardState } from '../../state/dashboard-state.ts'
import { element, emptyNote, setText } from '../elements.ts'
import { formatBytes, formatMoment, formatNames, formatMs, UNKNOWN } from '../format.ts'
import { type RowOfTexts, TextTable } from './changing-parts.ts'

export class CostPage {
  readonly #state = element('span', { class: 'details-state' })
  readonly #notes = element('p', { class: 'details-why lines' })
  readonly #sums = table(
    'Cost by database',
    [],
    ['Between datacenters', 'Query time', 'Cost', 'Saved by routing'],
  )
  readonly #traffic = table('Traffic', ['Kind', 'From', 'To'], ['Bytes', 'Cost'])
  readonly element = element(
    'div',
    { class: 'details' },
    element(
      'div',
      { class: 'details-head' },
      element('h2', { tabindex: '-1' }, 'Cost'),
      this.#state,
    ),
    this.#notes,
    this.#sums.element,
    element('h3', {}, 'Traffic'),
    this.#traffic.element,
  )
  readonly unknown = emptyNote('The costs could not be read', 'On the node, rdb cost shows them.')

  /** Returns whether the node has given the costs, or is still being asked. */
  draw({ details }: DashboardState): boolean {
    setText(this.#state, 'Asking all nodes…')
    if (details?.cost === undefined) return details === null
    const { nodes, silent, withoutPrices, databases, total, rows } = details.cost
    const sinceWallMs = Math.min(...nodes.map((node) => node.sinceWallMs))
    setText(
      this.#state,
      `Counted since ${formatMoment(sinceWallMs, Date.now())}, at the present prices`,
    )
    const [missing, unpriced] = [silent.map(({ name }) => name), withoutPrices].map(formatNames)
    const notes = [
      silent.length > 0 && `The counts of ${missing} are missing.`,
      withoutPrices.length > 0 &&
        `No prices are set on ${unpriced}: see price.gb and price.second.`,
    ]
    setText(this.#notes, notes.filter(Boolean).join('\n'))
    this.#notes.hidden = this.#notes.textContent === ''
    this.#sums.draw(
      [...databases, { ...total, database: '(all)' }].map((sum) =>
        row(
          [sum.database],
          [
            formatBytes(sum.crossBytes),
            formatMs(sum.seconds * 1_000),
            worth(sum.money),
            worth(sum.saved),
          ],
        ),
      ),
    )
    this.#traffic.draw(
      rows.flatMap(({ database, kind, from, to, bytes, money }) =>
        to === null ? [] : row([database, kind, from, to], [formatBytes(bytes), worth(money)]),
      ),
    )
    return true
  }
}

function table(label: string, texts: string[], numbers: string[]): TextTable {
  const heads = [...texts, ...numbers].map(
    (head) => [head, texts.includes(head) ? '' : 'number'] as const,
  )
  return new TextTable(label, [['Database', 'name'], ...heads])
}

function row(names: Array<string | null>, figures: string[]): RowOfTexts {
  return { key: names.join(' '), cells: [...names.map((name) => name ?? '(none)'), ...figures] }
}

function worth(money: number | null): string {
  const digits = { maximumFractionDigits: 2, maximumSignificantDigits: 3 }
  return money?.toLocaleString('en', { ...digits, roundingPriority: 'morePrecision' }) ?? UNKNOWN
}
