/**
 * Decides which queries run now, which wait and which are turned away. A node that runs everything
 * at once runs everything slowly, so it has as many slots as queries run well
 * (concurrency-limit.ts) and a queue for each priority.
 *
 * A free slot goes to the oldest query of the highest class. **Ageing**: each `agingMs` of waiting
 * raises a query by one class, up to the second one, so that low priorities start eventually. The
 * oldest query of a queue is also its most aged one, so four heads are compared and no query ever
 * changes queues.
 *
 * **Shedding**: each queue and all queues together are bounded. If they are full, a new query
 * displaces the youngest query in the lowest class below its own, or is turned away. The original
 * class counts here, not the aged one; otherwise long waits would make all queries alike, and a new
 * critical one could displace nobody. A query that waits past its deadline never starts.
 *
 * The order is not last in, first out under overload, as in some systems: that keeps the median low
 * by giving up queries whose callers still wait. Deadlines and bounds do this more honestly.
 */
import { Deadlines } from '../../../base/core/deadlines.ts'
import { type Priority, PRIORITIES } from '../../../base/core/priority.ts'
import { ConcurrencyLimit } from './concurrency-limit.ts'
import { parseAdmissionOptions, type AdmissionOptions } from './options.ts'
import { WaitingQueue, type WaitingQuery } from './waiting-queue.ts'

const ranks: Readonly<Record<Priority, number>> = { critical: 0, high: 1, normal: 2, low: 3 }

/** Critical queries that may start in a row while aged queries wait. */
const CRITICAL_IN_A_ROW_MAX = 7

export type ShedReason =
  /** The queue of the query's priority is full. */
  | 'class-full'
  /** All queues together are full, and no query of a lower priority waits. */
  | 'queue-full'
  /** A new query of a higher priority displaced the query. */
  | 'displaced'

export type AdmissionEffect =
  | { readonly kind: 'start'; readonly id: string }
  | {
      readonly kind: 'shed'
      readonly id: string
      readonly code: 'ERR_OVERLOADED'
      readonly reason: ShedReason
    }
  | { readonly kind: 'expired'; readonly id: string }

export interface Arrival {
  /** Unique among waiting and running queries. */
  readonly id: string
  readonly priority: Priority
  /** Latest useful start, by the clock of `nowMs`. */
  readonly deadlineMs: number
}

export interface Finish {
  readonly id: string
  readonly outcome: 'completed' | 'failed' | 'cancelled'
  /** Time in the engine, without waiting for the reader. */
  readonly serviceMs: number
  /** Queries of one kind take about as long (see `outlineOf`). Default: one kind for all. */
  readonly kind?: string
}

/** The state of the queue for a query that arrives now. */
export interface QueuePosition {
  readonly running: number
  readonly limit: number
  /**
   * Position among queries of its priority and above, before ageing; 0 if it would start at once.
   */
  readonly position: number
  /** Waiting queries of its priority. */
  readonly waiting: number
  readonly waitingMax: number
  /** Why the query would be turned away; null if it would not. */
  readonly refusal: Exclude<ShedReason, 'displaced'> | null
}

export interface AdmissionCounters {
  readonly started: number
  readonly shed: Readonly<Record<Priority, number>>
  /** Queries that started before one of a higher class because of their age. */
  readonly aged: number
  readonly expired: number
}

export class Admission {
  readonly options: AdmissionOptions
  readonly #limit: ConcurrencyLimit
  readonly #queues: readonly WaitingQueue[] = PRIORITIES.map(() => new WaitingQueue())
  readonly #waiting = new Map<string, WaitingQuery>()
  readonly #running = new Set<string>()
  /** Queries that run without a slot; see `admit`. */
  readonly #admitted = new Set<string>()
  readonly #deadlines = new Deadlines<string>()
  readonly #shed = { critical: 0, high: 0, normal: 0, low: 0 }
  #started = 0
  #aged = 0
  #expired = 0
  #sequence = 0
  #criticalInARow = 0

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor(options: Readonly<Partial<AdmissionOptions>> = {}) {
    this.options = parseAdmissionOptions(options)
    this.#limit = new ConcurrencyLimit(this.options)
  }

