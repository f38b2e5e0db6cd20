/** Axes and scales of the charts. */
import type uPlot from 'uplot'
import { formatClock } from './format.ts'

const daySeconds = 86_400

/** Leaves room for the labels, whose number follows from the width. */
export function timeAxis(style: uPlot.Axis): uPlot.Axis {
  return {
    ...style,
    // Keeps the labels clear of the lowest label of the value axis.
    gap: 8,
    size: 26,
    space: 70,
    values: (_plot, splits, _axis, _space, stepSeconds) =>
      splits.map((split) => timeLabel(split, stepSeconds)),
  }
}

/** Returns the time of day, such as "23:40", or the date for midnight. */
export function timeLabel(atSeconds: number, stepSeconds: number): string {
  const clock = formatClock(atSeconds * 1000)
  if (stepSeconds >= daySeconds || clock === '00:00:00')
    return new Date(atSeconds * 1000).toLocaleDateString('en-GB', {
      day: 'numeric',
      month: 'short',
    })
  return stepSeconds >= 60 ? clock.slice(0, 5) : clock
}

/** `highest`: smallest upper end of a linear scale; null for a logarithmic one. */
export function valueAxis(
  style: uPlot.Axis,
  { highest, format }: { readonly highest: number | null; format(value: number): string },
): uPlot.Axis {
  return {
    ...style,
    size: 52,
    space: 28,
    ...(highest === null
      ? {
          splits: (_: uPlot, _axis: number, min: number, max: number) => decadeSplits(min, max),
          filter: (_: uPlot, splits: number[]) => splits,
        }
      : {}),
    values: (_, values) =>
      values.map((value: number | null) =>
        value === null ? '' : format(Number(value.toPrecision(3))),
      ),
  }
}

export function valueScale(highest: number | null): uPlot.Scale {
  if (highest === null) return { distr: 3, log: 10, range: (_, min, max) => wholeDecades(min, max) }
  // Percentages need no room above 100.
  const room = highest === 100 ? 1 : 1.1
  return {
    range: (_, _min, max) => [0, Math.max(highest, Number.isFinite(max) ? max * room : 0)],
  }
}

function decadeSplits(min: number, max: number): number[] {
  const steps = max / min > 150 ? [1] : [1, 2, 5]
  const splits: number[] = []
  for (let decade = min; decade <= max * 1.001; decade *= 10)
    splits.push(...steps.map((step) => Number((step * decade).toPrecision(1))))
  return splits.filter((split) => split <= max * 1.001)
}

/** Returns the ends of a logarithmic axis, as powers of ten. */
function wholeDecades(min: number | null, max: number | null): [number, number] {
  if (min === null || max === null || !(min > 0)) return [0.1, 10]
  const from = Math.floor(Math.log10(min) + 1e-9)
  return [10 ** from, 10 ** Math.max(from + 1, Math.ceil(Math.log10(max) - 1e-9))]
}
