/**
 * The slots of open transactions on this node, and the queues in front of them: one for each
 * database, whose engine may hold fewer transactions than the node, then one for the node. A begin
 * waits here before it takes anything that queries need, so that neither waits for the other.
 *
 * A begin waits until its deadline while its queue moves. If no slot becomes free for a while, it
 * is refused: the slots may be held by transactions that wait for this very begin.
 */
import { anySignal } from '../../base/any-signal.ts'
import { Admission } from '../admission/core/admission.ts'
import type { Priority } from '../../base/core/priority.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { AdmissionDriver, type Ticket } from '../admission/admission-driver.ts'

/**
 * Time without a freed slot after which a begin is refused. It is shorter than the idle timeout, so
 * that the transactions that hold the slots survive.
 */
export const STANDSTILL_MS = 20_000

export interface SlotRequest {
  readonly priority: Priority
  readonly signal: AbortSignal
  /** Latest useful start, on the monotonic clock. */
  readonly deadlineMs: number
  /** If false, refuse instead of waiting, because another copy may have a free slot. */
  readonly mayWait: boolean
}

interface Queue {
  readonly admission: AdmissionDriver
  /** Time at which the last slot became free. */
  freedMs: number
}

export class TransactionSlots {
  readonly #clock: Clock
  readonly #openMax: number
  readonly #node: Queue
  readonly #databases = new Map<string, Queue>()

  /** `openMax` must be at least 1. */
  constructor(clock: Clock, openMax: number) {
    this.#clock = clock
    this.#openMax = openMax
    this.#node = this.#queue(openMax)
  }

  /** Begins that wait for a slot. */
  get waiting(): number {
    let waiting = this.#node.admission.waitingTotal
    for (const { admission } of this.#databases.values()) waiting += admission.waitingTotal
    return waiting
  }

  /**
   * Waits for a slot, and returns the function that frees it. `databaseMax`: transactions that the
   * engine of the database can hold.
   * @throws MeshError ERR_OVERLOADED, ERR_QUERY_TIMEOUT; the signal's reason
   */
  async enter(database: string, databaseMax: number, request: SlotRequest): Promise<() => void> {
    if (databaseMax >= this.#openMax) return await this.#take(this.#node, request)
    const known = this.#databases.get(database)
    const queue = known?.admission.limit === databaseMax ? known : this.#queue(databaseMax)
    this.#databases.set(database, queue)
    const leave = await this.#take(queue, request)
    try {
      const leaveNode = await this.#take(this.#node, request)
      return () => {
        leaveNode()
        leave()
      }
    } catch (error) {
      leave()
      throw error
    }
  }

  #queue(limit: number): Queue {
    const admission = new Admission({ limitMin: limit, limitInitial: limit, limitMax: limit })
    return { admission: new AdmissionDriver(admission, this.#clock), freedMs: -Infinity }
  }

  async #take(queue: Queue, request: SlotRequest): Promise<() => void> {
    const ticket = queue.admission.tryEnter(request.priority) ?? (await this.#wait(queue, request))
    return () => {
      queue.freedMs = this.#clock.nowMs()
      // The limit is fixed, and admission learns nothing from a failed run.
      ticket.finish('failed', 0)
    }
  }

  async #wait(
    queue: Queue,
    { priority, signal, deadlineMs, mayWait }: SlotRequest,
  ): Promise<Ticket> {
    const { admission } = queue
    if (!mayWait) throw overloadedError(admission, '')
    const standstill = new AbortController()
    let timer: Timer | null = null
    const watch = (sinceMs: number): void => {
      timer = this.#clock.setTimer(sinceMs + STANDSTILL_MS - this.#clock.nowMs(), () => {
        if (queue.freedMs > sinceMs) watch(queue.freedMs)
        else
          standstill.abort(
            overloadedError(admission, `, and none has ended for ${STANDSTILL_MS} ms`),
          )
      })
    }
    watch(this.#clock.nowMs())
    try {
      const left = anySignal([signal, standstill.signal])
      return await admission.enter(priority, { signal: left, deadlineMs })
    } catch (error) {
      const isQueueFull = error instanceof MeshError && error.code === 'ERR_OVERLOADED'
      if (!isQueueFull || standstill.signal.aborted) throw error
      throw overloadedError(admission, `, and ${admission.waitingTotal} wait for a slot`)
    } finally {
      ;(timer as Timer | null)?.cancel()
    }
  }
}

function overloadedError({ running }: AdmissionDriver, because: string): MeshError {
  return new MeshError(
    'ERR_OVERLOADED',
    `${running} transactions are open here, which is the limit${because}`,
    { details: { started: 'no', reason: 'transactions' } },
  )
}
