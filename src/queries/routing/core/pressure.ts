/**
 * Computes the share of its reads that an overloaded node sends to other copies.
 *
 * The share grows with the load above the threshold. Sending all reads at once would move the
 * overload to the peers, which would send it back, and the mesh would oscillate. With a gradual
 * share, the load settles near the threshold. The formula is our own extension:
 *
 *     excess = max over CPU and memory of (percent − threshold) / (100 − threshold), within 0–1
 *     share  = shareMin + (1 − shareMin) × min(1, excess / shareFullAt)
 *
 * With the defaults and a threshold of 80 % CPU, half of the reads leave at 80 %, three quarters at
 * 85 % and all from 90 %.
 */
import type { RoutingOptions } from './options.ts'
import type { LocalView, ObstacleCode, PeerView } from './types.ts'

export interface LoadLevels {
  readonly cpuPercent: number
  readonly memoryPercent: number
}

/**
 * Returns how far the load is above its threshold: 0 at or below the threshold, and 1 at 100 %
 * usage. The higher of CPU and memory counts.
 */
export function excessRatio(load: LoadLevels, thresholds: LoadLevels): number {
  return Math.max(
    excessOf(load.cpuPercent, thresholds.cpuPercent),
    excessOf(load.memoryPercent, thresholds.memoryPercent),
  )
}

function excessOf(percent: number, thresholdPercent: number): number {
  if (thresholdPercent >= 100) return percent >= 100 ? 1 : 0
  return Math.min(1, Math.max(0, (percent - thresholdPercent) / (100 - thresholdPercent)))
}

/**
 * Returns the share of reads to forward: `shareMin` at the threshold, rising linearly to 1 when
 * `excess` reaches `shareFullAt`.
 */
export function forwardedRatio(
  excess: number,
  { shareMin, shareFullAt }: Pick<RoutingOptions, 'shareMin' | 'shareFullAt'>,
): number {
  return shareMin + (1 - shareMin) * Math.min(1, Math.max(0, excess) / shareFullAt)
}

/** Returns the share of reads to send to peers during an overload or CPU burst; otherwise null. */
export function shareThatLeaves(
  code: ObstacleCode,
  local: LocalView,
  options: RoutingOptions,
): number | null {
  if (code !== 'overload' && code !== 'strain') return null
  if (local.trouble !== undefined) return 1
  const excess = code === 'strain' ? (local.strain?.excessRatio ?? 0) : local.excessRatio
  return forwardedRatio(excess, options)
}

/** Whether a peer could take reads from an overloaded node. */
export function canRelieve({ role, ready, status, overloaded, trouble }: PeerView): boolean {
  return role !== null && ready && status === 'healthy' && !overloaded && !trouble
}
