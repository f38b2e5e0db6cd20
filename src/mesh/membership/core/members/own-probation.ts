/** Tracks this node's own probation. Members that keep it out say so in their pings and acks. */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import type { Evidence, ProbationNote } from '../types.ts'

const MEMBERS_MAX = 64
/** Notes can arrive late, so only an end that is this much later counts as a new probation. */
const LATER_MS_MIN = 5_000

export interface Probation {
  /** The end at the last member, unless this node fails again. */
  readonly untilMs: number
  readonly evidence: Evidence
  /** The members that have said so. */
  readonly by: readonly string[]
}

export class OwnProbation {
  readonly #notes = new RecentMap<string, Omit<Probation, 'by'>>(MEMBERS_MAX)
  #reportedUntilMs: number | null = null
  #ignoredUntilMs = -Infinity

  /** Datagrams that have waited in the socket during a stall have outdated notes. */
  ignoreNotesUntil(untilMs: number): void {
    this.#ignoredUntilMs = untilMs
  }

  /** A member has declared this node failed. Its probation there is broken off, and not passed. */
  handleVerdict(nowMs: number, from: string): void {
    this.#notes.delete(from)
    if (this.at(nowMs) === null) this.#reportedUntilMs = null
  }

  /**
   * Takes the note of a ping or an ack. Returns true if the probation has begun, anew, or ended.
   */
  handleProbe(nowMs: number, from: string, note: ProbationNote | undefined): boolean {
    if (nowMs < this.#ignoredUntilMs) return false
    if (note === undefined && this.#reportedUntilMs === null) return false
    if (note === undefined) this.#notes.delete(from)
    else this.#notes.set(from, { untilMs: nowMs + note.leftMs, evidence: note.evidence })
    const untilMs = this.at(nowMs)?.untilMs ?? null
    const before = this.#reportedUntilMs
    const isNews =
      untilMs === null || before === null ? untilMs !== before : untilMs > before + LATER_MS_MIN
    if (isNews) this.#reportedUntilMs = untilMs
    return isNews
  }

  at(nowMs: number): Probation | null {
    const notes = [...this.#notes]
      .filter(([, { untilMs }]) => untilMs > nowMs)
      .sort(([, one], [, other]) => other.untilMs - one.untilMs)
    const last = notes[0]?.[1]
    return last === undefined ? null : { ...last, by: notes.map(([peerId]) => peerId) }
  }
}
