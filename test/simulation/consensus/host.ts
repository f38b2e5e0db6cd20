/**
 * Simulates a machine: a clock that runs slightly too fast or too slow, a wall clock that jumps,
 * and a process that can be suspended or killed at any moment.
 */
import type { Clock, Timer } from '../../../src/base/time/clock.ts'
import type { World } from './world.ts'

/** Minimum lateness of timers, as in Node. No machine may count on less. */
const TIMER_LATENESS_MS = 0.05

export class Host {
  readonly world: World
  readonly number: number
  /** Local milliseconds in a true millisecond. */
  readonly rate: number
  readonly #startMs: number
  #wallOffsetMs = 1.7e12

  constructor(world: World, number: number, rate: number) {
    this.world = world
    this.number = number
    this.rate = rate
    this.#startMs = world.between(0, 1e6)
  }

  nowMs(): number {
    return this.#startMs + this.world.nowMs * this.rate
  }

  wallMs(): number {
    return this.nowMs() + this.#wallOffsetMs
  }

  jumpWallClock(byMs: number): void {
    this.#wallOffsetMs += byMs
  }
}

/** One run of a program. A restart creates another run. */
export class Run implements Clock {
  readonly host: Host
  readonly #usesPromises: boolean
  #isEnded = false
  #isPaused = false
  #dueTimers: Array<() => void> = []
  #arrived: Array<() => void> = []

  /** @param usesPromises true for clients, whose promises settle before the next event */
  constructor(host: Host, usesPromises = false) {
    this.host = host
    this.#usesPromises = usesPromises
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  nowMs(): number {
    return this.host.nowMs()
  }

  wallMs(): number {
    return this.host.wallMs()
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    let isCancelled = false
    const fire = (): void => {
      if (!isCancelled) callback()
    }
    this.host.world.after(Math.max(0, delayMs) / this.host.rate + TIMER_LATENESS_MS, () => {
      if (this.#isPaused) this.#dueTimers.push(fire)
      else this.#do(fire)
    })
    return { cancel: () => void (isCancelled = true) }
  }

  /** Delivers an event from outside the program: a message, or an answer of its disk. */
  arrive(action: () => void): void {
    if (this.#isPaused) this.#arrived.push(action)
    else this.#do(action)
  }

  pause(): void {
    this.#isPaused = true
  }

  /** Continues as Node's event loop does after a SIGCONT: due timers first, then waiting events. */
  resume(): void {
    this.#isPaused = false
    const waiting = [...this.#dueTimers, ...this.#arrived]
    this.#dueTimers = []
    this.#arrived = []
    for (const action of waiting) this.#do(action)
  }

  end(): void {
    this.#isEnded = true
    this.#isPaused = false
    this.#dueTimers = []
    this.#arrived = []
  }

  #do(action: () => void): void {
    if (this.#isEnded) return
    action()
    if (this.#usesPromises) this.host.world.notePromises()
  }
}
