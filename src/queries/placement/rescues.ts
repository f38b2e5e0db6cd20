/**
 * Finds the reads that are late at their copy, or fail by its fault, while another copy could
 * answer them. The same rules apply to library queries, to PostgreSQL clients' reads, and to their
 * waits for a connection. routing/core/record/read-record.ts says when a read is overdue.
 */
import { guarded } from '../../base/background.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import { isExhaustion, type CopyFault } from '../../engines/copy-faults.ts'
import { outlineOf } from '../../sql/postgres-shape.ts'
import { firstOf } from '../routing/core/plan-route.ts'
import { timeBeside } from '../routing/core/record/pace-fit.ts'
import { OVERDUE, type Departure, type ReadRecord } from '../routing/core/record/read-record.ts'
import { stallAt } from '../routing/directory.ts'
import type { ReadTimes } from '../routing/read-times.ts'
import type { RouteQuestion, Router, RouterDeps } from '../routing/router.ts'
import { RUNS_MAX } from './core/next-step.ts'

const INTERNAL_ERROR = 'XX000'
const CHECK_MS = 100
/** Network round trips allowed for connecting to a copy. That time does not count as a stall. */
const ROUND_TRIPS = 8

/** A read that is waiting at a copy, and has not yet delivered anything to its client. */
export interface WaitingRead {
  readonly owner: Database
  readonly peerId: string
  /** When the read was sent to its current copy; null while it is not waiting at any copy. */
  sinceMs: number | null
  /** True while the read is in the watch list of `Rescues`, which removes finished reads lazily. */
  isWatched: boolean
  /** The copies that this read has abandoned so far, each with the reason. */
  readonly left: Departure[]
  /**
   * Returns the read's SQL texts: empty while it waits for a connection, null if they are not
   * reads.
   */
  texts(): readonly string[] | null
  /**
   * Returns the router's input for this read. Null for a read from a peer, which reroutes it
   * itself.
   */
  question(): RouteQuestion | null
  /**
   * Called at most once per wait, when the read is overdue. It should call `handleLeft` if the read
   * moves, or `handleStuck` if it cannot.
   */
  onOverdue(departure: Departure): void
}

export interface RescuesDeps extends Pick<RouterDeps, 'localView' | 'balance'> {
  readonly readTimes: Pick<ReadTimes, 'recordOf'>
  readonly clock: Clock
}

export class Rescues {
  readonly #deps: RescuesDeps
  readonly #router: Pick<Router, 'preview'>
  /**
   * The reads being watched for stalls. They share one timer, as nearly all finish before it fires.
   */
  readonly #waiting = new Set<WaitingRead>()
  #hasTimer = false

  constructor(deps: RescuesDeps, router: Pick<Router, 'preview'>) {
    this.#deps = deps
    this.#router = router
  }