  /** Queries with a slot. */
  get running(): number {
    return this.#running.size
  }

  /** Queries that run without a slot; see `admit`. */
  get admitted(): number {
    return this.#admitted.size
  }

  get waitingTotal(): number {
    return this.#waiting.size
  }

  get waiting(): Readonly<Record<Priority, number>> {
    const [critical = 0, high = 0, normal = 0, low = 0] = this.#queues.map(({ length }) => length)
    return { critical, high, normal, low }
  }

  get limit(): number {
    return this.#limit.limit
  }

  /** True if a new query would start at once. No query waits while a slot is free. */
  get hasFreeSlot(): boolean {
    return this.#running.size < this.#limit.limit
  }

  positionOf(priority: Priority): QueuePosition {
    const rank = ranks[priority]
    const { waitingMax, waitingPerClassMax } = this.options
    const waiting = this.#queue(rank).length
    let ahead = 0
    for (let higher = 0; higher <= rank; higher++) ahead += this.#queue(higher).length
    const isQueueFull = this.#waiting.size >= waitingMax && this.#youngestBelow(rank) === null
    const refusal = this.hasFreeSlot
      ? null
      : waiting >= waitingPerClassMax
        ? 'class-full'
        : isQueueFull
          ? 'queue-full'
          : null
    return {
      running: this.running,
      limit: this.limit,
      position: this.hasFreeSlot ? 0 : ahead + 1,
      waiting,
      waitingMax: Math.min(waitingPerClassMax, waitingMax),
      refusal,
    }
  }

