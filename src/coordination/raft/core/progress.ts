/**
 * The part of a follower's log that matches, and the appends under way to it (after etcd's
 * `tracker.Progress`):
 *
 *   probe      the match is unknown: one append at a time
 *   replicate  the match is known: appends follow one another without waiting for replies
 *   snapshot   the follower misses entries that are compacted, and receives the state
 */

/** Limits the appends under way to a follower; with the size of an append, also their bytes. */
export const APPENDS_UNDER_WAY_MAX = 32

const SNAPSHOT_FACTOR = 4

export type ProgressState = 'probe' | 'replicate' | 'snapshot'

export class Progress {
  state: ProgressState = 'probe'
  /** Index of the last entry that the follower has on disk. */
  match = 0
  /** Index of the first entry of the next append. */
  next: number
  /** Time of the follower's latest message to this leader. */
  heardMs: number
  /** Highest commit index that was sent to the follower. */
  commitSent = 0
  /** Latest round of heartbeats that the follower answered. */
  round = 0
  /** True while an append or a snapshot is unanswered, in the states `probe` and `snapshot`. */
  isWaiting = false
  #sentMs = -Infinity
  /** Number of snapshots sent since the follower last accepted anything. */
  #snapshots = 0
  /** Index of the last entry of each append under way. */
  #underWay: number[] = []

  constructor(next: number, nowMs: number) {
    this.next = next
    this.heardMs = nowMs
  }

  get isPaused(): boolean {
    return this.state === 'replicate'
      ? this.#underWay.length >= APPENDS_UNDER_WAY_MAX
      : this.isWaiting
  }

  noteSent(nowMs: number, entries: number): void {
    this.#sentMs = nowMs
    if (this.state !== 'replicate') {
      this.isWaiting = true
      return
    }
    if (entries === 0) return
    this.next += entries
    this.#underWay.push(this.next - 1)
  }

  noteSnapshotSent(nowMs: number): void {
    this.#sentMs = nowMs
    this.#snapshots++
    this.#become('snapshot')
    this.isWaiting = true
  }

  noteAccepted(index: number): void {
    this.#snapshots = 0
    this.match = Math.max(this.match, index)
    this.next = Math.max(this.next, index + 1)
    if (this.state !== 'replicate') {
      this.#become('replicate')
      this.next = this.match + 1
    }
    while ((this.#underWay[0] ?? Infinity) <= index) this.#underWay.shift()
  }

  /**
   * Handles a refused append. A follower that refuses entries it had accepted has lost them with
   * its disk, so believe it (extension).
   *
   * @param next the index after the last entry on which both logs may agree
   */
  noteRefused(next: number): void {
    this.#become('probe')
    this.next = next
    this.match = Math.min(this.match, next - 1)
  }

  /**
   * Allows another append after `intervalMs` without one: the last one, or its reply, may be lost.
   * A snapshot gets more time, and twice as much after each attempt, so that retries do not fill a
   * busy network. Returns whether an append is allowed.
   */
  retry(nowMs: number, intervalMs: number): boolean {
    const factor = this.state === 'snapshot' ? SNAPSHOT_FACTOR * 2 ** this.#snapshots : 1
    if (nowMs < this.#sentMs + factor * intervalMs) return false
    if (this.state === 'snapshot') this.#become('probe')
    this.isWaiting = false
    if (this.isPaused) this.#underWay.shift()
    return true
  }

  #become(state: ProgressState): void {
    this.state = state
    this.isWaiting = false
    this.#underWay = []
  }
}
