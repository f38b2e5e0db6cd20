export type MeshCounters = ReturnType<typeof createCounters>

/** Counters of one mesh. All but `connections` only grow. */
export function createCounters() {
  return {
    /** Connections open now, duplicates included. */
    connections: 0,
    connectionsOpened: 0,
    connectionsClosed: 0,
    /** Connections closed without a goodbye. */
    connectionsBroken: 0,
    /** Inbound connections whose handshake failed. */
    handshakesFailed: 0,
    /** `handshakesFailed` by reason. */
    refused: { version: 0, cluster: 0, key: 0, denied: 0, junk: 0 },
    dials: 0,
    dialFailures: 0,
    /** Dials, inbound connections and gossip messages refused because of `setAllowed`. */
    denied: 0,
    gossipPublished: 0,
    /** Messages that gossipsub refused: too large, or published while it stops. */
    gossipPublishFailures: 0,
    gossipReceived: 0,
    gossipIgnored: 0,
    gossipRejected: 0,
    streamResets: 0,
    pings: 0,
    pingFailures: 0,
    pingsAnswered: 0,
    requests: 0,
    requestsRefused: 0,
  }
}
