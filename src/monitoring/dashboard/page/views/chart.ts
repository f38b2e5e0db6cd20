/** One chart of lines over time. Its legend shows the same figures as text. */
import uPlot from 'uplot'
import type { HistoryEventView } from '../../../history/views.ts'
import type { Lines } from '../state/history.ts'
import { timeAxis, valueAxis, valueScale } from './chart-axes.ts'
import { drawMarks } from './chart-marks.ts'
import { byId, element, setAttribute, setText } from './elements.ts'
import type { LineStyles } from '../state/line-styles.ts'
import { formatMoment, UNKNOWN } from './format.ts'

export interface ChartLook {
  readonly id: string
  readonly title: string
  readonly format: (value: number) => string
  readonly axis: (value: number) => string
  /** Smallest upper end of a linear axis; null for a logarithmic one. */
  readonly highest: number | null
  readonly styles: LineStyles
}

export interface ChartContent {
  readonly lines: Lines
  /** Words for the time that the chart shows. */
  readonly span: string
  /** Length of the time axis; null if it follows from the lines. */
  readonly spanSeconds: number | null
  readonly events: readonly HistoryEventView[]
}

/** Dashes of the lines, so that colour is not their only difference. */
const dashes: ReadonlyArray<number[]> = [[], [6, 3], [2, 3], [9, 3, 2, 3], [1, 2]]
/** Shortest time axis, so that the first readings don't race across the chart. */
const spanMinSeconds = 60
const summaryMs = 15_000

