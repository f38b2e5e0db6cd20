/**
 * The queue in front of the engines: a query holds a ticket while it runs, or waits for one.
 *
 * Queries that wait for one database, such as for its files, may hold every slot. So a database
 * without a running query starts one beyond the adaptive limit, though never beyond `limitMax`.
 */
import { MeshError } from '../../base/errors.ts'
import type {
  Finish,
  AdmissionCounters,
  AdmissionEffect,
  Admission,
  QueuePosition,
  ShedReason,
} from './core/admission.ts'
import { PRIORITIES, type Priority } from '../../base/core/priority.ts'
import type { Clock } from '../../base/time/clock.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import { ServiceTimes } from '../../mesh/load/core/service-times.ts'
import { guarded } from '../../base/background.ts'

export interface WaitLimits {
  readonly signal: AbortSignal
  /** Latest useful start, on the monotonic clock. */
  readonly deadlineMs: number
}

/** The queries of one database. */
interface Lane {
  running: number
  readonly waiting: Record<Priority, Set<string>>
}

interface WaitingQuery {
  readonly lane: Lane
  readonly priority: Priority
  readonly enteredMs: number
  readonly admit: (ticket: Ticket) => void
  readonly refuse: (error: unknown) => void
}

/**
 * V8 keeps what was in a Map alive for long after it was deleted (see query-table.ts). So
 * an entry that leaves lets go of its query.
 */
interface Waiter {
  query: WaitingQuery | null
}

type Finished = (finish: Finish) => void

/** The right to run one query. Its holder must call `finish`; further calls have no effect. */
export class Ticket {
  readonly #id: string
  readonly #finished: Finished

  constructor(id: string, finished: Finished) {
    this.#id = id
    this.#finished = finished
  }

  /**
   * `serviceMs`: the engine's time, without waits for a slow reader. `kind`: see
   * core/query-kind.ts.
   */
  finish(outcome: Finish['outcome'], serviceMs: number, kind?: string): void {
    this.#finished({ id: this.#id, outcome, serviceMs, ...(kind === undefined ? {} : { kind }) })
  }
}

