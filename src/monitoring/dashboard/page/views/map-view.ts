/** Draws the mesh as an SVG map. The table of nodes shows the same as text. */
import type { LiveMemberView, LiveStateView } from '../../../live-views.ts'
import { CONDITION_WORDS, type Condition, conditionName, conditionOf } from '../state/condition.ts'
import { endedWallMs, type ShownQuery } from '../state/dashboard-state.ts'
import { MeshLayout, type Point } from '../state/mesh-layout.ts'
import { ringsOf } from '../state/rtt-scale.ts'
import type { View } from '../state/store.ts'
import {
  byId,
  classNames,
  CONDITION_SHAPES,
  conditionMark,
  element,
  emptyNote,
  setAttribute,
  setText,
  svgElement,
} from './elements.ts'
import { formatMs } from './format.ts'
import { placeLabels } from './label-positions.ts'
import { meshSentence } from './summaries.ts'
import { withServers } from '../state/listed-servers.ts'

/** Routes are shown for queries that ended within this time, the window of the query rates. */
const routesMs = 10_000
/** A larger mesh shows only the distances of the selected member. */
const linkedMembersMax = 40
const ringTextHeight = 15
const legendOrder: readonly Condition[] = [
  'healthy',
  'degraded',
  'suspect',
  'unhealthy',
  'failed',
  'joining',
  'left',
]

interface Mark {
  readonly group: SVGGElement
  readonly shape: SVGPathElement
  readonly halo: SVGCircleElement
  readonly route: SVGLineElement
}

export function createMapView({
  openNode,
}: {
  readonly openNode: (member: LiveMemberView) => void
}): View {
  const map = new MeshMap(byId('map'), openNode)
  const updateLegend = createLegend(byId('map-legend'))
  return ({ live, queries, route }, before) => {
    if (live === null || route.page !== 'overview') return
    // Each change repaints the whole map, so its routes wait for the next live state.
    if (live === before?.live && route === before.route) return
    const shown = withServers(live)
    updateLegend(shown.members)
    map.draw(shown)
    map.drawRoutes(shown, queries)
  }
}

/** Lists the conditions that the map shows now; `healthy` always. */
function createLegend(list: HTMLElement): (members: readonly LiveMemberView[]) => void {
  const halo = svgElement(
    'svg',
    { class: 'mark', viewBox: '-1.5 -1.5 3 3', 'aria-hidden': 'true' },
    svgElement('circle', { r: '1.2', class: 'halo is-shown' }),
  )
  const overloaded = element('li', {}, halo, 'Overloaded')
  const items = legendOrder.map((condition) => ({
    condition,
    item: element('li', {}, conditionMark(condition), CONDITION_WORDS[condition]),
  }))
  list.append(...items.map(({ item }) => item), overloaded)
  return (members) => {
    const shown = new Set([CONDITION_WORDS.healthy, ...members.map(conditionName)])
    for (const { condition, item } of items) item.hidden = !shown.has(CONDITION_WORDS[condition])
    overloaded.hidden = !members.some((member) => member.overloaded)
  }
}

