/** Lines of a chart from the recorded history, with the current values at their end. */
import type { HistoryEventView, HistoryView } from '../../../history/views.ts'
import type { Lines } from './history.ts'

/** Draws each step as a point at its middle, and appends the last values of the `live` lines. */
export function recordedLines({ fromWallMs, stepMs, lines }: HistoryView, live: Lines): Lines {
  const nowSeconds = live.times.at(-1) ?? Number.POSITIVE_INFINITY
  const count = Math.max(0, ...lines.map(({ values }) => values.length))
  const times = Array.from({ length: count }, (_, step) => {
    return (fromWallMs + (step + 0.5) * stepMs) / 1000
  }).filter((atSeconds) => atSeconds < nowSeconds)
  const hasNow = live.times.length > 0
  const lastOf = (label: string): number | null =>
    live.lines.find((line) => line.label === label)?.values.at(-1) ?? null
  const withNow = (values: ReadonlyArray<number | null>, now: number | null) => [
    ...values.slice(0, times.length),
    ...(hasNow ? [now] : []),
  ]
  return {
    times: hasNow ? [...times, nowSeconds] : times,
    seenSince: null,
    lines: lines.map(({ name, values, peaks }) => ({
      label: name,
      values: withNow(values, lastOf(name)),
      peaks: withNow(peaks, null),
    })),
  }
}

/** Returns the events within `withinSeconds` of a time, the nearest first, at most three. */
export function eventsNear(
  events: readonly HistoryEventView[],
  atSeconds: number,
  withinSeconds: number,
): HistoryEventView[] {
  const distance = ({ atWallMs }: HistoryEventView): number => Math.abs(atWallMs / 1000 - atSeconds)
  return events
    .filter((event) => distance(event) <= withinSeconds)
    .sort((one, other) => distance(one) - distance(other))
    .slice(0, 3)
}
