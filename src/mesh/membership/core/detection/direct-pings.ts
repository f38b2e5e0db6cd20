/**
 * Records the outcome of every direct ping, whether a probe, a watch or a relay sent it. Each
 * outcome feeds the round-trip estimate, this node's own loss ratio and the path tracker.
 *
 * The ack timeout is max(floor, 3 · (smoothed + 4 · deviation)), at most `ackTimeoutMs`, and
 * exactly that while nothing is known. Smoothing follows RFC 6298 §2.3, with gains of 1/8 and 1/4;
 * the factor 3 and the use for probes are extensions.
 */
import type { Coordinate } from '../../../latency/core/coordinate.ts'
import { isActive, type MemberEntry } from '../members/member-table.ts'
import type { MembershipOptions } from '../options.ts'
import type { SharedState } from '../shared-state.ts'
import type { Path } from '../types.ts'
import { DirectLoss } from './direct-loss.ts'
import { DEGRADED_AFTER_MIN, PathTracker, type PathChange, pathChangeEvent } from './paths.ts'

/** Periods for which a ping counts in this node's own loss. */
const LOSS_WINDOW_PERIODS = 10

export function ackTimeoutMs(
  options: Pick<MembershipOptions, 'ackTimeoutMs' | 'ackTimeoutFloorMs'>,
  rtt: MemberEntry['rtt'],
): number {
  if (rtt === null) return options.ackTimeoutMs
  return Math.min(
    options.ackTimeoutMs,
    Math.max(options.ackTimeoutFloorMs, 3 * (rtt.smoothedMs + 4 * rtt.deviationMs)),
  )
}

export class DirectPings {
  readonly loss: DirectLoss
  readonly paths = new PathTracker()
  readonly #shared: SharedState
  #sequence: number

  constructor(shared: SharedState) {
    this.#shared = shared
    this.loss = new DirectLoss({ windowMs: LOSS_WINDOW_PERIODS * shared.options.probeIntervalMs })
    // A random start, so that an ack for an earlier run of this node matches no ping.
    this.#sequence = Math.floor(shared.random() * 2 ** 32)
  }

  /** Probes, watches and relays share 32-bit sequence numbers. */
  nextSequence(): number {
    this.#sequence = (this.#sequence + 1) % 2 ** 32
    return this.#sequence
  }

  noteAnswered(
    nowMs: number,
    target: MemberEntry,
    rttMs: number,
    coordinate: Coordinate | null,
  ): void {
    const { peerId, rtt } = target
    this.loss.note(nowMs, peerId, false)
    this.reportPath(nowMs, target, this.paths.noteAck(nowMs, peerId))
    target.rtt =
      rtt === null
        ? { smoothedMs: rttMs, deviationMs: rttMs / 2 }
        : {
            smoothedMs: rtt.smoothedMs + (rttMs - rtt.smoothedMs) / 8,
            deviationMs: rtt.deviationMs + (Math.abs(rttMs - rtt.smoothedMs) - rtt.deviationMs) / 4,
          }
    this.#shared.emit({ kind: 'rtt', peerId, rttMs, coordinate })
  }

  noteLost(nowMs: number, target: MemberEntry): void {
    const { peerId } = target
    this.loss.note(nowMs, peerId, true)
    const lossRatio = this.loss.ratio(nowMs, peerId)
    this.reportPath(nowMs, target, this.paths.noteLost(nowMs, peerId, lossRatio))
  }

  /** Reports a path that differs from the last report of it, if the member is still up. */
  reportPath(nowMs: number, target: MemberEntry, change: PathChange | null): void {
    const path = this.paths.path(target.peerId)
    if (path === undefined || !isActive(target)) return
    const to = change?.to ?? path.finding
    const event =
      to === target.reportedPath ? null : pathChangeEvent({ from: target.reportedPath, to })
    if (event === null) return
    const { type, reason } = event
    const isCurrent =
      type === 'path-restored' ? path.lastAckMs === nowMs : this.#isPathToBlame(nowMs, target, path)
    if (!isCurrent) return
    target.reportedPath = to
    this.#shared.emitEvent(nowMs, type, target, { from: this.#shared.selfId, reason })
  }

  /**
   * Whether pings are being lost although the member runs. The losses of a member that has just
   * stopped, or has just woken up, say nothing about its path.
   */
  #isPathToBlame(nowMs: number, { state, stateSinceMs }: MemberEntry, path: Path): boolean {
    const sinceMs = nowMs - this.#shared.options.probeIntervalMs
    const signsMs = [path.lastHeardMs, path.lastIndirectMs, path.lastStreamMs]
    return (
      state === 'alive' &&
      stateSinceMs <= sinceMs &&
      path.lostInARow >= DEGRADED_AFTER_MIN &&
      signsMs.some((atMs) => atMs !== null && atMs > sinceMs)
    )
  }
}
