/** Draws a forecast: the last day as measured and as foreseen, and the next 30 minutes. */
import type { SeriesForecastView } from '../../../../forecast/views.ts'
import { element, setText, svgElement } from '../elements.ts'

export class ForecastPart {
  readonly #title = element('h3')
  readonly #summary = element('p')
  readonly #figure = element('figure', { class: 'forecast' })
  readonly element = element(
    'div',
    { class: 'details-part' },
    this.#title,
    this.#summary,
    this.#figure,
  )

  draw(series: SeriesForecastView | undefined): void {
    this.element.hidden = series === undefined
    if (series === undefined) return
    const { database, summary, past, next, unit } = series
    setText(this.#title, `Forecast of ${database === null ? 'CPU' : 'queries at this node'}`)
    setText(this.#summary, summary)
    this.#figure.hidden = past.every(({ actual }) => actual === null)
    const actuals = past.map(({ actual }) => actual)
    const forecasts = [...past.map(({ forecast }) => forecast), next?.mean ?? null]
    const top = Math.max(next?.high ?? 0, ...[...actuals, ...forecasts].map((one) => one ?? 0))
    const y = (value: number): number => 100 - (100 * value) / (top || 1)
    // Each value is a mean, so it is drawn as a step over its half hour.
    const line = (name: string, values: ReadonlyArray<number | null>): SVGElement => {
      const steps = values.map((value, x) =>
        value === null ? '' : `${(values[x - 1] ?? null) === null ? 'M' : 'L'}${x} ${y(value)}h1`,
      )
      return svgElement('path', { class: name, d: steps.join('') })
    }
    const band = next === null ? '' : `M${past.length} ${y(next.low)}h1V${y(next.high)}h-1Z`
    const viewBox = `0 -2 ${forecasts.length} 104`
    const caption = `The last 24 hours, from 0 to ${Number(top.toPrecision(3))} ${unit}. Solid: measured. Dashed: forecast. Shaded: the band of the next 30 minutes.`
    this.#figure.replaceChildren(
      svgElement(
        'svg',
        { viewBox, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
        svgElement('path', { class: 'band', d: band }),
        line('measured', actuals),
        line('foreseen', forecasts),
      ),
      element('figcaption', { class: 'quiet' }, caption),
    )
  }
}
