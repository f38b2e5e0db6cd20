/** Charts of latency, load and queries over time, with a common range, cursor and marks. */
import type { HistoryEventView, HistoryMetric, HistoryView } from '../../../history/views.ts'
import type { LiveMemberView } from '../../../live-views.ts'
import {
  CHART_RANGES,
  type ChartRange,
  LIVE_RANGE,
  rangeOf,
  withRange,
} from '../state/chart-range.ts'
import type { DashboardState } from '../state/dashboard-state.ts'
import { type History, HISTORY_SECONDS, type Lines, onlyLine } from '../state/history.ts'
import { getHistory, getList } from '../state/node-requests.ts'
import { LineStyles } from '../state/line-styles.ts'
import { eventsNear, recordedLines } from '../state/recorded-lines.ts'
import { hrefOf } from '../state/route.ts'
import type { View } from '../state/store.ts'
import { Chart, type ChartContent, type ChartLook } from './chart.ts'
import { drawMarkLegend } from './chart-marks.ts'
import { byId, element, setText } from './elements.ts'
import { formatClock, formatMoment, formatMs, formatPercent, formatRate } from './format.ts'

interface ChartKind extends ChartLook {
  readonly metric: HistoryMetric
  readonly lines: (history: History, selected: string | null) => Lines
  /** Describes what the chart lacks from before `seenSince`, when the page opened. */
  readonly gap: (lines: Lines, seenSince: string) => string
}

const memberStyles = new LineStyles()

const kinds: readonly ChartKind[] = [
  {
    id: 'chart-latency',
    metric: 'latency',
    title: 'Round trip',
    format: formatMs,
    axis: (ms) => (ms >= 1000 ? `${ms / 1000} s` : `${ms} ms`),
    highest: null,
    styles: memberStyles,
    lines: (history, selected) => history.members('latencyMs', selected),
    gap: (_lines, seenSince) => `, by minute to ${seenSince}`,
  },
  {
    id: 'chart-cpu',
    metric: 'cpu',
    title: 'CPU load',
    format: formatPercent,
    axis: (percent) => `${percent} %`,
    highest: 100,
    styles: memberStyles,
    lines: (history, selected) => history.members('cpuPercent', selected),
    gap: ({ lines }, seenSince) => (lines.length > 1 ? `, peers from ${seenSince}` : ''),
  },
  {
    id: 'chart-rates',
    metric: 'queries',
    title: 'Queries from clients here',
    format: (rate) => `${formatRate(rate)} /s`,
    axis: (rate) => `${rate} /s`,
    highest: 1,
    styles: new LineStyles(),
    lines: (history) => history.rates(),
    gap: () => '',
  },
  {
    id: 'chart-replicas',
    metric: 'replica-reads',
    title: 'Reads at replicas',
    format: formatPercent,
    axis: (percent) => `${percent} %`,
    highest: 100,
    styles: new LineStyles(),
    lines: (history) => history.replicaReads(),
    gap: () => '',
  },
]

/** Shortest time between drawings; a wide span waits until its lines move by a pixel. */
const redrawMs = 1000
/** The history gets a row each minute. */
const reloadMsMin = 30_000
const reloadMsMax = 300_000

export function createChartsView(history: History): View {
  const view = new ChartsView(history)
  return (state, before) => view.update(state, before)
}

