/** Bounds and timers of the mesh adapter. `createMesh({ limits })` can override each. */
export const MESH_LIMITS = Object.freeze({
  /**
   * Members that this node stays connected to. Each costs 0.2 MB. In a larger mesh gossip is
   * relayed, so that a node handles each message about four times.
   */
  connectionsMax: 128,
  /** Connections in both directions, to members and clients; further ones are refused. */
  connectionsTotalMax: 512,
  /** Inbound connections a second from one host. Raise it where many nodes share an address. */
  inboundPerSecondMax: 200,
  /** Inbound handshakes in progress, over all hosts. */
  inboundPendingMax: 1_024,
  /** Inbound handshakes in progress from one host; above it, its oldest silent one is closed. */
  inboundPendingPerHostMax: 256,
  /** Time for an inbound connection to send its first byte. */
  firstByteTimeoutMs: 1_500,
  /** Time for a handshake, on either side. */
  handshakeTimeoutMs: 5_000,
  /**
   * Time for a dial, over all IP addresses of a peer; one address gets half of it. The look-up of a
   * name does not count.
   */
  dialTimeoutMs: 5_000,
  /** Time to open a stream on an existing connection. */
  openTimeoutMs: 5_000,
  /** Time for a connection to answer after a long silence of its peer; then it is replaced. */
  stalledAfterMs: 750,
  /** Streams that one peer may have open here, over all protocols. */
  inboundStreamsMax: 128,
  /** Time for a ping. */
  pingTimeoutMs: 5_000,
  /** Silence after which the answering side closes a ping stream. */
  pingIdleMs: 120_000,
  /** First wait before a redial; it doubles with each failure. */
  redialBaseMs: 500,
  /** Longest wait before a redial. */
  redialMaxMs: 30_000,
  /** Time for a peer to answer a goodbye. */
  goodbyeTimeoutMs: 500,
  /** Time without streams after which a connection to a client or former member is closed. */
  idleMs: 300_000,
  /** Idle time after which a stream is closed once its remote side has ended. */
  halfOpenMs: 30_000,
  /** Size of a gossip message, in both directions. */
  gossipBytesMax: 64 * 1024,
  /** Time for libp2p to stop. */
  stopTimeoutMs: 3_000,
})

export type MeshLimits = { readonly [Limit in keyof typeof MESH_LIMITS]: number }

/**
 * Buffers of a yamux stream. The window stays well below `maxReadBufferLength`: yamux resets a
 * paused stream whose buffer overflows.
 */
export const STREAM_OPTIONS = Object.freeze({
  maxStreamWindowSize: 1 << 20,
  maxReadBufferLength: 4 << 20,
  maxWriteBufferLength: 8 << 20,
})