  watch(read: WaitingRead): void {
    read.isWatched = true
    this.#waiting.add(read)
    if (!this.#hasTimer) this.#checkSoon()
  }

  /**
   * Whether a read that failed because of a fault of its copy should be retried at a different one.
   */
  mayLeaveAfter(read: WaitingRead, fault: Departure): boolean {
    const [record, nowMs] = [this.#recordOf(read), this.#deps.clock.nowMs()]
    const [outline] = outlinesOf(read) ?? []
    const { code } = fault
    const canLeave = mayLeave(read) && this.#otherCopy(read, fault) !== null
    if (outline === undefined || code === 'frozen' || code === 'no-connection') return canLeave
    // If the same fault has now occurred at two copies, blame the statement and stop retrying. The
    // exception is damage while a third copy is available, because two replicas may share damage.
    if (read.left.some((one) => one.code === code) && (!canLeave || isExhaustion(code)))
      record.handleFailsEverywhere(nowMs, outline, fault)
    return canLeave && !record.failsEverywhere(nowMs, outline, fault)
  }

  handleLeft(read: WaitingRead, departure: Departure): void {
    read.left.push(departure)
    this.#recordOf(read).handleDeparture(this.#deps.clock.nowMs(), departure, outlinesOf(read)?.[0])
  }

  /**
   * Records that a read which cannot move is overdue or hit damage, so later reads can avoid its
   * copy.
   */
  handleStuck(read: WaitingRead, trouble: Departure): void {
    const [outline] = outlinesOf(read) ?? []
    // If the read already had trouble at a different copy, blame the read and not this copy.
    if (outline === undefined || read.left.length > 0) return
    this.#recordOf(read).handleStuck(this.#deps.clock.nowMs(), trouble, outline)
  }

  /**
   * Records that a read was answered after it had abandoned other copies. Its duration here shows
   * whether those copies were at fault, or the read is slow everywhere.
   */
  handleAnswered(read: WaitingRead, durationMs: number, left = read.left): void {
    const [record, nowMs] = [this.#recordOf(read), this.#deps.clock.nowMs()]
    for (const departure of left)
      if (departure.peerId !== read.peerId)
        record.handleRescue(nowMs, departure, durationMs, outlinesOf(read)?.[0])
  }

  #checkSoon(): void {
    const { clock } = this.#deps
    const dueMs = clock.nowMs() + CHECK_MS
    this.#hasTimer = true
    clock.setTimer(CHECK_MS, () => {
      this.#hasTimer = false
      const nowMs = clock.nowMs()
      // Skip this check if the timer fired late: this process was stalled, and answers may be
      // waiting unread.
      if (nowMs - dueMs < OVERDUE.ifUnwellMs)
        for (const read of [...this.#waiting]) this.#check(read, nowMs)
      if (this.#waiting.size > 0 && !this.#hasTimer) this.#checkSoon()
    })
  }

  readonly #check = guarded((read: WaitingRead, nowMs: number): void => {
    const { sinceMs } = read
    if (sinceMs !== null && nowMs - sinceMs < OVERDUE.ifUnwellMs) return
    const departure = sinceMs === null ? null : this.#findDeparture(read, sinceMs, nowMs)
    if (sinceMs !== null && departure === null) return
    read.isWatched = false
    this.#waiting.delete(read)
    if (departure !== null) read.onOverdue(departure)
  })

  #findDeparture(read: WaitingRead, sinceMs: number, nowMs: number): Departure | null {
    const { owner, peerId } = read
    const stall = stallAt(owner, peerId)
    if (read.question() === null) return stall === undefined ? null : { ...stall, peerId }
    const outlines = mayLeave(read) ? outlinesOf(read) : null
    if (outlines === null) return null
    if (stall !== undefined)
      return this.#otherCopy(read, { ...stall, peerId })?.isWell ? { ...stall, peerId } : null
    const record = this.#recordOf(read)
    const hereMs = nowMs - sinceMs
    const waitedMs = hereMs - (owner.copyAt(peerId)?.roundTripMs ?? 0) * ROUND_TRIPS
    if (waitedMs < record.overdueMs(nowMs, peerId, outlines)) return null
    // Do not move a read that is already overdue at its second healthy copy: it is slow everywhere.
    // Moves away from a healthy copy are also rate-limited.
    if (!record.mayDepart(nowMs, peerId, read.left.length > 0)) return null
    // Keep waiting for a connection if the copy is answering other reads, as one will soon be free.
    if (outlines.length === 0 && record.hasAnsweredSince(sinceMs, peerId)) return null
    const code = outlines.length === 0 ? 'no-connection' : 'overdue'
    const other = this.#otherCopy(read, { peerId, code })
    if (other?.isWell !== true) return null
    const running = this.#deps.balance?.at(other.peerId).count ?? 0
    const queue = Math.max(1, timeBeside(running, record.paceAt(nowMs, other.peerId)))
    const farMs = (owner.copyAt(other.peerId)?.roundTripMs ?? 0) * ROUND_TRIPS
    if (waitedMs < farMs + record.overdueMs(nowMs, peerId, outlines, queue)) return null
    record.handleOverdue(nowMs, peerId, outlines, hereMs)
    return { peerId, code, hereMs }
  }

  /**
   * Returns the copy that routing would choose next for the read; null if there is no new copy to
   * try.
   */
  #otherCopy(read: WaitingRead, departure: Departure): { peerId: string; isWell: boolean } | null {
    const question = read.question()
    if (question === null) return null
    const left = [...read.left, departure]
    const local = this.#deps.localView(read.owner.name)
    const [plan, peers] = this.#router.preview({ ...question, left }, local)
    const peerId = firstOf(plan, local.peerId)
    if (peerId === null || left.some((one) => one.peerId === peerId)) return null
    const peer = peers().find((one) => one.peerId === peerId)
    const { trouble, isOrphaned } = peer ?? local
    const isSick = trouble !== undefined && trouble.code !== 'slow'
    return { peerId, isWell: !isSick && isOrphaned !== true && peer?.isLagging !== true }
  }

  #recordOf({ owner }: WaitingRead): ReadRecord {
    return this.#deps.readTimes.recordOf(owner)
  }

  /** Records that a timeout has ended a read, so that later reads can avoid a stalled copy. */
  handleTimedOut(
    read: Pick<WaitingRead, 'owner' | 'peerId' | 'left' | 'texts'>,
    durationMs: number,
  ): void {
    const { owner, peerId, left } = read
    // Among different statements, it is not known which one has taken the time.
    const [outline, other] = new Set(read.texts()?.map(outlineOf))
    if (outline === undefined || other !== undefined || left.length > 0) return
    const hereMs = durationMs - (owner.copyAt(peerId)?.roundTripMs ?? 0)
    const { readTimes, clock } = this.#deps
    readTimes.recordOf(owner).handleTimedOut(clock.nowMs(), peerId, outline, hereMs)
  }
}

/**
 * Builds the record of a fault at a copy. `error` is the SQLSTATE, or another engine's error kind.
 */
export function faultAt(peerId: string, code: CopyFault, error: unknown): Departure {
  // Do not treat XX000 as damage: PostgreSQL also uses it for errors in extensions and for races.
  if (error === INTERNAL_ERROR) return { peerId, code: 'failing', error: `error ${error}` }
  return { peerId, code, ...(typeof error === 'string' && { error: `error ${error}` }) }
}

function mayLeave({ left, peerId }: WaitingRead): boolean {
  return left.length + 1 < RUNS_MAX && left.every((one) => one.peerId !== peerId)
}

function outlinesOf(read: WaitingRead): string[] | null {
  return read.texts()?.map(outlineOf) ?? null
}
