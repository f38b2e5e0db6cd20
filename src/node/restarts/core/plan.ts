/** The agreed plan of a rolling restart, and the order of its nodes. */
import { compareTexts } from '../../../coordination/core/state.ts'
import type { DatabaseOffer } from '../../../mesh/membership/core/types.ts'

/** Longest pause between two nodes, and longest time for the restart of one node. */
export const RESTART_WAIT_MS_MAX = 86_400_000
/** The default pause between two restarts, and the default time that a node may be away. */
export const RESTART_WAITS = { pauseMs: 2_000, awayMs: 120_000 } as const

export type NodeRestartState = 'waiting' | 'restarting' | 'restarted' | 'failed'

export interface NodeRestart {
  readonly peerId: string
  readonly name: string
  readonly state: NodeRestartState
  /** Unix milliseconds at which the state began; null while the node waits. */
  readonly sinceWallMs: number | null
  /** Start time of the old process, which identifies it. Null while the node waits. */
  readonly run: number | null
  /** Databases that did not answer before the restart, and are not required afterwards. */
  readonly unready: readonly string[]
  /** Why the restart of the node failed; null if it did not. */
  readonly problem: string | null
}

export type RestartOutcome = 'running' | 'done' | 'stopped' | 'cancelled'

export interface RestartPlan {
  /** Id of the restart: 16 random hexadecimal digits. */
  readonly id: string
  /** The node where the operator ordered the restart. */
  readonly by: { readonly peerId: string; readonly name: string }
  /**
   * Signature of that node, in hexadecimal digits. Any node may continue the restart, and the
   * others can still check who ordered it.
   */
  readonly signature: string
  readonly startedWallMs: number
  /** Unix time in ms of the end; null while the restart is running. */
  readonly endedWallMs: number | null
  /** Pause between the return of a node and the restart of the next. */
  readonly pauseMs: number
  /** Maximum time until a restarting node must have returned. */
  readonly awayMsMax: number
  /** True if each node first runs the upgrade command of its own configuration. */
  readonly isUpgrade: boolean
  /** The nodes, in the order of their restarts. */
  readonly nodes: readonly NodeRestart[]
  readonly outcome: RestartOutcome
}

export interface RestartCandidate {
  readonly peerId: string
  readonly name: string
  readonly databases: readonly Pick<DatabaseOffer, 'role' | 'server'>[]
  /** True if the node leads the coordination group. */
  readonly isLeader: boolean
}

/**
 * Orders nodes so that a failing restart does the least damage: replicas come first, then
 * primaries, and last the primaries whose server may fail over. The leader of the coordination
 * group is the last of its rank, so that the group elects as rarely as possible.
 */
export function restartOrder<Node extends RestartCandidate>(nodes: readonly Node[]): Node[] {
  return nodes.toSorted(
    (one, other) =>
      rankOf(one) - rankOf(other) ||
      Number(one.isLeader) - Number(other.isLeader) ||
      compareTexts(one.name, other.name) ||
      compareTexts(one.peerId, other.peerId),
  )
}

function rankOf({ databases }: RestartCandidate): number {
  const primaries = databases.filter(({ role }) => role === 'primary')
  if (primaries.length === 0) return 0
  return primaries.some(({ server }) => server !== undefined) ? 2 : 1
}

/** Returns the node whose turn it is; null when none is left. */
export function currentNode({ nodes, outcome }: RestartPlan): NodeRestart | null {
  if (outcome !== 'running') return null
  return nodes.find(({ state }) => state === 'waiting' || state === 'restarting') ?? null
}

export function cancelPlan(plan: RestartPlan, nowWallMs: number): RestartPlan {
  return { ...plan, outcome: 'cancelled', endedWallMs: nowWallMs }
}
