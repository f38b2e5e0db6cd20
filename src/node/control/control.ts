/**
 * `/reedbase/control/1.0`: requests of the command line to the local node, over the local socket.
 * Each connection carries one call. The client sends a `ControlRequest` as a line of JSON; the node
 * answers with lines of `ControlReply` and closes. The streams `events` and `monitor` go on until
 * either side closes. A line has at most 1 MiB; a longer list is split into parts.
 */
import type { LatencySummary } from '../../mesh/latency/core/latency-window.ts'
import type { PeerStatus } from '../../mesh/latency/core/peer-status.ts'
import type { MinorityPolicy } from '../../mesh/membership/partitions/core/quorum.ts'
import type { MemberState, PathFinding } from '../../mesh/membership/core/types.ts'
import type { Priority } from '../../queries/routing/core/types.ts'
import type { UserCommand } from '../../servers/access/users/core/commands.ts'
import type { DatabaseEntry, RoutingChange } from './views.ts'
import type { CoordinationControl, EtcdView, GroupView } from '../../coordination/views.ts'
import type { EventView, MemberRecordView } from '../../monitoring/events/views.ts'
import type { RestartControl, RollingRestartView } from '../restarts/views.ts'
import type { AlertView } from '../../monitoring/operations-views.ts'
import type { SettingsControl, SettingsStatusView } from '../mesh-settings/views.ts'

export * from '../../monitoring/events/views.ts'
export type * from '../../queries/routing/views.ts'
export type * from '../../mesh/membership/access/views.ts'
export type * from './views.ts'
export type * from '../../coordination/views.ts'
export type * from '../restarts/views.ts'
export type * from '../mesh-settings/views.ts'

export const CONTROL_PROTOCOL = '/reedbase/control/1.0'
/** Size of a line of the control protocol. */
export const CONTROL_LINE_BYTES_MAX = 1 << 20
/** Hours of latencies that `latency` may request. */
export const LATENCY_HOURS_MIN = 0.1
export const LATENCY_HOURS_MAX = 24

export type ControlRequest =
  | { readonly method: 'status' }
  | { readonly method: 'members' }
  /**
   * Returns a stream of `EventView`. With `snapshot` it starts with a `member-joined` for each
   * known member.
   */
  | { readonly method: 'events'; readonly snapshot: boolean }
  | { readonly method: 'nodes'; readonly database: string }
  | { readonly method: 'latency'; readonly database: string; readonly hours: number }
  /** `hints`: as in a query's request. */
  | {
      readonly method: 'explain'
      readonly database: string
      readonly sql: string
      readonly hints: string
      readonly priority: Priority
      /** Encoded by values.ts; none by default. */
      readonly parameters?: readonly string[]
    }
  /** Returns a stream of `MonitorLine`, with log lines at least as severe as `level`. */
  | { readonly method: 'monitor'; readonly level: LogLineLevel }
  /**
   * Both null: from this node to every member. A member is named by its shown name, its PeerId or
   * the end of it.
   */
  | { readonly method: 'rtt'; readonly from: string | null; readonly to: string | null }
  | { readonly method: 'reachability'; readonly mesh: boolean }
  | { readonly method: 'force-leave'; readonly member: string }
  /** Lets the server beside this node take the writes of a database. */
  | { readonly method: 'database-promote'; readonly database: string }
  /** Reads the configuration file and the files it names again. Returns a `ReloadReport`. */
  | { readonly method: 'reload' }
  /** Answered when the node starts to leave. */
  | { readonly method: 'leave' }
  | RestartControl
  | {
      readonly method: 'drill-start'
      readonly cpuPercent: number | null
      readonly memoryPercent: number | null
      readonly forMs: number
    }
  | { readonly method: 'drill-end' }
  | { readonly method: 'keys-list'; readonly mesh: boolean }
  | { readonly method: 'keys-install' }
  | { readonly method: 'keys-use'; readonly fingerprint: string }
  | { readonly method: 'keys-remove'; readonly fingerprint: string; readonly force: boolean }
  /** Changes a user at every member. Returns a `UserChangeView`. */
  | { readonly method: 'users-change'; readonly command: UserCommand }
  /** Returns an `InvitationView` with its text, which is valid for `forMs`. */
  | { readonly method: 'invite'; readonly forMs: number }
  /** Returns an `InvitationView` for each open invitation, without its text. */
  | { readonly method: 'invitations' }
  /** Closes one open invitation, or all with null. Returns those that it closed. */
  | { readonly method: 'invitations-revoke'; readonly id: string | null }
  /** Joins the mesh of an address or invitation. Returns a `JoinView`. */
  | { readonly method: 'join'; readonly to: string }
  | CoordinationControl
  | SettingsControl
  | { readonly method: 'peers-list' }
  | {
      readonly method: 'peers-change'
      readonly list: 'allow' | 'deny'
      readonly peerIds: readonly string[]
      readonly remove: boolean
      readonly force: boolean
    }
  /** Returns a `DatabaseView` for each database of the mesh. */
  | { readonly method: 'databases' }
  /** Returns a `TableReport` for each table that the local node makes of data files. */
  | { readonly method: 'tables'; readonly database: string }
  /** Returns a `MeasurementView`; null means the node as a whole. */
  | { readonly method: 'measurement'; readonly database: string | null }
  /**
   * Returns a `RoutingConfigView`. A null `change` only shows it. `save` also changes the
   * configuration file.
   */
  | {
      readonly method: 'routing-config'
      readonly database: string
      readonly change: RoutingChange | null
      readonly save: boolean
    }
  /**
   * Both return a stream of `RegistryProgress` that ends with `done`. They complete even when the
   * caller disconnects.
   */
  | {
      readonly method: 'database-register'
      readonly name: string
      readonly entry: DatabaseEntry
      readonly save: boolean
    }
  | {
      readonly method: 'database-unregister'
      readonly name: string
      readonly save: boolean
      readonly force: boolean
    }

