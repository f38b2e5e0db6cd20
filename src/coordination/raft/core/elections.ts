/**
 * Elections: votes, pre-votes, and the time at which this voter campaigns (thesis 3.4, 9.6).
 *
 * A voter refuses every vote while it hears from a leader (thesis 4.2.3), so a returning node
 * cannot depose one. There are two exceptions: the leader hands over (thesis 3.10), or the leader's
 * process has ended (extension). In the second case each voter needs its own proof that the process
 * has ended. With that proof it forgets the leader at once, and campaigns after a pause that
 * depends on its rank, so that votes rarely split. Without proof it keeps such a request until the
 * proof arrives. A majority of pre-votes therefore comes from voters with proof.
 *
 * A failed campaign is soon repeated, because a pre-vote begins no term. Slow disks could then keep
 * any candidate from winning. To prevent that, a voter that has voted refuses the pre-votes of
 * others for as long as its candidate may wait for votes (extension).
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import type { Random } from '../../../base/core/random.ts'
import { Campaign, type CampaignReason } from './campaign.ts'
import { Evidence } from './evidence.ts'
import type { Pace } from './pace.ts'
import type { Replica } from './replica.ts'
import type { Message } from './types.ts'

/** Pause between the campaigns of two voters that learn of an ended process together. */
export const RANK_PAUSE_MS = 25
/** Shortest pause after a failed campaign; it doubles up to the election timeout. */
export const RETRY_MS = 25
/** Minimum time from the support of another candidate to this voter's own campaign. */
export const YIELD_MS = 100
/** Time for votes, which wait for disks. Meanwhile, voters refuse the pre-votes of others. */
export const VOTES_WITHIN_MS = 1_000
/**
 * Lateness of a timeout that shows that this process stalled. Waiting messages are then read first.
 */
const LATE_MS = 20
const DEFERRED_MAX = 16

type VoteRequest = Message & { readonly kind: 'vote' | 'pre-vote' }
const NO_REASON: CampaignReason = { cause: null, endedRun: null }

export class Elections {
  readonly #replica: Replica
  readonly #pace: Pace
  readonly #random: Random
  #campaign: Campaign | null = null
  /** Number of the save that writes this candidate's own vote to disk. */
  #ownVoteSave = 0
  #failures = 0
  #deadlineMs: number
  #heardMs = -Infinity
  /** Time of the latest vote for another voter that does not lead yet. */
  #votedMs = -Infinity
  #isPostponed = false
  readonly #evidence = new Evidence()
  /** The last leader, while it is silent. */
  #silentLeader: string | null = null
  #reason = NO_REASON
  /**
   * Vote requests that claim the end of a process, by sender, deferred until this voter has proof.
   */
  readonly #deferred = new RecentMap<string, VoteRequest>(DEFERRED_MAX)

  constructor(nowMs: number, replica: Replica, pace: Pace, random: Random) {
    this.#replica = replica
    this.#pace = pace
    this.#random = random
    const { voters } = replica.log.configuration
    const isAlone = voters.length === 1 && replica.isVoter
    this.#deadlineMs = isAlone ? nowMs : nowMs + this.#timeoutMs()
  }

  get isCampaigning(): boolean {
    return this.#campaign !== null
  }

  /**
   * True once a majority, including this voter itself, has granted its vote. Without its own vote
   * on disk, this voter could lead the same term again after a crash, with another log.
   */
  get isWon(): boolean {
    const isOwnVoteSaved = this.#replica.saves.isDone(this.#ownVoteSave)
    return this.#campaign?.kind === 'vote' && isOwnVoteSaved && this.#result() === 'won'
  }

  get nextDeadlineMs(): number {
    return this.#deadlineMs
  }

