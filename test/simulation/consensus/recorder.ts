/** Records the calls of a client and their answers. */
import type {
  AgreedValue,
  Claim,
  ClaimState,
  Coordination,
  ValueChange,
} from '../../../src/coordination/coordination.ts'
import type { LeaseInput, ValueInput, ValueOutput } from './model.ts'

/** A record of plain data, so that another process can send it. */
export type Note =
  | CallNote
  /** A voter has applied a command; see effects.ts. */
  | { readonly kind: 'applied'; readonly atMs: number; readonly effect: string }

type CallNote = { readonly atMs: number; readonly call: string } & (
  | { readonly kind: 'lease'; readonly client: number; readonly input: LeaseInput }
  | { readonly kind: 'value'; readonly client: number; readonly input: ValueInput }
  /** Missing for a failed call, which may have taken effect or may still do so. */
  | { readonly kind: 'answer'; readonly output: ClaimState | ValueOutput }
)

export interface RecorderDeps {
  readonly client: number
  /** Distinguishes clients with the same number that ran one after the other. */
  readonly run: string
  /** Returns a time that all clients share. */
  readonly nowMs: () => number
  readonly note: (note: Note) => void
}

export class Recorder implements Coordination {
  readonly #agreement: Coordination
  readonly #deps: RecorderDeps
  #calls = 0

  constructor(agreement: Coordination, deps: RecorderDeps) {
    this.#agreement = agreement
    this.#deps = deps
  }

  observe(listener: Parameters<Coordination['observe']>[0]): () => void {
    return this.#agreement.observe(listener)
  }

  leases(signal: AbortSignal): ReturnType<Coordination['leases']> {
    return this.#agreement.leases(signal)
  }

  async claim(claim: Claim, signal: AbortSignal): Promise<ClaimState> {
    const { id, lease, ttlMs } = claim
    // The claim may be sent several times. It enters the queue at one moment, and a later answer
    // reports the state.
    this.#begin('lease', { kind: 'claim', claim: { id, lease, ttlMs } })
    const answer = this.#begin('lease', { kind: 'renew', claimId: id })
    const state = await this.#agreement.claim(claim, signal)
    answer(state)
    return state
  }

  async renew(claimIds: readonly string[], signal: AbortSignal): Promise<readonly ClaimState[]> {
    const answers = claimIds.map((claimId) => this.#begin('lease', { kind: 'renew', claimId }))
    const states = await this.#agreement.renew(claimIds, signal)
    for (const [at, state] of states.entries()) answers[at]?.(state)
    return states
  }

  async release(claimId: string, signal: AbortSignal): Promise<void> {
    const answer = this.#begin('lease', { kind: 'release', claimId })
    await this.#agreement.release(claimId, signal)
    answer({ kind: 'gone' })
  }

  async values(prefix: string, signal: AbortSignal): Promise<readonly AgreedValue[]> {
    const answer = this.#begin('value', { kind: 'read' })
    const values = await this.#agreement.values(prefix, signal)
    answer({ kind: 'values', values })
    return values
  }

  async change(change: ValueChange, signal: AbortSignal): Promise<number> {
    const answer = this.#begin('value', { kind: 'change', change })
    try {
      const version = await this.#agreement.change(change, signal)
      answer({ kind: 'changed', version })
      return version
    } catch (error) {
      const { code, details } = error as { code?: string; details?: { version?: number } }
      if (code === 'ERR_VALUE_CHANGED')
        answer({ kind: 'conflict', version: Number(details?.version) })
      throw error
    }
  }

  /** Records a call, and returns a function that records its answer. */
  #begin(kind: 'lease', input: LeaseInput): (output: ClaimState) => void
  #begin(kind: 'value', input: ValueInput): (output: ValueOutput) => void
  #begin(kind: 'lease' | 'value', input: LeaseInput | ValueInput) {
    const { client, run, nowMs, note } = this.#deps
    const call = `${client} ${run} ${++this.#calls}`
    note({ kind, client, call, atMs: nowMs(), input } as Note)
    return (output: ClaimState | ValueOutput): void =>
      note({ kind: 'answer', call, atMs: nowMs(), output })
  }
}
