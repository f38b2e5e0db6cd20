/**
 * The share of its reads that an overloaded node sends to the other copies.
 *
 * It gives away a share that grows with its excess over the threshold. Sending all reads at once
 * would move the overload to the peers, which would send it back, and the mesh would oscillate. A
 * share that follows the excess settles where load and threshold meet. Extension:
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
 * Position of the load, 0–1, between its threshold and 100 %; the higher one of CPU and memory. A
 * node that is below its thresholds but still counts as overloaded (hysteresis) has 0.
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

/** `shareMin` at the threshold, rising linearly to 1 at an excess of `shareFullAt`. */
export function forwardedRatio(
  excess: number,
  { shareMin, shareFullAt }: Pick<RoutingOptions, 'shareMin' | 'shareFullAt'>,
): number {
  return shareMin + (1 - shareMin) * Math.min(1, Math.max(0, excess) / shareFullAt)
}

/** Returns the share of the reads that leaves for an obstacle; null if it is no matter of load. */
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
