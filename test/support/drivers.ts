/** Set-up for tests that run one driver among fakes, in virtual time. */
import { expect } from 'vitest'
import { settle, VirtualClock } from './clock.ts'

const STEP_MS = 100
const WAIT_MS_MAX = 700_000

export const NEVER = new AbortController().signal
export const done = (): Promise<void> => Promise.resolve()
export const hangs = (): Promise<never> => new Promise(() => undefined)
export const like = (form: RegExp): unknown => expect.stringMatching(form)

/** Passes an object that has only the members which the driver uses. */
export const fake = (members: object): never => members as never

export class DriverClock extends VirtualClock {
  /** Lets the work that has begun set its timers first. */
  override async pass(byMs: number): Promise<void> {
    await settle(1)
    await super.pass(byMs)
  }

  /** Lets time pass until the work has ended. Returns its result or error, and its duration. */
  async timed<T>(work: Promise<T>): Promise<{ ms: number; value?: T; error?: unknown }> {
    const startMs = this.nowMs()
    const ends: Array<{ ms: number; value?: T; error?: unknown }> = []
    work.then(
      (value) => ends.push({ ms: this.nowMs() - startMs, value }),
      (error: unknown) => ends.push({ ms: this.nowMs() - startMs, error }),
    )
    await settle(1)
    while (ends[0] === undefined) {
      if (this.nowMs() - startMs > WAIT_MS_MAX) throw new Error('the work does not end')
      await this.pass(STEP_MS)
    }
    return ends[0]
  }
}

/** Matches the result of `timed` for work that has failed after `ms`. */
export function failure(ms: number, message: RegExp, fields: object = {}): object {
  return { ms, error: expect.objectContaining({ message: like(message), ...fields }) as unknown }
}
