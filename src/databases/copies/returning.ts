/**
 * Knows which copies of databases are about to return: those of members that left in order to
 * restart, and, soon after the start of this node, those of members that it has yet to meet.
 * Queries that only these copies can answer wait for them.
 */
import type { Member, MemberState } from '../../mesh/membership/core/types.ts'
import type { Clock } from '../../base/clock.ts'

/** Longest time for which a member is expected, whatever it announced. */
const EXPECTED_MS_MAX = 300_000
/** Time after a member's return until this node knows that its databases answer. */
const SETTLE_MS = 3_000
/** Time after the start within which this node measures the members that it has met. */
const YOUNG_MS = 5_000

interface Expected {
  /** Start time of the process that is ending. */
  readonly epoch: number
  untilMs: number
  hasReturned: boolean
}

export interface ReturningPeersParts {
  readonly selfState: () => MemberState
  readonly member: (peerId: string) => Pick<Member, 'signed'> | undefined
  /** Returns whether a member serves the database. */
  readonly isServed: (database: string) => boolean
  readonly clock: Clock
}

export class ReturningPeers {
  readonly #parts: ReturningPeersParts
  readonly #expected = new Map<string, Expected>()
  readonly #youngUntilMs: number

  constructor(parts: ReturningPeersParts) {
    this.#parts = parts
    this.#youngUntilMs = parts.clock.nowMs() + YOUNG_MS
  }

  /**
   * Expects a member to return within `forMs`. Unknown members are ignored, which limits the
   * entries.
   */
  handleAway(peerId: string, forMs: number): void {
    const { member, clock } = this.#parts
    const epoch = member(peerId)?.signed.record.datagramEpoch
    if (epoch === undefined) return
    const untilMs = clock.nowMs() + Math.min(forMs, EXPECTED_MS_MAX)
    this.#expected.set(peerId, { epoch, untilMs, hasReturned: false })
  }

  /**
   * Returns whether a copy of the database is about to return; for a write, whether its primary is.
   */
  has(database: string, isWrite: boolean): boolean {
    const { selfState, isServed, clock } = this.#parts
    if (selfState() === 'joining') return true
    if (clock.nowMs() < this.#youngUntilMs && isServed(database)) return true
    for (const [peerId, expected] of this.#expected) {
      const record = this.#parts.member(peerId)?.signed.record
      if (record === undefined || !this.#isAwaited(expected, record.datagramEpoch))
        this.#expected.delete(peerId)
      else if (
        record.databases.some(
          ({ name, role }) => name === database && (!isWrite || role === 'primary'),
        )
      )
        return true
    }
    return false
  }

  #isAwaited(expected: Expected, epoch: number): boolean {
    const nowMs = this.#parts.clock.nowMs()
    if (epoch !== expected.epoch && !expected.hasReturned) {
      expected.hasReturned = true
      expected.untilMs = Math.min(expected.untilMs, nowMs + SETTLE_MS)
    }
    return nowMs < expected.untilMs
  }
}
