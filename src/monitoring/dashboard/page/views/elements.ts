/** Creates and changes elements without markup, so that users' names and SQL always stay text. */
import type { Condition } from '../state/condition.ts'
import { hrefOf } from '../state/route.ts'

type Child = Node | string | null
type Attributes = Readonly<Record<string, string | undefined>>

export function element<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  attributes: Attributes = {},
  ...children: Child[]
): HTMLElementTagNameMap[Name] {
  return filled(document.createElement(name), attributes, children)
}

export function svgElement<Name extends keyof SVGElementTagNameMap>(
  name: Name,
  attributes: Attributes = {},
  ...children: Child[]
): SVGElementTagNameMap[Name] {
  return filled(document.createElementNS('http://www.w3.org/2000/svg', name), attributes, children)
}

function filled<T extends Element>(
  target: T,
  attributes: Attributes,
  children: readonly Child[],
): T {
  for (const [name, value] of Object.entries(attributes))
    if (value !== undefined) target.setAttribute(name, value)
  target.append(...children.filter((child) => child !== null))
  return target
}

/** Changes the document only if the text differs. */
export function setText(target: Node, text: string): void {
  if (target.textContent !== text) target.textContent = text
}

/** Changes the document only if the value differs; null removes the attribute. */
export function setAttribute(target: Element, name: string, value: string | null): void {
  if (target.getAttribute(name) === value) return
  if (value === null) target.removeAttribute(name)
  else target.setAttribute(name, value)
}

/** Makes `content` the only child. If it already is, it keeps its focus and scroll position. */
export function showOnly(region: Element, content: Element): void {
  if (region.firstElementChild !== content) region.replaceChildren(content)
}

/** Joins the names whose value is true. */
export function classNames(names: Readonly<Record<string, boolean>>): string | undefined {
  const shown = Object.keys(names).filter((name) => names[name])
  return shown.length === 0 ? undefined : shown.join(' ')
}

/** @throws Error when page and script are of different versions */
export function byId<T extends Element = HTMLElement>(id: string): T {
  const found = document.getElementById(id)
  if (found === null) throw new Error(`the page has no #${id}`)
  return found as unknown as T
}

/** SVG paths around 0,0 that reach to ±1 and cover about the same area. */
export const CONDITION_SHAPES: Readonly<Record<Condition, string>> = {
  healthy: 'M0-.95A.95.95 0 1 1 0 .95 .95.95 0 1 1 0-.95Z',
  degraded: 'M0-1.15 1.12.85H-1.12Z',
  unhealthy: 'M-.9-.9H.9V.9H-.9Z',
  suspect: 'M0-1.25 1.15 0 0 1.25-1.15 0Z',
  failed: 'M-1-.62-.62-1 0-.38.62-1 1-.62.38 0 1 .62.62 1 0 .38-.62 1-1 .62-.38 0Z',
  joining: 'M0-.95A.95.95 0 1 1 0 .95 .95.95 0 1 1 0-.95ZM0-.5A.5.5 0 1 0 0 .5 .5.5 0 1 0 0-.5Z',
  left: 'M-.9-.25H.9V.25H-.9Z',
}

export function conditionMark(condition: Condition): SVGSVGElement {
  return svgElement(
    'svg',
    { class: 'mark', viewBox: '-1.5 -1.5 3 3', 'aria-hidden': 'true', 'data-condition': condition },
    svgElement('path', { d: CONDITION_SHAPES[condition], 'fill-rule': 'evenodd' }),
  )
}

/** Links to the page of a node or database. */
export function pageLink({
  page,
  name,
}: {
  readonly page: 'node' | 'database'
  readonly name: string
}): HTMLAnchorElement {
  return element('a', { href: hrefOf({ page, name, query: '' }) }, name)
}

/** Placeholder of an empty list. */
export function emptyNote(title: string, detail: string): HTMLElement {
  return element(
    'div',
    { class: 'empty' },
    element('p', { class: 'empty-title' }, title),
    element('p', {}, detail),
  )
}

export function factList(
  facts: ReadonlyArray<readonly [label: string, value: string]>,
): HTMLElement {
  const items = facts.map(([label, value]) =>
    element('div', {}, element('dt', {}, label), element('dd', {}, value)),
  )
  return element('dl', { class: 'facts' }, ...items)
}
