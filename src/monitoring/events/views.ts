/** The events of a node, as `/reedbase/control/1.0` carries them. */
import type { NameConflictEventView, MemberEventView } from '../../mesh/membership/views.ts'
import type { PartitionEventView, QuorumEventView } from '../../mesh/membership/partitions/views.ts'
import type { RoutingEventView } from '../../queries/routing/views.ts'
import type { CoordinationEventView } from '../../coordination/views.ts'
import type { FailoverEventView } from '../failovers/views.ts'

export type EventView = MemberEventView | MeshEventView
/** Events that do not concern a single member. */
export type MeshEventView =
  | RestartEventView
  | PartitionEventView
  | QuorumEventView
  | NameConflictEventView
  | RoutingEventView
  | CoordinationEventView
  | FailoverEventView
  | ServerEventView

export function isMemberEvent(event: EventView): event is MemberEventView {
  return 'record' in event
}

/** A change of a PostgreSQL server that a URL with `servers=all` lists. */
export interface ServerEventView {
  readonly type:
    | 'server-joined'
    | 'server-failed'
    | 'server-returned'
    | 'server-promoted'
    | 'server-demoted'
    | 'server-removed'
  readonly atWallMs: number
  readonly reason: string
  /** The server's `host:port`. */
  readonly node: string
  readonly isListed: true
}

/** Progress of a rolling restart. Every node reports it. */
export interface RestartEventView {
  readonly type:
    | 'restart-began'
    | 'node-restarting'
    | 'node-restarted'
    | 'restart-done'
    /** A node failed, or an operator cancelled the restart. */
    | 'restart-stopped'
  readonly atWallMs: number
  readonly reason: string
  /** The node that the event concerns; null for the restart as a whole. */
  readonly peerId: string | null
  /** Id of the restart. */
  readonly restart: string
  /** Number of nodes that have returned, out of `nodes`. */
  readonly restarted: number
  readonly nodes: number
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
