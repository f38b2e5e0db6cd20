/**
 * Decides whether a gossip message is relayed. Its author sends it to all connected peers, and
 * counts the living members among them. If that is everybody, each relayed copy would be a
 * duplicate, and copies would take three quarters of the work of gossip.
 */
import type { Membership } from './core/membership.ts'

type Members = Pick<Membership, 'aliveCount' | 'stateOf'>

/** Counts the living members among the peers to which this node sends a message. */
export function countRecipients(members: Members, peerIds: readonly string[]): number {
  return peerIds.filter((peerId) => members.stateOf(peerId) === 'alive').length
}

/** Judges a valid message: `accept` relays it, `keep` does not. */
export function relayVerdict(members: Members, author: string, recipients = 0): 'accept' | 'keep' {
  // `aliveCount` leaves out this node, which is a recipient. It includes a living author.
  const everybody = members.aliveCount + (members.stateOf(author) === 'alive' ? 0 : 1)
  return recipients >= everybody ? 'keep' : 'accept'
}