class ChartsView {
  readonly #history: History
  readonly #charts = kinds.map((kind) => ({
    kind,
    chart: new Chart(kind, (atSeconds) => this.#showEvents(atSeconds)),
  }))
  readonly #choices = new Map<ChartRange, HTMLInputElement>()
  #range: ChartRange = LIVE_RANGE
  #selected: string | null = null
  #recorded: ReadonlyMap<HistoryMetric, HistoryView> = new Map()
  #events: readonly HistoryEventView[] = []
  #problem = ''
  #reload: ReturnType<typeof setTimeout> | undefined
  #drawnMs = Number.NEGATIVE_INFINITY
  #drawn: unknown = null
  #due: ReturnType<typeof setTimeout> | undefined
  #state: DashboardState | null = null

  constructor(history: History) {
    this.#history = history
    byId('charts-range').append(
      ...Object.entries(CHART_RANGES).map(([range, { words }]) =>
        this.#choice(range as ChartRange, words),
      ),
    )
    byId('charts').addEventListener('keydown', (event) => this.#handleKey(event))
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => {
      for (const { chart } of this.#charts) chart.reset()
      this.#draw()
    })
  }

  update(state: DashboardState, before: DashboardState | null): void {
    this.#state = state
    const range = rangeOf(state.route.query)
    const isOther = range !== this.#range || state.selected !== this.#selected
    this.#selected = state.selected
    if (isOther || before === null) this.#choose(range)
    // New events and a new connection can bring new marks.
    else if (state.pasts !== before.pasts || state.events !== before.events) this.#loadSoon(2000)
    if (state.live === null || (state.live === this.#drawn && !isOther)) return
    this.#drawn = state.live
    const isAtOnce = isOther || state.pasts !== before?.pasts
    const intervalMs = Math.max(redrawMs, ...this.#charts.map(({ chart }) => chart.pixelMs()))
    const waitMs = Math.min(intervalMs, reloadMsMin) - 100 - (performance.now() - this.#drawnMs)
    if (isAtOnce || waitMs <= 0) this.#draw()
    else this.#due ??= setTimeout(() => this.#draw(), waitMs)
  }

  #choice(range: ChartRange, words: string): HTMLElement {
    const choice = element('input', { type: 'radio', name: 'charts-range', value: range })
    this.#choices.set(range, choice)
    choice.addEventListener('change', () => {
      const route = this.#state?.route
      if (route !== undefined)
        location.replace(hrefOf({ ...route, query: withRange(route.query, range) }))
    })
    return element('label', {}, choice, element('span', {}, words))
  }

  #choose(range: ChartRange): void {
    this.#range = range
    this.#recorded = new Map()
    const choice = this.#choices.get(range)
    if (choice !== undefined) choice.checked = true
    this.#loadSoon(0)
  }

  #loadSoon(delayMs: number): void {
    clearTimeout(this.#reload)
    this.#reload = setTimeout(() => void this.#load(), delayMs)
  }

  /** Loads what was recorded, and again after a while. Never rejects. */
  async #load(): Promise<void> {
    // Nobody sees a hidden page.
    if (document.hidden) return this.#loadSoon(reloadMsMin)
    const [range, selected] = [this.#range, this.#selected]
    const fromWallMs = Date.now() - CHART_RANGES[range].ms
    const metrics = range === LIVE_RANGE ? [] : kinds.map(({ metric }) => metric)
    const [events, ...views] = await Promise.allSettled([
      getList<HistoryEventView>(`/api/v1/history/events?from=${fromWallMs}`, 'events'),
      ...metrics.map((metric) => getHistory(metric, fromWallMs, selected)),
    ])
    if (range !== this.#range || selected !== this.#selected) return
    if (events.status === 'fulfilled') this.#events = events.value
    drawMarkLegend(byId('marks-legend'), this.#events)
    const loaded = views.flatMap((view) => (view.status === 'fulfilled' ? view.value : []))
    const failed = views.find((view) => view.status === 'rejected')
    if (loaded.length > 0) this.#recorded = new Map(loaded.map((view) => [view.metric, view]))
    this.#problem =
      loaded.find(({ problem }) => problem !== null)?.problem ??
      (failed === undefined ? '' : `Not everything could be read: ${String(failed.reason.message)}`)
    this.#showEvents(null)
    this.#draw()
    const stepMs = loaded[0]?.stepMs ?? 0
    this.#loadSoon(Math.min(reloadMsMax, Math.max(reloadMsMin, stepMs / 4)))
  }

  #draw(): void {
    clearTimeout(this.#due)
    this.#due = undefined
    this.#drawnMs = performance.now()
    const member = this.#state?.live?.members.find(({ peerId }) => peerId === this.#selected)
    for (const { kind, chart } of this.#charts) {
      // The rates are those of the local node's clients, so they say nothing about a peer.
      const isOfClients = kind.metric === 'queries' || kind.metric === 'replica-reads'
      const isHidden =
        (isOfClients && member?.isLocal === false) ||
        (kind.metric === 'replica-reads' && !this.#hasReplicaReads)
      byId(kind.id).hidden = isHidden
      if (!isHidden) chart.draw(this.#contentOf(kind, member))
    }
  }

  get #hasReplicaReads(): boolean {
    const recorded = this.#recorded.get('replica-reads')?.lines[0]?.values ?? []
    return this.#state?.live?.rates.replicaPercent !== undefined || recorded.some(Boolean)
  }

  /** `member` is the node whose page is open. */
  #contentOf(kind: ChartKind, member: LiveMemberView | undefined): ChartContent {
    // The page of the local node keeps its rates, and its round trips to all peers.
    const isOfOne = member !== undefined && (kind.metric === 'cpu' || !member.isLocal)
    const shown = (all: Lines): Lines => (isOfOne ? onlyLine(all, member.name) : all)
    const live = shown(kind.lines(this.#history, this.#selected))
    const none = isOfOne ? 'nothing recorded' : 'no peers'
    const recorded = this.#recorded.get(kind.metric)
    const events = this.#events
    // A node that records no history has only the live lines.
    if (recorded === undefined || recorded.problem !== null) {
      const isLoading = this.#range !== LIVE_RANGE && recorded === undefined
      const span =
        live.lines.length === 0 ? none : isLoading ? 'loading …' : spanText(live, kind.gap)
      return { lines: live, span, spanSeconds: null, events }
    }
    const { words, ms } = CHART_RANGES[this.#range]
    const lines = shown(recordedLines(recorded, live))
    const span = lines.lines.length === 0 ? none : `last ${words}`
    return { lines, span, spanSeconds: ms / 1000, events }
  }

  /** Names the events near the cursor, or says why the charts lack something. */
  #showEvents(atSeconds: number | null): void {
    const near =
      atSeconds === null
        ? []
        : eventsNear(this.#events, atSeconds, CHART_RANGES[this.#range].ms / 1000 / 60)
    const texts = near.map(
      ({ title, atWallMs }) => `${formatMoment(atWallMs, Date.now())} ${title}`,
    )
    setText(byId('charts-note'), texts.length > 0 ? texts.join(' · ') : this.#problem)
  }

  #handleKey(event: KeyboardEvent): void {
    const points = { ArrowLeft: -1, ArrowRight: 1, PageUp: -20, PageDown: 20 }[event.key]
    if (points === undefined || event.target !== event.currentTarget) return
    event.preventDefault()
    for (const { chart } of this.#charts) chart.moveCursor(points)
  }
}

/** Returns "last 15 min, peers from 19:03:10", or "since 18:58:02" for a shorter time. */
function spanText(lines: Lines, gap: ChartKind['gap']): string {
  const [first = 0, last = 0] = [lines.times[0], lines.times.at(-1)]
  const span =
    last - first > HISTORY_SECONDS - 60 ? 'last 15 min' : `since ${formatClock(first * 1000)}`
  return lines.seenSince === null
    ? span
    : `${span}${gap(lines, formatClock(lines.seenSince * 1000))}`
}
