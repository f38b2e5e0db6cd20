/**
 * The primary's side of takeover. It keeps the lease and the synchronous follower, and says when a
 * commit may be acknowledged: while the lease holds, and after the awaited follower has it.
 *
 * Commits travel in rounds. A round ends when the follower has on disk all that was committed
 * before it began, and has not fenced this primary. A follower goes through these steps:
 *
 *     tried ──quick round──▶ awaited ──round──▶ listed ──failure──▶ dropped ──unlisted──▶ gone
 *                            └──────────────── commits wait for it ───────────────────┘
 *
 * So whichever follower the record names has every acknowledged commit.
 *
 * A follower is never dropped for what is wrong at the primary. A primary with a faulty file falls
 * silent and leaves the record alone, so that the follower takes over.
 */
import { assert } from '../../../../base/core/assert.ts'
import { KnownRecord, type RecordAnswer, type RecordRequest } from './known-record.ts'
import {
  isInForce,
  isSamePolicy,
  withImpliedSync,
  LEASE_MS,
  type NamedNode,
  NO_POLICY,
  type Policy,
  type WriterRecord,
} from './record.ts'

/** An idle primary begins a round this often, so that its follower hears of it. */
export const HEARTBEAT_MS = 400
const RENEWAL_MS = 1_000
/** The primary uses 95 % of its lease, to allow for clock drift. */
const HELD_SHARE = 0.95
/** A follower whose round takes longer is still catching up. */
const QUICK_ROUND_MS = 1_000
/** A follower that has failed is tried again after 500 ms, and ranks last for 60 s. */
const FAILED_MS = { resting: 500, remembered: 60_000 } as const
/**
 * A primary may have started from an older file. The follower that was listed before then takes
 * over, so it stays listed for this long after its first failure.
 */
const INHERITED_MS = 5_000

export type LeaseEffect =
  /** Ends with `handleRecord`. */
  | RecordRequest
  /** Ends with `handleRound`. */
  | { readonly kind: 'round'; readonly round: number; readonly to: NamedNode }

/** `delayed`: the primary had no state to give. `failed`: the follower has not taken it. */
export type RoundOutcome = 'arrived' | 'delayed' | 'failed'

interface SyncFollower {
  readonly node: NamedNode
  step: 'tried' | 'awaited' | 'listed' | 'dropped'
  /** The last round that has ended well. */
  confirmed: number
  running: { readonly round: number; readonly sinceMs: number } | null
  nextRoundMs: number
  failingSinceMs?: number
  isDelayed?: boolean
}

export interface LeaseStart {
  readonly self: NamedNode
  readonly epoch: number
  /** The settings of this node. They replace the record's policy when they have changed. */
  readonly policy: Policy | null
}

export class LeaseMachine {
  readonly #start: LeaseStart
  readonly #known = new KnownRecord()
  readonly #failedAtMs = new Map<string, number>()
  /** A change of an earlier run may still be under way, until one of this run has succeeded. */
  #hasClaimed = false
  /** The last record that was found. A group that is founded anew has none. */
  #last: WriterRecord | null = null
  #deposedBy: WriterRecord | null = null
  #leaseUntilMs = -Infinity
  #follower: SyncFollower | null = null
  #commanded: Policy | null = null
  #isFaulty = false
  #rounds = 0
  #wantedRound = 0
  #deadlineMs = Infinity

  constructor(start: LeaseStart) {
    this.#start = start
  }

  get record(): WriterRecord | null {
    return this.#known.record
  }

