/**
 * Finds the hour of the day in which some nodes together have had the least load. Some hour is
 * always the lowest, so it counts only if it was clearly below the day's mean on almost every day.
 */
import type { HourOfDay } from './types.ts'

const HOUR_MS = 3_600_000
/** With fewer days, noise alone often makes some hour look quiet on all of them. */
export const QUIET_DAYS_MIN = 5
/** A day counts if this many of its hours are known. */
const HOURS_MIN = 18
/** An hour is quiet at this share of its day's mean, and at least `GAIN_PERCENT_MIN` below it. */
const QUIET_RATIO = 0.8
const GAIN_PERCENT_MIN = 2
/** The running hour is offered only while this much of it is left. */
const LEFT_MS_MIN = HOUR_MS / 4

export interface QuietestHour {
  /** Start of its next occurrence; in the past if it is running. */
  readonly fromWallMs: number
  /** Mean CPU in that hour, and over whole days. */
  readonly cpuPercent: number
  readonly dayCpuPercent: number
  /** The days that were compared, and those on which the hour was quiet. */
  readonly days: number
  readonly quietDays: number
  /** It was quiet on all days but one a week. */
  readonly isReliable: boolean
}

/** Counts the days of a node's history that can be compared. */
export function knownDays(hours: readonly HourOfDay[]): number {
  return dayMeans(hours).filter((percent) => percent !== null).length
}

/** Takes the history of each node. Prefers reliable hours; returns null with too few days. */
export function quietestHour(
  wallMs: number,
  histories: ReadonlyArray<readonly HourOfDay[]>,
): QuietestHour | null {
  const hours = combined(wallMs, histories)
  const means = dayMeans(hours)
  const judged = hours.flatMap(({ fromWallMs, cpuPercents }): QuietestHour[] => {
    const days = cpuPercents.flatMap((percent, day) => {
      const dayPercent = means[day] ?? null
      return percent === null || dayPercent === null ? [] : [{ percent, dayPercent }]
    })
    if (days.length < QUIET_DAYS_MIN) return []
    const quietDays = days.filter(
      ({ percent, dayPercent }) =>
        percent <= Math.min(QUIET_RATIO * dayPercent, dayPercent - GAIN_PERCENT_MIN),
    ).length
    const isEnding = fromWallMs + HOUR_MS - wallMs < LEFT_MS_MIN
    return [
      {
        fromWallMs: fromWallMs + (isEnding ? 24 * HOUR_MS : 0),
        cpuPercent: mean(days.map(({ percent }) => percent)) ?? 0,
        dayCpuPercent: mean(days.map(({ dayPercent }) => dayPercent)) ?? 0,
        days: days.length,
        quietDays,
        isReliable: days.length - quietDays <= Math.floor(days.length / 7),
      },
    ]
  })
  judged.sort(
    (a, b) =>
      Number(b.isReliable) - Number(a.isReliable) ||
      a.cpuPercent - b.cpuPercent ||
      a.fromWallMs - b.fromWallMs,
  )
  return judged[0] ?? null
}

/** Averages the nodes. A gap of one node is filled with its own mean of that hour. */
function combined(wallMs: number, histories: ReadonlyArray<readonly HourOfDay[]>): HourOfDay[] {
  return Array.from({ length: 24 }, (_, index) => {
    const hour = Math.floor(wallMs / HOUR_MS) + index
    // Matched by the hour of the day, because the clocks of the nodes may differ.
    const rows = histories.map(
      (hours) =>
        hours.find(({ fromWallMs }) => (fromWallMs / HOUR_MS - hour) % 24 === 0)?.cpuPercents ?? [],
    )
    const length = Math.max(0, ...rows.map((row) => row.length))
    const cpuPercents = Array.from({ length }, (_, day) =>
      rows.some((row) => typeof row[day] === 'number')
        ? mean(rows.map((row) => row[day] ?? mean(row)))
        : null,
    )
    return { fromWallMs: hour * HOUR_MS, cpuPercents }
  })
}

function dayMeans(hours: readonly HourOfDay[]): Array<number | null> {
  return (hours[0]?.cpuPercents ?? []).map((_, day) =>
    mean(
      hours.map(({ cpuPercents }) => cpuPercents[day] ?? null),
      HOURS_MIN,
    ),
  )
}

function mean(values: ReadonlyArray<number | null>, countMin = 1): number | null {
  const known = values.filter((value) => value !== null)
  return known.length < countMin ? null : known.reduce((a, b) => a + b) / known.length
}