  get counters(): AdmissionCounters {
    return {
      started: this.#started,
      shed: { ...this.#shed },
      aged: this.#aged,
      expired: this.#expired,
    }
  }

  arrive(nowMs: number, { id, priority, deadlineMs }: Arrival): AdmissionEffect[] {
    this.#checkNew(id)
    if (deadlineMs <= nowMs) {
      this.#expired++
      return [{ kind: 'expired', id }]
    }
    if (this.hasFreeSlot) return [this.#start(id)]
    // Remove expired queries before turning one away.
    const effects = this.#expire(nowMs)
    const rank = ranks[priority]
    const queue = this.#queue(rank)
    if (queue.length >= this.options.waitingPerClassMax)
      return [...effects, this.#turnAway(id, priority, 'class-full')]
    if (this.#waiting.size >= this.options.waitingMax) {
      const displaced = this.#youngestBelow(rank)
      if (displaced === null) return [...effects, this.#turnAway(id, priority, 'queue-full')]
      this.#leaveQueue(displaced)
      effects.push(this.#turnAway(displaced.id, displaced.priority, 'displaced'))
    }
    const query: WaitingQuery = {
      id,
      priority,
      rank,
      arrivedMs: nowMs,
      sequence: this.#sequence++,
      before: null,
      behind: null,
    }
    queue.append(query)
    this.#waiting.set(id, query)
    if (deadlineMs < Infinity) this.#deadlines.set(id, deadlineMs)
    return effects
  }

  /**
   * Starts a query at once and without a slot. Use it for statements of open transactions: queries
   * with slots may be waiting for their locks. The caller bounds their number. The limit learns
   * nothing from their times, much of which is waiting for each other's locks; their load shows in
   * the times of the queries with slots.
   */
  admit(id: string): AdmissionEffect[] {
    this.#checkNew(id)
    this.#admitted.add(id)
    this.#started++
    return [{ kind: 'start', id }]
  }

  /** A started query ended. Ignored if the query is not running. */
  finish(nowMs: number, { id, outcome, serviceMs, kind = '' }: Finish): AdmissionEffect[] {
    if (this.#admitted.delete(id)) return []
    const inFlight = this.#running.size
    if (!this.#running.delete(id)) return []
    this.#limit.handleSample(nowMs, { kind, outcome, serviceMs, inFlight })
    return this.#fill(nowMs)
  }

  /** The caller is gone. A running query keeps its slot until `finish`, when the engine stops. */
  cancel(nowMs: number, id: string): AdmissionEffect[] {
    const query = this.#waiting.get(id)
    if (query !== undefined) this.#leaveQueue(query)
    return this.#expire(nowMs)
  }

  nextDeadlineMs(): number | null {
    return this.#deadlines.nextMs()
  }

  handleTimeout(nowMs: number): AdmissionEffect[] {
    return this.#expire(nowMs)
  }

  #fill(nowMs: number): AdmissionEffect[] {
    const effects = this.#expire(nowMs)
    while (this.#waiting.size > 0 && this.hasFreeSlot) {
      const query = this.#nextToStart(nowMs)
      this.#leaveQueue(query)
      effects.push(this.#start(query.id))
    }
    return effects
  }

  /**
   * Picks the oldest query of the highest class after ageing; at least one query must wait. No
   * query ages into the critical class, or lasting overload would make all alike. So that critical
   * queries starve no others, one slot in `CRITICAL_IN_A_ROW_MAX` + 1 goes to a fully aged query.
   */
  #nextToStart(nowMs: number): WaitingQuery {
    let best: WaitingQuery | null = null
    let bestRank = Infinity
    let unaged: WaitingQuery | null = null
    const isCriticalsTurn = this.#criticalInARow < CRITICAL_IN_A_ROW_MAX
    for (const { oldest } of this.#queues) {
      if (oldest === null) continue
      unaged ??= oldest
      const aged =
        oldest.rank - Math.floor(Math.max(0, nowMs - oldest.arrivedMs) / this.options.agingMs)
      const rank =
        oldest.rank === 0 ? 0 : aged > 1 ? aged : !isCriticalsTurn && aged < oldest.rank ? -1 : 1
      if (
        best === null ||
        rank < bestRank ||
        (rank === bestRank && oldest.sequence < best.sequence)
      ) {
        best = oldest
        bestRank = rank
      }
    }
    if (best === null) throw new Error('no query waits')
    this.#criticalInARow = best.rank === 0 ? this.#criticalInARow + 1 : 0
    if (best !== unaged) this.#aged++
    return best
  }

  #checkNew(id: string): void {
    if (this.#running.has(id) || this.#admitted.has(id) || this.#waiting.has(id))
      throw new Error(`the query ${id} already waits or runs`)
  }

  #start(id: string): AdmissionEffect {
    this.#running.add(id)
    this.#started++
    return { kind: 'start', id }
  }

  #turnAway(id: string, priority: Priority, reason: ShedReason): AdmissionEffect {
    this.#shed[priority]++
    return { kind: 'shed', id, code: 'ERR_OVERLOADED', reason }
  }

  #youngestBelow(rank: number): WaitingQuery | null {
    for (let lower = PRIORITIES.length - 1; lower > rank; lower--) {
      const { youngest } = this.#queue(lower)
      if (youngest !== null) return youngest
    }
    return null
  }

  #expire(nowMs: number): AdmissionEffect[] {
    const effects: AdmissionEffect[] = []
    for (const id of this.#deadlines.takeAllDue(nowMs)) {
      const query = this.#waiting.get(id)
      if (query === undefined) continue
      this.#leaveQueue(query)
      this.#expired++
      effects.push({ kind: 'expired', id })
    }
    return effects
  }

  #leaveQueue(query: WaitingQuery): void {
    this.#queue(query.rank).remove(query)
    this.#waiting.delete(query.id)
    this.#deadlines.delete(query.id)
  }

  #queue(rank: number): WaitingQueue {
    return this.#queues[rank] as WaitingQueue
  }
}
