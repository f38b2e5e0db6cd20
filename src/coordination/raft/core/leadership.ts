/** The work of a leader: replication, heartbeats, reads, changes of members, and handing over. */
import { obstacleTo, promote } from './configuration.ts'
import type { Pace } from './pace.ts'
import { reachedByMajority } from './quorum.ts'
import { Reads } from './reads.ts'
import type { Replica } from './replica.ts'
import { Replication } from './replication.ts'
import type { Configuration, Message } from './types.ts'

interface Transfer {
  readonly to: string
  readonly untilMs: number
  isAsked: boolean
}

export class Leadership {
  readonly #replica: Replica
  readonly #pace: Pace
  readonly #run: string
  readonly #replication: Replication
  readonly #reads = new Reads()
  /** Index of this leader's first entry. */
  readonly #startIndex: number
  #heartbeatAtMs: number
  #transfer: Transfer | null = null
  #isStalled = false
  #isOver = false

  constructor(nowMs: number, replica: Replica, pace: Pace, run: string) {
    this.#replica = replica
    this.#pace = pace
    this.#run = run
    this.#startIndex = replica.log.last.index + 1
    this.#replication = new Replication(nowMs, replica, pace.heartbeatMs)
    this.#heartbeatAtMs = nowMs
    this.#sendHeartbeats(nowMs)
    this.#replication.append(nowMs, { kind: 'start' })
  }

  /** True when no quorum answers, or the group has removed this voter. */
  get isOver(): boolean {
    return this.#isOver
  }

  get followers(): Replication['followers'] {
    return this.#replication.followers
  }

