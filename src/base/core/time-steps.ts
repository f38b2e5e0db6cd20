/** Divides a time range into equal steps, so that a chart of any range has about as many points. */

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
/** Steps that people can name, and that divide a day. */
const STEPS_MS = [
  ...[1, 2, 5, 10, 15, 30].map((minutes) => minutes * MINUTE_MS),
  ...[1, 2, 3, 6, 12, 24].map((hours) => hours * HOUR_MS),
]

export interface TimeSteps {
  /**
   * Start of the first step: a multiple of the step since 1970, so that steps of two requests
   * agree.
   */
  readonly fromWallMs: number
  readonly stepMs: number
  readonly count: number
}

/** Returns at most `pointsMax` steps that cover the range. */
export function timeSteps(
  { fromWallMs, toWallMs }: { readonly fromWallMs: number; readonly toWallMs: number },
  pointsMax: number,
): TimeSteps {
  const stepsFor = (stepMs: number): TimeSteps => {
    const first = Math.floor(fromWallMs / stepMs)
    return { fromWallMs: first * stepMs, stepMs, count: Math.ceil(toWallMs / stepMs) - first }
  }
  const fitting = STEPS_MS.map(stepsFor).find(({ count }) => count <= pointsMax)
  if (fitting !== undefined) return fitting
  const dayMs = 24 * HOUR_MS
  // One more step than the range has, because its ends rarely fall on multiples of the step.
  const days = Math.ceil((toWallMs - fromWallMs) / dayMs / Math.max(1, pointsMax - 1))
  return stepsFor(days * dayMs)
}
