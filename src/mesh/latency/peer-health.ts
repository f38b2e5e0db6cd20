/** Judges a member by its state, its latency and its load. */
import type { LoadMonitor } from '../load/core/load-monitor.ts'
import type { PeerLoads } from '../load/core/peer-loads.ts'
import type { LoadView } from '../load/views.ts'
import type { Member } from '../membership/core/types.ts'
import type { PeerLatencies } from './core/peer-latencies.ts'
import { peerStatus, type StatusThresholds, type PeerStatusVerdict } from './core/peer-status.ts'
import type { TwoHopRoute } from './core/two-hop.ts'

export interface PeerHealthDeps {
  readonly latencies: Pick<PeerLatencies, 'summary'>
  readonly monitor: Pick<LoadMonitor, 'options' | 'thresholdsFor'>
  readonly loads: Pick<PeerLoads, 'get'>
  readonly isAllowed: (peerId: string) => boolean
  /** Load thresholds come from `monitor`, since they may change while the node runs. */
  readonly thresholds: Pick<StatusThresholds, 'latencyMs' | 'failures'>
}

export class PeerHealth {
  readonly #deps: PeerHealthDeps

  constructor(deps: PeerHealthDeps) {
    this.#deps = deps
  }

  /** The thresholds that hold for queries on the database, or for the node as a whole. */
  thresholds(database?: string): StatusThresholds {
    const { monitor, thresholds } = this.#deps
    const { cpuPercent, memoryPercent } =
      database === undefined ? monitor.options : monitor.thresholdsFor(database)
    const { latencyMs, failures } = thresholds
    return { cpuPercent, memoryPercent, latencyMs, failures }
  }

  /** The distance: the shortest recent round trip on the direct path. Null while unmeasured. */
  latencyTo(peerId: string): number | null {
    const latency = this.#deps.latencies.summary(peerId)
    return latency !== null && latency.samples > 0 ? latency.distanceMs : null
  }

  /** The round trip for timeouts, which grows while either end is busy. Null while unmeasured. */
  smoothedRttTo(peerId: string): number | null {
    const latency = this.#deps.latencies.summary(peerId)
    return latency !== null && latency.samples > 0 ? latency.smoothedMs : null
  }

  /**
   * Judges a member, for queries on `database` if one is given. With a `route`, queries go through
   * a relay, so a broken direct path does not count against the member.
   */
  assess(
    { state, signed }: Pick<Member, 'state' | 'signed'>,
    {
      route = null,
      database,
    }: { readonly route?: TwoHopRoute | null; readonly database?: string } = {},
  ): PeerStatusVerdict {
    const { latencies, loads, isAllowed } = this.#deps
    const { peerId } = signed.record
    if (!isAllowed(peerId))
      return { status: 'unhealthy', reason: 'denied by the peer lists of this node' }
    const direct = latencies.summary(peerId)
    const latency =
      route === null || direct === null
        ? direct
        : { ...direct, distanceMs: route.totalMs, consecutiveFailures: 0 }
    const reported = loads.get(peerId)
    const load =
      database === undefined || reported === null
        ? reported
        : {
            cpuPercent: reported.cpuPercent,
            memoryPercent: reported.memoryPercent,
            overloaded: this.isOverloaded(reported, database),
          }
    return peerStatus({ state, latency, load, thresholds: this.thresholds(database) })
  }

  /**
   * Applies this node's thresholds for the database, if there are some: the peer's own flag is
   * about the whole node. A peer with lower thresholds refuses the query itself.
   */
  isOverloaded({ cpuPercent, memoryPercent, overloaded }: LoadView, database: string): boolean {
    const { monitor } = this.#deps
    const thresholds = monitor.thresholdsFor(database)
    return thresholds === monitor.options
      ? overloaded
      : cpuPercent >= thresholds.cpuPercent || memoryPercent >= thresholds.memoryPercent
  }

  /** Whether a peer's CPU is below half of its threshold, and its memory below the threshold. */
  isCalm({ cpuPercent, memoryPercent }: LoadView, database: string): boolean {
    const thresholds = this.#deps.monitor.thresholdsFor(database)
    return cpuPercent < thresholds.cpuPercent / 2 && memoryPercent < thresholds.memoryPercent
  }
}
