/** Metrics of the members and of the membership protocol. */
import {
  counted,
  countedBy,
  gauge,
  gaugeBy,
  held,
  type ReadDefinition,
} from '../../base/metrics/definition.ts'

export const topologyMetrics: readonly ReadDefinition[] = [
  gaugeBy(
    'members',
    ['state'],
    'Members known to this node, itself included. state: joining, alive, suspect, failed or left.',
    ({ status }) =>
      Object.entries(status.members).map(([state, count]) => [{ state }, count] as const),
  ),
  gaugeBy(
    'peers',
    ['status'],
    'Other members that have not left. status: healthy, degraded or unhealthy, as judged by this node.',
    ({ health }) =>
      Object.entries(health.byStatus).map(([status, count]) => [{ status }, count] as const),
  ),
  gauge(
    'peers_unlabelled',
    'Known members beyond the 256 that have their own series.',
    ({ peersUnlabelled }) => peersUnlabelled,
  ),
  counted(
    'topology_changes',
    'membershipTopologyChanges',
    'Members that joined, failed, left or returned.',
  ),

  counted('pings_sent', 'membershipPingsSent', 'Probes sent as datagrams.'),
  counted('acks_received', 'membershipAcksReceived', 'Answers to probes, direct or via a helper.'),
  counted('pings_lost', 'membershipPingsLost', 'Probes without a direct answer in time.'),
  counted(
    'ping_requests_sent',
    'membershipPingRequestsSent',
    'Requests to helpers to probe an unresponsive member.',
  ),
  counted(
    'nacks_received',
    'membershipNacksReceived',
    'Reports of helpers that they received no answer either.',
  ),
  counted(
    'indirect_acks',
    'membershipIndirectAcks',
    'Probes that succeeded only through a helper.',
  ),
  counted('stream_pings', 'membershipStreamPings', 'Probes repeated over a connection.'),
  counted('stream_acks', 'membershipStreamAcks', 'Probes that succeeded only over a connection.'),
  counted(
    'relays_refused',
    'membershipRelaysRefused',
    'Refused requests to probe a member on behalf of another.',
  ),
  counted(
    'unexpected_answers',
    'membershipAnswersUnexpected',
    'Answers that match no outstanding probe.',
  ),

  counted(
    'suspicions_raised',
    'membershipSuspicionsRaised',
    'Members that this node was the first to suspect.',
  ),
  counted(
    'suspicions_confirmed',
    'membershipSuspicionsConfirmed',
    'Suspicions of other members that this node confirmed.',
  ),
  counted(
    'suspicions_expired',
    'membershipSuspicionsExpired',
    'Suspicions that timed out and became failures.',
  ),
  counted('refutations', 'membershipRefutations', 'Suspected members that proved to be alive.'),
  counted(
    'self_refutations',
    'membershipSelfRefutations',
    'Wrong claims about this node that it refuted.',
  ),
  counted(
    'failures_declared',
    'membershipFailuresDeclared',
    'Members that this node declared failed.',
  ),
  counted(
    'early_verdicts',
    'membershipEarlyVerdicts',
    'Failures on which the observers agreed before the suspicion timed out.',
  ),
  counted('watches', 'membershipWatches', 'Suspect and returning members that this node observed.'),
  counted(
    'observer_reports_sent',
    'membershipReportsSent',
    'Findings sent to the other observers of a suspect.',
  ),
  counted(
    'observer_reports_received',
    'membershipReportsReceived',
    'Findings received from the other observers of a suspect.',
  ),
  counted(
    'flaps_damped',
    'membershipFlapsDamped',
    'Delayed readmissions of members that fail and return repeatedly.',
  ),
  counted(
    'stalls',
    'membershipStalls',
    'Times that the timers of this node ran late, so that it discounted missing answers.',
  ),
  held(
    'local_health_score',
    'membershipLocalHealth',
    'Lifeguard health score of this node: 0 is healthy, and each point lengthens its timeouts.',
  ),

  countedBy(
    'membership_updates_received',
    'outcome',
    {
      accepted: 'membershipUpdatesAccepted',
      stale: 'membershipUpdatesStale',
      unproven: 'membershipUpdatesUnproven',
      malformed: 'membershipUpdatesMalformed',
      unverified: 'gossipUpdatesUnverified',
    },
    'Membership updates received.',
  ),
  counted(
    'membership_updates_sent',
    'membershipUpdatesSent',
    'Membership updates sent in datagrams.',
  ),
  counted(
    'membership_updates_oversized',
    'membershipUpdatesOversized',
    'Membership updates too large for a datagram, sent by gossipsub and syncs only.',
  ),
  counted(
    'members_refused',
    'membershipMembersRefused',
    'Members ignored because the maximum number of members is reached.',
  ),
  counted(
    'tombstones_evicted',
    'membershipTombstonesEvicted',
    'Departed members forgotten early to free memory.',
  ),
  counted(
    'gossip_datagrams_sent',
    'membershipGossipPacketsSent',
    'Datagrams sent only to carry membership updates.',
  ),
  counted(
    'gossip_datagrams_received',
    'membershipGossipPacketsReceived',
    'Datagrams received that only carry membership updates.',
  ),
  counted(
    'announcements_sent',
    'gossipAnnouncementsSent',
    'Membership updates published on gossipsub.',
  ),
  countedBy(
    'announcements_received',
    'outcome',
    {
      accepted: 'gossipAnnouncementsReceived',
      stale: 'gossipAnnouncementsStale',
      malformed: 'gossipAnnouncementsMalformed',
      stranger: 'gossipAnnouncementsFromStrangers',
    },
    'Membership updates received on gossipsub.',
  ),

  countedBy(
    'syncs',
    'outcome',
    { done: 'gossipSyncs', failed: 'gossipSyncFailures', refused: 'gossipSyncsRefused' },
    'Push-pull syncs that this node requested. outcome: done, failed or refused (too many waiting).',
  ),
  counted('syncs_equal', 'gossipSyncsEqual', 'Completed syncs that found no difference.'),
  counted(
    'sync_questions_answered',
    'gossipSyncQuestionsAnswered',
    'Push-pull syncs of other members that this node answered.',
  ),
  countedBy(
    'sync_refusals',
    'reason',
    { malformed: 'gossipSyncsMalformed', unverified: 'gossipSyncLinesUnverified' },
    'Data dropped from push-pull syncs. reason: malformed (whole messages) or unverified (single members).',
  ),
  countedBy(
    'sync_lines',
    'direction',
    { sent: 'gossipSyncLinesSent', received: 'gossipSyncLinesReceived' },
    'Members described in push-pull syncs.',
  ),
  countedBy(
    'sync_bytes',
    'direction',
    { sent: 'gossipSyncBytesSent', received: 'gossipSyncBytesReceived' },
    'Bytes of push-pull syncs.',
  ),

  counted(
    'partition_detections',
    'partitionsSuspected',
    'Times that many members were lost at once.',
  ),
  counted('partitions_healed', 'partitionsHealed', 'Partitions whose members returned.'),
  gauge(
    'partition_open',
    '1 while a partition is suspected.',
    ({ status }) => status.partition !== null,
    'state',
  ),
  gauge(
    'partition_members_away',
    'Members lost in the current partition that have not returned.',
    ({ status }) => status.partition?.away ?? 0,
  ),
  gauge(
    'restart_running',
    '1 while nodes restart one after the other.',
    ({ status }) => status.restart?.outcome === 'running',
    'state',
  ),
  gauge(
    'restart_nodes_left',
    'Nodes that the running restart has yet to bring back.',
    ({ status: { restart } }) =>
      restart?.outcome === 'running'
        ? restart.nodes.filter(({ state }) => state !== 'restarted').length
        : 0,
  ),
  gauge(
    'restart_stopped',
    '1 after a restart that stopped at a node which did not come back, until the next one.',
    ({ status }) => status.restart?.outcome === 'stopped',
    'state',
  ),
  gauge(
    'coordination_leader',
    '1 while this node leads the coordination group. Absent without a group.',
    ({ status }) => status.coordination?.voters.some((one) => one.isLocal && one.isLeader) ?? null,
    'state',
  ),
  gauge(
    'coordination_has_leader',
    '1 while this node knows a leader of the coordination group. Absent without a group.',
    ({ status: { coordination } }) =>
      coordination === null || coordination === undefined ? null : coordination.leader !== null,
    'state',
  ),
  gauge(
    'coordination_etcd_up',
    '1 while etcd answers this node. Absent unless the nodes agree through etcd.',
    ({ status: { etcd } }) => (etcd === null || etcd === undefined ? null : etcd.problem === null),
    'state',
  ),
  gauge(
    'coordination_term',
    'Number of the last election in the coordination group. Absent without a group.',
    ({ status }) => status.coordination?.term ?? null,
  ),
  gauge(
    'coordination_voters',
    'Voters of the coordination group. Absent without a group.',
    ({ status }) => status.coordination?.voters.length ?? null,
  ),
  gauge(
    'coordination_failing_voters',
    'Voters whose node is up but cannot vote, for example because its disk is full. Absent without a group.',
    ({ status }) =>
      status.coordination?.voters.filter(({ problem }) => problem !== undefined).length ?? null,
  ),
  gauge(
    'coordination_spare_voters',
    'Voters that may still fail before the group loses its quorum; negative once it has. Absent without a group.',
    ({ status }) => status.coordination?.spareVoters ?? null,
  ),
  gauge(
    'settings_failed',
    'Settings of the whole mesh that this node cannot apply, or refuses because etcd has an older value.',
    ({ status }) => status.settings?.problems.length ?? null,
  ),
  gauge(
    'settings_version',
    'Version of the last change of a setting of the whole mesh that this node has. Lower than on other nodes: it has missed changes.',
    ({ status }) => status.settings?.version ?? null,
  ),
  counted(
    'coordination_recoveries',
    'coordinationRecoveries',
    'Times that an operator continued the coordination group after the loss of most voters.',
  ),
  held('leases_held', 'coordinationLeasesHeld', 'Leases that this node holds.'),
  counted('leases_acquired', 'coordinationLeasesAcquired', 'Leases that this node acquired.'),
  counted(
    'leases_lost',
    'coordinationLeasesLost',
    'Leases that this node lost because it could not renew them in time.',
  ),
  countedBy(
    'coordination_frames_refused',
    'reason',
    { malformed: 'coordinationFramesMalformed', unexpected: 'coordinationMessagesRefused' },
    'Frames of other voters that were dropped. reason: malformed, or unexpected from a correct voter.',
  ),

  counted('quorum_losses', 'quorumLosses', 'Times that this node lost the quorum.'),
  gauge(
    'quorum_held',
    '1 while enough members for a quorum are reachable.',
    ({ status }) => status.quorum.hasQuorum,
    'state',
  ),
  gauge(
    'quorum_needed_members',
    'Members needed for a quorum.',
    ({ status }) => status.quorum.needed,
  ),
  gauge(
    'quorum_reachable_members',
    'Reachable members, this node included.',
    ({ status }) => status.quorum.reachable,
  ),
  counted(
    'minority_refusals',
    'minorityRefusals',
    'Queries refused because this node has no quorum.',
  ),

  counted(
    'reachability_asked',
    'reachabilityAsked',
    'Requests to other members for the paths that they see.',
  ),
  counted(
    'reachability_answered',
    'reachabilityAnswered',
    'Reachability requests of other members that this node answered.',
  ),
  counted(
    'reachability_malformed',
    'reachabilityMalformed',
    'Malformed answers to reachability requests.',
  ),
  counted(
    'coordinate_samples',
    'coordinatesSamples',
    'Round trips that updated the network coordinate of this node.',
  ),
  countedBy(
    'coordinate_refusals',
    'reason',
    { 'round-trip': 'coordinatesRttsRefused', coordinate: 'coordinatesCoordinatesRefused' },
    'Samples for the network coordinate with a value out of range.',
  ),
  counted('coordinate_resets', 'coordinatesResets', 'Resets of the network coordinate.'),
  countedBy(
    'seed_dials',
    'outcome',
    { tried: 'seedsDoorsTried', answered: 'seedsDoorsAnswered' },
    'Addresses of seeds and remembered members. outcome: tried, or answered (also counted as tried).',
  ),
  counted('join_rounds', 'seedsJoinRounds', 'Attempts of this node to find a member to join.'),
  counted('member_snapshots_written', 'snapshotsSnapshotsWritten', 'Writes of members.json.'),
  counted(
    'member_snapshot_failures',
    'snapshotsSnapshotFailures',
    'Failed writes of members.json.',
  ),
  counted(
    'keyring_comparisons',
    'keyringComparisons',
    'Comparisons of cluster keys with another member.',
  ),
  counted(
    'keyring_comparison_failures',
    'keyringComparisonFailures',
    'Failed comparisons of cluster keys.',
  ),
  counted('keyring_changes', 'keyringChanges', 'Changes of the cluster keys of this node.'),
  countedBy(
    'keyring_refusals',
    'reason',
    { malformed: 'keyringMalformed', stranger: 'keyringStrangers' },
    'Refused requests for cluster keys. reason: malformed or stranger (signed with a removed key).',
  ),
]