class MeshMap {
  readonly #layout = new MeshLayout()
  readonly #rings = svgElement('g', { class: 'rings' })
  readonly #links = svgElement('g', { class: 'links' })
  readonly #routes = svgElement('g', { class: 'routes' })
  readonly #nodes = svgElement('g', { class: 'marks' })
  readonly #labels = svgElement('g', { class: 'labels' })
  readonly #svg = svgElement(
    'svg',
    { role: 'img', 'aria-label': 'Map of the mesh', focusable: 'false', class: 'is-empty' },
    this.#rings,
    this.#links,
    this.#routes,
    this.#nodes,
    this.#labels,
  )
  readonly #waiting = emptyNote('Waiting for the node', 'The map appears with its first data.')
  readonly #marks = new Map<string, Mark>()
  readonly #texts = new Map<string, SVGTextElement>()
  #size = { width: 0, height: 0 }
  #drawn: LiveStateView | null = null
  /** PeerId of the member under the pointer. */
  #selected: string | null = null
  #names = ''

  constructor(region: HTMLElement, openNode: (member: LiveMemberView) => void) {
    region.append(this.#waiting, this.#svg)
    new ResizeObserver(([entry]) => {
      if (entry === undefined) return
      const { width, height } = entry.contentRect
      this.#size = { width, height }
      this.#svg.setAttribute('viewBox', `${-width / 2} ${-height / 2} ${width} ${height}`)
      if (this.#drawn !== null) this.#arrange(this.#drawn)
    }).observe(region)
    this.#svg.addEventListener('click', ({ target }) => {
      const mark = target instanceof Element ? target.closest<SVGElement>('[data-peer]') : null
      const member = this.#drawn?.members.find(({ peerId }) => peerId === mark?.dataset['peer'])
      if (member !== undefined) openNode(member)
    })
    for (const type of ['pointerover', 'pointerleave'] as const)
      this.#svg.addEventListener(type, ({ target }) => {
        const mark = target instanceof Element ? target.closest<SVGElement>('[data-peer]') : null
        this.#select(type === 'pointerleave' ? null : (mark?.dataset['peer'] ?? null))
      })
  }

  #select(peerId: string | null): void {
    if (peerId === this.#selected || this.#drawn === null) return
    this.#selected = peerId
    this.#drawMarks(this.#drawn.members)
    this.#arrange(this.#drawn)
  }

  draw(live: LiveStateView): void {
    if (live === this.#drawn) return
    const hasMoved = this.#layout.update(live.members, live.distances)
    this.#drawMarks(live.members)
    this.#waiting.hidden = true
    this.#svg.classList.remove('is-empty')
    const names = live.members.map((member) => `${member.name}${conditionOf(member)}`).join()
    if (hasMoved || names !== this.#names) this.#arrange(live)
    this.#names = names
    this.#drawn = live
    setAttribute(
      this.#svg,
      'aria-label',
      `Map of the mesh. ${meshSentence(live)} The table of nodes lists each of them.`,
    )
  }

  /** Draws a line to each node that recently ran queries of this node's clients. */
  drawRoutes(live: LiveStateView, queries: readonly ShownQuery[]): void {
    const counts = new Map<string, number>()
    for (const { query } of queries) {
      const { executedBy, sentBy } = query
      if (executedBy === null || sentBy !== null || endedWallMs(query) < live.atWallMs - routesMs)
        continue
      counts.set(executedBy.peerId, (counts.get(executedBy.peerId) ?? 0) + 1)
    }
    for (const [peerId, { route }] of this.#marks) {
      const count = counts.get(peerId) ?? 0
      setAttribute(route, 'class', count > 0 ? 'is-used' : null)
      if (count > 0)
        setAttribute(route, 'stroke-width', (1 + Math.min(4, Math.log2(count + 1))).toFixed(1))
    }
  }

  /** Radius of the circle that the layout fills, in px. */
  get #radius(): number {
    return Math.max(60, Math.min(this.#size.width, this.#size.height) / 2 - 20)
  }

  #position(peerId: string): Point | null {
    const point = this.#layout.position(peerId)
    return point === undefined ? null : { x: point.x * this.#radius, y: point.y * this.#radius }
  }

  /** Leaves out rings of a small map whose texts would cover each other or the middle. */
  #shownRings(): ReturnType<typeof ringsOf> {
    const shown: ReturnType<typeof ringsOf> = []
    for (const ring of ringsOf(this.#layout.scale).reverse()) {
      const outer = shown.at(-1)?.radius ?? Number.POSITIVE_INFINITY
      const isApart = (outer - ring.radius) * this.#radius >= ringTextHeight
      if (isApart && ring.radius * this.#radius >= 2 * ringTextHeight) shown.push(ring)
    }
    return shown
  }

  #markRadius({ cpuPercent }: LiveMemberView, count: number): number {
    const scale = count > 60 ? 0.62 : count > 25 ? 0.8 : 1
    // Steps of 5 % keep the map steady.
    const load = Math.round((cpuPercent ?? 0) / 5) * 5
    return (
      (5.5 + 9 * Math.sqrt(load / 100)) *
      scale *
      (this.#radius < 100 ? 0.65 : this.#size.width < 420 ? 0.85 : 1)
    )
  }

  #drawMarks(members: readonly LiveMemberView[]): void {
    const present = new Set(members.map(({ peerId }) => peerId))
    for (const [peerId, { group, route }] of this.#marks) {
      if (present.has(peerId)) continue
      group.remove()
      route.remove()
      this.#marks.delete(peerId)
    }
    for (const member of members) {
      const { peerId, isLocal, overloaded } = member
      const { group, shape, halo } = this.#marks.get(peerId) ?? this.#addMark(peerId)
      const radius = this.#markRadius(member, members.length)
      const condition = conditionOf(member)
      const names = classNames({ 'is-local': isLocal, 'is-selected': peerId === this.#selected })
      setAttribute(group, 'data-condition', condition)
      setAttribute(group, 'class', names ?? null)
      setAttribute(shape, 'd', CONDITION_SHAPES[condition])
      setAttribute(shape, 'transform', `scale(${radius.toFixed(2)})`)
      setAttribute(halo, 'r', (radius + 4).toFixed(1))
      setAttribute(halo, 'class', `halo${overloaded ? ' is-shown' : ''}`)
    }
  }

  #addMark(peerId: string): Mark {
    const halo = svgElement('circle', { class: 'halo' })
    const shape = svgElement('path', { 'fill-rule': 'evenodd' })
    const group = svgElement('g', { 'data-peer': peerId }, halo, shape)
    const route = svgElement('line', { x1: '0', y1: '0' })
    const mark = { group, shape, halo, route }
    this.#nodes.append(group)
    this.#routes.append(route)
    this.#marks.set(peerId, mark)
    return mark
  }

  #arrange(live: LiveStateView): void {
    if (this.#size.width === 0) return
    this.#rings.replaceChildren(
      ...this.#shownRings().flatMap(({ rttMs, radius }) => [
        svgElement('circle', { r: (radius * this.#radius).toFixed(1) }),
        svgElement(
          'text',
          { y: (-radius * this.#radius - 3).toFixed(1), 'text-anchor': 'middle' },
          ringText(rttMs),
        ),
      ]),
    )
    for (const [peerId, { group, route }] of this.#marks) {
      const at = this.#position(peerId)
      if (at === null) continue
      const [x, y] = [at.x.toFixed(1), at.y.toFixed(1)]
      group.style.transform = `translate(${x}px, ${y}px)`
      setAttribute(route, 'x2', x)
      setAttribute(route, 'y2', y)
    }
    this.#drawLinks(live)
    this.#drawLabels(live.members)
  }

  /** Draws the distances between other members than the local one. */
  #drawLinks({ members, distances, from: local }: LiveStateView): void {
    const lines = distances.flatMap(({ from, to, isMeasured }) => {
      const isSelected = from === this.#selected || to === this.#selected
      const [start, end] = [this.#position(from), this.#position(to)]
      if (
        from === local ||
        to === local ||
        start === null ||
        end === null ||
        !(members.length <= linkedMembersMax || isSelected)
      )
        return []
      return svgElement('line', {
        x1: start.x.toFixed(1),
        y1: start.y.toFixed(1),
        x2: end.x.toFixed(1),
        y2: end.y.toFixed(1),
        class: classNames({ 'is-estimated': !isMeasured, 'is-selected': isSelected }),
      })
    })
    this.#links.replaceChildren(...lines)
  }

  #drawLabels(members: readonly LiveMemberView[]): void {
    const importance = (member: LiveMemberView): number =>
      Number(member.peerId === this.#selected) * 8 +
      Number(member.isLocal) * 4 +
      Number(conditionOf(member) !== 'healthy') * 2 +
      Number(member.state === 'failed')
    const wanted = members
      .toSorted((one, other) => importance(other) - importance(one))
      .flatMap((member) => {
        const at = this.#position(member.peerId)
        const radius = this.#markRadius(member, members.length)
        return at === null ? [] : { key: member.peerId, text: member.name, ...at, radius }
      })
    const ringTexts = this.#shownRings().map(({ radius }) => {
      const bottom = -radius * this.#radius
      return { left: -22, right: 22, top: bottom - 14, bottom }
    })
    const positions = placeLabels(
      wanted,
      { width: this.#size.width / 2, height: this.#size.height / 2 },
      ringTexts,
    )
    const shown = new Set(positions.map(({ key }) => key))
    for (const [key, text] of this.#texts) {
      if (shown.has(key)) continue
      text.remove()
      this.#texts.delete(key)
    }
    for (const { key, text: name, x, y, anchor } of positions) {
      let text = this.#texts.get(key)
      if (text === undefined) {
        text = svgElement('text', { 'data-peer': key })
        this.#texts.set(key, text)
        this.#labels.append(text)
      }
      setText(text, name)
      setAttribute(text, 'x', x.toFixed(1))
      setAttribute(text, 'y', y.toFixed(1))
      setAttribute(text, 'text-anchor', anchor)
      setAttribute(text, 'class', key === this.#selected ? 'is-selected' : null)
    }
  }
}

function ringText(rttMs: number): string {
  return rttMs >= 1 ? `${rttMs} ms` : formatMs(rttMs).replace(/(?<!0)0+ ms$/, ' ms')
}