export type ControlReply =
  /** Start of a list whose end comes as `result`. */
  | { readonly part: readonly unknown[] }
  | { readonly result: unknown }
  | { readonly event: unknown }
  | {
      readonly error: {
        readonly code: string
        readonly message: string
        readonly nextStep: string
        readonly details: Readonly<Record<string, string | number | boolean | null>>
      }
    }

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
  readonly databases: ReadonlyArray<{
    readonly name: string
    readonly role: string
    readonly engine: string
    readonly ready: boolean
    /** See `NodeView.lagMs`. */
    readonly lagMs: number | null
    /** Why the copy does not answer, or has old data; null if all is well. Older nodes omit it. */
    readonly problem?: CopyProblemView | null
  }>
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

/**
 * Lifeguard's score of the node's own health: 0 is healthy. At `max` the node waits `max` + 1 times
 * as long before it suspects another.
 */
export interface LocalHealthView {
  readonly score: number
  readonly max: number
}

/** Effects of a reload, by option key. */
export interface ReloadReport {
  /** Options that changed, or whose files did; they apply to the running node. */
  readonly changed: readonly string[]
  /** Options that changed, and that only the next start reads. */
  readonly needsRestart: readonly string[]
}

export interface PartitionStatusView {
  readonly partition: string
  readonly sinceWallMs: number
  /** Members here, this node included. */
  readonly reachable: number
  /** Members that were lost and have not returned. */
  readonly away: number
  /** The largest number of members lost at one time. */
  readonly lost: number
}

export interface QuorumStatusView {
  readonly hasQuorum: boolean
  /** Members here, this node included. */
  readonly reachable: number
  /** Expected members: reachable and failed ones, without those that left or were removed. */
  readonly known: number
  readonly needed: number
  readonly policy: MinorityPolicy
}

export interface LoadView {
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  readonly overloaded: boolean
  readonly drill: boolean
}

