/** A program that holds leases from time to time, and reads and changes values. */
import type { Random } from '../../../src/base/core/random.ts'
import type { Lease, LeaseService } from '../../../src/coordination/leases/leases.ts'
import type { Coordination } from '../../../src/coordination/coordination.ts'

export interface WorkloadDeps {
  readonly agreement: Coordination
  readonly leases: LeaseService
  readonly random: Random
  readonly nowMs: () => number
  readonly sleep: (ms: number) => Promise<void>
  /** Called when the program starts to act as the holder of the lease. */
  readonly onUse: (lease: Lease) => void
  /** Called when the program stops acting as the holder, and releases the lease. */
  readonly onLeave: (lease: Lease) => void
}

const LEASES = ['backup', 'report']
const KEYS = ['colour', 'size']
const TTLS_MS = [1_000, 2_000]
const PAUSE_MS_MAX = 700

export class Workload {
  readonly #deps: WorkloadDeps
  #isOver = false

  constructor(deps: WorkloadDeps) {
    this.#deps = deps
  }

  /** Rejects only with errors that the group does not explain. */
  async run(): Promise<void> {
    await Promise.all([this.#repeat(() => this.#useLease()), this.#repeat(() => this.#useValue())])
  }

  /** Starts no further calls. Calls under way still finish. */
  finish(): void {
    this.#isOver = true
  }

  async #repeat(step: () => Promise<void>): Promise<void> {
    while (!this.#isOver) {
      await this.#deps.sleep(this.#between(0, PAUSE_MS_MAX))
      try {
        await step()
      } catch (error) {
        // Ignore expected errors: no quorum, a lost lease, or a value changed by another client.
        if ((error as Error).name !== 'MeshError') throw error
      }
    }
  }

  async #useLease(): Promise<void> {
    const { leases, nowMs, sleep, onUse, onLeave } = this.#deps
    const ttlMs = this.#pick(TTLS_MS)
    const waitMs = this.#chance(0.3) ? 1_500 : null
    const lease = await leases.acquire(
      this.#pick(LEASES),
      waitMs === null ? { ttlMs } : { ttlMs, waitMs },
    )
    const untilMs = nowMs() + this.#between(0, 1_500)
    while (lease.remainingMs() > 0 && nowMs() < untilMs) {
      onUse(lease)
      await sleep(this.#between(50, 500))
    }
    onLeave(lease)
    await lease.release()
  }

  async #useValue(): Promise<void> {
    const { agreement } = this.#deps
    const { signal } = new AbortController()
    const key = this.#pick(KEYS)
    const value = this.#chance(0.1) ? null : String(Math.floor(this.#deps.random() * 1e6))
    if (this.#chance(0.4)) {
      await agreement.change({ key, value, ifVersion: null }, signal)
      return
    }
    const values = await agreement.values('', signal)
    if (this.#chance(0.5)) return
    const ifVersion = values.find((one) => one.key === key)?.version ?? 0
    await agreement.change({ key, value, ifVersion }, signal)
  }

  #between(min: number, max: number): number {
    return min + this.#deps.random() * (max - min)
  }

  #chance(probability: number): boolean {
    return this.#deps.random() < probability
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#deps.random() * items.length)] as T
  }
}
