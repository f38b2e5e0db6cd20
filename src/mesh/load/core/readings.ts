/** Judges single readings of the load probe, for the load monitor. */

/** Factor by which a service time must change to be published at once. */
const serviceChangeMin = 2

/** A reading of the load probe. */
export interface LoadInput {
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly memoryBytes: number
  readonly processCpuPercent: number
  readonly eventLoopDelayMs: number
}

/** Returns whether a service time has become known, or changed enough to be published at once. */
export function isMuchChanged(ms: number | undefined, publishedMs: number | undefined): boolean {
  if (ms === undefined) return false
  return (
    publishedMs === undefined ||
    ms > serviceChangeMin * publishedMs ||
    publishedMs > serviceChangeMin * ms
  )
}

export function isLoad(reading: LoadInput): boolean {
  const { cpuPercent, memoryPercent, memoryBytes, processCpuPercent, eventLoopDelayMs } = reading
  return [cpuPercent, memoryPercent, memoryBytes, processCpuPercent, eventLoopDelayMs].every(
    (value) => Number.isFinite(value) && value >= 0,
  )
}

/** Median of one to three values. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length >> 1
  const upper = sorted[middle] ?? 0
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? upper) + upper) / 2
}
