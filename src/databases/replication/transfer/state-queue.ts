/**
 * Keeps several requests for states open on one link. With a single one, a commit that follows
 * another would wait at a far source until the next request arrives, for up to a round trip.
 */
import type { Clock } from '../../../base/time/clock.ts'
import type { StateVersion } from '../core/state.ts'
import type { StateQuestion } from '../types.ts'
import type { Link, ReceivedState } from './link.ts'

const OPEN_MAX = 4
/** After a longer build, the source may no longer have the blocks of the states that wait here. */
const KEPT_MS = 1_000

interface Asked {
  readonly atMs: number
  readonly answered: Promise<ReceivedState>
  answer?: ReceivedState
}

export class StateQueue {
  readonly link: Link
  readonly #clock: Clock
  #asked: Asked[] = []
  /** The last state that was returned. The open requests go on from it. */
  #last: { readonly stamp: StateVersion; readonly atMs: number } | null = null

  constructor(link: Link, clock: Clock) {
    this.link = link
    this.#clock = clock
  }

  /** Returns the newest state that has arrived, or else the next. @throws MeshError */
  async next(question: StateQuestion, asksAhead: boolean): Promise<ReceivedState> {
    const { held, holdMs, missed } = question
    const [last, nowMs] = [this.#last, this.#clock.nowMs()]
    const isHeld = held?.run === last?.stamp.run && held?.sequence === last?.stamp.sequence
    const isRecent = last !== null && nowMs - last.atMs < KEPT_MS
    const goesOn = isHeld && isRecent && holdMs > 0 && missed.length === 0
    if (!goesOn) this.#asked = []
    this.#last = null
    const wanted = goesOn && asksAhead ? OPEN_MAX : 1
    while (this.#asked.length < wanted) this.#ask(question)

    let asked = this.#asked.shift() as Asked
    let answer = await asked.answered
    while (answer.relation === 'follows' && this.#asked[0]?.answer !== undefined) {
      const later = this.#asked[0].answer
      answer = { ...later, logEnd: Buffer.concat([answer.logEnd, later.logEnd]) }
      asked = this.#asked.shift() as Asked
    }
    this.#last = { stamp: answer.state.stamp, atMs: this.#clock.nowMs() }
    return { ...answer, queuedMs: asked.atMs + (answer.queuedMs ?? 0) - nowMs }
  }

  #ask(question: StateQuestion): void {
    const atMs = this.#clock.nowMs()
    const asked: Asked = { atMs, answered: this.link.askState(question, this.#asked.length > 0) }
    // `next` throws the error of a request in its turn, unless it has dropped the request.
    asked.answered.then((answer) => (asked.answer = answer)).catch(() => undefined)
    this.#asked.push(asked)
  }
}
