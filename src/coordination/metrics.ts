/** Metrics of the coordination group and of etcd. */
import {
  type Counted,
  counted,
  countedBy,
  gauge,
  type Metrics,
} from '../base/metrics/definition.ts'
import type { EtcdView, GroupView } from './views.ts'

interface CoordinationSnapshot extends Counted {
  readonly coordination?: GroupView | null
  readonly etcd?: EtcdView['etcd'] | null
}

export const coordinationMetrics: Metrics<CoordinationSnapshot> = [
  gauge(
    'coordination_leader',
    '1 while this node leads the coordination group. Absent without a group.',
    ({ coordination }) => coordination?.voters.some((one) => one.isLocal && one.isLeader) ?? null,
    'state',
  ),
  gauge(
    'coordination_has_leader',
    '1 while this node knows a leader of the coordination group. Absent without a group.',
    ({ coordination }) =>
      coordination === null || coordination === undefined ? null : coordination.leader !== null,
    'state',
  ),
  gauge(
    'coordination_etcd_up',
    '1 while etcd answers this node and is not full. Absent unless the nodes agree through etcd.',
    ({ etcd }) => (etcd === null || etcd === undefined ? null : etcd.problem === null),
    'state',
  ),
  gauge(
    'coordination_term',
    'Number of the last election in the coordination group. Absent without a group.',
    ({ coordination }) => coordination?.term ?? null,
  ),
  gauge(
    'coordination_voters',
    'Voters of the coordination group. Absent without a group.',
    ({ coordination }) => coordination?.voters.length ?? null,
  ),
  gauge(
    'coordination_failing_voters',
    'Voters whose node is up but cannot vote, for example because its disk is full. Absent without a group.',
    ({ coordination }) =>
      coordination?.voters.filter(({ problem }) => problem !== undefined).length ?? null,
  ),
  gauge(
    'coordination_spare_voters',
    'Voters that may still fail before the group loses its quorum; negative once it has. Absent without a group.',
    ({ coordination }) => coordination?.spareVoters ?? null,
  ),
  counted(
    'coordination_recoveries',
    'coordinationRecoveries',
    'Times that an operator continued the coordination group after the loss of most voters.',
  ),
  countedBy(
    'coordination_frames_refused',
    'reason',
    { malformed: 'coordinationFramesMalformed', unexpected: 'coordinationMessagesRefused' },
    'Frames of other voters that were dropped. reason: malformed, or unexpected from a correct voter.',
  ),
]
