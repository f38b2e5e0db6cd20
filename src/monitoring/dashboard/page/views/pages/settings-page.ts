/** The page of the mesh-wide settings, with the nodes on which they do not apply. */
import type { MeshSettingsView } from '../../../../../node/mesh-settings/views.ts'
import type { DashboardState } from '../../state/dashboard-state.ts'
import { type RowOfTexts, TextTable } from './changing-parts.ts'
import { element, emptyNote, setText } from '../elements.ts'
import { formatMoment } from '../format.ts'
import { exceptionsText, isFailing, shortened, silentText, summaryText } from './settings-texts.ts'

export class SettingsPage {
  readonly #name = element('h2', { tabindex: '-1' }, 'Settings of the whole mesh')
  readonly #state = element('span', { class: 'details-state' })
  readonly #silent = element('p', { class: 'details-why lines' })
  readonly #settings = new TextTable('Settings of the whole mesh', [
    ['Setting', 'name'],
    ['Value', 'value'],
    ['Where it does not apply', 'why lines'],
    ['Version', 'number version'],
    ['By', ''],
    ['Changed', 'number changed'],
  ])
  readonly #none = emptyNote(
    'The mesh has no settings',
    'Each node uses its own configuration and the defaults. rdb settings:set changes all nodes at once.',
  )
  readonly element = element(
    'div',
    { class: 'details settings' },
    element('div', { class: 'details-head' }, this.#name, this.#state),
    this.#silent,
    this.#settings.element,
    this.#none,
  )
  readonly unknown = emptyNote(
    'The settings could not be read',
    'The page tries again every few seconds. On the node, rdb settings:list shows them.',
  )

  /** Returns whether the node has given its settings, or is still being asked. */
  draw({ live, details }: DashboardState): boolean {
    const view = details?.settings ?? null
    if (details !== null && view === null) return false
    const rows = view === null ? [] : rowsOf(view, live?.atWallMs ?? Date.now())
    setText(this.#state, view === null ? 'Asking all nodes…' : summaryText(view))
    setText(this.#silent, view === null || rows.length === 0 ? '' : silentText(view))
    this.#silent.hidden = this.#silent.textContent === ''
    this.#settings.draw(rows)
    this.#settings.element.hidden = rows.length === 0
    this.#none.hidden = view === null || rows.length > 0
    return true
  }
}

/** Settings that a node cannot apply come first, the others by name. */
function rowsOf({ settings }: MeshSettingsView, nowMs: number): RowOfTexts[] {
  return [...settings]
    .sort(
      (one, other) =>
        Number(isFailing(other)) - Number(isFailing(one)) ||
        one.key.localeCompare(other.key, 'en', { numeric: true }),
    )
    .map((setting) => {
      const { key, value, version, changedWallMs, changedBy, changedAt } = setting
      return {
        key,
        cells: [
          key,
          shortened(value),
          exceptionsText(setting),
          String(version),
          changedBy === '' ? changedAt : `${changedBy} at ${changedAt}`,
          formatMoment(changedWallMs, nowMs),
        ],
      }
    })
}
