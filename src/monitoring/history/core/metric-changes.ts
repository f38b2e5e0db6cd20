/**
 * Decides which metric values become rows of the history: those that changed since their last row,
 * and all of them once in each day's file, so that each file can be read alone.
 */

export interface MetricFigure {
  readonly series: string
  readonly value: number
}

export class MetricChanges {
  readonly #seriesMax: number
  readonly #values = new Map<string, number>()
  #day = Number.NEGATIVE_INFINITY
  #refused = 0

  /** Further series in one day are skipped and counted. */
  constructor({ seriesMax }: { readonly seriesMax: number }) {
    this.#seriesMax = seriesMax
  }

  /** Number of skipped values. */
  get refused(): number {
    return this.#refused
  }

  /** `day` is the number of the file's day. */
  handleFigures<Figure extends MetricFigure>(day: number, figures: readonly Figure[]): Figure[] {
    if (day > this.#day) {
      this.#values.clear()
      this.#day = day
    }
    return figures.filter(({ series, value }) => {
      const last = this.#values.get(series)
      if (last === undefined && this.#values.size >= this.#seriesMax) {
        this.#refused++
        return false
      }
      // `Object.is` also recognises an unchanged NaN.
      if (last !== undefined && Object.is(last, value)) return false
      this.#values.set(series, value)
      return true
    })
  }
}
