/** The results that a session's client has not read to their end. */
import { background } from '../../../base/background.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import type { Fetched } from '../machine/work.ts'

const KEEP_ALIVE_MS = 10_000

export interface Cursor {
  fetch(rowsMax: number, formats: readonly number[]): Promise<Fetched>
  close(): Promise<void>
  /** Buffers the remaining rows, so that the transaction can run another statement. */
  hold?(): Promise<void>
  keepAlive?(): void
}

export const NO_ROWS: Cursor = {
  fetch: () => Promise.resolve({ messages: Buffer.alloc(0), rows: 0, isAtEnd: true }),
  close: () => Promise.resolve(),
}

export class OpenCursors {
  readonly #clock: Clock
  readonly #cursors = new Map<number, Cursor>()
  /** It outlasts short results, each of which would otherwise need a timer. */
  #timer: Timer | null = null
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(id: number, cursor: Cursor): void {
    this.#cursors.set(id, cursor)
    if (this.#isClosed) background(this.closeAll())
    else if (this.#timer === null && cursor.keepAlive !== undefined) this.#keepAlive()
  }

  /** @throws SessionError */
  async fetch(id: number, rowsMax: number, formats: readonly number[]): Promise<Fetched> {
    const cursor = this.#cursors.get(id)
    if (cursor === undefined) throw new SessionError('34000', 'the result was closed')
    const fetched = await cursor.fetch(rowsMax, formats)
    if (fetched.isAtEnd && fetched.rows < rowsMax) this.#cursors.delete(id)
    return fetched
  }

  async close(id: number): Promise<void> {
    await this.#cursors.get(id)?.close()
    this.#cursors.delete(id)
  }

  async holdAll(): Promise<void> {
    for (const cursor of this.#cursors.values()) await cursor.hold?.()
  }

  /** Errors do not matter here, because the client has gone. */
  async closeAll(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    await Promise.allSettled([...this.#cursors.keys()].map((id) => this.close(id)))
  }

  /** Keeps results open while their client pauses. */
  #keepAlive(): void {
    this.#timer = this.#clock.setTimer(KEEP_ALIVE_MS, () => {
      for (const cursor of this.#cursors.values()) cursor.keepAlive?.()
      if (this.#cursors.size > 0) this.#keepAlive()
      else this.#timer = null
    })
  }
}
