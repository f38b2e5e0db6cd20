/**
 * Ordered byte streams with backpressure, to members over libp2p and to local clients over a
 * socket.
 */

export type StreamRemote =
  | { readonly kind: 'peer'; readonly peerId: string }
  /** `isShared`: the object stands for many clients, such as all those of the HTTP API. */
  | { readonly kind: 'local-client'; readonly isShared?: true }

export type TrafficKind = 'queries' | 'replication' | 'mesh'

/** Tells the count of costs which database the bytes of a stream belong to. */
export interface StreamMeter {
  /** Gives all further bytes to one database. */
  assign(kind: TrafficKind, database: string): void
  /** Notes a frame on a stream that the queries of several databases share. Side 0 is sent. */
  weigh(database: string, side: 0 | 1, frameBytes: number): void
}

export interface ByteStream {
  /** Present on streams between nodes whose protocol allows direct streams. */
  readonly meter?: StreamMeter | undefined
  readonly remote: StreamRemote
  /**
   * True when the stream has its connection to itself, so that a large send delays no other stream.
   */
  readonly isAlone: boolean
  /**
   * Aborts when another connection to the peer has replaced that of the stream, whose cluster key
   * was removed. Running work may end here, but new work belongs on a new stream. Only the side
   * that has opened a stream to a peer has it.
   */
  readonly replaced?: AbortSignal | undefined
  /**
   * Queues the bytes. False means to wait for `drained()`. After `close()` it drops them and
   * returns false.
   */
  send(bytes: Uint8Array): boolean
  /** Resolves when more may be sent. Rejects when the stream is closed or breaks. */
  drained(): Promise<void>
  /**
   * Sets the handler of received bytes, in chunks of any size. It also gets the bytes that arrived
   * before.
   */
  onBytes(handler: (bytes: Uint8Array) => void): void
  /** Stops delivery after the current call. The transport then holds the sender back. */
  pause(): void
  resume(): void
  /**
   * Sets the handler that is called once, when the other side has ended and its last bytes are
   * delivered. This side may still send.
   */
  onEnd(handler: () => void): void
  /**
   * Sets the handler that is called once: with null when both sides have ended, otherwise with the
   * error.
   */
  onClose(handler: (error: Error | null) => void): void
  /** Ends this side after the queued bytes. */
  close(): Promise<void>
  abort(error: Error): void
}

export interface StreamLimits {
  /** Maximum streams of the protocol that one peer may have open here. */
  readonly inboundStreamsMax: number
  /** Allows direct streams, with a limit of the same size. Default false. */
  readonly isDirect?: boolean
}

export interface PeerStreams {
  /** @throws MeshError ERR_PEER_UNREACHABLE */
  open(peerId: string, protocol: string, signal?: AbortSignal): Promise<ByteStream>
  /**
   * Like `open`, on a TCP connection of its own where the peer offers that. For frequent or large
   * transfers.
   * @throws MeshError ERR_PEER_UNREACHABLE
   */
  openDirect(peerId: string, protocol: string, signal?: AbortSignal): Promise<ByteStream>
  /** Registers the handler of a protocol. */
  handle(
    protocol: string,
    handler: (stream: ByteStream) => void,
    limits: StreamLimits,
  ): Promise<void>
}