export class Chart {
  readonly #look: ChartLook
  readonly #onCursor: (atSeconds: number | null) => void
  readonly #canvas = element('div', { class: 'canvas', role: 'img' })
  readonly #legend = element('ul', { class: 'chart-legend' })
  readonly #span = element('span', { class: 'hint' }, 'waiting for data')
  #plot: uPlot | null = null
  /** Span and line labels of the plot, which is created again when they change. */
  #plotted = ''
  #styles: readonly number[] = []
  #content: ChartContent = {
    lines: { times: [], lines: [], seenSince: null },
    span: '',
    spanSeconds: null,
    events: [],
  }
  #size = { width: 0, height: 0 }
  #summarizedMs = Number.NEGATIVE_INFINITY

  /** `onCursor` receives the time under the pointer, on this chart or another; null without one. */
  constructor(look: ChartLook, onCursor: (atSeconds: number | null) => void) {
    this.#look = look
    this.#onCursor = onCursor
    setAttribute(this.#canvas, 'aria-label', `${look.title} over time: no data yet`)
    byId(look.id).append(
      element('figcaption', { class: 'card-head' }, element('h3', {}, look.title), this.#span),
      this.#canvas,
      this.#legend,
    )
    new ResizeObserver(([entry]) => {
      if (entry === undefined) return
      const { width, height } = entry.contentRect
      this.#size = { width: Math.floor(width), height: Math.floor(height) }
      if (this.#plot === null) this.#render()
      else if (this.#size.width > 0) this.#plot.setSize(this.#size)
    }).observe(this.#canvas)
  }

  /** Time in which the lines move by a pixel. */
  pixelMs(): number {
    const [from, until] = this.#timeRange()
    return this.#size.width === 0 ? 0 : ((until - from) * 1000) / this.#size.width
  }

  /** Makes the next drawing read the colours again. */
  reset(): void {
    this.#plot?.destroy()
    this.#plot = null
  }

  draw(content: ChartContent): void {
    this.#content = content
    this.#render()
  }

  /** Moves the cursor by a number of points, for readers without a pointer. */
  moveCursor(points: number): void {
    const plot = this.#plot
    const { times } = this.#content.lines
    if (plot === null || times.length === 0) return
    const from = plot.cursor.idx ?? times.length - 1
    const to = Math.min(times.length - 1, Math.max(0, from + points))
    plot.setCursor({ left: plot.valToPos(times[to] ?? 0, 'x'), top: 0 })
  }

  #render(): void {
    const { lines, spanSeconds } = this.#content
    if (lines.times.length > 0) this.#showTime(this.#cursorSeconds())
    if (this.#size.width === 0 || lines.times.length === 0) return
    const plotted = [String(spanSeconds), ...lines.lines.map(({ label }) => label)].join('\n')
    if (this.#plot === null || plotted !== this.#plotted) {
      this.#plotted = plotted
      this.#styles = this.#look.styles.choose(
        this.#look.id,
        lines.lines.map(({ label }) => label),
      )
      this.#plot?.destroy()
      this.#plot = this.#create()
      this.#drawLegend()
    }
    this.#plot.setData([[...lines.times], ...lines.lines.map(({ values }) => [...values])])
    this.#showValues(this.#plot.cursor.idx ?? null)
    this.#summarize()
  }

  #timeRange(): [number, number] {
    const { lines, spanSeconds } = this.#content
    const until = lines.times.at(-1) ?? Date.now() / 1000
    return spanSeconds === null
      ? [Math.min(lines.times[0] ?? until, until - spanMinSeconds), until]
      : [until - spanSeconds, until]
  }

  #create(): uPlot {
    const style = getComputedStyle(document.documentElement)
    const colour = (name: string): string => style.getPropertyValue(name).trim()
    const axis: uPlot.Axis = {
      stroke: colour('--quiet'),
      grid: { stroke: colour('--line'), width: 1 },
      ticks: { show: false },
      font: '11px system-ui, sans-serif',
      gap: 4,
    }
    const { lines, spanSeconds } = this.#content
    const { highest, axis: format } = this.#look
    return new uPlot(
      {
        ...this.#size,
        legend: { show: false },
        cursor: {
          sync: { key: 'dashboard', scales: ['x', null] },
          drag: { x: false, y: false },
          points: { size: 5 },
          y: false,
        },
        // Leaves room for the signs of events, and for the last time on the axis.
        padding: [14, 26, 0, 0],
        scales: { x: { time: true, range: () => this.#timeRange() }, y: valueScale(highest) },
        axes: [timeAxis(axis), valueAxis(axis, { highest, format })],
        series: [
          {},
          ...lines.lines.map(({ label }, index) => ({
            label,
            stroke: colour(`--line-${this.#styles[index]}`),
            dash: dashes[((this.#styles[index] ?? 1) - 1) % dashes.length] ?? [],
            width: 1.5,
            points: { show: false },
            // The page's own readings have no gaps, only different times than recorded ones.
            spanGaps: spanSeconds === null,
          })),
        ],
        hooks: {
          setCursor: [({ cursor }) => this.#handleCursor(cursor)],
          draw: [(plot) => drawMarks(plot, this.#content.events, colour)],
        },
      },
      [[], ...lines.lines.map(() => [])],
      this.#canvas,
    )
  }

  #handleCursor({ idx }: uPlot.Cursor): void {
    const atSeconds = this.#cursorSeconds()
    this.#showValues(atSeconds === null ? null : (idx ?? null))
    this.#showTime(atSeconds)
    this.#onCursor(atSeconds)
  }

  /** Returns the time under the cursor, which is the same on all charts. */
  #cursorSeconds(): number | null {
    const plot = this.#plot
    const left = plot?.cursor.left ?? -1
    return plot === null || left < 0 ? null : plot.posToVal(left, 'x')
  }

  #showTime(atSeconds: number | null): void {
    setText(
      this.#span,
      atSeconds === null ? this.#content.span : formatMoment(atSeconds * 1000, Date.now()),
    )
  }

  #drawLegend(): void {
    this.#legend.replaceChildren(
      ...this.#content.lines.lines.map(({ label }, index) =>
        element(
          'li',
          {},
          element('span', { class: 'swatch', 'data-line': String(this.#styles[index]) }),
          element('span', { class: 'legend-label' }, label),
          ' ',
          element('b'),
          element('span', { class: 'peak' }),
        ),
      ),
    )
  }

  /**
   * Shows the values at index `at` in the legend, each with the peak of its step. For null, shows
   * the latest values with the overall peak.
   */
  #showValues(at: number | null): void {
    for (const [index, { values, peaks }] of this.#content.lines.lines.entries()) {
      const item = this.#legend.children[index]
      const [figure, peak] = [item?.querySelector('b'), item?.querySelector('.peak')]
      if (!figure || !peak) continue
      setText(figure, this.#format(values.at(at ?? -1) ?? null))
      const highest = at === null ? highestOf(peaks ?? []) : (peaks?.[at] ?? null)
      setText(peak, highest === null ? '' : ` max ${this.#format(highest)}`)
    }
  }

  #format(value: number | null): string {
    return value === null ? UNKNOWN : this.#look.format(value)
  }

  /** Describes the chart for screen readers, which may read each change aloud. */
  #summarize(): void {
    if (performance.now() - this.#summarizedMs < summaryMs) return
    this.#summarizedMs = performance.now()
    const values = this.#content.lines.lines.map(
      ({ label, values }) => `${label}: ${this.#format(values.at(-1) ?? null)}`,
    )
    setAttribute(this.#canvas, 'aria-label', `${this.#look.title} over time. ${values.join(', ')}.`)
  }
}

function highestOf(values: ReadonlyArray<number | null>): number | null {
  return values.reduce((one, other) => (other !== null && other > (one ?? -1) ? other : one), null)
}
