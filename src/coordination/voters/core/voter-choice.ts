/**
 * Chooses the voters: five members, or three, or one, spread over datacenters and racks. Stable
 * members with a high capacity come first. Among equals, present voters are preferred, so that the
 * group rarely changes.
 *
 * A mesh of two nodes has one voter: two would stop when either of them fails.
 *
 * Only permanent members vote (mesh/membership/core/members/roles.ts). Where fewer than three are
 * permanent, spare ones fill the group up to three.
 *
 * A permanent voter is only ever replaced by another permanent member, or removed by an operator,
 * so that any majority of the same hosts can go on after a reboot.
 */

import type { Standing } from '../../../mesh/membership/core/members/roles.ts'

interface WithStanding {
  /** Absent: permanent. */
  readonly standing?: Standing | undefined
}

export interface VoterCandidate extends WithStanding {
  readonly peerId: string
  readonly datacenter: string
  readonly rack: string
  /** Relative weight, 1 by default. */
  readonly capacity: number
  /** True if the member answers and has not failed repeatedly. */
  readonly isSteady: boolean
}

export interface CurrentVoter extends WithStanding {
  readonly id: string
  readonly peerId: string
  /**
   * State of the voter:
   * - `absent`: its node has been down for so long that a stable member may replace it;
   * - `lost`: its node is up, but has lost the log with which it voted;
   * - `removed`: an operator removed it.
   */
  readonly state: 'present' | 'absent' | 'lost' | 'removed'
}

export type VoterStep =
  | { readonly kind: 'add'; readonly peerId: string }
  | { readonly kind: 'remove'; readonly voterId: string }

const COUNTS = [5, 3, 1] as const
/** The smallest group that survives a failure. */
export const FILLED_COUNT = 3

export function isPermanent({ standing = 'permanent' }: WithStanding): boolean {
  return standing === 'permanent'
}

/** Returns the number of voters that so many nodes have. */
export function voterCountOf(nodes: number): number {
  return COUNTS.find((count) => count <= nodes) ?? 1
}

/**
 * Returns the next step towards the best voters; null when the group needs no change.
 *
 * @param members every expected member, including failed ones
 * @param learners the number of members that copy the log in order to vote
 */
export function nextVoterStep(
  voters: readonly CurrentVoter[],
  members: readonly VoterCandidate[],
  learners = 0,
): VoterStep | null {
  const removed = voters.find(({ state }) => state === 'removed')
  if (removed !== undefined && voters.length > 1) return { kind: 'remove', voterId: removed.id }
  const lost = voters.find(({ state }) => state === 'lost')
  if (lost !== undefined) return { kind: 'add', peerId: lost.peerId }
  const present = new Set(
    voters.filter(({ state }) => state === 'present').map(({ peerId }) => peerId),
  )
  const able = members.filter(({ isSteady, peerId }) => isSteady || present.has(peerId))
  const permanent = able.filter(isPermanent)
  const spare = able.filter(({ standing }) => standing === 'spare')
  const permanentVoters = voters.filter(isPermanent).length
  // Members that are down do not make a group grow: it would stop at an even size, which needs one
  // more voter for a quorum and survives no more failures.
  const count = voterCountOf(
    Math.max(
      permanent.length,
      permanentVoters + learners,
      Math.min(FILLED_COUNT, Math.max(permanent.length + spare.length, voters.length + learners)),
    ),
  )
  const first = chooseVoters(count, permanent, present)
  const spareSeats = Math.min(count, FILLED_COUNT) - Math.max(first.length, permanentVoters)
  const chosen = chooseVoters(first.length + spareSeats, spare, present, first)
  const wanted = chosen.map(({ peerId }) => peerId)
  if (voters.length <= count) {
    // Add before removing, so that the group never has too few voters.
    const missing = wanted.find((peerId) => !present.has(peerId))
    return missing === undefined ? null : { kind: 'add', peerId: missing }
  }
  const surplus = voters.filter(({ peerId }) => !wanted.includes(peerId))
  const applications = surplus.filter((voter) => !isPermanent(voter))
  const dispensable = applications.length > 0 ? applications : surplus
  const leaving = dispensable.find(({ state }) => state === 'absent') ?? dispensable[0]
  return leaving === undefined ? null : { kind: 'remove', voterId: leaving.id }
}

/** Returns `first` and then the best members, up to `count` in all. */
function chooseVoters(
  count: number,
  members: readonly VoterCandidate[],
  present: ReadonlySet<string>,
  first: readonly VoterCandidate[] = [],
): VoterCandidate[] {
  const rest = [...members]
  const chosen = [...first]
  while (chosen.length < count) {
    const [best] = rest.toSorted((one, other) => compare(one, other, chosen, present))
    if (best === undefined) break
    chosen.push(best)
    rest.splice(rest.indexOf(best), 1)
  }
  return chosen
}

function compare(
  one: VoterCandidate,
  other: VoterCandidate,
  chosen: readonly VoterCandidate[],
  present: ReadonlySet<string>,
): number {
  return (
    neighbours(one, chosen, false) - neighbours(other, chosen, false) ||
    neighbours(one, chosen, true) - neighbours(other, chosen, true) ||
    Number(other.isSteady) - Number(one.isSteady) ||
    Number(present.has(other.peerId)) - Number(present.has(one.peerId)) ||
    other.capacity - one.capacity ||
    (one.peerId < other.peerId ? -1 : 1)
  )
}

/** Counts the chosen voters in the same datacenter, or in the same rack of it. */
function neighbours(
  { datacenter, rack }: VoterCandidate,
  chosen: readonly VoterCandidate[],
  inRack: boolean,
): number {
  return chosen.filter(
    (voter) => voter.datacenter === datacenter && (!inRack || voter.rack === rack),
  ).length
}
