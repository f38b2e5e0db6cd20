/**
 * Deletes the registers of one site that no coordinator uses any more. A commit marker stays
 * until each of its participants has shown that it no longer holds the transaction: all of them
 * were prepared before the marker was written, so none can appear later.
 *
 * Sweeps begin when the site is used, and end when it has no registers. The driver answers each
 * `read`. A question or a removal that fails is repeated by the next sweep.
 */
import { readName } from './prepared-names.ts'
import type { Presence } from './recovery.ts'
import { type Participant, readMarker, type StoredRegister } from './registers.ts'

export type SweepEffect =
  | { readonly kind: 'read' }
  /** Ask the coordinator whether it holds the register. */
  | { readonly kind: 'ask'; readonly register: StoredRegister }
  /** List the prepared transactions at the primary of each database. */
  | {
      readonly kind: 'list'
      readonly register: StoredRegister
      readonly databases: readonly string[]
    }
  /** Delete the register if it still has this version. */
  | { readonly kind: 'remove'; readonly register: StoredRegister }

export interface Listing extends Participant {
  readonly names: readonly string[]
}

export const SWEEP_MS = 30_000

export class Sweep {
  /** Versions by key at the last sweep. A register that has changed since is in use. */
  #versions = new Map<string, number>()
  #dueMs: number | null = null
  #isReading = false

  /** A register of the commit point site was created or written. */
  handleUse(nowMs: number): SweepEffect[] {
    this.#dueMs ??= nowMs + SWEEP_MS
    return []
  }

  /** @param registers null if the commit point site did not answer */
  handleRead(nowMs: number, registers: readonly StoredRegister[] | null): SweepEffect[] {
    this.#isReading = false
    if (registers?.length !== 0) this.#dueMs = nowMs + SWEEP_MS
    if (registers === null) return []
    const unchanged = registers.filter(({ key, version }) => this.#versions.get(key) === version)
    this.#versions = new Map(registers.map(({ key, version }) => [key, version]))
    return unchanged.map((register) => ({ kind: 'ask', register }))
  }

  handlePresence(register: StoredRegister, presence: Presence): SweepEffect[] {
    if (presence !== 'left') return []
    const marker = readMarker(register.value)
    if (marker?.outcome !== 'commit') return [{ kind: 'remove', register }]
    const databases = marker.participants.map(({ database }) => database)
    return [{ kind: 'list', register, databases }]
  }

  /** @param listings those of the databases that have answered */
  handleListings(register: StoredRegister, listings: readonly Listing[]): SweepEffect[] {
    const hasBranch = (name: string): boolean => readName(name)?.register.key === register.key
    const isFinished = ({ database, store }: Participant): boolean =>
      listings.some(
        (one) => one.database === database && one.store === store && !one.names.some(hasBranch),
      )
    const participants = readMarker(register.value)?.participants ?? []
    return participants.every(isFinished) ? [{ kind: 'remove', register }] : []
  }

  nextDeadlineMs(): number | null {
    return this.#isReading ? null : this.#dueMs
  }

  handleTimeout(nowMs: number): SweepEffect[] {
    if (nowMs < (this.nextDeadlineMs() ?? Infinity)) return []
    this.#dueMs = null
    this.#isReading = true
    return [{ kind: 'read' }]
  }
}
