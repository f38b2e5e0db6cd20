export type MeshCounters = ReturnType<typeof createCounters>

/** Creates the counters of the libp2p layer. All except `connections` only ever increase. */
export function createCounters() {
  return {
    /**
     * Number of connections that are open now, including duplicate connections to the same peer.
     */
    connections: 0,
    connectionsOpened: 0,
    connectionsClosed: 0,
    /** Number of connections that ended without an orderly close. */
    connectionsBroken: 0,
    /** Number of inbound connections whose handshake failed. */
    handshakesFailed: 0,
    /** The failed handshakes, counted by reason. */
    refused: { version: 0, cluster: 0, key: 0, user: 0, denied: 0, junk: 0 },
    dials: 0,
    dialFailures: 0,
    /**
     * Number of dials, inbound connections and gossip messages refused by the `setAllowed` filter.
     */
    denied: 0,
    gossipPublished: 0,
    /** Number of messages that gossipsub refused to publish: too large, or sent during shutdown. */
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
