/**
 * A follower's side of takeover. Whoever changes the record to its own name has the writes.
 *
 * The synchronous follower need not wait for the lease: it stops confirming rounds, and without
 * them the old primary acknowledges nothing. It does so at once when the mesh has declared the
 * primary dead. A primary that is only silent gets a moment to clear a challenge. It is not
 * challenged while most voters report that it works.
 *
 * Any other follower challenges the primary, waits for the lease, and lets better ones go first.
 *
 * A writer that has become a follower has handed over, and nothing was acknowledged since. It takes
 * the writes back if the taker never claims the record.
 */
import { assert } from '../../../../base/core/assert.ts'
import type { StateVersion } from '../../core/state.ts'
import { KnownRecord, type RecordAnswer, type RecordRequest } from './known-record.ts'
import {
  SWITCH_POINTS_MAX,
  isInForce,
  LEASE_MS,
  type NamedNode,
  NO_POLICY,
  type WriterRecord,
} from './record.ts'

export const SILENT_MS = 1_500
const CLEARING_MS = 500
/** The voters are asked after this much silence, so that a real takeover need not wait for them. */
export const INQUIRY_MS = 1_000
/** A follower that was further behind when its primary went away leaves it to an operator. */
export const LAG_MS_MAX = 60_000
/** The head start of each better follower. */
const TURN_MS = 2_000
/** Time for the taker of a handover to claim the record. The giver steps in before the others. */
const HANDOVER_MS = { giver: 20_000, others: 30_000 } as const

export interface Observation {
  /** The newest state that the copy could take over from; null if it is not whole. */
  readonly held: StateVersion | null
  /** Null unless the primary has confirmed the copy since this node started. */
  readonly stalenessMs: number | null
  /**
   * `absent`: the writer's node is unknown, or serves nothing. `following`: it is a follower.
   * For the giver of a handover this is the taker's node.
   */
  readonly writer: 'up' | 'absent' | 'following' | 'dead'
  /** Whether the copy refuses the states of the primary, which lack commits that it has. */
  readonly isRefusing: boolean
}

export type SuccessorEffect =
  /** Ends with `handleRecord`. */
  | RecordRequest
  /** Counts the followers that would make a better primary. Ends with `handlePoll`. */
  | { readonly kind: 'poll' }
  /** Asks the voters how the writer is. Ends with `handleFindings`. */
  | { readonly kind: 'inquire'; readonly writer: string }

/** The writer's state, as most voters find it. */
export type Findings = 'working' | 'without-lease' | 'unreached'

export class SuccessorMachine {
  readonly #self: NamedNode
  readonly #known = new KnownRecord()
  #heardMs: number
  #deadSinceMs: number | null = null
  #awaySinceMs: number | null = null
  #challengedMs = -Infinity
  /** The poll about the challenge that was seen at `seenMs`. */
  #poll: { readonly seenMs: number; turnMs: number } | null = null
  #inquiry = { askedMs: -Infinity, isOpen: false }
  /** The voters' word for the primary counts like a round at this time. */
  #vouchedMs = -Infinity
  #yieldedMs = -Infinity
  #isTaking = false
  #forced: 'asked' | 'challenged' | null = null
  #deadlineMs = Infinity

  constructor(nowMs: number, self: NamedNode) {
    this.#self = self
    this.#heardMs = nowMs
  }

  get record(): WriterRecord | null {
    return this.#known.record
  }

  /** Whether `force` is neither carried out nor refused yet. */
  get isForced(): boolean {
    return this.#forced !== null
  }

  /** Whether the primary has sent no round since the last inquiry began. */
  get isStillSilent(): boolean {
    return this.#heardMs < this.#inquiry.askedMs
  }

