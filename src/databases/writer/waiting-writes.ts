/** The writes that wait while one database has no primary, as during a failover. */
import { type Clock, pause, type Timer } from '../../base/time/clock.ts'
import { MeshError } from '../../base/errors.ts'

/** Bounds the waiting writes of all databases together. Clients rarely have as many. */
const WAITING_MAX = 10_000
const POLL_INTERVAL_MS = 20

export interface WaitingWritesDeps {
  readonly database: string
  readonly hasWriter: () => boolean
  /** Shared by all databases. */
  readonly total: { waitingWrites: number }
  readonly clock: Clock
}

export class WaitingWrites {
  readonly #deps: WaitingWritesDeps
  readonly #waiting = new Set<{ readonly untilMs: number; readonly end: () => void }>()
  #timer: Timer | null = null

  constructor(deps: WaitingWritesDeps) {
    this.#deps = deps
  }

  /** @throws MeshError ERR_NO_PRIMARY when too many writes wait */
  async wait(untilMs: number, signal: AbortSignal): Promise<void> {
    const { database, total } = this.#deps
    if (total.waitingWrites >= WAITING_MAX)
      throw new MeshError(
        'ERR_NO_PRIMARY',
        `${database} has no primary at the moment, and ${WAITING_MAX} writes wait for one already`,
        { details: { database, started: 'no' } },
      )
    const { promise, resolve } = Promise.withResolvers<void>()
    const end = (): void => {
      resolve()
    }
    const entry = { untilMs, end }
    this.#waiting.add(entry)
    total.waitingWrites++
    signal.addEventListener('abort', end, { once: true })
    this.#arm()
    await promise
    this.#waiting.delete(entry)
    total.waitingWrites--
    signal.removeEventListener('abort', end)
  }

  async untilEmpty(untilMs: number): Promise<void> {
    const { clock } = this.#deps
    while (this.#waiting.size > 0 && clock.nowMs() < untilMs) await pause(clock, POLL_INTERVAL_MS)
  }

  stop(): void {
    this.#timer?.cancel()
    for (const { end } of this.#waiting) end()
  }

  #arm(): void {
    const { clock, hasWriter } = this.#deps
    this.#timer ??= clock.setTimer(POLL_INTERVAL_MS, () => {
      this.#timer = null
      if (this.#waiting.size === 0) return
      const isUp = hasWriter()
      const nowMs = clock.nowMs()
      for (const { untilMs, end } of this.#waiting) if (isUp || nowMs >= untilMs) end()
      this.#arm()
    })
  }
}
