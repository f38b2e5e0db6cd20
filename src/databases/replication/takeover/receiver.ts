/** The synchronous follower's end of a round: it answers only with what it has on disk. */
import { existsSync } from 'node:fs'
import { Semaphore } from '../../../base/semaphore.ts'
import type { State } from '../core/state.ts'
import type { Follower } from '../follower/follower.ts'
import { tailPathOf } from '../paths.ts'
import { isSameLog, type LogPlace, placeOf } from './core/log-tail.ts'
import { ANSWER_MS } from './sync-link.ts'
import { TailFile } from './tail-file.ts'
import type { Answer, Question } from './wire.ts'

const STATE_WAIT_MS = ANSWER_MS / 4
/** A primary that gives up on a round opens another link, so few rounds wait for a slow disk. */
const WAITING_MAX = 16

export class Receiver {
  readonly #path: string
  readonly #follower: Follower
  readonly #turns = new Semaphore({ slots: 1, waitingMax: WAITING_MAX })
  #tail: TailFile | null = null
  #isClosed = false

  constructor(folder: string, follower: Follower) {
    this.#path = tailPathOf(folder)
    this.#follower = follower
  }

  /** The end of the confirmed log; null before the first round of this run. */
  get place(): LogPlace | null {
    const state = this.#follower.store.served?.state
    return state === undefined ? null : (this.#tail?.endOf(placeOf(state)) ?? null)
  }

  /** @throws Error with the reason why the copy cannot be synchronous */
  async receive(
    question: Extract<Question, { type: 'log' | 'state' }>,
    bytes: Uint8Array,
  ): Promise<Answer> {
    const follower = this.#follower
    if (question.type === 'state') {
      const { run, sequence } = question
      const isServed = (): boolean =>
        follower.served?.run === run && follower.served.sequence >= sequence
      const isStuck = !(await follower.until(isServed, STATE_WAIT_MS)) && follower.isStuck
      if (isStuck) throw follower.problem ?? new Error('it does not advance')
    }
    return await this.#withTail(async (tail) => {
      const state = await follower.store.syncServed()
      if (state === null) throw new Error('its copy is not whole')
      const served = placeOf(state)
      if (question.type === 'log') {
        const { place } = question
        const end = tail.endOf(served)
        const isNew = place.logBytes + bytes.length > end.logBytes
        if (isSameLog(place, end) && place.logBytes <= end.logBytes && isNew)
          await tail.append({ ...place, bytes }, served)
      }
      const { doneBytes } = follower.progress ?? {}
      return { type: 'held', sequence: state.stamp.sequence, place: tail.endOf(served), doneBytes }
    })
  }

  /** Returns the confirmed commits that a state lacks, as the bytes that continue its log. */
  async logAfter(state: State): Promise<Buffer> {
    if (!existsSync(this.#path)) return Buffer.alloc(0)
    const pieces = await this.#withTail((tail) => Promise.resolve(tail.after(placeOf(state))))
    return Buffer.concat(pieces.map(({ bytes }) => bytes))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#turns.close(() => new Error('it has stopped following'))
    await this.#tail?.close()
  }

  async #withTail<T>(work: (tail: TailFile) => Promise<T>): Promise<T> {
    const release = await this.#turns.acquire()
    try {
      if (this.#isClosed) throw new Error('it has stopped following')
      return await work((this.#tail ??= await TailFile.open(this.#path)))
    } finally {
      release()
    }
  }
}
