/**
 * Copies the leader's log to the other members, and finds out what is committed (thesis 3.5, 3.6).
 */
import { membersOf } from './configuration.ts'
import { bytesOf } from './log.ts'
import { Progress } from './progress.ts'
import { reachedByMajority } from './quorum.ts'
import type { Replica } from './replica.ts'
import type { Configuration, Message } from './types.ts'

/** Maximum size of an append with more than one entry. */
export const APPEND_BYTES_MAX = 256 * 1024
/** Maximum size of uncommitted entries: further proposals are refused. */
export const UNCOMMITTED_BYTES_MAX = 8 * 1024 * 1024

type Proposal =
  | { readonly kind: 'command'; readonly data: Uint8Array }
  | { readonly kind: 'configuration'; readonly configuration: Configuration }
  | { readonly kind: 'start' }

export class Replication {
  readonly #replica: Replica
  /** Time after which an unanswered append is repeated. */
  readonly #retryMs: number
  readonly #followers = new Map<string, Progress>()
  #uncommittedBytes: number

  constructor(nowMs: number, replica: Replica, retryMs: number) {
    this.#replica = replica
    this.#retryMs = retryMs
    const uncommitted = replica.log.from(replica.commitIndex + 1)
    this.#uncommittedBytes = uncommitted.reduce((sum, entry) => sum + bytesOf(entry), 0)
    this.#addFollowers(nowMs)
  }

  /** Progress of voters, learners, and voters that a change under way removes. */
  get followers(): ReadonlyMap<string, Progress> {
    return this.#followers
  }

  get isOverloaded(): boolean {
    return this.#uncommittedBytes > UNCOMMITTED_BYTES_MAX
  }

  append(nowMs: number, proposal: Proposal): void {
    const { log, term } = this.#replica
    const entry = { index: log.last.index + 1, term, ...proposal }
    this.#replica.append([entry])
    this.#uncommittedBytes += bytesOf(entry)
    if (entry.kind === 'configuration') this.#addFollowers(nowMs)
    this.#sendToAll(nowMs)
  }

  handleReply(nowMs: number, reply: Message & { readonly kind: 'append-reply' }): void {
    const follower = this.#followers.get(reply.from)
    if (follower === undefined) return
    if (reply.isAccepted) this.#noteAccepted(follower, reply.index)
    else if (reply.hint !== null) {
      const isStale =
        follower.state === 'replicate'
          ? reply.index <= follower.match
          : follower.state === 'snapshot' || reply.index !== follower.next - 1
      if (isStale) return
      const { index, term } = reply.hint
      follower.noteRefused(this.#replica.log.lastWithTermUpTo(term, index) + 1)
    }
    if (!this.advanceCommit(nowMs)) this.#send(nowMs, reply.from, follower)
  }

  /** Repeats an append that the follower may have missed. */
  handleHeartbeatReply(nowMs: number, from: string): void {
    const follower = this.#followers.get(from)
    if (follower === undefined || follower.match >= this.#replica.log.last.index) return
    if (follower.retry(nowMs, this.#retryMs)) this.#send(nowMs, from, follower, true)
  }

  /**
   * Commits the entries that a majority has on disk, counting this voter once its own save is done.
   * Only an entry of the leader's own term can be committed; all earlier ones follow it (thesis
   * 3.6.2).
   */
  advanceCommit(nowMs: number): boolean {
    const { log, self, saves, term, commitIndex } = this.#replica
    const index = reachedByMajority(log.configuration.voters, (id) =>
      id === self ? saves.lastIndex : (this.#followers.get(id)?.match ?? 0),
    )
    if (index <= commitIndex || log.termAt(index) !== term) return false
    for (const entry of log.between(commitIndex, index)) this.#uncommittedBytes -= bytesOf(entry)
    this.#replica.commitTo(index)
    this.#sendToAll(nowMs)
    if (index >= log.configurationIndex) this.#dropRemoved()
    return true
  }

  #noteAccepted(follower: Progress, index: number): void {
    // This late reply belongs to an append from before the snapshot.
    if (follower.state === 'snapshot' && this.#replica.log.termAt(index) === null) return
    follower.noteAccepted(Math.min(index, this.#replica.log.last.index))
  }

  #addFollowers(nowMs: number): void {
    const { log, self } = this.#replica
    for (const id of membersOf(log.configuration))
      if (id !== self && !this.#followers.has(id))
        this.#followers.set(id, new Progress(log.last.index + 1, nowMs))
  }

  /** Forgets removed voters. The commit index that was just sent informs them of their removal. */
  #dropRemoved(): void {
    const members = new Set(membersOf(this.#replica.log.configuration))
    for (const id of this.#followers.keys()) if (!members.has(id)) this.#followers.delete(id)
  }

  #sendToAll(nowMs: number): void {
    for (const [id, follower] of this.#followers) this.#send(nowMs, id, follower)
  }

  /**
   * Sends the entries that the follower lacks, or at least the commit index.
   *
   * @param asks true to send an append in any case, to learn the follower's position
   */
  #send(nowMs: number, to: string, follower: Progress, asks = false): void {
    while (this.#sendOne(nowMs, to, follower, asks)) asks = false
  }

  /** Sends one message, and returns whether there may be more to send. */
  #sendOne(nowMs: number, to: string, follower: Progress, asks: boolean): boolean {
    if (follower.isPaused) return false
    const { log, commitIndex } = this.#replica
    const previousIndex = follower.next - 1
    const previousTerm = log.termAt(previousIndex)
    if (previousTerm === null) {
      this.#replica.send(to, { kind: 'snapshot', snapshot: log.snapshot })
      follower.noteSnapshotSent(nowMs)
      return false
    }
    const entries = log.from(follower.next, APPEND_BYTES_MAX)
    if (entries.length === 0 && follower.commitSent >= commitIndex && !asks) return false
    this.#replica.send(to, {
      kind: 'append',
      previous: { index: previousIndex, term: previousTerm },
      entries,
      commit: commitIndex,
    })
    follower.commitSent = commitIndex
    follower.noteSent(nowMs, entries.length)
    return entries.length > 0
  }
}
