/** Finds the peers whose success rate or latency in one interval is far from the others'. */
import type { OutlierOptions } from './outlier-options.ts'

export interface Outlier {
  readonly peerId: string
  /** Compares the peer with the others, for people. */
  readonly detail: string
}

/** Worst first: more than `successDeviations` standard deviations below the mean. */
export function lowSuccessRates(
  rates: ReadonlyArray<{ readonly peerId: string; readonly rate: number }>,
  { successPeersMin, successDeviations }: OutlierOptions,
): Outlier[] {
  if (rates.length < successPeersMin) return []
  const mean = rates.reduce((sum, { rate }) => sum + rate, 0) / rates.length
  const variance = rates.reduce((sum, { rate }) => sum + (rate - mean) ** 2, 0) / rates.length
  return rates
    .filter(({ rate }) => rate < mean - successDeviations * Math.sqrt(variance))
    .sort((a, b) => a.rate - b.rate)
    .map(({ peerId, rate }) => ({
      peerId,
      detail: `${percent(rate)} of its queries succeeded, and ${percent(mean)} on average elsewhere`,
    }))
}

/** Slowest first: above the median of the others by `latencyFactor` and by `latencyMarginMs`. */
export function highLatencies(
  database: string,
  times: ReadonlyArray<{ readonly peerId: string; readonly ms: number }>,
  { latencyPeersMin, latencyFactor, latencyMarginMs }: OutlierOptions,
): Outlier[] {
  if (times.length < latencyPeersMin) return []
  const outliers: Outlier[] = []
  const descending = times.toSorted((a, b) => b.ms - a.ms)
  for (const [position, { peerId, ms }] of descending.entries()) {
    const usualMs = medianOfOthers(descending, position)
    // The remaining peers are faster.
    if (ms <= latencyFactor * usualMs || ms <= usualMs + latencyMarginMs) break
    outliers.push({
      peerId,
      detail: `its answers for ${database} took ${Math.round(ms)} ms, and ${Math.round(usualMs)} ms elsewhere`,
    })
  }
  return outliers
}

/** Median of at least two descending times, without the one at `except`. */
function medianOfOthers(times: ReadonlyArray<{ readonly ms: number }>, except: number): number {
  const at = (position: number): number =>
    times[position < except ? position : position + 1]?.ms ?? 0
  const others = times.length - 1
  const middle = others >> 1
  return others % 2 === 1 ? at(middle) : (at(middle - 1) + at(middle)) / 2
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`
}
