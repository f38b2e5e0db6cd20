/**
 * Changes of the configuration, one voter at a time (thesis 4.1): any majority of the old voters
 * then shares a voter with any majority of the new ones, so no joint configuration is needed.
 */
import type { Configuration, Refusal } from './types.ts'

/** Returns the ids of voters and learners, which all receive the log. */
export function membersOf({ voters, learners }: Configuration): string[] {
  return [...voters, ...learners].map(({ id }) => id)
}

/** @param isCaughtUp whether a learner of the old configuration has the committed log */
export function obstacleTo(
  next: Configuration,
  current: Configuration,
  isCaughtUp: (id: string) => boolean,
): Refusal | null {
  const members = membersOf(next)
  if (next.voters.length === 0 || new Set(members).size < members.length) return 'too-much'
  const before = current.voters.map(({ id }) => id)
  const after = next.voters.map(({ id }) => id)
  const joining = after.filter((id) => !before.includes(id))
  const leaving = before.filter((id) => !after.includes(id))
  if (joining.length + leaving.length > 1) return 'too-much'
  return joining.every(isCaughtUp) ? null : 'behind'
}

export function promote({ voters, learners }: Configuration, id: string): Configuration {
  return {
    voters: [...voters, ...learners.filter((learner) => learner.id === id)],
    learners: learners.filter((learner) => learner.id !== id),
  }
}
