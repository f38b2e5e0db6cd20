/** Checks that the voters agree with each other. A violation throws where it occurs. */
import type { StateChange } from '../../../src/coordination/core/commands.ts'
import { encodeState } from '../../../src/coordination/wire/commands.ts'
import type { SimulatedVoter } from './voter.ts'

export class AgreedRules {
  readonly #leaders = new Map<number, string>()
  /** Changes by the index of the entry that caused them. */
  readonly #changes = new Map<number, string>()

  /** Number of terms that had a leader. */
  get terms(): number {
    return this.#leaders.size
  }

  /**
   * Checks that a term has at most one leader (thesis 3.2), even after a restart.
   *
   * @param leader identifies the run of the voter's process
   */
  noteLeader(term: number, leader: string): void {
    const known = this.#leaders.get(term) ?? leader
    if (known !== leader) throw new Error(`term ${term} has two leaders, ${known} and ${leader}`)
    this.#leaders.set(term, leader)
  }

  /** Checks that an entry has the same effect at every voter. */
  noteChange(voter: string, change: StateChange): void {
    if (change.kind !== 'lease-held' && change.kind !== 'value-changed') return
    const [index, content] =
      change.kind === 'lease-held'
        ? [change.token, change.claim.id]
        : [change.version, `${change.key} changed`]
    const known = this.#changes.get(index) ?? content
    if (known !== content)
      throw new Error(`entry ${index} is ${content} for ${voter}, and was ${known} for another`)
    this.#changes.set(index, content)
  }
}

/** Checks that voters with the same applied entries have the same state. */
export function compareStates(voters: readonly SimulatedVoter[]): void {
  const states = new Map<number, string>()
  for (const { id, voter } of voters) {
    if (voter === null) continue
    const { commitIndex } = voter.consensus
    const state = Buffer.from(encodeState(voter.state.snapshot())).toString('base64')
    const known = states.get(commitIndex) ?? state
    if (known !== state) throw new Error(`${id} has another state at entry ${commitIndex}`)
    states.set(commitIndex, state)
  }
}
