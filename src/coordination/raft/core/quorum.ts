/** Majorities of the voters. */
import type { Voter } from './types.ts'

export type VoteResult = 'won' | 'lost' | 'open'

export function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1
}

/** Returns the highest value that a majority reaches; Infinity without voters. */
export function reachedByMajority(
  voters: readonly Voter[],
  valueOf: (id: string) => number,
): number {
  const values = voters.map(({ id }) => valueOf(id)).sort((a, b) => b - a)
  return values[majorityOf(values.length) - 1] ?? Infinity
}

/** @param votes true for a granted vote, false for a refused one */
export function countVotes(
  voters: readonly Voter[],
  votes: ReadonlyMap<string, boolean>,
): VoteResult {
  const needed = majorityOf(voters.length)
  const granted = voters.filter(({ id }) => votes.get(id) === true).length
  const refused = voters.filter(({ id }) => votes.get(id) === false).length
  if (granted >= needed) return 'won'
  return voters.length - refused < needed ? 'lost' : 'open'
}
