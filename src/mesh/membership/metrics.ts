/** Metrics of the members and of the membership protocol. */
import {
  type Counted,
  counted,
  countedBy,
  gauge,
  gaugeBy,
  held,
  type Metrics,
} from '../../base/metrics/definition.ts'
import type { MemberState } from './core/types.ts'
import type { PartitionStatusView, QuorumStatusView } from './partitions/views.ts'
import { ofPeers } from './peer-labels.ts'
import type { MemberView } from './views.ts'

interface MembershipSnapshot extends Counted {
  readonly members: Readonly<Record<MemberState, number>>
  readonly peers: readonly MemberView[]
  readonly peersUnlabelled: number
  readonly partition: PartitionStatusView | null
  readonly quorum: QuorumStatusView
}

export const membershipMetrics: Metrics<MembershipSnapshot> = [
  gaugeBy(
    'members',
    ['state'],
    'Members known to this node, itself included. state: joining, alive, suspect, failed or left. A failed application node counts as left.',
    ({ members }) => Object.entries(members).map(([state, count]) => [{ state }, count] as const),
  ),
  ofPeers(
    'peer_up',
    '1 while the member is alive, 0 while it is joining, suspect or failed.',
    (member) => member.state === 'alive',
    'state',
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
    ({ partition }) => partition !== null,
    'state',
  ),
  gauge(
    'partition_members_away',
    'Members lost in the current partition that have not returned.',
    ({ partition }) => partition?.away ?? 0,
  ),

  counted('quorum_losses', 'quorumLosses', 'Times that this node lost the quorum.'),
  gauge(
    'quorum_held',
    '1 while enough members for a quorum are reachable.',
    ({ quorum }) => quorum.hasQuorum,
    'state',
  ),
  gauge('quorum_needed_members', 'Members needed for a quorum.', ({ quorum }) => quorum.needed),
  gauge(
    'quorum_reachable_members',
    'Reachable members, this node included.',
    ({ quorum }) => quorum.reachable,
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
  countedBy(
    'seed_dials',
    'outcome',
    { tried: 'seedsDoorsTried', answered: 'seedsDoorsAnswered' },
    'Addresses of seeds and remembered members. outcome: tried, or answered (also counted as tried).',
  ),
  counted('join_rounds', 'seedsJoinRounds', 'Attempts of this node to find a member to join.'),
  countedBy(
    'invitations',
    'outcome',
    {
      issued: 'joiningInvitationsIssued',
      used: 'joiningInvitationsUsed',
      refused: 'joiningInvitationsRefused',
    },
    'Invitations of this node. outcome: issued, used (a node joined with it) or refused (not open any more, or a denied peer).',
  ),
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
