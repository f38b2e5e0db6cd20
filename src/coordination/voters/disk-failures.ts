/**
 * Tracks which voters cannot write their log, for example because a disk is full. Such a voter
 * stops voting and reports the reason to the others. It retries its disk regularly, and votes again
 * once that works, unless the group has replaced it.
 */
import type { Clock, Timer } from '../../base/time/clock.ts'
import { background } from '../../base/background.ts'
import type { Log } from '../../base/log.ts'
import type { DiskFailure } from '../wire/frames.ts'
import { ABSENCE_MS_MAX, type ManagedMember } from './voter-manager.ts'

/** Time between two retries of a failed disk. Each retry also repeats the report. */
export const DISK_RETRY_MS = 10_000
/** A failure is forgotten after this time unless its node reports it again. */
const REPORTED_MS = 3.5 * DISK_RETRY_MS

export interface DiskFailuresDeps {
  readonly clock: Clock
  readonly log: Log
  readonly selfPeerId: string
  /** Tries the disk, and lets this node vote again. Rejects while the disk fails. */
  readonly repair: () => Promise<void>
  /** Sends the reason to the other voters; null once the disk works. */
  readonly report: (reason: string | null) => void
}

export class DiskFailures {
  readonly #deps: DiskFailuresDeps
  readonly #failures = new Map<string, { readonly reason: string; readonly untilMs: number }>()
  #timer: Timer | null = null
  #announced = '[]'

  constructor(deps: DiskFailuresDeps) {
    this.#deps = deps
  }

  /** Failures of this node and of others. */
  get list(): readonly DiskFailure[] {
    const nowMs = this.#deps.clock.nowMs()
    for (const [peerId, { untilMs }] of this.#failures)
      if (untilMs <= nowMs) this.#failures.delete(peerId)
    return Array.from(this.#failures, ([peerId, { reason }]) => ({ peerId, reason }))
  }

  /** Returns whether the list has changed since the last call. */
  takeChange(): boolean {
    const before = this.#announced
    this.#announced = JSON.stringify(this.list)
    return this.#announced !== before
  }

  /** Handles a failure of the disk of this node. */
  handleOwn(error: Error): void {
    const { clock, log, selfPeerId, report } = this.#deps
    // Report only the cause: the message names a local path, which is useless to other nodes.
    const reason = error.cause instanceof Error ? error.cause.message : error.message
    if (!this.#failures.has(selfPeerId))
      log.error({ err: error }, 'this node does not vote while its disk fails')
    this.#failures.set(selfPeerId, { reason, untilMs: Infinity })
    report(reason)
    this.#timer ??= clock.setTimer(DISK_RETRY_MS, () => background(this.#retry()))
  }

  /** Handles the report of a voter. */
  handleReport(peerId: string, reason: string | null): void {
    if (reason === null) this.#failures.delete(peerId)
    else this.#failures.set(peerId, { reason, untilMs: this.#deps.clock.nowMs() + REPORTED_MS })
  }

  /** Handles the list of the leader, which it sends again after each change. */
  handleNotice(failures: readonly DiskFailure[]): void {
    const { selfPeerId } = this.#deps
    for (const peerId of this.#failures.keys())
      if (peerId !== selfPeerId) this.#failures.delete(peerId)
    for (const { peerId, reason } of failures)
      if (peerId !== selfPeerId) this.#failures.set(peerId, { reason, untilMs: Infinity })
  }

  /** Call it when this node becomes leader: failures then expire unless they are reported again. */
  handleElected(): void {
    for (const { peerId, reason } of this.list)
      if (peerId !== this.#deps.selfPeerId) this.handleReport(peerId, reason)
  }

  /** Marks members with a failed disk as away for so long that other members may replace them. */
  markIn(members: readonly ManagedMember[]): ManagedMember[] {
    const failed = new Set(this.list.map(({ peerId }) => peerId))
    return members.map((member) =>
      failed.has(member.peerId)
        ? { ...member, isSteady: false, awayMs: Math.max(member.awayMs, ABSENCE_MS_MAX) }
        : member,
    )
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
  }

  async #retry(): Promise<void> {
    const { log, selfPeerId, repair, report } = this.#deps
    const timer = this.#timer
    try {
      await repair()
      if (this.#timer !== timer) return
      this.#timer = null
      this.#failures.delete(selfPeerId)
      log.info({}, 'the disk of this node works again, so that it can vote')
      report(null)
    } catch (error) {
      if (this.#timer !== timer) return
      this.#timer = null
      this.handleOwn(error as Error)
    }
  }
}
