/**
 * Decides whether a gossip message is relayed. Its author sends it to all connected peers, and
 * counts the living members among them. If that is everybody, each relayed copy would be a
 * duplicate, and copies would take three quarters of the work of gossip.
 *
 * A message of a leaf only has to reach the hubs. Datagrams bring its load and news to the other
 * leaves (core/topology.ts).
 */
import type { Membership } from './core/membership.ts'

type Members = Pick<Membership, 'aliveCount' | 'stateOf' | 'member' | 'topology'>

/** Counts the living members among the peers to which this node sends a message. */
export function countRecipients(members: Members, peerIds: readonly string[]): number {
  return peerIds.filter(
    (peerId) => members.stateOf(peerId) === 'alive' && !members.topology.isFellowLeaf(peerId),
  ).length
}

/** Judges a valid message: `accept` relays it, `keep` does not. */
export function relayVerdict(members: Members, author: string, recipients = 0): 'accept' | 'keep' {
  const { topology } = members
  const record = members.member(author)?.signed.record
  if (record !== undefined && topology.isLeaf(record))
    return recipients >= topology.aliveHubs ? 'keep' : 'accept'
  // `aliveCount` leaves out this node, which is a recipient. It includes a living author.
  const everybody = members.aliveCount + (members.stateOf(author) === 'alive' ? 0 : 1)
  return recipients >= everybody ? 'keep' : 'accept'
}
