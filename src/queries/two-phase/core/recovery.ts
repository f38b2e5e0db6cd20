/**
 * Finishes the prepared transactions of one PostgreSQL database that their coordinators have left.
 * It runs beside the primary, and scans for ever: a slow prepare may land after its abort.
 *
 * Only the register makes an outcome safe. The question to the coordinator merely spares
 * transactions that are slow, so a wrong suspicion costs an abort and nothing else.
 *
 * The driver answers each effect exactly once, if need be with a failure after a timeout.
 */
import { assert } from '../../../base/core/assert.ts'
import { type PreparedName, readName } from './prepared-names.ts'
import { type Outcome, outcomeOf, type Register, type Verdict } from './registers.ts'

/** `left`: the coordinator has given the register up, or is gone. `silent`: it does not answer. */
export type Presence = 'holds' | 'left' | 'silent'

/** Why a transaction is still prepared. */
export type Obstacle =
  'coordinator-silent' | 'site-silent' | 'site-replaced' | 'site-restored' | 'finish-failed'

export type RecoveryEffect =
  /** List the prepared transactions. */
  | { readonly kind: 'scan' }
  | { readonly kind: 'ask' | 'settle'; readonly name: string; readonly register: Register }
  | { readonly kind: 'finish'; readonly name: string; readonly outcome: Outcome }

export interface Doubt {
  readonly name: string
  readonly register: Register
  /** Null while the coordinator works on the transaction, and before it was asked. */
  readonly obstacle: Obstacle | null
}

interface Entry extends Doubt {
  obstacle: Obstacle | null
  isBusy: boolean
  dueMs: number
  silentSinceMs: number | null
}

export const IDLE_SCAN_MS = 1_000
/** Time between scans while something is prepared. A healthy commit takes far less. */
export const BUSY_SCAN_MS = 200
/** Time after which a coordinator that is a member and does not answer counts as gone. */
export const SILENCE_MS_MAX = 10_000
/** Time between two questions to a commit point site that cannot tell the outcome. */
const DOUBT_RETRY_MS = 2_000

export class Recovery {
  readonly #isOwn: (name: PreparedName) => boolean
  readonly #entries = new Map<string, Entry>()
  #scanAtMs: number | null = null
  #isScanning = false
  #isWoken = false

  /** @param isOwn whether a transaction belongs to this mesh */
  constructor(isOwn: (name: PreparedName) => boolean) {
    this.#isOwn = isOwn
  }

  get doubts(): readonly Doubt[] {
    return [...this.#entries.values()]
  }

  /** Scans now. Call it at the start, and when the server or its role has changed. */
  wake(): RecoveryEffect[] {
    this.#isWoken = this.#isScanning
    if (this.#isScanning) return []
    this.#isScanning = true
    this.#scanAtMs = null
    return [{ kind: 'scan' }]
  }

  /** @param names `off` if nothing can be prepared here until the next `wake`; null on failure */
  handleScan(nowMs: number, names: readonly string[] | 'off' | null): RecoveryEffect[] {
    assert(this.#isScanning, 'each listing has a request')
    this.#isScanning = false
    const effects = names === null ? [] : this.#update(nowMs, names === 'off' ? [] : names)
    if (this.#isWoken) return [...effects, ...this.wake()]
    const isBusy = names !== null && this.#entries.size > 0
    if (names !== 'off') this.#scanAtMs = nowMs + (isBusy ? BUSY_SCAN_MS : IDLE_SCAN_MS)
    return effects
  }

  handlePresence(nowMs: number, name: string, presence: Presence): RecoveryEffect[] {
    const entry = this.#entries.get(name)
    if (entry === undefined) return []
    entry.silentSinceMs = presence === 'silent' ? (entry.silentSinceMs ?? nowMs) : null
    if (presence === 'left' || nowMs - (entry.silentSinceMs ?? nowMs) >= SILENCE_MS_MAX)
      return [{ kind: 'settle', name, register: entry.register }]
    return this.#wait(entry, presence === 'silent' ? 'coordinator-silent' : null, nowMs)
  }

  /** @param verdict null if the commit point site did not answer */
  handleVerdict(nowMs: number, name: string, verdict: Verdict | null): RecoveryEffect[] {
    const entry = this.#entries.get(name)
    if (entry === undefined) return []
    // The versions of a restored site rise again, until it looks as if it had lost nothing.
    if (entry.obstacle === 'site-restored' && verdict !== 'commit' && verdict !== 'abort')
      return this.#wait(entry, 'site-restored', nowMs + DOUBT_RETRY_MS)
    if (verdict === null) return this.#wait(entry, 'site-silent', nowMs)
    const outcome = outcomeOf(verdict)
    if (outcome !== null) return [{ kind: 'finish', name, outcome }]
    const obstacle = verdict === 'replaced' ? 'site-replaced' : 'site-restored'
    return this.#wait(entry, obstacle, nowMs + DOUBT_RETRY_MS)
  }

  handleFinished(nowMs: number, name: string, isFinished: boolean): RecoveryEffect[] {
    const entry = this.#entries.get(name)
    if (entry !== undefined && !isFinished) return this.#wait(entry, 'finish-failed', nowMs)
    this.#entries.delete(name)
    return []
  }

  nextDeadlineMs(): number | null {
    return this.#scanAtMs
  }

  handleTimeout(nowMs: number): RecoveryEffect[] {
    return nowMs >= (this.#scanAtMs ?? Infinity) ? this.wake() : []
  }

  #update(nowMs: number, names: readonly string[]): RecoveryEffect[] {
    const present = new Set(names)
    for (const name of this.#entries.keys()) if (!present.has(name)) this.#entries.delete(name)
    const due = [...this.#entries.values()].filter(({ isBusy, dueMs }) => !isBusy && nowMs >= dueMs)
    for (const name of names) {
      const read = this.#entries.has(name) ? null : readName(name)
      if (read === null || !this.#isOwn(read)) continue
      const state = { obstacle: null, isBusy: false, dueMs: nowMs, silentSinceMs: null }
      this.#entries.set(name, { name, register: read.register, ...state })
    }
    return due.map((entry) => {
      const { name, register, obstacle } = entry
      entry.isBusy = true
      const isLeft = obstacle !== null && obstacle !== 'coordinator-silent'
      return { kind: isLeft ? 'settle' : 'ask', name, register }
    })
  }

  #wait(entry: Entry, obstacle: Obstacle | null, dueMs: number): RecoveryEffect[] {
    entry.isBusy = false
    entry.obstacle = obstacle
    entry.dueMs = dueMs
    return []
  }
}
