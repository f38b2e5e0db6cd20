/** Limits and timeouts of the libp2p layer. `createMesh({ limits })` can override each of them. */
export const MESH_LIMITS = Object.freeze({
  /**
   * Maximum number of members that this node stays connected to. Each connection costs 0.2 MB. In a
   * larger mesh, peers forward gossip, so that a node handles each message about four times.
   */
  connectionsMax: 128,
  /** Maximum number of connections, inbound and outbound, to members and clients together. */
  connectionsTotalMax: 512,
  /**
   * Maximum new inbound connections per second from one host. Raise it if many nodes share an IP
   * address.
   */
  inboundPerSecondMax: 200,
  /** Maximum number of inbound handshakes in progress, from all hosts together. */
  inboundPendingMax: 1_024,
  /**
   * Maximum number of inbound handshakes in progress from one host. Above this limit, the host's
   * oldest connection that has sent nothing is closed.
   */
  inboundPendingPerHostMax: 256,
  /** Timeout for an inbound connection to send its first byte. */
  firstByteTimeoutMs: 1_500,
  /** Timeout for a connection's handshake, inbound or outbound. */
  handshakeTimeoutMs: 5_000,
  /**
   * Timeout for dialling a peer, for all its IP addresses together. A single address gets half of
   * this time. The DNS lookup is not included.
   */
  dialTimeoutMs: 5_000,
  /** Timeout for opening a stream on an existing connection. */
  openTimeoutMs: 5_000,
  /**
   * When a peer returns after a long silence, its old connection must answer within this time.
   * Otherwise the connection is replaced.
   */
  stalledAfterMs: 750,
  /** Maximum number of inbound streams that one peer may have open, for all protocols together. */
  inboundStreamsMax: 128,
  /** Timeout for a ping. */
  pingTimeoutMs: 5_000,
  /** The answering side closes a ping stream after this long without a ping. */
  pingIdleMs: 120_000,
  /** Delay before the first redial of a peer. The delay doubles with each failure. */
  redialBaseMs: 500,
  /** Longest wait before a redial. */
  redialMaxMs: 30_000,
  /** Timeout for a peer to acknowledge the goodbye message that precedes an orderly disconnect. */
  goodbyeTimeoutMs: 500,
  /** A connection to a client or former member is closed after this long without any stream. */
  idleMs: 300_000,
  /**
   * When the remote side has ended a stream, the local side closes it after this much idle time.
   */
  halfOpenMs: 30_000,
  /** Maximum size of a gossip message, sent or received. */
  gossipBytesMax: 64 * 1024,
  /** Timeout for libp2p to shut down. */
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
