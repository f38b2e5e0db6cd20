/** Chooses the copy that a follower asks for states, and those that it asks for blocks. */

export interface PeerCopy {
  readonly peerId: string
  readonly name: string
  readonly isUp: boolean
  readonly takesWrites: boolean
  /** `plain`: a copy that nobody has followed yet. */
  readonly role: 'source' | 'follower' | 'plain'
  /** Null for a plain copy, and for a follower without a state. */
  readonly identity: string | null
  /** Null while it is not measured. */
  readonly roundTripMs: number | null
}

/** A source this near is in the same datacenter, so that other copies save nothing. */
const NEAR_MS = 3
const HELPERS_MAX = 3

/**
 * Returns the source, also when it is down: following another copy would be following another
 * database. Of several plain copies, every follower chooses the same one.
 * @param inUse the PeerId of the source that the mesh has agreed on
 */
export function chooseSource(copies: readonly PeerCopy[], inUse: string | null): PeerCopy | null {
  const rank = ({ peerId, role, takesWrites, isUp }: PeerCopy): number =>
    8 * Number(takesWrites) +
    4 * Number(isUp && (takesWrites || role === 'source')) +
    2 * Number(role === 'source') +
    Number(role === 'source' ? peerId === inUse : isUp)
  const [best = null] = copies
    .filter(({ role }) => role !== 'follower')
    .sort((a, b) => rank(b) - rank(a) || (a.peerId < b.peerId ? -1 : 1))
  return best
}

export interface BlockPeer {
  readonly peerId: string
  /** The peer may hold the request while it fetches the block itself. */
  readonly mayWait: boolean
}

/**
 * Returns the peers to ask for a block in turn: much nearer followers, then the source. A follower
 * waits only for those with a lower PeerId. So nobody waits in a circle, and the lowest of a
 * datacenter fetches each block for all of them.
 */
export function chooseBlockPeers(
  copies: readonly PeerCopy[],
  source: Pick<PeerCopy, 'peerId' | 'roundTripMs'>,
  identity: string,
  self: string,
): BlockPeer[] {
  const sourceMs = source.roundTripMs ?? Infinity
  const near = copies
    .filter((copy) => copy.role === 'follower' && copy.isUp && copy.peerId !== source.peerId)
    .filter((copy) => (copy.identity ?? identity) === identity)
    .filter(({ roundTripMs }) => sourceMs > NEAR_MS && (roundTripMs ?? Infinity) < sourceMs / 2)
    .sort((a, b) => (a.roundTripMs ?? 0) - (b.roundTripMs ?? 0))
  const [lowest = self] = near.map(({ peerId }) => peerId).sort()
  const asked = new Set(near.slice(0, HELPERS_MAX).map(({ peerId }) => peerId))
  if (lowest < self) asked.add(lowest)
  return [
    ...Array.from(asked, (peerId) => ({ peerId, mayWait: peerId < self })),
    { peerId: source.peerId, mayWait: false },
  ]
}
