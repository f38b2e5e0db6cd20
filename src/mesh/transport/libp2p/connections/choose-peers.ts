/**
 * Chooses the members to stay connected to when there are more than `connectionsMax`. Members form
 * a ring in the order of their PeerIds. Each keeps the members at distance 1, 2, 4, 8 … in both
 * directions (Chord's fingers, Stoica et al. 2001 §4.3), then its nearest neighbours. This connects
 * the whole mesh with a diameter of O(log n), needs no agreement beyond the member list, and
 * changes few choices when a member comes or goes. The choice is mutual.
 */
export function choosePeers(
  self: string,
  members: readonly string[],
  connectionsMax: number,
): string[] {
  const ring = [...new Set([...members, self])].sort()
  const others = ring.length - 1
  if (others <= connectionsMax) return ring.filter((peerId) => peerId !== self)
  const at = ring.indexOf(self)
  const chosen = new Set<string>()
  const choose = (distance: number): void => {
    for (const index of [at + distance, at - distance]) {
      const peerId = ring[(index + ring.length) % ring.length] as string
      if (peerId !== self && chosen.size < connectionsMax) chosen.add(peerId)
    }
  }
  for (let distance = 1; distance <= others / 2; distance *= 2) choose(distance)
  for (let distance = 1; chosen.size < connectionsMax; distance++) choose(distance)
  return [...chosen]
}
