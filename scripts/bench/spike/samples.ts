/** Figures of timed reads. */
import { quantileOf } from '../../sim/statistics.ts'

export interface Sample {
  readonly dueMs: number
  /** How long after `dueMs` the load generator sent the read. */
  readonly lateMs?: number
  /** From when the read was due; Infinity if it failed. */
  readonly tookMs: number
  readonly isAway: boolean
  readonly error?: string
}

export interface Span {
  readonly fromMs: number
  readonly toMs: number
}

/** A node has this long to notice an event. Times and CPU count from then on. */
export const NOTICE_MS = 1_000
/** Reads have moved if their share holds for this long. */
export const HOLD_MS = 1_500
/** A swing turns the share of a second by this much. */
const SWING_SHARE = 0.4
/** The share of fewer reads says too little. */
const SWING_READS_MIN = 3

export function within(samples: readonly Sample[], { fromMs, toMs }: Span): Sample[] {
  return samples.filter(({ dueMs }) => dueMs >= fromMs && dueMs < toMs)
}

export function timeAt(samples: readonly Sample[], quantile: number): number {
  return quantileOf(
    samples.map(({ tookMs }) => tookMs),
    quantile,
  )
}

export function awayShare(samples: readonly Sample[]): number {
  return samples.filter(({ isAway }) => isAway).length / samples.length
}

export function bySecond(samples: readonly Sample[], { fromMs, toMs }: Span): Sample[][] {
  return Array.from({ length: Math.round((toMs - fromMs) / 1000) }, (_, second) =>
    within(samples, { fromMs: fromMs + 1000 * second, toMs: fromMs + 1000 * (second + 1) }),
  )
}

/**
 * Returns the seconds until the first read from which on at least `share` of the reads run on the
 * given side. Infinity if there is none in the span.
 */
export function secondsUntil(
  samples: readonly Sample[],
  span: Span,
  side: 'away' | 'home',
  share: number,
): number {
  const isThere = ({ isAway, error }: Sample): boolean =>
    error === undefined && isAway === (side === 'away')
  // One pass over a sliding window, because the load generator calls this while it sends reads.
  const sorted = samples
    .filter(({ dueMs }) => dueMs >= span.fromMs)
    .sort((one, other) => one.dueMs - other.dueMs)
  let [end, there] = [0, 0]
  for (const [start, first] of sorted.entries()) {
    if (first.dueMs >= span.toMs) break
    for (let next = sorted[end]; next && next.dueMs < first.dueMs + HOLD_MS; next = sorted[++end])
      if (isThere(next)) there++
    if (!isThere(first)) continue
    if (there >= share * (end - start)) return (first.dueMs - span.fromMs) / 1000
    there--
  }
  return Infinity
}

/** Counts how often the share of reads that are away turns round. Its first rise is no swing. */
export function countSwings(samples: readonly Sample[], span: Span): number {
  let [swings, direction, extreme] = [0, 1, 0]
  for (const second of bySecond(samples, span)) {
    if (second.length < SWING_READS_MIN) continue
    const share = awayShare(second)
    const gain = direction * (share - extreme)
    if (gain <= -SWING_SHARE) [swings, direction, extreme] = [swings + 1, -direction, share]
    else if (gain > 0) extreme = share
  }
  return swings
}
