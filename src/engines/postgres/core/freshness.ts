/**
 * Estimates a replica's lag from proofs that it was up to date at some time.
 *
 * The best proof is the primary's WAL position, read at a time t. Once the replica has replayed
 * that far, it has everything up to t. So a replica that has lost its primary, or whose receiver
 * hangs, ages from its last proof, and an idle primary does not make it look stale. The age of the
 * last replayed commit is always an upper bound.
 *
 * Without the primary's position, a working receiver with nothing left to replay suggests that the
 * replica is current, unless it has reconnected: it may then follow another primary, such as an old
 * one that came back after a failover. That is enough for the lag, which guides routing. It is weak
 * evidence, though: a quiet primary and a link that drops all packets look the same to a receiver
 * for 30 s, and a cascading replica only hears the replica before it. So the staleness, which
 * `max_staleness` relies on, accepts it only if there is nobody to ask, and not if the primary has
 * stopped answering. Without any of these, lag and staleness are unknown.
 */

export interface PrimaryPosition {
  readonly position: bigint
  readonly askedAtMs: number
}

export interface ReplicaReading {
  /** A receiver is connected to a primary. */
  readonly hasReceiver: boolean
  /** The server does not tell whether that receiver has got its connection yet. */
  readonly mayBeConnecting?: boolean
  /** Time since the primary last sent something; null if unknown, as without `pg_monitor`. */
  readonly receiverSilentMs: number | null
  /** Positions in the log, in bytes; null when there is none. */
  readonly received: bigint | null
  readonly replayed: bigint | null
  /** Null when no commit was replayed since the start of the server. */
  readonly commitAgeMs: number | null
  /** The primary's position, and when it was asked; null when it did not answer. */
  readonly primary: PrimaryPosition | null
  /** Nothing explains why the primary did not answer, so the link to it may be cut. */
  readonly isPrimarySilent?: boolean
}

/** The primary of a quiet system sends something every 30 s, with PostgreSQL's defaults. */
const SILENT_MS_MAX = 35_000
/** A replica counts as orphaned after this time without a primary. */
export const ORPHANED_AFTER_MS = 3_000
const POSITIONS_MAX = 16
const READING_OVERDUE_MS = 1_000

export class Freshness {
  /** Positions of the primary that were not yet replayed, oldest first. */
  #awaited: PrimaryPosition[] = []
  /** Like `#awaited`, for the answers of `handleAnswer`. Null until the primary has answered. */
  #answers: PrimaryPosition[] | null = null
  #provenAtMs = -Infinity
  /** Like `#provenAtMs`, for the lag: a working receiver always counts. */
  #estimatedAtMs = -Infinity
  #commitAtMs = -Infinity
  /** The replay position at the last reading; null without a receiver. */
  #replayed: bigint | null = null
  #readAtMs = 0
  #received: bigint | null = null
  #wasPrimaryAsked = false
  /**
   * Time since which the receiver has had no primary, or has been stuck. Once the primary's
   * position is known, only reaching a later position resets it.
   */
  #lostSinceMs: number | null = null

  handleReading(nowMs: number, reading: ReplicaReading): void {
    const { hasReceiver, received, replayed, commitAgeMs, primary } = reading
    this.#readAtMs = nowMs
    this.#commitAtMs = commitAgeMs === null ? -Infinity : nowMs - Math.max(0, commitAgeMs)
    if (primary !== null) {
      this.#awaited.push(primary)
      this.#wasPrimaryAsked = true
    }
    if (this.#awaited.length > POSITIONS_MAX) this.#awaited.shift()
    const replayedTo = replayed ?? -1n
    const reached = this.#awaited.findLast(({ position }) => position <= replayedTo)
    this.#awaited = this.#awaited.filter(({ position }) => position > replayedTo)
    this.#noteReceiver(nowMs, reading, reached?.askedAtMs ?? -Infinity)
    this.#replayed = hasReceiver ? replayed : null
    if (!hasReceiver || replayed === null) return
    this.#proveByAnswers()
    // After a restart of the replica the received position is below the replayed one.
    const hasAll = this.#awaited.length === 0 && (received === null || received <= replayed)
    const isVouched = primary === null && hasAll && isHeard(reading) && this.#lostSinceMs === null
    const mayBeCut = reading.isPrimarySilent === true && this.#answers !== null
    const currentAtMs = reached?.askedAtMs ?? (isVouched ? nowMs : -Infinity)
    this.#estimatedAtMs = Math.max(this.#estimatedAtMs, currentAtMs)
    if (reached !== undefined || !mayBeCut) this.#prove(currentAtMs)
  }

  /** Takes each answer of the primary, even if it comes too late for its reading. */
  handleAnswer(answer: PrimaryPosition): void {
    this.#answers = [...(this.#answers ?? []), answer].slice(-POSITIONS_MAX)
    this.#proveByAnswers()
  }

  #proveByAnswers(): void {
    const [answers, replayed] = [this.#answers, this.#replayed]
    if (answers === null || replayed === null) return
    for (const { position, askedAtMs } of answers) if (position <= replayed) this.#prove(askedAtMs)
    this.#answers = answers.filter(({ position }) => position > replayed)
  }

  /** Returns the lag at the last reading, or now if the next one is overdue. Null while unknown. */
  lagMs(nowMs: number): number | null {
    const sinceMs = nowMs - this.#readAtMs
    return this.#ageMs(sinceMs < READING_OVERDUE_MS ? this.#readAtMs : nowMs, this.#estimatedAtMs)
  }

  /** Returns an upper bound for the age of the replica's data; null while unknown. */
  stalenessMs(nowMs: number): number | null {
    return this.#ageMs(nowMs, this.#provenAtMs)
  }

  #ageMs(nowMs: number, currentAtMs: number): number | null {
    const atMs = Math.max(currentAtMs, this.#commitAtMs)
    return atMs === -Infinity ? null : Math.max(0, nowMs - atMs)
  }

  isOrphaned(nowMs: number): boolean {
    return this.#lostSinceMs !== null && nowMs - this.#lostSinceMs >= ORPHANED_AFTER_MS
  }

  #prove(atMs: number): void {
    this.#provenAtMs = Math.max(this.#provenAtMs, atMs)
  }

  #noteReceiver(
    nowMs: number,
    { hasReceiver, received, replayed, primary }: ReplicaReading,
    reachedAtMs: number,
  ): void {
    const isStuck =
      primary !== null &&
      primary.position > maxOf(received, replayed) &&
      received === this.#received
    this.#received = received
    if (!hasReceiver || isStuck) this.#lostSinceMs ??= nowMs
    else if (!this.#wasPrimaryAsked || reachedAtMs > (this.#lostSinceMs ?? Infinity))
      this.#lostSinceMs = null
  }
}

function isHeard({ receiverSilentMs, mayBeConnecting }: ReplicaReading): boolean {
  return receiverSilentMs === null ? mayBeConnecting !== true : receiverSilentMs <= SILENT_MS_MAX
}

function maxOf(one: bigint | null, other: bigint | null): bigint {
  return (one ?? 0n) > (other ?? 0n) ? (one ?? 0n) : (other ?? 0n)
}
