/** Views of `rdb restart`, `rdb stop` and `rdb leave`. */
import type { NodeRestartState, RestartOutcome } from './core/plan.ts'

export interface LeavingView {
  readonly pid: number
  readonly name: string
  /** Queries that the node finishes before it stops. */
  readonly inFlight: number
  readonly drainMs: number
}

/** Progress of a restart of the local node, until it stops. */
export type RestartStep =
  /** The upgrade command is running. */
  | { readonly kind: 'upgrading' }
  /** The node stops. `startedWallMs` identifies the process that ends. */
  | ({ readonly kind: 'stopping'; readonly startedWallMs: number } & LeavingView)

export interface RollingRestartView {
  readonly id: string
  /** Name of the node where the restart was ordered. */
  readonly by: string
  readonly startedWallMs: number
  /** Time of the end; null while the restart is running. */
  readonly endedWallMs: number | null
  readonly pauseMs: number
  readonly upgrade: boolean
  /** `stopped`: a node failed, so the following ones were not restarted. */
  readonly outcome: RestartOutcome
  /** The nodes, in the order of their restarts. */
  readonly nodes: ReadonlyArray<{
    readonly peerId: string
    readonly name: string
    readonly state: NodeRestartState
    /** Time at which the state began; null while the node waits. */
    readonly sinceWallMs: number | null
    /** Why the restart of the node failed; null if it did not. */
    readonly problem: string | null
  }>
}
