/**
 * Shortens the search for an order with what the voters applied. Real nodes lose dozens of calls in
 * each outage, and the checker would try those in all orders.
 *
 * Leaving out a call without an answer, or letting it begin later, only removes possible orders. So
 * a wrong report of a voter can fail a good history, but never pass a bad one.
 */
import type { Command, StateChange } from '../../../src/coordination/core/commands.ts'
import type { Operation } from '../../support/linearizability.ts'
import type { LeaseInput, ValueInput } from './model.ts'

/** Names what a voter's state has done with a command, in the words of `effectOf`. */
export function effectsOf(command: Command, changes: readonly StateChange[]): string[] {
  if (changes.length === 0) return []
  if (command.kind !== 'remove-claims') return [effectOf(command)]
  return changes.flatMap((change) =>
    change.kind === 'claim-removed' ? effectOf({ kind: 'remove', claimId: change.claim.id }) : [],
  )
}

function effectOf(input: LeaseInput | ValueInput): string {
  switch (input.kind) {
    case 'claim':
      return `claim ${input.claim.id}`
    case 'release':
    case 'remove':
      return `remove ${input.claimId}`
    case 'change': {
      const { key, value, ifVersion } = input.change
      return `change ${JSON.stringify([key, value, ifVersion])}`
    }
    default:
      return 'none'
  }
}

export class Effects {
  readonly #timesMs = new Map<string, number[]>()

  add(effect: string, atMs: number): void {
    this.#timesMs.set(effect, [...(this.#timesMs.get(effect) ?? []), atMs])
  }

  /**
   * Lets each call without an answer begin when a voter first applied it, and leaves out those that
   * none applied. Changes nothing if the voters have reported nothing.
   */
  narrow<Call extends Operation<LeaseInput | ValueInput, unknown>>(calls: readonly Call[]): Call[] {
    if (this.#timesMs.size === 0) return [...calls]
    return calls
      .flatMap((call) => {
        // The leader ends a claim in its memory, before the removal is in the log.
        if (call.result !== null || call.input.kind === 'end') return call
        const timesMs = this.#timesMs.get(effectOf(call.input)) ?? []
        const calledAt = Math.min(...timesMs.filter((atMs) => atMs >= call.calledAt))
        return calledAt === Infinity ? [] : { ...call, calledAt }
      })
      .sort((one, other) => one.calledAt - other.calledAt)
  }
}
