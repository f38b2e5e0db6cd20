/**
 * Raft (Ongaro, "Consensus: Bridging Theory and Practice", 2014) as a pure machine, in the shape of
 * etcd's: one log, agreed among a few voters. The comments cite sections of that thesis.
 *
 * The driver performs the effects of each input in order. A message waits for the save that it
 * names; nothing else waits for a disk. So a leader with a slow disk still sends heartbeats, and a
 * slow follower answers them.
 */
import { assert } from '../../../base/core/assert.ts'
import type { Random } from '../../../base/core/random.ts'
import { Elections } from './elections.ts'
import { handleAppend, handleSnapshot } from './follower.ts'
import { Leadership } from './leadership.ts'
import type { Pace } from './pace.ts'
import type { Progress } from './progress.ts'
import { Replica } from './replica.ts'
import type { Configuration, ConsensusEffect, Message, SavedState, Snapshot } from './types.ts'

export type Role = 'follower' | 'candidate' | 'leader'

export interface ConsensusDeps {
  readonly nowMs: number
  /** Id of this voter. */
  readonly self: string
  /** Distinguishes this run of the process from earlier and later ones. */
  readonly run: string
  /** The saved state. The driver has restored its snapshot; its entries follow as `apply`. */
  readonly saved: SavedState
  readonly pace: Pace
  readonly random: Random
}

export class Consensus {
  readonly #replica: Replica
  readonly #elections: Elections
  readonly #pace: Pace
  readonly #run: string
  #leadership: Leadership | null = null
  #hasDisk = true
  #droppedMessages = 0

  constructor({ nowMs, self, run, saved, pace, random }: ConsensusDeps) {
    this.#replica = new Replica(self, saved)
    this.#elections = new Elections(nowMs, this.#replica, pace, random)
    this.#pace = pace
    this.#run = run
  }

