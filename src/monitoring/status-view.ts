/** The part of a node's status that alerts, mesh tables and health checks read. */
import type { LoadView } from '../mesh/load/views.ts'
import type { MemberState } from '../mesh/membership/core/types.ts'
import type { PartitionStatusView, QuorumStatusView } from '../mesh/membership/partitions/views.ts'
import type { LocalHealthView } from '../mesh/membership/views.ts'
import type { EtcdView, GroupView } from '../coordination/views.ts'
import type { AvoidedCopy } from '../databases/copies/core/trouble.ts'
import type {
  ListedServerView,
  LocalCopyView,
  RefusedPrimaryView,
  ReplicaReadsView,
} from '../databases/views.ts'
import type { LocalDoubtView } from '../queries/two-phase/views.ts'
import type { PauseView } from '../databases/pauses/views.ts'
import type { CheapReadsView } from '../queries/routing/views.ts'

export interface MonitoredStatus {
  readonly state: MemberState
  readonly uptimeMs: number
  readonly databases: readonly LocalCopyView[]
  /** The servers of URLs with `servers=all`. */
  readonly listedServers: readonly ListedServerView[]
  /** The copies that this node's reads have left for more than a moment; absent without any. */
  readonly avoidedCopies?: readonly AvoidedCopy[]
  /** Absent unless reads have lately stayed at a busy local copy as too cheap to forward. */
  readonly cheapReads?: CheapReadsView
  /** Absent without recent reads of a database that has replicas. */
  readonly replicaReads?: ReplicaReadsView
  /** Servers that call themselves primary and get no writes. */
  readonly refusedPrimaries: readonly RefusedPrimaryView[]
  /** Prepared transactions that recovery cannot finish, by database. */
  readonly transactionsInDoubt: readonly LocalDoubtView[]
  /** Databases that `rdb db:pause` holds. */
  readonly pauses: readonly PauseView[]
  readonly load: LoadView
  readonly members: Readonly<Record<MemberState, number>>
  readonly localHealth: LocalHealthView
  /** Null without a partition. */
  readonly partition: PartitionStatusView | null
  readonly quorum: QuorumStatusView
  /** Null without a coordination group. */
  readonly coordination: GroupView | null
  /** Null unless the nodes agree through etcd. */
  readonly etcd: EtcdView['etcd'] | null
  /** Why this node refuses leases although a quorum may answer; otherwise absent. */
  readonly tokenProblem?: string
}
