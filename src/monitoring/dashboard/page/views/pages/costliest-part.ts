/** Shows the statements that cost the primary most. */
import type { StatementCostView } from '../../../../../databases/views.ts'
import { asSentence } from '../../state/sentence.ts'
import { element } from '../elements.ts'
import { formatMs, formatShare, UNKNOWN } from '../format.ts'
import { TextTable } from './changing-parts.ts'

const title = 'Statements that cost the primary most'
/** A long statement shows this many characters of each end. */
const endCharacters = 120

export class CostliestPart {
  readonly #table = new TextTable(title, [
    ['Statement', 'statement'],
    ['At the primary', 'number'],
    ['Calls', 'number'],
    ['At replicas', 'number'],
    ['Why it stayed', 'why'],
  ])
  readonly element = element(
    'div',
    { class: 'details-part' },
    element('h3', {}, title),
    element('p', { class: 'hint' }, "From this node's clients, since its start"),
    this.#table.element,
  )

  draw(statements: readonly StatementCostView[] = []): void {
    this.element.hidden = statements.length === 0
    this.#table.draw(
      statements.map(({ shape, primaryMs, calls, replicaRatio, stay }) => ({
        key: shape,
        cells: [
          shape.length > 2 * endCharacters
            ? `${shape.slice(0, endCharacters)} … ${shape.slice(-endCharacters)}`
            : shape,
          formatMs(primaryMs),
          calls.toLocaleString('en'),
          formatShare(replicaRatio),
          stay === null ? UNKNOWN : asSentence(stay.reason),
        ],
      })),
    )
  }
}
