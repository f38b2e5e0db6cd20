/**
 * Decides which member is shown by which name (extension). Names are for people, and nothing keeps
 * two nodes from taking the same one; members are their PeerIds. Both stay visible: one keeps the
 * bare name, the others are shown as `name~` and the end of their PeerId until the conflict is
 * over.
 *
 * Every node must give the same answer, so the order rests on signed fields and states:
 *   1. living members before those that failed, are on probation or left;
 *   2. then the one that has held the name longest (`heldSinceMs`, which survives restarts);
 *   3. then the smaller PeerId.
 *
 * A node that lost its data folder thus gets its name back as soon as its old identity is declared
 * failed. A member that lies about the time gains a name in other people's tables and nothing else,
 * since nothing is routed or admitted by name.
 */
export interface NameClaim {
  readonly peerId: string
  readonly name: string
  /** Unix milliseconds by the member's own clock. */
  readonly heldSinceMs: number
  /** Alive, suspect or joining. */
  readonly isLiving: boolean
}

export type NameEffect =
  /** Several living members now have the name, or the set of them has changed. */
  | {
      readonly kind: 'name-conflict'
      readonly name: string
      readonly keeper: string
      readonly others: readonly string[]
    }
  | { readonly kind: 'name-conflict-ended'; readonly name: string; readonly keeper: string | null }

/** PeerId characters appended to a duplicate name. */
export const NAME_SUFFIX_CHARACTERS = 6
/** Most other holders of a name that an event lists. */
const OTHERS_REPORTED_MAX = 16

export class NameRegistry {
  readonly #claims = new Map<string, NameClaim>()
  /** The claims to each name, in order of precedence. */
  readonly #byName = new Map<string, NameClaim[]>()
  /** The names in conflict, with the holders last reported, the keeper first. */
  readonly #conflicts = new Map<string, readonly string[]>()

  isContested(name: string): boolean {
    return this.#conflicts.has(name)
  }

  /** PeerId of the member shown by the bare name, or null when nobody claims it. */
  keeperOf(name: string): string | null {
    return this.#byName.get(name)?.[0]?.peerId ?? null
  }

  /** The name to show for a member, even for one that has made no claim here. */
  shownName(peerId: string, name: string): string {
    const keeper = this.keeperOf(name)
    return keeper === null || keeper === peerId
      ? name
      : `${name}~${peerId.slice(-NAME_SUFFIX_CHARACTERS)}`
  }

  /**
   * Takes a member's new or changed record or state. O(log n) comparisons among the holders of the
   * name, since a liar may claim one name thousands of times.
   */
  handleClaim(_nowMs: number, claim: NameClaim): NameEffect[] {
    const before = this.#withdraw(claim.peerId)
    this.#claims.set(claim.peerId, claim)
    const holders = this.#byName.get(claim.name) ?? []
    holders.splice(positionOf(holders, claim), 0, claim)
    this.#byName.set(claim.name, holders)
    return [
      ...(before === undefined || before.name === claim.name ? [] : this.#review(before.name)),
      ...this.#review(claim.name),
    ]
  }

  /** Drops a member that is gone for good. */
  forget(_nowMs: number, peerId: string): NameEffect[] {
    const claim = this.#withdraw(peerId)
    return claim === undefined ? [] : this.#review(claim.name)
  }

  #withdraw(peerId: string): NameClaim | undefined {
    const claim = this.#claims.get(peerId)
    if (claim === undefined) return undefined
    this.#claims.delete(peerId)
    const holders = this.#byName.get(claim.name) ?? []
    holders.splice(positionOf(holders, claim), 1)
    if (holders.length === 0) this.#byName.delete(claim.name)
    return claim
  }

  #review(name: string): NameEffect[] {
    const living = (this.#byName.get(name) ?? [])
      .slice(0, 1 + OTHERS_REPORTED_MAX)
      .filter(({ isLiving }) => isLiving)
      .map(({ peerId }) => peerId)
    const [keeper = null, ...others] = living
    if (keeper === null || others.length === 0)
      return this.#conflicts.delete(name) ? [{ kind: 'name-conflict-ended', name, keeper }] : []
    if (this.#conflicts.get(name)?.join() === living.join()) return []
    this.#conflicts.set(name, living)
    return [{ kind: 'name-conflict', name, keeper, others }]
  }
}

/** The index of the claim among ordered holders, or the index where it belongs. */
function positionOf(holders: readonly NameClaim[], claim: NameClaim): number {
  let low = 0
  let high = holders.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (byPrecedence(holders[middle] as NameClaim, claim) < 0) low = middle + 1
    else high = middle
  }
  return low
}

function byPrecedence(a: NameClaim, b: NameClaim): number {
  if (a.isLiving !== b.isLiving) return a.isLiving ? -1 : 1
  if (a.heldSinceMs !== b.heldSinceMs) return a.heldSinceMs - b.heldSinceMs
  if (a.peerId === b.peerId) return 0
  return a.peerId < b.peerId ? -1 : 1
}
