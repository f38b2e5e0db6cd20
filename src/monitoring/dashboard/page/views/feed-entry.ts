/** Entries of the lists of alerts, events and queries. */
import { element } from './elements.ts'
import { formatClock } from './format.ts'
import type { Weight } from './summaries.ts'

const signs: Readonly<Record<Weight, string>> = { good: '▲', bad: '✕', warning: '!', plain: '·' }

export function signOf(text: string): HTMLElement {
  return element('span', { class: 'sign', 'aria-hidden': 'true' }, text)
}

export function timeOf(wallMs: number): HTMLElement {
  const iso = new Date(wallMs).toISOString()
  return element('time', { datetime: iso, title: iso }, formatClock(wallMs))
}

export function entryItem({
  weight,
  sign = signs[weight],
  state,
  title,
  atWallMs,
  details,
}: {
  readonly weight: Weight
  readonly sign?: string
  readonly state?: string
  readonly title: string
  readonly atWallMs: number
  readonly details: readonly HTMLElement[]
}): HTMLElement {
  const head = element(
    'p',
    { class: 'entry-title' },
    element('strong', {}, title),
    timeOf(atWallMs),
  )
  return element(
    'li',
    { class: 'entry', 'data-weight': weight, 'data-state': state },
    signOf(sign),
    element('div', { class: 'entry-body' }, head, ...details),
  )
}
