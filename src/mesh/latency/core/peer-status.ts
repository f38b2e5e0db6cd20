/** One verdict on a peer, healthy, degraded or unhealthy, with its reason. */
import type { MemberState } from '../../membership/core/types.ts'
import type { LatencySummary } from './latency-window.ts'
import { excessText, peerLoadText } from '../../load/core/overload-text.ts'

export type PeerStatus = 'healthy' | 'degraded' | 'unhealthy'

export interface StatusThresholds {
  readonly cpuPercent: number
  readonly memoryPercent: number
  /** Distance from which a peer is degraded. */
  readonly latencyMs: number
  /** Consecutive failed pings after which a peer is unhealthy. */
  readonly failures: number
}

export interface PeerStatusInput {
  readonly state: MemberState
  /** Null while unmeasured, which does not make the peer unhealthy. */
  readonly latency: LatencySummary | null
  /** Null while unknown. */
  readonly load: {
    readonly cpuPercent: number
    readonly memoryPercent: number
    readonly overloaded: boolean
  } | null
  readonly thresholds: StatusThresholds
}

export interface PeerStatusVerdict {
  readonly status: PeerStatus
  /** Null when healthy. */
  readonly reason: string | null
}

const HEALTHY: PeerStatusVerdict = { status: 'healthy', reason: null }
const degraded = (reason: string): PeerStatusVerdict => ({ status: 'degraded', reason })

/**
 * Returns the first finding that applies, in this order: gone, silent, suspect, slow, loaded.
 * Latency is judged by the distance, so that a busy peer does not also count as far. A peer is
 * loaded when it says so, or when its figures reach the thresholds of the local node.
 */
export function peerStatus({
  state,
  latency,
  load,
  thresholds,
}: PeerStatusInput): PeerStatusVerdict {
  const { latencyMs, failures } = thresholds
  if (state === 'failed') return { status: 'unhealthy', reason: 'failed' }
  if (state === 'left') return { status: 'unhealthy', reason: 'left the mesh' }
  if (state === 'joining') return degraded('still joining')
  if (latency !== null && latency.consecutiveFailures >= failures)
    return {
      status: 'unhealthy',
      reason: `${latency.consecutiveFailures} pings in a row went unanswered`,
    }
  if (state === 'suspect') return degraded('suspected to have failed')
  if (latency !== null && latency.samples > 0 && latency.distanceMs >= latencyMs)
    return degraded(`latency ${Math.round(latency.distanceMs)} ms is not below ${latencyMs} ms`)
  const loadReason = load === null ? null : describeLoad(load, thresholds)
  return loadReason === null ? HEALTHY : degraded(loadReason)
}

function describeLoad(
  { cpuPercent, memoryPercent, overloaded }: NonNullable<PeerStatusInput['load']>,
  thresholds: StatusThresholds,
): string | null {
  if (cpuPercent >= thresholds.cpuPercent)
    return excessText('CPU', cpuPercent, thresholds.cpuPercent)
  if (memoryPercent >= thresholds.memoryPercent)
    return excessText('memory', memoryPercent, thresholds.memoryPercent)
  return overloaded ? peerLoadText({ cpuPercent, memoryPercent }, thresholds) : null
}
