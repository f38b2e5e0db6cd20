/** Metrics of messages, bytes, connections and streams. */
import {
  type Counted,
  counted,
  countedBy,
  counterBy,
  gauge,
  held,
  type Metrics,
  type ReadDefinition,
} from '../../base/metrics/definition.ts'

interface TransportSnapshot extends Counted {
  readonly connectedPeers: number
  /** Bytes on libp2p connections. */
  readonly connectionBytes: { readonly sent: number; readonly received: number }
  readonly rates: { readonly messagesPerSecond: number }
}

/** The counters that count messages, for the message rate. */
export const messageCounters: readonly string[] = [
  'datagramsSent',
  'datagramsReceived',
  'meshGossipPublished',
  'meshGossipReceived',
  'meshPings',
  'meshPingsAnswered',
  'meshRequests',
  'queriesForwarded',
  'queryServerRequests',
]

export const transportMetrics: Metrics<TransportSnapshot> = [
  countedBy(
    'messages_sent',
    'plane',
    {
      datagrams: 'datagramsSent',
      gossip: 'meshGossipPublished',
      ping: 'meshPings',
      query: 'queriesForwarded',
    },
    'Messages sent. plane: datagrams, gossip (gossipsub), ping (on streams) or query (queries and statements that a peer or a listed server answered).',
  ),
  countedBy(
    'messages_received',
    'plane',
    {
      datagrams: 'datagramsReceived',
      gossip: 'meshGossipReceived',
      ping: 'meshPingsAnswered',
      request: 'meshRequests',
      query: 'queryServerRequests',
    },
    'Messages received. plane: datagrams, gossip (gossipsub), ping (on streams), request (syncs, keys, tickets, reachability) or query (from clients and peers).',
  ),
  gauge(
    'message_rate',
    'Messages sent and received per second, over the last minute or since the start.',
    ({ rates }) => rates.messagesPerSecond,
    'per second',
  ),
  bytesBy('sent', 'Sent'),
  bytesBy('received', 'Received'),

  countedBy(
    'gossip_messages',
    'direction',
    { sent: 'meshGossipPublished', received: 'meshGossipReceived' },
    'Gossipsub messages.',
  ),
  countedBy(
    'gossip_messages_dropped',
    'reason',
    { ignored: 'meshGossipIgnored', rejected: 'meshGossipRejected' },
    'Gossipsub messages not passed on. reason: ignored (outdated or irrelevant) or rejected (malformed).',
  ),

  countedBy(
    'send_failures',
    'reason',
    {
      error: 'datagramsSendErrors',
      denied: 'datagramsSendsDenied',
      gossip: 'meshGossipPublishFailures',
    },
    'Messages that could not be sent. reason: error (datagrams, by a system error or a missing address), denied (datagrams, by the peer lists) or gossip (gossipsub).',
  ),
  countedBy(
    'datagrams_dropped',
    'reason',
    {
      truncated: 'datagramsDroppedTruncated',
      oversized: 'datagramsDroppedOversized',
      version: 'datagramsDroppedVersion',
      'unknown-sender': 'datagramsDroppedUnknownSender',
      denied: 'datagramsDroppedDenied',
      epoch: 'datagramsDroppedEpoch',
      replayed: 'datagramsDroppedReplayed',
      forged: 'datagramsDroppedForged',
      malformed: 'datagramsDroppedMalformed',
    },
    'Received datagrams that were dropped.',
  ),

  held('connections_active', 'meshConnections', 'Open libp2p connections, duplicates included.'),
  gauge(
    'connected_peers',
    'Members to which this node has a connection.',
    ({ connectedPeers }) => connectedPeers,
  ),
  counted(
    'connections_opened',
    'meshConnectionsOpened',
    'Connections that completed their handshake.',
  ),
  counted('connections_closed', 'meshConnectionsClosed', 'Connections that ended for any reason.'),
  countedBy(
    'connection_errors',
    'kind',
    {
      dial: 'meshDialFailures',
      handshake: 'meshHandshakesFailed',
      broken: 'meshConnectionsBroken',
    },
    'Failed connections. kind: dial (outbound), handshake (inbound) or broken (ended without a goodbye).',
  ),
  countedBy(
    'connections_refused',
    'reason',
    {
      version: 'meshRefusedVersion',
      cluster: 'meshRefusedCluster',
      key: 'meshRefusedKey',
      user: 'meshRefusedUser',
      denied: 'meshRefusedDenied',
      junk: 'meshRefusedJunk',
    },
    'Inbound connections refused in the handshake. reason: version, cluster (label), key, user (a different Unix user without a key), denied (by the peer lists) or junk.',
  ),
  counted('dials', 'meshDials', 'Outbound connection attempts.'),
  counted(
    'peers_denied',
    'meshDenied',
    'Dials, inbound connections and gossip refused by the peer lists.',
  ),
  counted(
    'requests_refused',
    'meshRequestsRefused',
    'Requests of peers refused because they were too many, too large or malformed.',
  ),
  counted('stream_ping_failures', 'meshPingFailures', 'Pings on streams without a timely answer.'),
  counted('stream_resets', 'meshStreamResets', 'Streams that ended with a reset.'),
  countedBy(
    'streams',
    'kind',
    {
      'direct-opened': 'meshDirectOpened',
      'direct-accepted': 'meshDirectAccepted',
      query: 'queryServerStreamsAccepted',
    },
    'Streams for queries. kind: direct-opened or direct-accepted (TLS), or query (accepted by the query server on any transport).',
  ),
  held('direct_streams_active', 'meshDirectOpen', 'Open TLS streams for queries.'),
  countedBy(
    'direct_stream_failures',
    'reason',
    {
      fallback: 'meshDirectFallbacks',
      ticket: 'meshDirectTicketsRefused',
      handshake: 'meshDirectHandshakesRefused',
    },
    'TLS streams that could not be opened. reason: fallback (queries use the libp2p connection), ticket (refused) or handshake (no valid ticket).',
  ),
]

function bytesBy(
  direction: 'sent' | 'received',
  title: 'Sent' | 'Received',
): ReadDefinition<TransportSnapshot> {
  const datagrams = `datagrams${title}Bytes`
  const direct = `meshDirect${title}Bytes`
  const read = ({ counters, connectionBytes }: TransportSnapshot) =>
    [
      [{ transport: 'datagrams' }, counters[datagrams] ?? 0],
      [{ transport: 'connections' }, connectionBytes[direction]],
      [{ transport: 'direct' }, counters[direct] ?? 0],
    ] as const
  return {
    ...counterBy(
      `${direction}_bytes`,
      ['transport'],
      `Bytes ${direction}. transport: datagrams (UDP), connections (libp2p) or direct (TLS streams for queries).`,
      read,
    ),
    counters: [datagrams, direct],
  }
}
