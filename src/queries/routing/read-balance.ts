/**
 * Counts the statements that this node's clients have at each copy (core/estimate/estimate.ts).
 * Load readings show an overload after two seconds, whereas these counts show a queue at once.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { NodeStatements } from './core/estimate/measured.ts'
import { SHORT_READ_MS } from './core/record/statement-times.ts'
import type { StayReason } from './core/stay-reasons.ts'
import type { LocalView } from './core/types.ts'

/** The recent duration is the mean of about this many statements. */
const RECENT_STATEMENTS = 8
const NODES_MAX = 4_096
/** Below this CPU use, statements that occupy all cores wait for a lock or the disk instead. */
const CALM_CPU_PERCENT = 30
/** This many statements beyond the cores are a burst, which the CPU reading has yet to show. */
const BURST_STATEMENTS = 8

export interface ReadBalanceDeps {
  readonly selfPeerId: string
  readonly localView: (database: string) => LocalView
  /** See `LoadMonitor.coresFor`. */
  readonly coresFor: (database: string) => number
}

/** Counts a query at its copy, or a session at the copy that it is being connected to. */
export class Claim {
  /** Returns `Plan.stay` for the copy that has answered, which may be a fallback. */
  stayAt: (peerId: string) => StayReason | null = () => null
  /** See `Explanation.isShortage`. */
  isShortage = false
  /** The queries at the copy when this one began, including itself. */
  runningAtStart = 1
  readonly #counter: 'count' | 'connecting'
  #node: NodeStatements | null = null

  constructor(counter: 'count' | 'connecting' = 'count') {
    this.#counter = counter
  }

  begin(node: NodeStatements): void {
    this.#node = node
    node[this.#counter]++
    this.runningAtStart = node.count
  }

  /** Takes the time until the answer or the connection, if one came. */
  end(durationMs?: number): void {
    if (this.#node === null) return
    this.#node[this.#counter]--
    const mean = this.#counter === 'count' ? 'recentMs' : 'connectMs'
    if (durationMs !== undefined) addDuration(this.#node, durationMs, mean)
    this.#node = null
  }
}

export class ReadBalance {
  readonly #deps: ReadBalanceDeps
  readonly #nodes = new RecentMap<string, NodeStatements>(NODES_MAX)

  constructor(deps: ReadBalanceDeps) {
    this.#deps = deps
  }

  /** Returns the figures of a node, which the caller keeps up to date. */
  readonly at = (peerId: string): NodeStatements => {
    let node = this.#nodes.get(peerId)
    if (node === undefined)
      this.#nodes.set(peerId, (node = { count: 0, connecting: 0, recentMs: 0, connectMs: 0 }))
    return node
  }

  /** Whether a copy has so much to do that its sessions should look for a shorter queue. */
  isBusy(peerId: string): boolean {
    const { count, recentMs } = this.at(peerId)
    return count > 0 && recentMs >= SHORT_READ_MS
  }

  /** Returns the number of local cores if the next read would wait for one; otherwise null. */
  fullCores(database: string): number | null {
    const { selfPeerId, coresFor, localView } = this.#deps
    const { count, connecting, recentMs } = this.at(selfPeerId)
    if (recentMs < SHORT_READ_MS) return null
    const cores = coresFor(database)
    const waiting = count + connecting - cores
    if (waiting < 0) return null
    const isFull = waiting >= BURST_STATEMENTS || localView(database).cpuPercent >= CALM_CPU_PERCENT
    return isFull ? cores : null
  }
}

/** Adds a duration to one of the recent means of a node. */
export function addDuration(
  node: NodeStatements,
  durationMs: number,
  mean: 'recentMs' | 'connectMs' = 'recentMs',
): void {
  node[mean] += (durationMs - node[mean]) / RECENT_STATEMENTS
}
