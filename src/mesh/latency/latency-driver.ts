/** Pings peers when the latency machine asks for it, and feeds it every measured round trip. */
import type { LatencySource } from './core/latency-window.ts'
import type { LatencyEffect, PeerLatencies } from './core/peer-latencies.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { MachineTimer } from '../../base/machine-timer.ts'

/** Time within which the mesh dials a new member (redial.ts). */
const connectionWaitMs = 3_000

export interface LatencyDriverParts {
  readonly latencies: PeerLatencies
  readonly isConnected: (peerId: string) => boolean
  /** Returns the round trip; rejects when no answer came in time. */
  readonly ping: (peerId: string) => Promise<number>
  /** Called after `latencies` has the outcome, for peers that are measured or not. */
  readonly onRtt: (peerId: string, rttMs: number, source: LatencySource) => void
  readonly onLost: (peerId: string, source: LatencySource) => void
  readonly clock: Clock
  readonly log: Log
}

export class LatencyDriver {
  readonly #parts: LatencyDriverParts
  readonly #timer: MachineTimer
  #isStopped = false

  constructor(parts: LatencyDriverParts) {
    this.#parts = parts
    this.#timer = new MachineTimer(parts.clock, parts.latencies, (nowMs) => {
      this.#perform(parts.latencies.handleTimeout(nowMs))
    })
  }

  /**
   * Starts to measure a new member. A ping dials if it must, and both sides would do so at the same
   * moment, so the first one waits for the connection that the mesh is about to open.
   */
  addPeer(peerId: string): void {
    const { latencies, clock, isConnected } = this.#parts
    const waitMs = isConnected(peerId) ? 0 : connectionWaitMs
    this.#perform(latencies.addPeer(clock.nowMs(), peerId, waitMs))
  }

  removePeer(peerId: string): void {
    this.#perform(this.#parts.latencies.removePeer(this.#parts.clock.nowMs(), peerId))
  }

  /** @throws MeshError ERR_OPTION_INVALID */
  setPingInterval(pingIntervalMs: number): void {
    this.#perform(this.#parts.latencies.setPingInterval(this.#parts.clock.nowMs(), pingIntervalMs))
  }

  handleRtt(peerId: string, rttMs: number, source: LatencySource = 'datagram'): void {
    this.#perform(this.#parts.latencies.handleRtt(this.#parts.clock.nowMs(), peerId, rttMs, source))
    this.#parts.onRtt(peerId, rttMs, source)
  }

  handleLost(peerId: string, source: LatencySource = 'datagram'): void {
    this.#perform(this.#parts.latencies.handleLost(this.#parts.clock.nowMs(), peerId, source))
    this.#parts.onLost(peerId, source)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.stop()
  }

  #perform(effects: readonly LatencyEffect[]): void {
    for (const { peerId } of effects) void this.#ping(peerId)
    this.#timer.rearm()
  }

  async #ping(peerId: string): Promise<void> {
    try {
      const rttMs = await this.#parts.ping(peerId)
      if (!this.#isStopped) this.handleRtt(peerId, rttMs, 'ping')
    } catch (error) {
      if (this.#isStopped) return
      this.#parts.log.debug({ peerId, err: error }, 'ping failed')
      this.handleLost(peerId, 'ping')
    }
  }
}