export interface MemberView {
  readonly record: MemberRecordView
  /**
   * The shown name: `record.name`, or `record.name~abc123` while an older member has the same name.
   */
  readonly name: string
  readonly local: boolean
  readonly state: MemberState
  readonly stateSinceWallMs: number
  readonly suspectedBy: readonly string[]
  readonly status: PeerStatus
  readonly latency: LatencySummary | null
  readonly load: (LoadView & { readonly ageMs: number }) | null
  /** True when another member has the same name. */
  readonly nameConflict: boolean
  /**
   * How far this node's clock is ahead of the member's, from its load snapshots; negative when
   * behind. Null or absent without a snapshot.
   */
  readonly clockAheadMs?: number | null
  /** True when this node's peer lists refuse the member. */
  readonly denied: boolean
  /** End of the probation of a member that answers again after it had failed; null without one. */
  readonly probationUntilWallMs: number | null
  /** True when the member fails and returns repeatedly. */
  readonly flapping: boolean
  /** Name of the node where an operator removed the member; null for all others. */
  readonly removedBy: string | null
  /** How this node reaches the member; null for itself. */
  readonly path: PathFinding | null
}

export interface RttView {
  readonly from: string
  readonly fromPeerId: string
  readonly to: string
  readonly toPeerId: string
  /** From pings and datagram acks; null unless this node is one end and has measured the other. */
  readonly measured: {
    readonly smoothedMs: number
    readonly p99Ms: number
    readonly samples: number
  } | null
  /** From both ends' network coordinates; null when one is unknown. */
  readonly estimated: {
    readonly rttMs: number
    /** Error of the less certain coordinate: 0 is certain, 1 a guess. */
    readonly error: number
  } | null
}

export interface PathView {
  readonly peerId: string
  readonly name: string
  readonly state: MemberState
  readonly finding: PathFinding
  readonly sinceWallMs: number
  /** `host:port` for datagrams. */
  readonly udp: string
  /** Multiaddr for connections; null without one. */
  readonly tcp: string | null
  readonly lastAckWallMs: number | null
  readonly lastHeardWallMs: number | null
  readonly lastIndirectWallMs: number | null
  readonly lastStreamWallMs: number | null
  readonly lostInARow: number
  /**
   * True when this node's peer lists refuse the member. Lost probes then say nothing about the
   * path.
   */
  readonly denied: boolean
}

export interface ReachabilityView {
  /** Name of this node. */
  readonly name: string
  readonly peerId: string
  /** Degraded paths first, failed members last. */
  readonly paths: readonly PathView[]
  /** Reports of the other members; null when they were not asked. */
  readonly mesh: MeshReachabilityView | null
}

export interface MeshReachabilityView {
  /** Members that answered, this node included. */
  readonly answered: number
  /** Members that are up but did not answer. */
  readonly silent: ReadonlyArray<{
    readonly peerId: string
    readonly name: string
    readonly problem: string
  }>
  /** Paths between members that are up, except direct and unknown ones. */
  readonly degraded: readonly DegradedPathView[]
  /** Degraded paths that are not listed. */
  readonly omitted: number
}

export interface DegradedPathView {
  readonly from: string
  readonly to: string
  readonly finding: PathFinding
  /** How long the finding has held. */
  readonly forMs: number
  readonly lostInARow: number
}

export interface CopyProblemView {
  readonly reason: string
  readonly nextStep: string
}

export interface RefusedPrimaryView {
  readonly database: string
  /** Name of the node beside the server. */
  readonly node: string
  readonly reason: string
  readonly nextStep: string
}

export interface ForceLeaveView {
  readonly peerId: string
  readonly name: string
  /** True when the member had already left or been removed. */
  readonly wasGone: boolean
}

export type LogLineLevel = 'debug' | 'info' | 'warn' | 'error'

export type MonitorLine =
  | { readonly kind: 'event'; readonly event: EventView }
  | {
      readonly kind: 'log'
      readonly atWallMs: number
      readonly level: LogLineLevel
      readonly message: string
      readonly fields: Readonly<Record<string, unknown>>
    }
  /** Lines dropped because the reader was too slow. */
  | { readonly kind: 'lost'; readonly count: number }
  /** The last line, sent when the node stops. */
  | { readonly kind: 'end'; readonly reason: string }
