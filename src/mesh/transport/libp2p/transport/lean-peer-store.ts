/**
 * Keeps other peers out of libp2p's peer store, which would keep a peer's entry after the peer has
 * gone. The mesh needs no entries: each dial names its addresses, which come from the member table.
 */
import type { Libp2p, Peer, PeerId } from '@libp2p/interface'

export function storeOnlySelf(network: Libp2p): void {
  const { peerStore, peerId: self } = network
  const blank = (id: PeerId, protocols: string[] = []): Promise<Peer> =>
    Promise.resolve({ id, protocols, addresses: [], metadata: new Map(), tags: new Map() })
  for (const name of ['merge', 'patch'] as const) {
    const write = peerStore[name].bind(peerStore)
    peerStore[name] = (id, data, options) =>
      self.equals(id) ? write(id, data, options) : blank(id)
  }
  const get = peerStore.get.bind(peerStore)
  // libp2p reports a disconnect only to the services whose protocols the peer's entry lists.
  peerStore.get = (id, options) =>
    self.equals(id) ? get(id, options) : blank(id, network.getProtocols())
}
