/** Virtual time and seeded chance, and the processes that run in them. */
import { createRandom, type Random, randomInteger } from '../../../src/base/core/random.ts'
import { toError } from '../../../src/base/errors.ts'
import type { Clock, Timer } from '../../../src/base/time/clock.ts'
import { EventQueue } from '../event-queue.ts'

const WALL_START_MS = 1_800_000_000_000
/** Time passes in each timer, so that rounding cannot make one fire for ever. */
const TIMER_MS_MIN = 0.01
/** A run that needs more events has a busy loop. */
const EVENTS_MAX = 300_000

/** Returns false if it had nothing to do. */
type Event = () => boolean

export class Scheduler {
  readonly seed: number
  readonly random: Random
  /** The history of the run, for its reader and for comparing two runs. */
  readonly trace: string[] = []
  readonly #queue = new EventQueue<Event>()
  #events = 0
  #failure: Error | null = null

  constructor(seed: number) {
    this.seed = seed
    this.random = createRandom(seed)
  }

  get nowMs(): number {
    return this.#queue.nowMs
  }

  below(bound: number): number {
    return randomInteger(this.random, bound)
  }

  chance(ratio: number): boolean {
    return ratio > 0 && this.random() < ratio
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T
  }

  note(line: string): void {
    this.trace.push(`${this.nowMs.toFixed(1)} ${line}`)
  }

  /** Ends the run after this event. The first failure counts. */
  fail(reason: unknown): void {
    this.note(`FAILED: ${toError(reason).message}`)
    this.#failure ??= toError(reason)
  }

  after(ms: number, run: () => void): void {
    this.push(this.nowMs + ms, () => (run(), true))
  }

  push(atMs: number, event: Event): void {
    this.#queue.push(atMs, 0, event)
  }

  /** Runs the events of a span of time. All promises settle between two events. @throws Error */
  async pass(ms: number): Promise<void> {
    const untilMs = this.nowMs + ms
    await new Promise(setImmediate)
    for (let event; this.#failure === null && (event = this.#queue.next(untilMs)) !== null;) {
      if (!event()) continue
      if (++this.#events > EVENTS_MAX) this.fail('the nodes are in a busy loop')
      await new Promise((resolve) => process.nextTick(resolve))
    }
    if (this.#failure !== null) throw this.#failure
  }

  /** Returns whether the condition has come to hold within the time. */
  async until(holds: () => boolean, withinMs: number): Promise<boolean> {
    for (const untilMs = this.nowMs + withinMs; this.nowMs < untilMs && !holds();)
      await this.pass(100)
    return holds()
  }
}

/**
 * One run of a program, with a clock of its own that drifts. All that it waits for arrives through
 * `setTimer`, so none of its code runs after its end.
 */
export class Process implements Clock {
  readonly name: string
  isAlive = true
  frozenUntilMs = 0
  readonly #scheduler: Scheduler
  readonly #rate: number
  readonly #offsetMs: number

  constructor(scheduler: Scheduler, name: string) {
    this.name = name
    this.#scheduler = scheduler
    this.#rate = 0.98 + 0.04 * scheduler.random()
    this.#offsetMs = scheduler.below(10_000) - scheduler.nowMs * this.#rate
  }

  get isRunning(): boolean {
    return this.isAlive && this.#scheduler.nowMs >= this.frozenUntilMs
  }

  nowMs(): number {
    return this.#offsetMs + this.#scheduler.nowMs * this.#rate
  }

  wallMs(): number {
    return WALL_START_MS + Math.floor(this.#scheduler.nowMs)
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const scheduler = this.#scheduler
    let isCancelled = false
    const event = (): boolean => {
      if (isCancelled || !this.isAlive) return false
      if (this.isRunning) callback()
      else scheduler.push(this.frozenUntilMs, event)
      return true
    }
    scheduler.push(scheduler.nowMs + Math.max(0, delayMs) / this.#rate + TIMER_MS_MIN, event)
    return { cancel: () => (isCancelled = true) }
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.setTimer(ms, resolve))
  }
}
