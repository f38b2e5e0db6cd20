/** Gives each line a style, which it has in all charts that share this object. */

/** The style sheet has this many colours. */
const STYLES = 9

export class LineStyles {
  /** The labels that each chart shows. */
  readonly #shown = new Map<string, readonly string[]>()
  readonly #styles = new Map<string, number>()

  /** Returns the number of each line's style, from 1. It is kept while any chart shows the line. */
  choose(chart: string, labels: readonly string[]): number[] {
    const shown = new Set([...this.#shown.set(chart, labels).values()].flat())
    for (const label of this.#styles.keys()) if (!shown.has(label)) this.#styles.delete(label)
    return labels.map((label) => {
      const style = this.#styles.get(label) ?? this.#firstFree()
      this.#styles.set(label, style)
      return (style % STYLES) + 1
    })
  }

  #firstFree(): number {
    const taken = new Set(this.#styles.values())
    let style = 0
    while (taken.has(style)) style++
    return style
  }
}
