/**
 * Counts a node's traffic, with cost models for the messages that the simulator does not encode:
 *
 * - a datagram: the machine's own upper bound of the packet (dissemination.ts) plus header and
 *   seal;
 * - a gossipsub announcement: its updates and the envelope of one message, received COPIES times by
 *   every node, which in turn sends it on as often (a mesh degree of 6–8, where most neighbours
 *   have it already by the time one could send it), plus an IHAVE entry to those outside the mesh;
 * - a message of a push-pull sync: the machine's own estimate (push-pull.ts) plus stream and
 *   frames.
 */
import {
  LOAD_BYTES,
  PACKET_OVERHEAD_BYTES,
  PING_REQUEST_BYTES,
  PROBE_BYTES,
  COORDINATE_BYTES,
  REPORT_BYTES,
  updateBytes,
} from '../../src/mesh/membership/core/gossip/dissemination.ts'
import {
  COMPRESS_FROM_BYTES,
  type SyncAnswer,
  syncEntryBytes,
  type SyncRequest,
} from '../../src/mesh/membership/core/gossip/sync-messages.ts'
import type { Packet, SyncEntry, Update } from '../../src/mesh/membership/core/types.ts'

/** Header, counter and authentication tag of a sealed datagram. */
export const SEAL_BYTES = 45
/** Copies of an announcement that each node receives, roughly. */
export const ANNOUNCEMENT_COPIES = 3
/** Topic, message id, sender, stream frame and TLS record. */
export const ANNOUNCEMENT_OVERHEAD_BYTES = 120
/** IHAVE and IDONTWANT entries about one message, at each node. */
export const ANNOUNCEMENT_CONTROL_BYTES = 100
/** Opening the stream, its frames and its share of TLS records, for each message of a sync. */
export const SYNC_FRAME_BYTES = 60

export interface Traffic {
  datagramsSent: number
  datagramsReceived: number
  datagramBytesSent: number
  datagramBytesReceived: number
  announcementsReceived: number
  announcementBytesReceived: number
  syncBytesSent: number
  syncBytesReceived: number
}

export function createTraffic(): Traffic {
  return {
    datagramsSent: 0,
    datagramsReceived: 0,
    datagramBytesSent: 0,
    datagramBytesReceived: 0,
    announcementsReceived: 0,
    announcementBytesReceived: 0,
    syncBytesSent: 0,
    syncBytesReceived: 0,
  }
}

/** Bytes of a packet, header and seal excluded. */
export function packetBytes(packet: Packet): number {
  let bytes = PACKET_OVERHEAD_BYTES + packet.reports.length * REPORT_BYTES
  if (packet.probe !== null)
    bytes += packet.probe.kind === 'ping-request' ? PING_REQUEST_BYTES : PROBE_BYTES
  if (packet.load !== null) bytes += LOAD_BYTES
  if (packet.coordinate !== null) bytes += COORDINATE_BYTES
  for (const update of packet.updates) bytes += updateBytes(update)
  return bytes
}

/** Bytes that a node receives for one announcement, in all copies. It sends as many. */
export function announcementBytes(updates: readonly Update[]): number {
  const message = updates.reduce(
    (sum, update) => sum + updateBytes(update),
    ANNOUNCEMENT_OVERHEAD_BYTES,
  )
  return ANNOUNCEMENT_COPIES * message + ANNOUNCEMENT_CONTROL_BYTES
}

/**
 * Estimate of the message's encoded size, within a few bytes except for compressed rows. These
 * shrink to 0.6 in large numbers, since keys and a signature make up half of a row, and the first
 * row costs 0.5 more.
 */
export function syncMessageBytes(message: SyncRequest | SyncAnswer): number {
  switch (message.kind) {
    case 'compare':
      return 2 + 5 + 4 + 10
    case 'whole':
      return 7 + linesBytes(message.entries)
    case 'delta':
      return 2 + 5 + 3 + 3 + 2 * message.buckets.length + 3 + 4 * message.known.length
    case 'push':
      return 2 + linesBytes(message.entries)
    case 'nothing':
      return 2
    case 'buckets':
      return 2 + 3 + 2 * message.prints.length
    case 'entries':
      return (
        4 +
        linesBytes(message.entries) +
        (message.wanted.length === 0 ? 0 : 3 + 4 * message.wanted.length)
      )
  }
}

function linesBytes(entries: readonly SyncEntry[]): number {
  if (entries.length === 0) return 0
  const plain = entries.reduce((sum, entry) => sum + syncEntryBytes(entry), 0)
  return plain < COMPRESS_FROM_BYTES
    ? 3 + plain
    : 6 + Math.ceil(plain * Math.min(1, 0.6 + 0.5 / entries.length))
}