  get policy(): Policy {
    const [own, last] = [this.#start.policy, this.#last]
    if (this.#commanded !== null || last === null) return this.#commanded ?? own ?? NO_POLICY
    const isEdited = own !== null && !isSamePolicy(own, configuredOf(last))
    return isEdited ? own : withImpliedSync(last.policy)
  }

  /** Whether the record is this primary's, and has its policy. */
  get isPolicyAgreed(): boolean {
    const { record, isInDoubt } = this.#known
    return (
      this.#hasClaimed && !isInDoubt && record !== null && isSamePolicy(record.policy, this.policy)
    )
  }

  get hasClaimed(): boolean {
    return this.#hasClaimed
  }

  /** The record that has ended this lease; null while it lasts. */
  get deposedBy(): WriterRecord | null {
    return this.#deposedBy
  }

  /** The record says that nobody takes over, so that no lease is needed any more. */
  get isReleased(): boolean {
    return this.isPolicyAgreed && this.#deposedBy === null && !isInForce(this.policy)
  }

  get leaseUntilMs(): number {
    return this.#leaseUntilMs
  }

  /** The PeerId to which rounds go; null if there is none. */
  get shipsTo(): string | null {
    const follower = this.#follower
    return follower === null || follower.step === 'dropped' ? null : follower.node.peerId
  }

  /** The follower for which commits wait. */
  get awaited(): NamedNode | null {
    const follower = this.#follower
    return follower === null || follower.step === 'tried' ? null : follower.node
  }

  /** Returns the round that will cover all that is committed by now. Call `next` afterwards. */
  wantRound(): number {
    return (this.#wantedRound = this.#rounds + 1)
  }

  /** Whether the commits of a round are safe from a takeover, and none has happened before it. */
  isConfirmed(nowMs: number, round: number): boolean {
    if (nowMs >= this.#leaseUntilMs) return false
    return this.awaited === null || (this.#follower?.confirmed ?? 0) >= round
  }

  mayAcknowledge(nowMs: number, round: number): boolean {
    return this.isConfirmed(nowMs, round) && (this.awaited !== null || !this.policy.blocksAlone)
  }

  /** Why a new write could not be acknowledged; null if it may begin. */
  obstacle(nowMs: number): 'lease' | 'follower' | null {
    if (nowMs >= this.#leaseUntilMs) return 'lease'
    const isMissing = this.awaited === null && this.policy.blocksAlone
    return isMissing || this.#follower?.step === 'dropped' ? 'follower' : null
  }

  nextDeadlineMs(): number | null {
    return this.#deadlineMs === Infinity ? null : this.#deadlineMs
  }

  /** Some agreed value has changed, which may be a challenge. */
  handleNews(nowMs: number): void {
    this.#known.readBy(nowMs)
  }

  handleRecord(nowMs: number, answer: RecordAnswer): void {
    const asked = this.#known.handleAnswer(nowMs, answer)
    const { self, epoch } = this.#start
    const { record } = this
    if (asked === null) return
    this.#known.readBy(nowMs + RENEWAL_MS)
    this.#last = record ?? this.#last
    // A lower epoch is that of a primary which has handed its writes over.
    if (record === null || record.epoch < epoch) return
    if (record.epoch > epoch || record.writer.peerId !== self.peerId) {
      this.#deposedBy = record
      this.#leaseUntilMs = -Infinity
      this.#follower = null
      return
    }
    this.#hasClaimed ||= asked.request.kind === 'change'
    const listed = this.policy.isSynchronous ? record.follower : null
    if (!this.#hasClaimed) this.#follower = listed && followerAt(listed, 'listed')
    else if (!record.isChallenged && !this.#isFaulty)
      this.#leaseUntilMs = asked.sentMs + LEASE_MS * HELD_SHARE
  }

  /** An operator has changed the policy. Do not call it once `isReleased` holds. */
  handlePolicy(policy: Policy): void {
    this.#commanded = policy
  }

  /** Whether the primary cannot write, because of its file, its disk or its engine. */
  handleFault(isFaulty: boolean): void {
    this.#isFaulty = isFaulty
    if (isFaulty) this.#leaseUntilMs = -Infinity
  }

  handleRound(nowMs: number, round: number, outcome: RoundOutcome): void {
    const follower = this.#follower
    if (follower?.running?.round !== round) return
    const { sinceMs } = follower.running
    follower.running = null
    follower.nextRoundMs = nowMs + FAILED_MS.resting
    follower.isDelayed = outcome === 'delayed' && follower.step !== 'tried'
    if (follower.isDelayed) return
    if (outcome !== 'arrived') return this.#drop(nowMs, follower)
    follower.confirmed = round
    follower.nextRoundMs = follower.step === 'listed' ? nowMs + HEARTBEAT_MS : nowMs
    if (follower.step === 'awaited') follower.step = 'listed'
    else if (follower.step === 'tried' && nowMs - sinceMs <= QUICK_ROUND_MS)
      follower.step = 'awaited'
  }

  /**
   * Call it after each input, and at the deadline.
   * @param candidates the followers that are up, the best first
   */
  next(nowMs: number, candidates: readonly NamedNode[]): LeaseEffect[] {
    this.#checkInvariants()
    this.#deadlineMs = Infinity
    if (this.#deposedBy !== null || this.isReleased) return []
    if (this.#hasClaimed && !this.#isFaulty) this.#chooseFollower(nowMs, candidates)
    const effects = this.#isFaulty
      ? this.#known.readIfDue(nowMs)
      : [...this.#beginRound(nowMs), ...this.#askRecord(nowMs)]
    this.#wakeAt(this.#known.nextReadMs)
    return effects
  }

  #checkInvariants(): void {
    const mayLease = this.#hasClaimed && this.#deposedBy === null && !this.#isFaulty
    assert(mayLease || this.#leaseUntilMs === -Infinity, 'only a sound writer has a lease')
    if (this.#follower === null) return
    const { step, confirmed, running } = this.#follower
    assert(this.#deposedBy === null, 'a deposed primary has no follower')
    assert(confirmed < (running?.round ?? this.#rounds + 1), 'rounds end in their order')
    assert(step !== 'awaited' || confirmed > 0, 'commits wait only for a follower that keeps up')
    assert(step !== 'dropped' || running === null, 'a dropped follower confirms nothing')
  }

  #chooseFollower(nowMs: number, candidates: readonly NamedNode[]): void {
    const known = this.#known
    const usable = this.policy.isSynchronous ? candidates : []
    const follower = this.#follower
    if (follower !== null && !usable.some(({ peerId }) => peerId === follower.node.peerId))
      this.#drop(nowMs, follower)
    const isUnlisted = known.isSettled && !known.isInDoubt && known.record?.follower === null
    if (follower?.step === 'dropped' && isUnlisted && nowMs < this.#leaseUntilMs)
      this.#follower = null
    if (this.#follower !== null) return
    for (const [peerId, atMs] of this.#failedAtMs)
      if (nowMs - atMs > FAILED_MS.remembered) this.#failedAtMs.delete(peerId)
    const readyMs = ({ peerId }: NamedNode): number =>
      (this.#failedAtMs.get(peerId) ?? nowMs - FAILED_MS.remembered) + FAILED_MS.resting
    const [best] = usable.toSorted((a, b) => readyMs(a) - readyMs(b))
    if (best === undefined) return
    if (nowMs >= readyMs(best)) this.#follower = followerAt(best, 'tried')
    else this.#wakeAt(readyMs(best))
  }

  #drop(nowMs: number, follower: SyncFollower): void {
    if (follower.step === 'dropped') return
    if (isInherited(follower)) {
      const untilMs = (follower.failingSinceMs ??= nowMs) + INHERITED_MS
      if (nowMs < untilMs) return this.#wakeAt(untilMs)
    }
    this.#failedAtMs.set(follower.node.peerId, nowMs)
    follower.running = null
    if (follower.step === 'listed') follower.step = 'dropped'
    else this.#follower = null
  }

  /** A primary without its lease falls silent, so that its follower takes over. */
  #beginRound(nowMs: number): LeaseEffect[] {
    const follower = this.#follower
    if (follower?.running !== null || follower.step === 'dropped') return []
    if (nowMs >= this.#leaseUntilMs) return []
    const mayRest =
      follower.confirmed >= this.#wantedRound ||
      isInherited(follower) ||
      follower.isDelayed === true
    if (mayRest && nowMs < follower.nextRoundMs) {
      this.#wakeAt(follower.nextRoundMs)
      return []
    }
    follower.running = { round: ++this.#rounds, sinceMs: nowMs }
    return [{ kind: 'round', round: this.#rounds, to: follower.node }]
  }

  #askRecord(nowMs: number): LeaseEffect[] {
    const known = this.#known
    const { self, epoch } = this.#start
    const { record } = known
    const follower = this.#follower?.step === 'listed' ? this.#follower.node : null
    const isRight =
      this.isPolicyAgreed &&
      record?.epoch === epoch &&
      !record.isChallenged &&
      record.follower?.peerId === follower?.peerId
    if (isRight || !known.isSettled) return known.readIfDue(nowMs)
    const { policy } = this
    const cuts = this.#last?.cuts ?? []
    const configured = this.#start.policy ?? (this.#last ? configuredOf(this.#last) : policy)
    const changed = { epoch, writer: self, follower, policy, isChallenged: false, cuts }
    return known.change(
      nowMs,
      isSamePolicy(configured, policy) ? changed : { ...changed, configured },
    )
  }

  #wakeAt(atMs: number): void {
    this.#deadlineMs = Math.min(this.#deadlineMs, atMs)
  }
}

function configuredOf({ configured, policy }: WriterRecord): Policy {
  return withImpliedSync(configured ?? policy)
}

/** Whether an earlier run has listed the follower, and it has confirmed no round of this one. */
function isInherited({ step, confirmed }: SyncFollower): boolean {
  return step === 'listed' && confirmed === 0
}

function followerAt(node: NamedNode, step: SyncFollower['step']): SyncFollower {
  return { node, step, confirmed: 0, running: null, nextRoundMs: -Infinity }
}
