/** Judges an event by its baselines of the same run. Each missed target fails `--check`. */
import { showFigure, type Verdict } from '../verdict.ts'
import { COMBINATIONS, isLookup } from './combinations.ts'
import { nameOf, type Row, summaryOf } from './figures.ts'

/** Allows for the throttling of a control group. */
const THROTTLING_MS = 15
const MEDIAN_RATIO = 1.5
const P95_RATIO = 3
const WORST_ROUND_RATIO = 3
const LEFT_SECONDS = 1
const BACK_SECONDS = 15
/** A timer alone makes a read 1 to 2 ms late. */
const LATE_MS = 5
/** A node counts as overloaded from 80 % of the whole machine, and recovers below 75 %. */
const MACHINE_PERCENT = 75

/**
 * Leaves out the targets whose baseline or figure the run has skipped.
 * @param hasPriority whether the nodes may raise their priority
 */
export function judgeRow(row: Row, hasPriority: boolean): Verdict[] {
  const figures = summaryOf(row)
  const atMost = (what: string, value = NaN, bound = NaN): Verdict => ({
    text: `${nameOf(row)}, ${what}: ${showFigure(value)}, at most ${showFigure(bound)}`,
    isLoss: !(Number.isFinite(value) && value <= bound),
  })
  const failed = figures.errors === 0 ? [] : [atMost('failed reads', figures.errors, 0)]
  if (row.event === 'peak') return [...failed, atMost('reads that moved', figures.moved, 0)]
  // A look-up costs its host less than any forwarding, so it need not leave.
  if (isLookup(COMBINATIONS[row.combination])) return failed
  const { medianMs, p95Ms, floorMedianMs, floorP95Ms = NaN, localMedianMs } = figures
  const { leftSeconds, backSeconds } = figures
  const worstMs = Math.max(...row.rounds.map((round) => round.medianMs))
  const verdicts = [...failed]
  const add = (...args: Parameters<typeof atMost>): number => verdicts.push(atMost(...args))
  if (localMedianMs !== undefined) add('median ms beside not forwarding', medianMs, localMedianMs)
  if (hasPriority && floorMedianMs !== undefined) {
    add('median ms beside the floor', medianMs, MEDIAN_RATIO * floorMedianMs + THROTTLING_MS)
    add('95 % ms beside the floor', p95Ms, P95_RATIO * floorP95Ms + THROTTLING_MS)
  }
  if (row.rounds.length > 1)
    add("the worst round's median ms", worstMs, WORST_ROUND_RATIO * medianMs)
  if (leftSeconds !== undefined) add('seconds until reads have left', leftSeconds, LEFT_SECONDS)
  if (backSeconds !== undefined) add('seconds until they are back', backSeconds, BACK_SECONDS)
  add('swings', figures.swings, 0)
  return verdicts
}

/** Names the rounds whose figures the load generator or a full machine may have falsified. */
export function findDoubts(row: Row): string[] {
  return row.rounds.flatMap(({ lateMs, machinePercent }, at) => {
    const doubts = []
    if (lateMs > LATE_MS)
      doubts.push(`the load generator sent 5 % of the reads over ${showFigure(lateMs)} ms late`)
    if (machinePercent > MACHINE_PERCENT)
      doubts.push(
        `the machine was ${machinePercent.toFixed(0)} % busy, which a node counts as its load`,
      )
    return doubts.map((doubt) => `${nameOf(row)}, round ${at + 1}: ${doubt}`)
  })
}
