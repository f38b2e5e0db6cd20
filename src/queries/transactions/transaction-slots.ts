/**
 * The places of open transactions on this node, and the lines in front of them: one for each
 * database, whose engine may hold fewer transactions than the node, then one for the node. A begin
 * waits here before it takes anything that queries need, so that neither waits for the other.
 *
 * A begin waits until its deadline while its line moves. If no place becomes free for a while, it
 * is refused: the places may be held by transactions that wait for this very begin.
 */
import { QueryGate } from '../admission/core/admission.ts'
import type { Priority } from '../../base/core/priority.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { QueryGateDriver, type Ticket } from '../admission/admission-driver.ts'

/** Shorter than the idle time of transactions, so that the ones that hold the places survive. */
export const STANDSTILL_MS = 20_000

export interface PlaceRequest {
  readonly priority: Priority
  readonly signal: AbortSignal
  /** Monotonic. */
  readonly deadlineMs: number
  /** False: another copy may have a free place, so refuse instead of waiting. */
  readonly mayWait: boolean
}

interface Line {
  readonly gate: QueryGateDriver
  /** Time at which the last place became free. */
  freedMs: number
}

export class TransactionPlaces {
  readonly #clock: Clock
  readonly #openMax: number
  readonly #node: Line
  readonly #databases = new Map<string, Line>()

  /** `openMax` must be at least 1. */
  constructor(clock: Clock, openMax: number) {
    this.#clock = clock
    this.#openMax = openMax
    this.#node = this.#line(openMax)
  }

  /** Begins that wait for a place. */
  get waiting(): number {
    let waiting = this.#node.gate.waitingTotal
    for (const { gate } of this.#databases.values()) waiting += gate.waitingTotal
    return waiting
  }

  /**
   * Waits for a place, and returns the function that frees it. `databaseMax`: transactions that the
   * engine of the database can hold.
   * @throws MeshError ERR_OVERLOADED, ERR_QUERY_TIMEOUT; the signal's reason
   */
  async enter(database: string, databaseMax: number, request: PlaceRequest): Promise<() => void> {
    if (databaseMax >= this.#openMax) return await this.#take(this.#node, request)
    const known = this.#databases.get(database)
    const line = known?.gate.limit === databaseMax ? known : this.#line(databaseMax)
    this.#databases.set(database, line)
    const leave = await this.#take(line, request)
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

  #line(limit: number): Line {
    const gate = new QueryGate({ limitMin: limit, limitInitial: limit, limitMax: limit })
    return { gate: new QueryGateDriver(gate, this.#clock), freedMs: -Infinity }
  }

  async #take(line: Line, request: PlaceRequest): Promise<() => void> {
    const ticket = line.gate.tryEnter(request.priority) ?? (await this.#wait(line, request))
    return () => {
      line.freedMs = this.#clock.nowMs()
      // A failed run teaches the gate nothing, and its limit is fixed.
      ticket.finish('failed', 0)
    }
  }

  async #wait(
    line: Line,
    { priority, signal, deadlineMs, mayWait }: PlaceRequest,
  ): Promise<Ticket> {
    const { gate } = line
    if (!mayWait) throw overloadedError(gate, '')
    const standstill = new AbortController()
    let timer: Timer | null = null
    const watch = (sinceMs: number): void => {
      timer = this.#clock.setTimer(sinceMs + STANDSTILL_MS - this.#clock.nowMs(), () => {
        if (line.freedMs > sinceMs) watch(line.freedMs)
        else standstill.abort(overloadedError(gate, `, and none has ended for ${STANDSTILL_MS} ms`))
      })
    }
    watch(this.#clock.nowMs())
    try {
      const left = AbortSignal.any([signal, standstill.signal])
      return await gate.enter(priority, { signal: left, deadlineMs })
    } catch (error) {
      const isLineFull = error instanceof MeshError && error.code === 'ERR_OVERLOADED'
      if (!isLineFull || standstill.signal.aborted) throw error
      throw overloadedError(gate, `, and ${gate.waitingTotal} wait for a place`)
    } finally {
      ;(timer as Timer | null)?.cancel()
    }
  }
}

function overloadedError({ running }: QueryGateDriver, because: string): MeshError {
  return new MeshError(
    'ERR_OVERLOADED',
    `${running} transactions are open here, which is the limit${because}`,
    { details: { started: 'no', reason: 'transactions' } },
  )
}
