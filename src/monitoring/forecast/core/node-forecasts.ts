/** The forecasters of a node: one for its CPU, and one for the query rate of each database. */
import type { Calendar } from './candidates.ts'
import { Forecaster } from './forecaster.ts'

export const STEP_MS = 300_000
export const DATABASES_MAX = 64

/** The means of five minutes in which the node ran. */
export interface MeasuredStep {
  readonly fromWallMs: number
  readonly cpuPercent: number
  /** Databases without queries may be missing. */
  readonly queriesPerSecond: ReadonlyMap<string, number>
}

export class NodeForecasts {
  readonly #calendar: Calendar
  readonly cpu: Forecaster
  readonly databases = new Map<string, Forecaster>()

  constructor(offsetMsAt: Calendar['offsetMsAt']) {
    this.#calendar = { stepMs: STEP_MS, offsetMsAt }
    this.cpu = new Forecaster(this.#calendar, 100)
  }

  /** `remember` only stores the step, which is enough for old ones and much cheaper. */
  handleStep(step: MeasuredStep, how: 'handleStep' | 'remember' = 'handleStep'): void {
    const { fromWallMs, cpuPercent, queriesPerSecond } = step
    this.cpu[how](fromWallMs, cpuPercent)
    for (const name of queriesPerSecond.keys())
      if (!this.databases.has(name) && this.databases.size < DATABASES_MAX)
        this.databases.set(name, new Forecaster(this.#calendar))
    for (const [name, forecaster] of this.databases)
      forecaster[how](fromWallMs, queriesPerSecond.get(name) ?? 0)
  }

  /** Forgets databases that are not served, but only if there is no room: they may return. */
  makeRoom(served: readonly string[]): void {
    for (const name of this.databases.keys())
      if (this.databases.size >= DATABASES_MAX && !served.includes(name))
        this.databases.delete(name)
  }
}
