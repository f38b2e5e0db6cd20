/** The list of earlier statements under the query form. */
import type { Statement, StatementHistory } from '../state/statement-history.ts'
import { byId, element, setAttribute } from './elements.ts'
import { makeSingleTabStop } from './tab-stop.ts'
import { statementTitle } from './summaries.ts'

export class StatementMenu {
  readonly #history: StatementHistory
  readonly #choose: (statement: Statement) => void
  readonly #button = byId<HTMLButtonElement>('query-history')
  readonly #region = byId('query-statements')

  constructor(history: StatementHistory, choose: (statement: Statement) => void) {
    this.#history = history
    this.#choose = choose
    this.#button.addEventListener('click', () => this.#show(this.#region.hasAttribute('hidden')))
    this.#region.addEventListener('keydown', ({ key }) => {
      if (key === 'Escape') this.#show(false)
    })
  }

  #show(isShown: boolean): void {
    this.#region.hidden = !isShown
    setAttribute(this.#button, 'aria-expanded', String(isShown))
    if (isShown) this.#draw()
    else this.#button.focus()
  }

  #draw(): void {
    const { statements, isInMemory } = this.#history
    const list = element('ol', { class: 'feed', 'aria-label': 'Earlier statements' })
    list.append(
      ...statements.map((statement) => {
        const button = element(
          'button',
          { type: 'button', class: 'statement', title: statement.sql },
          element('code', {}, statementTitle(statement)),
          element('span', { class: 'hint' }, statement.database),
        )
        button.addEventListener('click', () => {
          this.#show(false)
          this.#choose(statement)
        })
        return element('li', {}, button)
      }),
    )
    makeSingleTabStop(list, 'button')
    const clear = element('button', { type: 'button', class: 'small' }, 'Clear')
    clear.disabled = statements.length === 0
    clear.addEventListener('click', () => {
      this.#history.clear()
      this.#show(false)
    })
    const storageNote = isInMemory
      ? 'Only until this page closes: the node keeps no texts of queries.'
      : 'Only in this browser.'
    const text = statements.length === 0 ? 'No statements yet.' : storageNote
    this.#region.replaceChildren(
      list,
      element('p', { class: 'statements-foot' }, element('span', { class: 'hint' }, text), clear),
    )
    list.querySelector('button')?.focus()
  }
}
