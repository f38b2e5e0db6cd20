/**
 * Counts the statements that this node's clients have at each copy, for core/less-busy.ts.
 *
 * Load readings show an overload after two seconds, and by then a queue has built up. So the local
 * copy begins to share its reads as soon as the next one would wait for a core.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Situation } from './core/choice.ts'
import { CROWDED, WORTH_MOVING_MS, type NodeStatements } from './core/less-busy.ts'
import type { LocalView, PeerView } from './core/types.ts'

/** Weight of the latest statement in the recent duration. */
const LATEST_WEIGHT = 1 / 8
const NODES_MAX = 4_096
/**
 * Sharing ends an overload, but not its cause, and all reads would return at once. So it goes on
 * for this long after the last queue at the local copy, unless the CPU is calm.
 */
const SHARING_MS = 30_000
const CALM_CPU_PERCENT = 30
/** The CPU reading lags by up to this long, so sharing ignores it right after a queue. */
const READING_LATE_MS = 3_000

export interface ReadBalanceDeps {
  readonly selfPeerId: string
  readonly localView: (database: string) => LocalView
  readonly peerViews: (database: string) => readonly PeerView[]
  /** See `LoadMonitor.coresFor`. */
  readonly coresFor: (database: string) => number
  readonly clock: Pick<Clock, 'nowMs'>
}

/** Counts a query at its copy, or a session at the copy that it is being connected to. */
export class Claim {
  #node: NodeStatements | null = null

  begin(node: NodeStatements): void {
    this.#node = node
    node.count++
  }

  /** A query passes the time until its answer. */
  end(durationMs?: number): void {
    if (this.#node === null) return
    this.#node.count--
    if (durationMs !== undefined) addDuration(this.#node, durationMs)
    this.#node = null
  }
}

export class ReadBalance {
  readonly #deps: ReadBalanceDeps
  readonly #nodes = new RecentMap<string, NodeStatements>(NODES_MAX)
  /** The time of the last queue, by the databases that have a local copy. */
  readonly #queuedAtMs = new Map<string, number>()

  constructor(deps: ReadBalanceDeps) {
    this.#deps = deps
  }

  /** Returns the figures of a node, which the caller keeps up to date. */
  readonly at = (peerId: string): NodeStatements => {
    let node = this.#nodes.get(peerId)
    if (node === undefined) this.#nodes.set(peerId, (node = { count: 0, recentMs: 0 }))
    return node
  }

  /** Whether reads may leave the local copy, although it does not count as overloaded. */
  isSharing(database: string): boolean {
    const { clock, localView } = this.#deps
    if (this.hasQueue(database)) this.#queuedAtMs.set(database, clock.nowMs())
    const sinceMs = this.#sinceQueueMs(database)
    if (sinceMs < READING_LATE_MS) return true
    return sinceMs < SHARING_MS && localView(database).cpuPercent >= CALM_CPU_PERCENT
  }

  /** Whether the next read would wait for a core at the local copy. */
  hasQueue(database: string): boolean {
    const { selfPeerId, coresFor, localView, peerViews } = this.#deps
    const { count, recentMs } = this.at(selfPeerId)
    if (recentMs < WORTH_MOVING_MS) return false
    const cores = coresFor(database)
    if (count < cores) return false
    const { role, cpuPercent } = localView(database)
    // At a calm CPU, a few statements wait for a lock or the disk, unless sharing has calmed it.
    const isCalm = cpuPercent < CALM_CPU_PERCENT && this.#sinceQueueMs(database) >= SHARING_MS
    const isShort = !isCalm || count >= cores + CROWDED
    return role !== null && isShort && peerViews(database).some(({ ready }) => ready)
  }

  /** A read has left the local copy for a shorter queue. */
  handleShared({ request: { database }, local, peers, nowMs }: Situation): void {
    // Alone, the local copy would have the statements of all copies.
    const all = [local, ...peers()].reduce((sum, { peerId }) => sum + this.at(peerId).count, 0)
    if ((local.overloaded && all > 0) || all >= this.#deps.coresFor(database))
      this.#queuedAtMs.set(database, nowMs)
  }

  #sinceQueueMs(database: string): number {
    return this.#deps.clock.nowMs() - (this.#queuedAtMs.get(database) ?? -Infinity)
  }
}

/** Adds the duration of a finished statement to the figures of its node. */
export function addDuration(node: NodeStatements, durationMs: number): void {
  node.recentMs += (durationMs - node.recentMs) * LATEST_WEIGHT
}