  get nextDeadlineMs(): number {
    const readMs = this.#isStarted ? this.#reads.nextDeadlineMs : Infinity
    return Math.min(this.#heartbeatAtMs, readMs, this.#transfer?.untilMs ?? Infinity)
  }

  propose(nowMs: number, data: Uint8Array): void {
    if (this.#transfer !== null) this.#replica.refuse('transferring')
    else if (this.#replication.isOverloaded) this.#replica.refuse('overloaded')
    else {
      this.#replication.append(nowMs, { kind: 'command', data })
      this.#notePosition()
    }
  }

  change(nowMs: number, configuration: Configuration): void {
    const { log } = this.#replica
    const obstacle =
      this.#transfer !== null
        ? 'transferring'
        : !this.#mayChange
          ? 'too-early'
          : obstacleTo(configuration, log.configuration, (id) => this.#isCaughtUp(id))
    if (obstacle !== null) this.#replica.refuse(obstacle)
    else {
      this.#replication.append(nowMs, { kind: 'configuration', configuration })
      this.#notePosition()
    }
  }

  read(nowMs: number, number: number): void {
    this.#reads.add(number)
    this.#advanceReads(nowMs)
  }

  /** @param to the voter that takes over; null for the one with the longest log */
  transfer(nowMs: number, to: string | null): void {
    const receiver = to === null ? this.#successor(nowMs) : this.#others.find((id) => id === to)
    if (receiver === undefined) {
      this.#replica.refuse('unknown')
      return
    }
    const untilMs = nowMs + this.#pace.electionMinMs
    this.#transfer = { to: receiver, untilMs, isAsked: false }
    this.#advanceTransfer()
  }

  /** Asks another voter to campaign, without waiting for it to have the whole log. */
  handOver(nowMs: number): void {
    const successor = this.#successor(nowMs)
    if (successor !== undefined) this.#replica.send(successor, { kind: 'take-over' })
  }

  handleReply(
    nowMs: number,
    reply: Message & { readonly kind: 'append-reply' | 'heartbeat-reply' },
  ): void {
    const follower = this.followers.get(reply.from)
    if (follower === undefined) return
    follower.heardMs = nowMs
    if (reply.kind === 'heartbeat-reply') {
      follower.round = Math.max(follower.round, reply.round)
      this.#replication.handleHeartbeatReply(nowMs, reply.from)
    } else this.#replication.handleReply(nowMs, reply)
    this.#advance(nowMs)
  }

  handleSaved(nowMs: number): void {
    this.#replication.advanceCommit(nowMs)
    this.#advance(nowMs)
  }

  handleTimeout(nowMs: number): void {
    if (nowMs >= (this.#transfer?.untilMs ?? Infinity)) this.#transfer = null
    this.#advanceReads(nowMs)
    if (nowMs < this.#heartbeatAtMs) return
    // This process stalled and may not have read the replies yet. Check at the next heartbeat.
    this.#isStalled = !this.#isStalled && nowMs >= this.#heartbeatAtMs + this.#pace.heartbeatMs
    if (!this.#isStalled && !this.#hearsQuorum(nowMs)) this.#isOver = true
    else this.#sendHeartbeats(nowMs)
  }

  /** Answers the waiting reads. Call it once, when this voter stops leading. */
  end(): void {
    if (!this.#reads.isEmpty) this.#replica.emit({ kind: 'reads-failed' })
  }

  get #others(): string[] {
    const { log, self } = this.#replica
    return log.configuration.voters.map(({ id }) => id).filter((id) => id !== self)
  }

  /** Returns the answering voter with the longest log, if any voter answers. */
  #successor(nowMs: number): string | undefined {
    const matchOf = (id: string): number => this.followers.get(id)?.match ?? 0
    const answering = this.#others.filter((id) => this.#isAnswering(nowMs, id))
    const candidates = answering.length > 0 ? answering : this.#others
    return candidates.toSorted((a, b) => matchOf(b) - matchOf(a))[0]
  }

  #isAnswering(nowMs: number, id: string): boolean {
    const heardMs = this.followers.get(id)?.heardMs ?? -Infinity
    return nowMs <= heardMs + 2 * this.#pace.heartbeatMs
  }

  /** True once this leader's first entry is committed: only then does it know the commit index. */
  get #isStarted(): boolean {
    return this.#replica.commitIndex >= this.#startIndex
  }

  /**
   * True once the latest configuration and an entry of this leader are committed (thesis 4.1,
   * erratum).
   */
  get #mayChange(): boolean {
    const { commitIndex, log } = this.#replica
    return this.#isStarted && commitIndex >= log.configurationIndex
  }

  #isCaughtUp(id: string): boolean {
    return (this.followers.get(id)?.match ?? 0) >= this.#replica.commitIndex
  }

  #notePosition(): void {
    const { index, term } = this.#replica.log.last
    this.#replica.emit({ kind: 'proposed', index, term })
  }

  #advance(nowMs: number): void {
    this.#promoteLearner(nowMs)
    this.#advanceTransfer()
    this.#advanceReads(nowMs)
    this.#leaveIfRemoved(nowMs)
  }

  /** Makes a learner a voter once it has the committed log (thesis 4.2.1). */
  #promoteLearner(nowMs: number): void {
    const { configuration } = this.#replica.log
    if (configuration.learners.length === 0 || !this.#mayChange || this.#transfer !== null) return
    const learner = configuration.learners.find(
      ({ id }) => this.#isCaughtUp(id) && this.#isAnswering(nowMs, id),
    )
    if (learner === undefined) return
    const promoted = promote(configuration, learner.id)
    this.#replication.append(nowMs, { kind: 'configuration', configuration: promoted })
  }

  /** Asks the receiver of the leadership to campaign once it has the whole log (thesis 3.10). */
  #advanceTransfer(): void {
    const transfer = this.#transfer
    if (transfer === null || transfer.isAsked) return
    if ((this.followers.get(transfer.to)?.match ?? 0) < this.#replica.log.last.index) return
    transfer.isAsked = true
    this.#replica.send(transfer.to, { kind: 'take-over' })
  }

  #advanceReads(nowMs: number): void {
    const { commitIndex, log } = this.#replica
    if (!this.#isStarted) return
    for (;;) {
      if (this.#reads.begin(nowMs, commitIndex)) this.#sendHeartbeats(nowMs)
      const answered = reachedByMajority(log.configuration.voters, (id) =>
        id === this.#replica.self ? Infinity : (this.followers.get(id)?.round ?? 0),
      )
      const round = this.#reads.finish(answered)
      if (round === null) return
      this.#replica.emit({ kind: 'read-ready', number: round.read, index: round.index })
    }
  }

  /**
   * Steps down once the removal of this leader is committed. Until then it leads without counting
   * itself (thesis 4.2.2). Then it asks the voter with the longest log to campaign at once
   * (extension).
   */
  #leaveIfRemoved(nowMs: number): void {
    const { log, commitIndex, isVoter } = this.#replica
    if (isVoter || commitIndex < log.configurationIndex) return
    this.handOver(nowMs)
    this.#isOver = true
  }

  /** Returns whether a majority was heard within the shortest election timeout (thesis 6.2). */
  #hearsQuorum(nowMs: number): boolean {
    const { log, self } = this.#replica
    const heardMs = reachedByMajority(log.configuration.voters, (id) =>
      id === self ? nowMs : (this.followers.get(id)?.heardMs ?? -Infinity),
    )
    return nowMs - heardMs <= this.#pace.electionMinMs
  }

  #sendHeartbeats(nowMs: number): void {
    this.#heartbeatAtMs = nowMs + this.#pace.heartbeatMs
    const round = this.#reads.latestRound
    for (const [id, { match }] of this.followers) {
      const commit = Math.min(match, this.#replica.commitIndex)
      this.#replica.send(id, { kind: 'heartbeat', commit, round, run: this.#run })
    }
  }
}
