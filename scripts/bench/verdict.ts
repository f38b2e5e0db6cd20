/** Tells a loss, which fails `--check`, from a missed target, which is only printed. */

/** A figure may be this many times worse than its baseline, because rounds are noisy. */
export const MARGIN = 1.2

export interface Verdict {
  readonly text: string
  readonly isLoss: boolean
}

export interface Bounds {
  readonly better: 'higher' | 'lower'
  /** The release's figure in this run, or a ratio that docs/PERFORMANCE.md has published. */
  readonly baseline?: number | undefined
  readonly target?: number | undefined
}

/** A figure that could not be measured is a loss. */
export function isLoss(value: number, { better, baseline }: Bounds): boolean {
  if (!Number.isFinite(value)) return true
  if (baseline === undefined) return false
  return !(better === 'higher' ? value * MARGIN >= baseline : value <= baseline * MARGIN)
}

export function judge(name: string, value: number, bounds: Bounds): Verdict {
  const { better, baseline, target } = bounds
  const parts = [`${name}: ${showFigure(value)}`]
  if (baseline !== undefined) parts.push(`baseline ${showFigure(baseline)}`)
  if (target !== undefined) {
    const isMet = better === 'higher' ? value >= target : value <= target
    parts.push(`target ${target} ${isMet ? 'met' : 'MISSED'}`)
  }
  return { text: parts.join(', '), isLoss: isLoss(value, bounds) }
}

export function showFigure(value: number): string {
  return String(Number(value.toPrecision(3)))
}

/** Prints a verdict. With `--check`, a loss sets the exit code. */
export function report(verdict: Verdict, flags: { readonly check?: boolean }): void {
  process.stdout.write(`${verdict.isLoss ? 'LOSS' : 'ok  '}  ${verdict.text}\n`)
  if (verdict.isLoss && flags.check === true) process.exitCode = 1
}