  /** Whether the record gives the writes to a copy with this state, which must now be promoted. */
  isGranted(held: StateVersion | null): boolean {
    const { record } = this
    const switchPoint = record?.cuts.at(-1)
    if (held === null || record?.writer.peerId !== this.#self.peerId) return false
    const isSwitched =
      switchPoint?.nextEpoch === record.epoch && held.sequence >= switchPoint.sequence
    return isSwitched && held.epoch < record.epoch
  }

  /** Whether the copy must confirm no round, because it takes over or may have done so. */
  isFenced(held: StateVersion | null): boolean {
    return this.#isTaking || this.isGranted(held)
  }

  nextDeadlineMs(): number | null {
    return this.#deadlineMs === Infinity ? null : this.#deadlineMs
  }

  /** The primary has sent a round. */
  handleHeard(nowMs: number): void {
    this.#heardMs = nowMs
  }

  /** Some agreed value has changed. */
  handleNews(nowMs: number): void {
    this.#known.readBy(nowMs)
  }

  handleRecord(nowMs: number, answer: RecordAnswer): void {
    const known = this.#known
    const asked = known.handleAnswer(nowMs, answer)
    if (asked === null) return
    this.#isTaking &&= known.isInDoubt
    if (this.#forced === 'challenged' && known.record?.isChallenged !== true) this.#forced = null
  }

  handlePoll(nowMs: number, betterFollowers: number): void {
    if (this.#poll !== null) this.#poll.turnMs = nowMs + betterFollowers * TURN_MS
  }

  /**
   * `hasYielded`: this node has led the group until now, which may be why the primary has no lease.
   * That excuses it once in each silence.
   */
  handleFindings(findings: Findings, hasYielded: boolean): void {
    const { askedMs } = this.#inquiry
    this.#inquiry = { askedMs, isOpen: false }
    const isExcused = hasYielded && this.#yieldedMs < this.#heardMs
    if (hasYielded) this.#yieldedMs = askedMs
    if (findings === 'working' || isExcused) this.#vouchedMs = askedMs
  }

  /** An operator wants this copy to take over from a primary that is gone, whatever it lacks. */
  force(nowMs: number): void {
    this.#forced ??= 'asked'
    this.handleNews(nowMs)
  }

  cancelForce(): void {
    this.#forced = null
  }

  /** Call it after each input, at the deadline, and when the observation may have changed. */
  next(nowMs: number, observed: Observation): SuccessorEffect[] {
    const known = this.#known
    const { record } = known
    const { held, writer } = observed
    this.#deadlineMs = Infinity
    if (writer !== 'up' && this.#awaySinceMs === null) known.readBy(nowMs)
    this.#deadSinceMs = writer === 'dead' ? (this.#deadSinceMs ?? nowMs) : null
    this.#awaySinceMs = writer === 'up' ? null : (this.#awaySinceMs ?? nowMs)
    // A notice of a change can be lost.
    if (writer !== 'up' && isInForce(record?.policy ?? NO_POLICY)) known.readBy(nowMs + LEASE_MS)
    const mayAct = known.isSettled && record !== null && held !== null && !this.isGranted(held)
    const steps = mayAct ? this.#step(nowMs, record, held, observed) : []
    const effects = [...steps, ...known.readIfDue(nowMs)]
    this.#wakeAt(known.nextReadMs)
    return effects
  }

  #step(
    nowMs: number,
    record: WriterRecord,
    held: StateVersion,
    observed: Observation,
  ): SuccessorEffect[] {
    const { seenMs } = this.#known
    const { policy, isChallenged } = record
    // A primary without these settings holds no lease, so nothing would stop it.
    if (!isInForce(policy)) this.#forced = null
    if (this.#forced !== null) {
      if (!isChallenged) return this.#challenge(nowMs, record)
      this.#forced = 'challenged'
      return this.#isDue(nowMs, seenMs + LEASE_MS) ? this.#take(nowMs, record, held) : []
    }
    if (!policy.isAutomatic || held.epoch !== record.epoch) return []
    const awayMs = this.#awaySinceMs ?? Infinity
    if (record.writer.peerId === this.#self.peerId)
      return observed.writer === 'dead' || this.#isDue(nowMs, awayMs + HANDOVER_MS.giver)
        ? this.#take(nowMs, record, held)
        : []
    if (observed.writer === 'following' && !this.#isDue(nowMs, awayMs + HANDOVER_MS.others))
      return []
    if (!policy.isSynchronous) return this.#outwait(nowMs, record, held, observed)
    if (record.follower?.peerId !== this.#self.peerId) return []
    // The mesh may hold a primary for dead that has been heard since.
    const isDead = this.#heardMs <= (this.#deadSinceMs ?? -Infinity)
    if (isDead || observed.isRefusing) return this.#take(nowMs, record, held)
    return [...this.#handleSilence(nowMs, record, held), ...this.#inquire(nowMs, record)]
  }

  #handleSilence(nowMs: number, record: WriterRecord, held: StateVersion): SuccessorEffect[] {
    const { seenMs } = this.#known
    const silentMs = Math.max(this.#heardMs, this.#vouchedMs) + SILENT_MS
    if (record.isChallenged)
      return this.#isDue(nowMs, Math.max(silentMs, seenMs + CLEARING_MS))
        ? this.#take(nowMs, record, held)
        : []
    const dueMs = Math.max(silentMs, seenMs + SILENT_MS)
    return this.#isDue(nowMs, dueMs) ? this.#challenge(nowMs, record) : []
  }

  #inquire(nowMs: number, { writer }: WriterRecord): SuccessorEffect[] {
    const { askedMs, isOpen } = this.#inquiry
    const dueMs = Math.max(this.#heardMs, askedMs) + INQUIRY_MS
    if (isOpen || this.#isTaking || !this.#isDue(nowMs, dueMs)) return []
    this.#inquiry = { askedMs: nowMs, isOpen: true }
    return [{ kind: 'inquire', writer: writer.peerId }]
  }

  #outwait(
    nowMs: number,
    record: WriterRecord,
    held: StateVersion,
    observed: Observation,
  ): SuccessorEffect[] {
    const { seenMs } = this.#known
    if (this.#awaySinceMs === null || observed.stalenessMs === null) return []
    if (observed.stalenessMs - (nowMs - this.#awaySinceMs) > LAG_MS_MAX) return []
    if (!record.isChallenged)
      return this.#isDue(nowMs, this.#challengedMs + LEASE_MS) ? this.#challenge(nowMs, record) : []
    if (!this.#isDue(nowMs, seenMs + LEASE_MS)) return []
    if (this.#poll?.seenMs === seenMs)
      return this.#isDue(nowMs, this.#poll.turnMs) ? this.#take(nowMs, record, held) : []
    this.#poll = { seenMs, turnMs: Infinity }
    return [{ kind: 'poll' }]
  }

  #challenge(nowMs: number, record: WriterRecord): SuccessorEffect[] {
    this.#challengedMs = nowMs
    return this.#known.change(nowMs, { ...record, isChallenged: true })
  }

  #take(nowMs: number, record: WriterRecord, held: StateVersion): SuccessorEffect[] {
    const { epoch, run, sequence, mark } = held
    const nextEpoch = Math.max(record.epoch, epoch) + 1
    const isNamed = [record.writer, record.follower].some((n) => n?.peerId === this.#self.peerId)
    assert(
      isNamed || (record.isChallenged && nowMs >= this.#known.seenMs + LEASE_MS),
      'a copy that the record does not name waits for the lease',
    )
    assert(isInForce(record.policy), 'a primary without a lease is not taken over')
    const isLossless = isNamed && epoch === record.epoch
    const switchPoint = { epoch, run, sequence, mark, nextEpoch, isLossless }
    this.#isTaking = true
    return this.#known.change(nowMs, {
      ...record,
      epoch: nextEpoch,
      writer: this.#self,
      follower: null,
      isChallenged: false,
      cuts: [...record.cuts, switchPoint].slice(-SWITCH_POINTS_MAX),
    })
  }

  #isDue(nowMs: number, atMs: number): boolean {
    if (nowMs < atMs) this.#wakeAt(atMs)
    return nowMs >= atMs
  }

  #wakeAt(atMs: number): void {
    this.#deadlineMs = Math.min(this.#deadlineMs, atMs)
  }
}
