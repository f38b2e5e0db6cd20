/** Judges an event by its baselines of the same run. Each missed target fails `--check`. */
import { showFigure, type Verdict } from '../verdict.ts'
import { nameOf, type Row, summaryOf } from './figures.ts'

/** Allows for the throttling of a control group. */
const THROTTLING_MS = 15
const MEDIAN_RATIO = 1.5
const P95_RATIO = 3
const LEFT_SECONDS = 1
const BACK_SECONDS = 15

/** @param hasPriority whether the nodes may raise their priority */
export function judgeRow(row: Row, hasPriority: boolean): Verdict[] {
  const figures = summaryOf(row)
  const atMost = (what: string, value = NaN, bound = NaN): Verdict => ({
    text: `${nameOf(row)}, ${what}: ${showFigure(value)}, at most ${showFigure(bound)}`,
    isLoss: !(Number.isFinite(value) && value <= bound),
  })
  const failed = figures.errors === 0 ? [] : [atMost('failed reads', figures.errors, 0)]
  if (row.event === 'peak') return [...failed, atMost('reads that moved', figures.moved, 0)]
  const { medianMs, p95Ms, bestMedianMs = NaN, bestP95Ms = NaN } = figures
  const besideBest = [
    atMost('median ms beside an idle copy', medianMs, MEDIAN_RATIO * bestMedianMs + THROTTLING_MS),
    atMost('95 % ms beside an idle copy', p95Ms, P95_RATIO * bestP95Ms + THROTTLING_MS),
  ]
  return [
    ...failed,
    ...(hasPriority ? besideBest : []),
    atMost('median ms beside not forwarding', medianMs, figures.localMedianMs),
    atMost('seconds until reads have left', figures.leftSeconds, LEFT_SECONDS),
    atMost('seconds until they are back', figures.backSeconds, BACK_SECONDS),
    atMost('swings', figures.swings, 0),
  ]
}
