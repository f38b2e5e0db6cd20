/** Totals since the start of the node, for metrics. */
const ZEROS = {
  pingsSent: 0,
  acksReceived: 0,
  pingRequestsSent: 0,
  nacksReceived: 0,
  /** Pings without a direct ack. */
  pingsLost: 0,
  /** Probes saved by a helper's ack. */
  indirectAcks: 0,
  streamPings: 0,
  /** Probes saved by an answer over the libp2p connection. */
  streamAcks: 0,
  /** Suspects and returning members that this node watched as one of their observers. */
  watches: 0,
  reportsSent: 0,
  reportsReceived: 0,
  /** Verdicts that the observers agreed on before the suspicion expired. */
  earlyVerdicts: 0,
  suspicionsExpired: 0,
  /** Suspects that refuted the suspicion. */
  refutations: 0,
  suspicionsConfirmed: 0,
  gossipPacketsReceived: 0,
  /** Members that joined, failed, left or started to return. */
  topologyChanges: 0,
  flapsDamped: 0,
  suspicionsRaised: 0,
  failuresDeclared: 0,
  /** Claims about this node that it refuted. */
  selfRefutations: 0,
  /** Times that this node's timers ran late, so that it restarted its probes. */
  stalls: 0,
  gossipPacketsSent: 0,
  updatesSent: 0,
  updatesAccepted: 0,
  /** Updates that were outdated or duplicates. */
  updatesStale: 0,
  /** Claims about strangers, or about an incarnation whose record this node does not hold. */
  updatesUnproven: 0,
  /** Updates out of range, or beyond the bound of one message. */
  updatesMalformed: 0,
  membersRefused: 0,
  tombstonesEvicted: 0,
  /** Acks and nacks that answer no ping of this node. */
  answersUnexpected: 0,
  relaysRefused: 0,
  /** Updates too large for a datagram: only announcements and syncs carry them. */
  updatesOversized: 0,
}

export type MutableCounters = typeof ZEROS
export type MembershipCounters = Readonly<MutableCounters>

export function createCounters(): MutableCounters {
  return { ...ZEROS }
}
