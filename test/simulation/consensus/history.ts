/** Records the calls and answers of all clients, and checks them against the model. */
import type { ClaimState } from '../../../src/coordination/leases/core/types.ts'
import {
  checkLinearizability,
  describeRefusal,
  type Operation,
  type SequentialModel,
} from '../../support/linearizability.ts'
import { Effects } from './effects.ts'
import { LEASE, type LeaseInput, type ValueInput, type ValueOutput, VALUES } from './model.ts'
import type { Note } from './recorder.ts'

type Writable<T> = { -readonly [Key in keyof T]: T[Key] }
type LeaseCall = Writable<Operation<LeaseInput, ClaimState>>
type ValueCall = Writable<Operation<ValueInput, ValueOutput>>

interface KnownClaim {
  readonly lease: string
  readonly ttlMs: number
  /** Send time of the last confirmed renewal: the claim cannot end within its `ttlMs` from here. */
  confirmedMs: number
}

export class History {
  /** Highest ratio between the speeds of two clocks. */
  readonly #driftMax: number
  readonly #leases = new Map<string, LeaseCall[]>()
  readonly #values: ValueCall[] = []
  readonly #claims = new Map<string, KnownClaim>()
  readonly #open = new Map<string, LeaseCall | ValueCall>()
  readonly #effects = new Effects()

  constructor(driftMax: number) {
    this.#driftMax = driftMax
  }

  get size(): number {
    return (
      this.#values.length + [...this.#leases.values()].reduce((sum, one) => sum + one.length, 0)
    )
  }

  note(note: Note): void {
    if (note.kind === 'answer') return this.#answer(note)
    if (note.kind === 'applied') return this.#effects.add(note.effect, note.atMs)
    const call = { client: note.client, calledAt: note.atMs, input: note.input, result: null }
    this.#open.set(note.call, call as LeaseCall | ValueCall)
    if (note.kind === 'value') this.#values.push(call as ValueCall)
    else this.#callsOf(this.#leaseOf(note.input, note.atMs)).push(call as LeaseCall)
  }

  /** @throws Error with the part of the history that no order explains */
  check(): void {
    for (const [lease, calls] of this.#leases) {
      const all = [...calls, ...this.#expiriesOf(lease, calls)]
      judge(`lease ${lease}`, LEASE, this.#effects.narrow(all))
    }
    // A read without an answer has no information.
    const values = this.#values.filter(({ input, result }) => input.kind !== 'read' || result)
    judge('values', VALUES, this.#effects.narrow(values))
  }

  #answer({ call, output, atMs }: Extract<Note, { kind: 'answer' }>): void {
    const open = this.#open.get(call)
    if (open === undefined) throw new Error(`an answer came to ${call}, which nobody called`)
    this.#open.delete(call)
    open.result = { output, returnedAt: atMs } as LeaseCall['result'] & ValueCall['result']
    const claim = open.input.kind === 'renew' ? this.#claims.get(open.input.claimId) : undefined
    if (claim !== undefined && output.kind !== 'gone')
      claim.confirmedMs = Math.max(claim.confirmedMs, open.calledAt)
  }

  #leaseOf(input: LeaseInput, atMs: number): string {
    if (input.kind !== 'claim') return this.#claims.get(input.claimId)?.lease ?? ''
    const { id, lease, ttlMs } = input.claim
    this.#claims.set(id, { lease, ttlMs, confirmedMs: atMs })
    return lease
  }

  #callsOf(lease: string): LeaseCall[] {
    const calls = this.#leases.get(lease) ?? []
    this.#leases.set(lease, calls)
    return calls
  }

  /** Returns the calls with which the leader may end claims, never before their time is over. */
  #expiriesOf(lease: string, calls: readonly LeaseCall[]): LeaseCall[] {
    const toldGone = new Set(
      calls.map(({ input, result }) =>
        input.kind === 'renew' && result?.output.kind === 'gone' ? input.claimId : null,
      ),
    )
    return [...this.#claims]
      .filter(([, claim]) => claim.lease === lease)
      .flatMap(([claimId, { confirmedMs, ttlMs }]) => {
        const calledAt = confirmedMs + ttlMs / this.#driftMax
        const kinds = toldGone.has(claimId) ? (['end', 'remove'] as const) : (['remove'] as const)
        return kinds.map((kind) => ({
          client: -1,
          input: { kind, claimId },
          calledAt,
          result: null,
        }))
      })
  }
}

function judge<State, Input, Output>(
  what: string,
  model: SequentialModel<State, Input, Output>,
  operations: ReadonlyArray<Operation<Input, Output>>,
): void {
  const verdict = checkLinearizability(model, operations)
  if (!verdict.isLinearizable) throw new Error(`${what}: ${describeRefusal(verdict)}`)
}
