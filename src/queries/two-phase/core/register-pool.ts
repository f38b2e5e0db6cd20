/**
 * The registers of a coordinator: those of running commits, and those that are free for the next.
 */
import { assert } from '../../../base/core/assert.ts'
import type { Register } from './registers.ts'

/** Time after which a free register is given up, so that a sweep can delete it. */
export const FREE_MS_MAX = 30_000

export class RegisterPool {
  /** Free registers by key, in the order of their release. */
  readonly #free = new Map<string, { readonly register: Register; readonly sinceMs: number }>()
  /** Versions of the registers in use, by key. */
  readonly #used = new Map<string, number>()

  /** Takes the free register of a commit point site that was released last; null if it has none. */
  take(nowMs: number, site: string): Register | null {
    this.#expire(nowMs)
    const free = [...this.#free.values()].findLast(({ register }) => register.decider === site)
    if (free === undefined) return null
    this.#free.delete(free.register.key)
    this.use(free.register)
    return free.register
  }

  use({ key, version }: Register): void {
    assert(!this.#free.has(key), 'a register in use is not free')
    this.#used.set(key, version)
  }

  /** Leaves the register to recovery and sweeps. */
  drop({ key }: Register): void {
    this.#used.delete(key)
  }

  /** Frees a register. No prepared transaction may have this version, or need the last marker. */
  release(nowMs: number, register: Register): void {
    assert(!this.#free.has(register.key), 'a register is released once')
    this.drop(register)
    this.#free.set(register.key, { register, sinceMs: nowMs })
  }

  /** Forgets the free registers of a site that has refused one: it may have been replaced. */
  forget(site: string): void {
    for (const [key, { register }] of this.#free)
      if (register.decider === site) this.#free.delete(key)
  }

  /** Whether this coordinator may still decide with this version of the register. */
  holds(nowMs: number, { key, version }: Pick<Register, 'key' | 'version'>): boolean {
    this.#expire(nowMs)
    return (this.#used.get(key) ?? this.#free.get(key)?.register.version) === version
  }

  #expire(nowMs: number): void {
    for (const [key, { sinceMs }] of this.#free) {
      if (nowMs - sinceMs < FREE_MS_MAX) return
      this.#free.delete(key)
    }
  }
}
