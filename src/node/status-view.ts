/** The status of a node, as `rdb status` and `GET /api/v1/status` show it. */
import type { ProbationView } from '../mesh/membership/views.ts'
import type { AlertView } from '../monitoring/alerts/views.ts'
import type { MonitoredStatus } from '../monitoring/status-view.ts'
import type { SettingsStatusView } from './mesh-settings/views.ts'
import type { RollingRestartView } from './restarts/views.ts'

export interface NodeStatusView extends MonitoredStatus {
  readonly peerId: string
  /** See `MemberView.name`. */
  readonly name: string
  /** True when another member has the same name. */
  readonly nameConflict: boolean
  /** Absent unless a member, or this node, is on probation. */
  readonly probations?: readonly ProbationView[]
  /** Present while this node is alone, and another refuses its key or cluster label. */
  readonly joinProblem?: { readonly reason: string; readonly nextStep: string }
  readonly pid: number
  readonly version: string
  /** The commit that the node was built from; null if unknown. */
  readonly build: string | null
  readonly listen: { readonly tcpMultiaddrs: readonly string[]; readonly udp: string }
  /** URL of the HTTP server; null without one. */
  readonly http: string | null
  /** True if HTTP serves the node's own Unix user without a token. */
  readonly isHttpOpen: boolean
  /** `host:port` for PostgreSQL clients; null without them. */
  readonly postgres: string | null
  /** Alerts that are firing. */
  readonly alerts: ReadonlyArray<
    Pick<AlertView, 'rule' | 'severity' | 'subject' | 'summary' | 'sinceWallMs'>
  >
  /** The last rolling restart, possibly still running; null before the first. */
  readonly restart: RollingRestartView | null
  /** Settings of the whole mesh. */
  readonly settings: SettingsStatusView
  readonly counters: Readonly<Record<string, number>>
}
