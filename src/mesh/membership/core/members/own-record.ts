/**
 * Signs this node's record anew to refute a claim or publish a change, and signs its leave.
 *
 * A suspicion is refuted at once, because the answer saves this node. A verdict is answered at once
 * the first time, then at intervals that double from APPEAL_INTERVAL_MIN_MS to
 * APPEAL_INTERVAL_MAX_MS (extension): a node that is declared failed again and again has a fault
 * that a refutation does not mend, and each return and each verdict is news for the whole mesh.
 */
import type { Outbox } from '../gossip/outbox.ts'
import type { SharedState } from '../shared-state.ts'
import type { MemberRecord, SignedLeave, SignedRecord, Update } from '../types.ts'
import { INCARNATION_MAX } from './precedence.ts'

export const APPEAL_INTERVAL_MIN_MS = 5_000
export const APPEAL_INTERVAL_MAX_MS = 20_000
/** Each answer to a twin moves all traffic to the other process. */
export const TWIN_INTERVAL_MAX_MS = 120_000
/** After this time without a verdict, the next one counts as the first. */
export const APPEAL_MEMORY_MS = 600_000

export interface Signer {
  /** Pure and synchronous: the machine signs a new record whenever it raises its incarnation. */
  readonly signRecord: (record: MemberRecord) => SignedRecord
  readonly signLeave: (peerId: string, incarnation: number) => SignedLeave
}

export class OwnRecord {
  readonly #shared: SharedState
  readonly #outbox: Outbox
  readonly #signer: Signer
  #appealIntervalMs = APPEAL_INTERVAL_MIN_MS
  #appealedMs = -Infinity
  /** The claimed incarnation that the deadline `appeal` will answer. */
  #postponed = { incarnation: 0, intervalMsMax: APPEAL_INTERVAL_MAX_MS }

  constructor(shared: SharedState, outbox: Outbox, signer: Signer) {
    this.#shared = shared
    this.#outbox = outbox
    this.#signer = signer
  }

  get incarnation(): number {
    return this.#shared.self.record.incarnation
  }

  publish(): void {
    const update: Update = { kind: 'record', signed: this.#shared.self }
    this.#outbox.enqueue(update)
    this.#outbox.announce(update)
  }

  change(patch: Partial<MemberRecord>): void {
    this.#sign({ ...patch, incarnation: this.incarnation + 1 })
  }

  /**
   * Outranks a claim about this node, at most once a call: a message may accuse many incarnations.
   */
  refute(claimedIncarnation: number): void {
    const incarnation = Math.max(this.incarnation, claimedIncarnation) + 1
    const { ownLeave, isSelfFresh, counters, health } = this.#shared
    if (ownLeave !== null || incarnation > INCARNATION_MAX || isSelfFresh) return
    counters.selfRefutations++
    health.add(1)
    this.#shared.isSelfFresh = true
    this.#sign({ incarnation })
  }

  /** Outranks a verdict about this node, now or when the next answer is due. */
  appeal(nowMs: number, claimedIncarnation: number, intervalMsMax = APPEAL_INTERVAL_MAX_MS): void {
    const isFirst = nowMs - this.#appealedMs > APPEAL_MEMORY_MS
    const dueMs = this.#appealedMs + Math.min(intervalMsMax, this.#appealIntervalMs)
    if (this.#shared.features.probation && !isFirst && dueMs > nowMs) {
      this.#postponed = { incarnation: claimedIncarnation, intervalMsMax }
      this.#shared.deadlines.set('appeal', dueMs)
      return
    }
    this.#appealIntervalMs = isFirst
      ? APPEAL_INTERVAL_MIN_MS
      : Math.min(intervalMsMax, 2 * this.#appealIntervalMs)
    this.#appealedMs = nowMs
    this.refute(claimedIncarnation)
  }

  /** The deadline `appeal` has passed. */
  handleTimeout(nowMs: number): void {
    const { incarnation, intervalMsMax } = this.#postponed
    if (incarnation >= this.incarnation) this.appeal(nowMs, incarnation, intervalMsMax)
  }

  announceLeave(): void {
    const leave = this.#signer.signLeave(this.#shared.selfId, this.incarnation)
    this.#shared.ownLeave = leave
    this.#shared.version++
    const update: Update = { kind: 'left', leave }
    this.#outbox.enqueue(update)
    this.#outbox.announceUrgently(update)
  }

  #sign(patch: Partial<MemberRecord>): void {
    this.#shared.self = this.#signer.signRecord({ ...this.#shared.self.record, ...patch })
    this.#shared.version++
    if (this.#shared.isJudging) this.publish()
  }
}
