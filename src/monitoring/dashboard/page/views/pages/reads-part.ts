/** Shows where the reads of the node's clients ran, and why some stayed. */
import type { ReadsView } from '../../../../../databases/views.ts'
import { asSentence } from '../../state/sentence.ts'
import { element, setText } from '../elements.ts'
import { formatCount, formatShare } from '../format.ts'
import { TextTable } from './changing-parts.ts'

export class ReadsPart {
  readonly #total = element('p', { class: 'hint' })
  readonly #servers = new TextTable('Reads by server', [
    ['Share', 'number share'],
    ['Ran at', 'why'],
  ])
  readonly #stays = new TextTable('Why reads stayed', [
    ['Share', 'number share'],
    ['Why reads stayed', 'why'],
    ['What to do', 'why'],
  ])
  readonly element = element(
    'div',
    { class: 'details-part' },
    element('h3', {}, 'Where reads run'),
    this.#total,
    element('div', { class: 'reads' }, this.#servers.element, this.#stays.element),
  )

  draw(reads: ReadsView | undefined): void {
    this.element.hidden = reads === undefined
    if (reads === undefined) return
    const { total, windowMs, servers, stays } = reads
    setText(
      this.#total,
      `${formatCount(total, 'read')} of this node's clients in the last ${Math.round(windowMs / 60_000)} minutes`,
    )
    this.#servers.draw(
      servers.map(({ peerId, name, ratio }) => ({
        key: peerId,
        cells: [formatShare(ratio), name],
      })),
    )
    this.#stays.element.hidden = stays.length === 0
    this.#stays.draw(
      stays.map(({ code, ratio, reason, nextStep }) => ({
        key: code,
        cells: [formatShare(ratio), asSentence(reason), nextStep],
      })),
    )
  }
}
