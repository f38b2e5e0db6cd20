/**
 * Takes a read away from a copy that keeps it waiting or fails it, while another copy could answer.
 * The queries of the library, the reads of PostgreSQL clients and their waits for a connection all
 * follow these rules. The record of reads says what is overdue
 * (routing/core/record/read-record.ts).
 */
import { guarded } from '../../base/background.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import { isExhaustion, type CopyFault } from '../../engines/copy-faults.ts'
import type { CodeMap } from '../../engines/postgres/statements/code-map.ts'
import { firstOf } from '../routing/core/plan-route.ts'
import { timeBeside } from '../routing/core/record/pace-fit.ts'
import { OVERDUE, type Departure, type ReadRecord } from '../routing/core/record/read-record.ts'
import { stallAt } from '../routing/directory.ts'
import { outlineOf, type ReadTimes } from '../routing/read-times.ts'
import type { RouteQuestion, Router, RouterDeps } from '../routing/router.ts'

const INTERNAL_ERROR = 'XX000'
const CHECK_MS = 100
const DEPARTURES_MAX = 2
/** A new connection to a far copy takes this many round trips, which are no delay of the copy. */
const ROUND_TRIPS = 8

/** A read at a copy, of whose answer the client has seen nothing. */
export interface WaitingRead {
  readonly owner: Database
  readonly peerId: string
  /** When the copy got the read; null while no copy has it. */
  sinceMs: number | null
  /** Whether `Rescues` has it on its list, which it leaves some time after the wait. */
  isWatched: boolean
  /** The copies that it has left so far. */
  readonly left: Departure[]
  /** Its statements: none while it waits for a connection, and null if they are no reads. */
  texts(): readonly string[] | null
  /** The stored code of its database, as far as this node knows it. */
  codeMaps(): ReadonlyArray<CodeMap | null>
  /** The question for its plan. Null for a read of a peer, which finds another copy itself. */
  question(): RouteQuestion | null
  /** Called at most once for each wait. It calls `handleLeft` or `handleStuck` in turn. */
  onOverdue(departure: Departure): void
}

export interface RescuesDeps extends Pick<RouterDeps, 'localView' | 'balance'> {
  readonly readTimes: Pick<ReadTimes, 'recordOf'>
  readonly clock: Clock
}

export class Rescues {
  readonly #deps: RescuesDeps
  readonly #router: Pick<Router, 'preview'>
  /** One timer serves all reads, since nearly all are answered long before it fires. */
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

  /** Whether a read that a copy has failed should run at another one. */
  mayLeaveAfter(read: WaitingRead, fault: Departure): boolean {
    const [record, nowMs] = [this.#recordOf(read), this.#deps.clock.nowMs()]
    const [outline] = outlinesOf(read) ?? []
    const { code } = fault
    const canLeave = mayLeave(read) && this.#otherCopy(read, fault) !== null
    if (outline === undefined || code === 'frozen' || code === 'no-connection') return canLeave
    // Two replicas may share their damage, but a third copy would be used up like the others.
    if (read.left.some((one) => one.code === code) && (!canLeave || isExhaustion(code)))
      record.handleFailsEverywhere(nowMs, outline, fault)
    return canLeave && !record.failsEverywhere(nowMs, outline, fault)
  }

  handleLeft(read: WaitingRead, departure: Departure): void {
    read.left.push(departure)
    this.#recordOf(read).handleDeparture(this.#deps.clock.nowMs(), departure, outlinesOf(read)?.[0])
  }

  /** A read that cannot leave is overdue, or has met damage. Later reads need not do so. */
  handleStuck(read: WaitingRead, trouble: Departure): void {
    const [outline] = outlinesOf(read) ?? []
    // Trouble that a read has met at two copies is its own.
    if (outline === undefined || read.left.length > 0) return
    this.#recordOf(read).handleStuck(this.#deps.clock.nowMs(), trouble, outline)
  }

  /**
   * A copy has answered a read that had left others, and so has shown whether they are to blame.
   */
  handleAnswered(read: WaitingRead, durationMs: number): void {
    const [record, nowMs] = [this.#recordOf(read), this.#deps.clock.nowMs()]
    for (const departure of read.left)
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
      // A late timer means that this process has stood still, and has yet to read the answers.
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
    // A read that is overdue at a second healthy copy is slow everywhere.
    if (!record.mayDepart(nowMs, peerId, read.left.length > 0)) return null
    // A copy that answers other reads has connections, which come free in turn.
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
   * Returns the copy that would get the read next; null if it would come back to one it has left.
   */
  #otherCopy(read: WaitingRead, departure: Departure): { peerId: string; isWell: boolean } | null {
    const question = read.question()
    if (question === null || mayEscape(read)) return null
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
}

/** `error` is the SQLSTATE, or the kind of another engine's error. */
export function faultAt(peerId: string, code: CopyFault, error: unknown): Departure {
  // PostgreSQL gives this code to damage, but also to the errors of extensions and to races.
  if (error === INTERNAL_ERROR) return { peerId, code: 'failing', error: `error ${error}` }
  return { peerId, code, ...(typeof error === 'string' && { error: `error ${error}` }) }
}

function mayLeave({ left, peerId }: WaitingRead): boolean {
  return left.length < DEPARTURES_MAX && left.every((one) => one.peerId !== peerId)
}

/** A second run would repeat what the first has done outside its transaction. */
function mayEscape(read: WaitingRead): boolean {
  return read.codeMaps().some((map) => read.texts()?.some((sql) => map?.mayEscape(sql)))
}

function outlinesOf(read: WaitingRead): string[] | null {
  return read.texts()?.map(outlineOf) ?? null
}
