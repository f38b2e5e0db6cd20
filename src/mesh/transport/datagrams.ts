/** Sealed datagrams between members. The adapter manages keys, counters and replay windows. */
import type { HostPort } from '../../base/options/values.ts'

/** The address at which a member is reached, and the key from its signed record. */
export interface DatagramPeer {
  readonly peerId: string
  readonly host: string
  readonly port: number
  /** Further addresses that get a copy of each datagram. The member accepts only one copy. */
  readonly alternatives?: readonly HostPort[]
  /** X25519 key of 32 bytes, created at each start of the member. */
  readonly publicKey: Uint8Array
  /** Unix milliseconds of that start. */
  readonly epoch: number
}

/** Reasons to drop a received datagram. Each has a counter. */
export type DatagramDrop =
  | 'truncated'
  | 'oversized'
  | 'version'
  | 'unknown-sender'
  | 'denied'
  | 'epoch'
  | 'replayed'
  | 'forged'
  | 'malformed'

export interface DatagramCounters {
  readonly sent: number
  readonly sentBytes: number
  readonly received: number
  readonly receivedBytes: number
  readonly sendErrors: number
  /** Sends refused because the peer is denied. */
  readonly sendsDenied: number
  readonly dropped: Readonly<Record<DatagramDrop, number>>
}

/** Gets the authenticated sender, and the address that the datagram came from. */
export type DatagramHandler = (from: string, payload: Uint8Array, source: HostPort) => boolean

export interface Datagrams {
  readonly local: {
    readonly host: string
    readonly port: number
    readonly publicKey: Uint8Array
    readonly epoch: number
  }
  /** Size of a payload that fits into one datagram. */
  readonly payloadBytesMax: number
  /** Adds or replaces a peer. Cheap when nothing has changed. */
  setPeer(peer: DatagramPeer): void
  removePeer(peerId: string): void
  /**
   * Sets the check of peers, for current and future ones. Drops datagrams from denied peers, and
   * sends them none.
   */
  setAllowed(isAllowed: (peerId: string) => boolean): void
  /**
   * Sets the cluster keys, the one in use first. Datagrams under a removed key are dropped as
   * forged.
   */
  setClusterKeys(keys: readonly Uint8Array[]): void
  /** Counts errors and unknown peers; never throws. */
  send(peerId: string, payload: Uint8Array): void
  /** Sets the handler. When it returns false, the payload counts as malformed. */
  onReceive(handler: DatagramHandler): void
  counters(): DatagramCounters
  close(): Promise<void>
}

export interface MovableDatagrams extends Datagrams {
  /**
   * Moves to the same port on another address, with the same keys.
   * @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE; the old socket then stays
   */
  moveTo(host: string): Promise<void>
}