  /** Enters a higher term, without a leader so far. */
  enterTerm(nowMs: number, term: number): void {
    this.#replica.vote(term, null)
    this.forgetLeader()
    this.#deferred.clear()
    if (this.#campaign !== null) this.#retryLater(nowMs)
    if (this.#deadlineMs === Infinity) this.#deadlineMs = nowMs + this.#timeoutMs()
  }

  /** Stops the election timer: a leader steps down by its own checks. */
  becomeLeader(): void {
    this.#campaign = null
    this.#failures = 0
    this.#reason = NO_REASON
    this.#deadlineMs = Infinity
    this.#replica.leader = this.#replica.self
  }

  stepDown(nowMs: number): void {
    this.forgetLeader()
    this.#deadlineMs = nowMs + this.#timeoutMs()
  }

  forgetLeader(): void {
    const { leader, self } = this.#replica
    if (leader !== null && leader !== self) this.#silentLeader = leader
    this.#replica.leader = null
  }

  noteHeard(from: string): void {
    if (from === this.#silentLeader) this.#silentLeader = null
  }

  /**
   * Follows the leader that sent a message in the current term. Returns false if the leader's
   * process has ended since it sent the message.
   *
   * @param run null in messages that do not name it
   */
  follow(nowMs: number, leader: string, run: string | null): boolean {
    const { term } = this.#replica
    if (run !== null) this.#evidence.noteLeader(leader, term, run)
    const ended = this.#evidence.endOf(leader, term)
    if (ended !== null && nowMs < ended.sinceMs + this.#pace.electionMinMs) {
      if (this.#reason.cause === null) this.#leaveEnded(nowMs, leader, ended.run)
      return false
    }
    if (ended !== null) this.#evidence.refute(leader)
    this.#replica.leader = leader
    this.#heardMs = nowMs
    this.#votedMs = -Infinity
    this.#deadlineMs = nowMs + this.#timeoutMs()
    this.#campaign = null
    this.#failures = 0
    this.#isPostponed = false
    this.#reason = NO_REASON
    return true
  }

  handleProcessEnded(nowMs: number, voter: string, run: string): void {
    const { leader, term } = this.#replica
    this.#evidence.noteEnded(nowMs, voter, run)
    if (leader === voter && this.#evidence.endOf(voter, term) !== null)
      this.#leaveEnded(nowMs, voter, run)
  }

  handleTimeout(nowMs: number): void {
    if (nowMs < this.#deadlineMs) return
    // The leader may have been heard in time: read its waiting messages first (extension).
    const isLate = nowMs > this.#deadlineMs + LATE_MS && this.#replica.leader !== null
    if (isLate && !this.#isPostponed) {
      this.#isPostponed = true
      this.#deadlineMs = nowMs + this.#pace.heartbeatMs
      return
    }
    this.forgetLeader()
    if (this.#replica.isVoter) this.#begin(nowMs, 'pre-vote', this.#reason)
    else this.#deadlineMs = Infinity
  }

  /** Campaigns without pre-votes, because the leader itself hands over. */
  takeOver(nowMs: number): void {
    if (this.#replica.isVoter) this.#begin(nowMs, 'vote', { cause: 'transfer', endedRun: null })
  }

  /** Returns whether a leader was heard within the shortest election timeout. */
  hearsLeader(nowMs: number): boolean {
    const { leader, self } = this.#replica
    if (leader === null) return false
    return leader === self || nowMs < this.#heardMs + this.#pace.electionMinMs
  }

  handlePreVote(nowMs: number, request: VoteRequest): void {
    const { from, term, last, cause } = request
    const { log, self, leader } = this.#replica
    const isPossible = term > this.#replica.term && log.isCoveredBy(last)
    const hearsLeader = this.hearsLeader(nowMs)
    if (isPossible && hearsLeader && cause === 'ended' && leader !== self) {
      this.#deferred.set(from, request)
      return
    }
    const isGranted = isPossible && !hearsLeader && !this.#awaitsOther(nowMs, from)
    const reply = { kind: 'pre-vote-reply', isGranted } as const
    this.#replica.send(from, reply, isGranted ? term : this.#replica.term)
    if (!isGranted) return
    // Of two candidates with the same log, the one with the higher id gives way.
    const isEqual = last.index === log.last.index && last.term === log.last.term
    if (this.#campaign !== null && isEqual && self < from) return
    this.#campaign = null
    this.#deadlineMs = Math.max(this.#deadlineMs, nowMs + YIELD_MS)
  }

  /** Answers a vote request whose term this voter has already entered. */
  handleVote(nowMs: number, { from, last }: VoteRequest): void {
    const { votedFor, log, term } = this.#replica
    const isGranted = (votedFor === null || votedFor === from) && log.isCoveredBy(last)
    if (!isGranted) {
      this.#replica.send(from, { kind: 'vote-reply', isGranted })
      return
    }
    if (votedFor === null) this.#replica.vote(term, from)
    this.#replica.sendSaved(from, { kind: 'vote-reply', isGranted })
    this.#votedMs = nowMs
    this.#deadlineMs = nowMs + this.#timeoutMs()
  }

  handleReply(
    nowMs: number,
    { kind, from, term, isGranted }: Message & { readonly kind: 'vote-reply' | 'pre-vote-reply' },
  ): void {
    const campaign = this.#campaign
    if (campaign === null || kind !== `${campaign.kind}-reply`) return
    if (isGranted && term !== campaign.term) return
    campaign.note(from, isGranted)
    this.#judge(nowMs)
  }

  #leaveEnded(nowMs: number, leader: string, run: string): void {
    this.forgetLeader()
    this.#reason = { cause: 'ended', endedRun: run }
    const rank = this.#replica.log.configuration.voters
      .map(({ id }) => id)
      .filter((id) => id !== leader)
      .toSorted()
      .indexOf(this.#replica.self)
    this.#deadlineMs = nowMs + Math.max(0, rank) * RANK_PAUSE_MS
    const deferred = [...this.#deferred.values()]
    this.#deferred.clear()
    for (const request of deferred) this.handlePreVote(nowMs, request)
    this.handleTimeout(nowMs)
  }

  /**
   * Returns whether a candidate, this voter or another, still waits for votes that it was promised.
   */
  #awaitsOther(nowMs: number, from: string): boolean {
    if (this.#campaign?.kind === 'vote') return true
    const { votedFor, self } = this.#replica
    if (votedFor === from || votedFor === self) return false
    return nowMs < this.#votedMs + VOTES_WITHIN_MS
  }

  #begin(nowMs: number, kind: 'pre-vote' | 'vote', reason: CampaignReason): void {
    const { self, log } = this.#replica
    const term = this.#replica.term + 1
    const campaign = new Campaign(kind, { term, reason, missing: this.#silentLeader })
    this.#campaign = campaign
    const request = { kind, last: { index: log.last.index, term: log.last.term }, ...reason }
    const others = log.configuration.voters.filter(({ id }) => id !== self)
    campaign.note(self, true)
    if (kind === 'pre-vote') {
      this.#deadlineMs = nowMs + this.#retryPauseMs()
      for (const { id } of others) this.#replica.send(id, request, term)
      this.#judge(nowMs)
      return
    }
    this.forgetLeader()
    // The voters' disks write at the same time as this one, as in etcd: a candidate leads only once
    // its own vote is on disk. But the log that the request names must be on disk first (thesis
    // 3.8).
    const isLogSaved = this.#replica.saves.latest === 0
    this.#replica.vote(term, self)
    this.#ownVoteSave = this.#replica.saves.next
    this.#deadlineMs = nowMs + VOTES_WITHIN_MS * (1 + this.#random())
    for (const { id } of others)
      if (isLogSaved) this.#replica.send(id, request)
      else this.#replica.sendSaved(id, request)
  }

  #judge(nowMs: number): void {
    const campaign = this.#campaign as Campaign
    const result = this.#result()
    if (result === 'won' && campaign.kind === 'pre-vote')
      this.#begin(nowMs, 'vote', campaign.reason)
    else if (result === 'lost') this.#retryLater(nowMs)
  }

  #result(): ReturnType<Campaign['result']> {
    return (this.#campaign as Campaign).result(this.#replica.log.configuration.voters)
  }

  #retryLater(nowMs: number): void {
    this.#campaign = null
    this.#deadlineMs = nowMs + this.#retryPauseMs()
  }

  #retryPauseMs(): number {
    const longestMs = this.#pace.electionMinMs
    const pauseMs = Math.min(RETRY_MS * 2 ** this.#failures++, longestMs)
    return pauseMs * (1 + this.#random())
  }

  #timeoutMs(): number {
    const { electionMinMs, electionMaxMs } = this.#pace
    return electionMinMs + this.#random() * (electionMaxMs - electionMinMs)
  }
}
