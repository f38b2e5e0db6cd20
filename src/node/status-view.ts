import type { MemberState } from '../mesh/membership/core/types.ts'
import type { EtcdView, GroupView } from '../coordination/views.ts'
import type { RollingRestartView } from './restarts/views.ts'
import type { AlertView } from '../monitoring/alerts/views.ts'
import type { SettingsStatusView } from './mesh-settings/views.ts'
import type { LoadView } from '../mesh/load/views.ts'
import type { LocalHealthView } from '../mesh/membership/views.ts'
import type { PartitionStatusView, QuorumStatusView } from '../mesh/membership/partitions/views.ts'
import type { LocalCopyView, RefusedPrimaryView } from '../databases/views.ts'

export interface NodeStatusView {
  readonly peerId: string
  /** See `MemberView.name`. */
  readonly name: string
  /** True when another member has the same name. */
  readonly nameConflict: boolean
  readonly pid: number
  readonly state: MemberState
  readonly version: string
  readonly uptimeMs: number
  readonly listen: { readonly tcpMultiaddrs: readonly string[]; readonly udp: string }
  /** URL of the HTTP server; null without one. */
  readonly http: string | null
  /** `host:port` for PostgreSQL clients; null without them, absent from older nodes. */
  readonly postgres?: string | null
  /** Alerts that are firing. */
  readonly alerts: ReadonlyArray<
    Pick<AlertView, 'rule' | 'severity' | 'subject' | 'summary' | 'sinceWallMs'>
  >
  readonly databases: readonly LocalCopyView[]
  /** Servers that call themselves primary and get no writes. Older nodes omit it. */
  readonly refusedPrimaries?: readonly RefusedPrimaryView[]
  readonly load: LoadView
  readonly members: Readonly<Record<MemberState, number>>
  readonly localHealth: LocalHealthView
  /** Null without a partition. */
  readonly partition: PartitionStatusView | null
  readonly quorum: QuorumStatusView
  /**
   * The last rolling restart, possibly still running; null before the first. Older nodes omit it.
   */
  readonly restart?: RollingRestartView | null
  /** Null without a coordination group. Older nodes omit it. */
  readonly coordination?: GroupView | null
  /** Null unless the nodes agree through etcd. Older nodes omit it. */
  readonly etcd?: EtcdView['etcd'] | null
  /** Settings of the whole mesh. Older nodes omit it. */
  readonly settings?: SettingsStatusView
  readonly counters: Readonly<Record<string, number>>
}