export class AdmissionDriver {
  /** Service times of the admitted queries. */
  readonly services = new ServiceTimes()
  readonly #admission: Admission
  readonly #clock: Clock
  readonly #timer: MachineTimer
  readonly #waiters = new Map<string, Waiter>()
  readonly #lanes = new Map<string, Lane>()
  readonly #finished: Finished = (finish) => {
    this.#perform(this.#admission.finish(this.#clock.nowMs(), finish))
  }
  #sequence = 0
  #closedFor: MeshError | null = null

  constructor(admission: Admission, clock: Clock) {
    this.#admission = admission
    this.#clock = clock
    this.#timer = new MachineTimer(clock, admission, (nowMs) => {
      this.#perform(admission.handleTimeout(nowMs))
    })
  }

  get running(): number {
    return this.#admission.running
  }

  /** Queries that run without a slot; see `Admission.admit`. */
  get admitted(): number {
    return this.#admission.admitted
  }

  get waitingTotal(): number {
    return this.#admission.waitingTotal
  }

  get waiting(): Readonly<Record<Priority, number>> {
    return this.#admission.waiting
  }

  get limit(): number {
    return this.#admission.limit
  }

  /** Waiting queries per slot. */
  get queueRatio(): number {
    return this.#admission.waitingTotal / this.#admission.limit
  }

  positionOf(priority: Priority): QueuePosition {
    return this.#admission.positionOf(priority)
  }

  get counters(): AdmissionCounters {
    return this.#admission.counters
  }

  /** Returns null if no slot is free. This is the hot path: it needs no promise and no timer. */
  tryEnter(priority: Priority, database = ''): Ticket | null {
    if (!this.#admission.hasFreeSlot || this.#closedFor !== null) return null
    const id = String(this.#sequence++)
    this.#admission.arrive(this.#clock.nowMs(), { id, priority, deadlineMs: Infinity })
    return this.#ticket(id, this.#laneOf(database))
  }

  /**
   * Returns a ticket even when no slot is free; see `Admission.admit`.
   * @throws MeshError the reason given to `close`
   */
  admit(): Ticket {
    if (this.#closedFor !== null) throw this.#closedFor
    const id = String(this.#sequence++)
    this.#admission.admit(id)
    return new Ticket(id, this.#finished)
  }

  /**
   * Waits for a slot.
   *
   * @throws MeshError ERR_OVERLOADED when the queue is full or a query of a higher priority
   * displaced this one, ERR_QUERY_TIMEOUT when the deadline passes first, both with details.started
   * `no`; the signal's reason; the reason given to `close`
   */
  async enter(
    priority: Priority,
    { signal, deadlineMs }: WaitLimits,
    database = '',
  ): Promise<Ticket> {
    signal.throwIfAborted()
    if (this.#closedFor !== null) throw this.#closedFor
    const nowMs = this.#clock.nowMs()
    const ticket = deadlineMs > nowMs ? this.tryEnter(priority, database) : null
    if (ticket !== null) return ticket
    const id = String(this.#sequence++)
    const onAbort = guarded((): void => {
      this.#settle(id)?.refuse(signal.reason)
      this.#perform(this.#admission.cancel(this.#clock.nowMs(), id))
    })
    try {
      return await new Promise<Ticket>((admit, refuse) => {
        const lane = this.#laneOf(database)
        lane.waiting[priority].add(id)
        this.#waiters.set(id, { query: { lane, priority, enteredMs: nowMs, admit, refuse } })
        signal.addEventListener('abort', onAbort, { once: true })
        this.#perform(this.#admission.arrive(nowMs, { id, priority, deadlineMs }))
        this.#startIfIdle(lane)
      })
    } finally {
      signal.removeEventListener('abort', onAbort)
    }
  }

  /** Refuses waiting and new queries. Running ones keep their tickets. */
  close(reason: MeshError): void {
    this.#closedFor = reason
    this.#timer.stop()
    for (const id of [...this.#waiters.keys()]) {
      this.#settle(id)?.refuse(reason)
      this.#admission.cancel(this.#clock.nowMs(), id)
    }
  }

  #laneOf(database: string): Lane {
    let lane = this.#lanes.get(database)
    if (lane === undefined) {
      for (const [name, other] of this.#lanes)
        if (other.running === 0 && firstOf(other) === undefined) this.#lanes.delete(name)
      lane = {
        running: 0,
        waiting: { critical: new Set(), high: new Set(), normal: new Set(), low: new Set() },
      }
      this.#lanes.set(database, lane)
    }
    return lane
  }

  #ticket(id: string, lane: Lane): Ticket {
    let isRunning = true
    lane.running++
    return new Ticket(id, (finish) => {
      if (!isRunning) return
      isRunning = false
      lane.running--
      this.#finished(finish)
      this.#startIfIdle(lane)
    })
  }

  #startIfIdle(lane: Lane): void {
    const admission = this.#admission
    if (lane.running > 0 || admission.waitingTotal === 0) return
    const id = firstOf(lane)
    if (id === undefined || this.running + this.admitted >= admission.options.limitMax) return
    this.#perform([...admission.cancel(this.#clock.nowMs(), id), ...admission.admit(id)])
  }

  #perform(effects: readonly AdmissionEffect[]): void {
    for (const effect of effects) {
      const waiter = this.#settle(effect.id)
      switch (effect.kind) {
        case 'start':
          waiter?.admit(this.#ticket(effect.id, waiter.lane))
          break
        case 'shed':
          waiter?.refuse(this.#overloaded(effect.reason, waiter.priority))
          break
        case 'expired':
          waiter?.refuse(
            new MeshError(
              'ERR_QUERY_TIMEOUT',
              `the query timed out after ${Math.round(this.#clock.nowMs() - waiter.enteredMs)} ms in the queue`,
              {
                details: { started: 'no' },
                nextStep:
                  'Allow more time with --timeout, or try again later; the query was not started.',
              },
            ),
          )
          break
      }
    }
    this.#timer.rearm()
  }

  #settle(id: string): WaitingQuery | null {
    const waiter = this.#waiters.get(id)
    if (waiter === undefined) return null
    this.#waiters.delete(id)
    const { query } = waiter
    query?.lane.waiting[query.priority].delete(id)
    waiter.query = null
    return query
  }

  #overloaded(reason: ShedReason, priority: Priority): MeshError {
    const { running, waitingTotal, waiting } = this.#admission
    const why = {
      'class-full': `${waiting[priority]} of priority ${priority} are waiting`,
      'queue-full': `${waitingTotal} are waiting, none with a lower priority`,
      displaced: 'one with a higher priority took its place in the queue',
    }[reason]
    return new MeshError('ERR_OVERLOADED', `${running} queries run here and ${why}`, {
      details: { started: 'no', retryable: true, reason, priority },
    })
  }
}

/** Returns the id of the oldest waiting query of the highest priority. */
function firstOf({ waiting }: Lane): string | undefined {
  for (const priority of PRIORITIES) for (const id of waiting[priority]) return id
  return undefined
}

/** Counters for the status of the node. */
export function admissionCounters(admission: AdmissionDriver): Readonly<Record<string, number>> {
  const { started, shed, aged, expired } = admission.counters
  const { running, admitted, waitingTotal: waiting, limit } = admission
  return {
    started,
    shedCritical: shed.critical,
    shedHigh: shed.high,
    shedNormal: shed.normal,
    shedLow: shed.low,
    aged,
    expired,
    running,
    admitted,
    waiting,
    limit: Math.floor(limit),
  }
}
