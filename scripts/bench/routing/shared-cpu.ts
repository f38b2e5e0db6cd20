/** Processor sharing: with more jobs than cores, each gets an equal part of them. */
import type { Clock, Timer } from '../../../src/base/time/clock.ts'

interface Job {
  /** The job's end, on the CPU's measure of work done per job. */
  endsAt: number
  done: () => void
}

export class SharedCpu {
  readonly #clock: Clock
  readonly #cores: number
  readonly #jobs = new Set<Job>()
  /** Milliseconds of CPU that each job has had since the start. */
  #servedMs = 0
  #updatedAtMs = 0
  #usedMs = 0
  #timer: Timer | null = null

  constructor(clock: Clock, cores: number) {
    this.#clock = clock
    this.#cores = cores
  }

  /** CPU use since the last call. */
  readonly readPercent = this.percentReader()

  /** The jobs that a new one finds ahead of it, for each core. */
  get jobsAhead(): number {
    return Math.max(0, (this.#jobs.size + 1) / this.#cores - 1)
  }

  /** Returns a function that gives the CPU use since its last call. */
  percentReader(): () => number {
    let last = { atMs: 0, usedMs: 0 }
    return () => {
      this.#update()
      const before = last
      last = { atMs: this.#clock.nowMs(), usedMs: this.#usedMs }
      const capacityMs = (last.atMs - before.atMs) * this.#cores
      return capacityMs <= 0 ? 0 : Math.min(100, (100 * (last.usedMs - before.usedMs)) / capacityMs)
    }
  }

  /** Returns the function that stops the work. */
  work(ms: number, done: () => void): () => void {
    this.#update()
    const job: Job = { endsAt: this.#servedMs + ms, done }
    this.#jobs.add(job)
    this.#rearm()
    return () => {
      this.#update()
      this.#jobs.delete(job)
      this.#rearm()
    }
  }

  #speed(): number {
    return Math.min(1, this.#cores / this.#jobs.size)
  }

  #update(): void {
    const elapsedMs = this.#clock.nowMs() - this.#updatedAtMs
    this.#updatedAtMs = this.#clock.nowMs()
    if (this.#jobs.size === 0) return
    this.#servedMs += elapsedMs * this.#speed()
    this.#usedMs += elapsedMs * Math.min(this.#cores, this.#jobs.size)
  }

  #rearm(): void {
    this.#timer?.cancel()
    this.#timer = null
    let next: Job | null = null
    for (const job of this.#jobs) if (next === null || job.endsAt < next.endsAt) next = job
    if (next === null) return
    const due = next
    this.#timer = this.#clock.setTimer(
      Math.max(0, due.endsAt - this.#servedMs) / this.#speed(),
      () => {
        this.#update()
        this.#jobs.delete(due)
        this.#rearm()
        due.done()
      },
    )
  }
}
