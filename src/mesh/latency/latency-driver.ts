/** Pings peers when the latency machine asks for it, and feeds it every measured round trip. */
import type { LatencySource } from './core/latency-window.ts'
import { background } from '../../base/background.ts'
import type { LatencyEffect, PeerLatencies } from './core/peer-latencies.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'

/** Time within which the mesh dials a new member (redial.ts). */
const connectionWaitMs = 3_000
/** Time within which a new member and all others learn of each other, and accept datagrams. */
const introductionWaitMs = 300

export interface LatencyDriverDeps {
  readonly latencies: PeerLatencies
  readonly isConnected: (peerId: string) => boolean
  /** Returns the round trip; rejects when no answer came in time. */
  readonly ping: (peerId: string) => Promise<number>
  /** Sends a datagram, whose outcome arrives by `handleRtt` or `handleLost`. */
  readonly probe?: (peerId: string) => void
  /** Called after `latencies` has recorded the outcome, also for peers that it does not measure. */
  readonly onRtt: (peerId: string, rttMs: number, source: LatencySource) => void
  readonly onLost: (peerId: string, source: LatencySource) => void
  readonly clock: Clock
  readonly log: Log
}

export class LatencyDriver {
  readonly #deps: LatencyDriverDeps
  readonly #timer: MachineTimer
  #isStopped = false

  constructor(deps: LatencyDriverDeps) {
    this.#deps = deps
    this.#timer = new MachineTimer(deps.clock, deps.latencies, (nowMs) => {
      this.#perform(deps.latencies.handleTimeout(nowMs))
    })
  }

  /**
   * Starts to measure a new member. A ping dials if it must, and both sides would do so at the same
   * moment, so the first one waits for the connection that the mesh is about to open.
   * A member that is dialled only on demand gets a datagram instead.
   */
  addPeer(peerId: string, { isOnDemand = false } = {}): void {
    const { latencies, clock, isConnected } = this.#deps
    const unconnectedMs = isOnDemand ? introductionWaitMs : connectionWaitMs
    const waitMs = isConnected(peerId) ? 0 : unconnectedMs
    this.#perform(latencies.addPeer(clock.nowMs(), peerId, waitMs))
  }

  removePeer(peerId: string): void {
    this.#perform(this.#deps.latencies.removePeer(this.#deps.clock.nowMs(), peerId))
  }

  /** @throws MeshError ERR_OPTION_INVALID */
  setPingInterval(pingIntervalMs: number): void {
    this.#perform(this.#deps.latencies.setPingInterval(this.#deps.clock.nowMs(), pingIntervalMs))
  }

  handleRtt(peerId: string, rttMs: number, source: LatencySource = 'datagram'): void {
    this.#perform(this.#deps.latencies.handleRtt(this.#deps.clock.nowMs(), peerId, rttMs, source))
    this.#deps.onRtt(peerId, rttMs, source)
  }

  handleLost(peerId: string, source: LatencySource = 'datagram'): void {
    this.#perform(this.#deps.latencies.handleLost(this.#deps.clock.nowMs(), peerId, source))
    this.#deps.onLost(peerId, source)
  }

  /** Something has arrived on the connection to the peer. */
  handleHeard(peerId: string): void {
    this.#deps.latencies.handleHeard(this.#deps.clock.nowMs(), peerId)
    this.#timer.rearm()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.stop()
  }

  #perform(effects: readonly LatencyEffect[]): void {
    for (const { kind, peerId } of effects) {
      if (kind === 'ping') background(this.#ping(peerId))
      else this.#deps.probe?.(peerId)
    }
    this.#timer.rearm()
  }

  async #ping(peerId: string): Promise<void> {
    try {
      const rttMs = await this.#deps.ping(peerId)
      if (!this.#isStopped) this.handleRtt(peerId, rttMs, 'ping')
    } catch (error) {
      if (this.#isStopped) return
      this.#deps.log.debug({ peerId, err: error }, 'ping failed')
      this.handleLost(peerId, 'ping')
    }
  }
}
