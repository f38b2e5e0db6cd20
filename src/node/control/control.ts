/**
 * `/reedbase/control/1.0`: requests of the command line to the local node, over the local socket.
 * Each connection carries one call. The client sends a `ControlRequest` as a line of JSON; the node
 * answers with lines of `ControlReply` and closes. The streams `events` and `monitor` go on until
 * either side closes. A line has at most 1 MiB; a longer list is split into parts.
 */
import type { Priority } from '../../base/core/priority.ts'
import type { UserCommand } from '../../servers/access/users/core/commands.ts'
import type { DatabaseEntry, RoutingChange } from './views.ts'
import type { CoordinationControl } from '../../coordination/views.ts'
import type { RestartControl } from '../restarts/views.ts'
import type { SettingsControl } from '../mesh-settings/views.ts'
import type { LogLineLevel } from '../../monitoring/events/views.ts'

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