  get role(): Role {
    if (this.#leadership !== null) return 'leader'
    return this.#elections.isCampaigning ? 'candidate' : 'follower'
  }

  get term(): number {
    return this.#replica.term
  }

  /** Voter id of the leader that this voter follows. */
  get leader(): string | null {
    return this.#replica.leader
  }

  /** The latest configuration in the log, which may not be committed yet. */
  get configuration(): Configuration {
    return this.#replica.log.configuration
  }

  get commitIndex(): number {
    return this.#replica.commitIndex
  }

  get lastIndex(): number {
    return this.#replica.log.last.index
  }

  get snapshot(): Snapshot {
    return this.#replica.log.snapshot
  }

  /** Progress of the other members, by voter id. Empty unless this voter leads. */
  get followers(): ReadonlyMap<string, Pick<Progress, 'match' | 'heardMs' | 'state'>> {
    return this.#leadership?.followers ?? new Map<string, Progress>()
  }

  /** Counts invalid messages, which no correct voter sends. */
  get droppedMessages(): number {
    return this.#droppedMessages
  }

  /** Appends a command if this voter leads. The result is `proposed` or `refused`. */
  propose(nowMs: number, data: Uint8Array): ConsensusEffect[] {
    return this.#lead((leadership) => leadership.propose(nowMs, data))
  }

  /**
   * Adds, removes or promotes one voter, and any number of learners. The result is `proposed` or
   * `refused`. Learners become voters automatically once they have the committed log.
   */
  changeConfiguration(nowMs: number, configuration: Configuration): ConsensusEffect[] {
    return this.#lead((leadership) => leadership.change(nowMs, configuration))
  }

  /**
   * Confirms that a state read now is current. The result, `read-ready` or `reads-failed`, may come
   * later.
   *
   * @param number higher than that of earlier reads
   */
  read(nowMs: number, number: number): ConsensusEffect[] {
    if (this.#leadership === null) this.#replica.emit({ kind: 'reads-failed' })
    else this.#leadership.read(nowMs, number)
    return this.#finish(nowMs)
  }

  /**
   * Hands the leadership over, and refuses proposals meanwhile.
   *
   * @param to a voter's id; null for the answering voter with the longest log
   */
  transferLeadership(nowMs: number, to: string | null): ConsensusEffect[] {
    return this.#lead((leadership) => leadership.transfer(nowMs, to))
  }

  /** Replaces the applied entries up to `index` by the state after them. */
  compact(
    nowMs: number,
    applied: { readonly index: number; readonly data: Uint8Array },
  ): ConsensusEffect[] {
    this.#replica.compact(applied)
    return this.#finish(nowMs)
  }

  /** Call it when the save with this number, and all earlier ones, are on disk. */
  handleSaved(nowMs: number, number: number): ConsensusEffect[] {
    this.#replica.saves.finish(number)
    this.#leadership?.handleSaved(nowMs)
    return this.#finish(nowMs)
  }

  /**
   * Call it when a save has failed. This voter cannot keep a promise from then on: it hands over if
   * it leads, and stays silent.
   */
  handleDiskFailed(nowMs: number): ConsensusEffect[] {
    this.#leadership?.handOver(nowMs)
    this.#stepDown(nowMs)
    const effects = this.#finish(nowMs)
    this.#hasDisk = false
    return effects.filter(({ kind }) => kind !== 'save')
  }

  /** Call it with proof that a run of a voter's process has ended; silence is no proof. */
  handleProcessEnded(
    nowMs: number,
    { voter, run }: { readonly voter: string; readonly run: string },
  ): ConsensusEffect[] {
    if (this.#leadership === null) this.#elections.handleProcessEnded(nowMs, voter, run)
    return this.#finish(nowMs)
  }

  handleMessage(nowMs: number, message: Message): ConsensusEffect[] {
    this.#elections.noteHeard(message.from)
    if (message.to !== this.#replica.self) this.#droppedMessages++
    else if (this.#enterTermOf(nowMs, message)) this.#dispatch(nowMs, message)
    return this.#finish(nowMs)
  }

  /** Returns null when there is nothing to do before the next input. */
  nextDeadlineMs(): number | null {
    if (!this.#hasDisk) return null
    const deadlineMs = this.#leadership?.nextDeadlineMs ?? this.#elections.nextDeadlineMs
    return deadlineMs === Infinity ? null : deadlineMs
  }

  handleTimeout(nowMs: number): ConsensusEffect[] {
    if (this.#leadership === null) this.#elections.handleTimeout(nowMs)
    else this.#leadership.handleTimeout(nowMs)
    return this.#finish(nowMs)
  }

  /** Returns whether the message belongs to the term that this voter is in afterwards. */
  #enterTermOf(nowMs: number, message: Message): boolean {
    const { kind, from, term } = message
    if (kind === 'pre-vote') return true
    if (kind === 'pre-vote-reply' && message.isGranted) return true
    if (term === this.#replica.term) return true
    if (term < this.#replica.term) {
      // The sender learns the term from the reply, and steps down (thesis 3.3).
      if (kind === 'vote') this.#replica.send(from, { kind: 'vote-reply', isGranted: false })
      else if (kind === 'append' || kind === 'heartbeat' || kind === 'snapshot')
        this.#replica.send(from, { kind: 'heartbeat-reply', round: 0 })
      return false
    }
    if (kind === 'vote' && message.cause === null && this.#elections.hearsLeader(nowMs))
      return false
    this.#leadership?.end()
    this.#leadership = null
    this.#elections.enterTerm(nowMs, term)
    return true
  }

  #dispatch(nowMs: number, message: Message): void {
    switch (message.kind) {
      case 'append':
      case 'heartbeat':
      case 'snapshot':
        this.#handleLeader(nowMs, message)
        return
      case 'append-reply':
      case 'heartbeat-reply':
        this.#leadership?.handleReply(nowMs, message)
        return
      case 'pre-vote':
        this.#elections.handlePreVote(nowMs, message)
        return
      case 'vote':
        this.#elections.handleVote(nowMs, message)
        return
      case 'pre-vote-reply':
      case 'vote-reply':
        this.#elections.handleReply(nowMs, message)
        return
      case 'take-over':
        if (this.#leadership === null) this.#elections.takeOver(nowMs)
    }
  }

  #handleLeader(
    nowMs: number,
    message: Message & { readonly kind: 'append' | 'heartbeat' | 'snapshot' },
  ): void {
    const replica = this.#replica
    if (this.#leadership !== null) {
      this.#droppedMessages++
      return
    }
    const run = message.kind === 'heartbeat' ? message.run : null
    if (!this.#elections.follow(nowMs, message.from, run)) return
    if (message.kind === 'append') {
      if (!handleAppend(replica, message)) this.#droppedMessages++
    } else if (message.kind === 'snapshot') handleSnapshot(replica, message)
    else {
      replica.commitTo(message.commit)
      replica.send(message.from, { kind: 'heartbeat-reply', round: message.round })
    }
  }

  #lead(command: (leadership: Leadership) => void): ConsensusEffect[] {
    if (this.#leadership === null) this.#replica.refuse('not-leader')
    else command(this.#leadership)
    return this.#replica.takeEffects()
  }

  #stepDown(nowMs: number): void {
    if (this.#leadership === null) return
    this.#leadership.end()
    this.#leadership = null
    this.#elections.stepDown(nowMs)
  }

  #finish(nowMs: number): ConsensusEffect[] {
    if (!this.#hasDisk) return []
    if (this.#leadership?.isOver === true) this.#stepDown(nowMs)
    if (this.#elections.isWon) {
      assert(this.#replica.votedFor === this.#replica.self, 'a leader has voted for itself')
      this.#elections.becomeLeader()
      this.#leadership = new Leadership(nowMs, this.#replica, this.#pace, this.#run)
    }
    return this.#replica.takeEffects()
  }
}
