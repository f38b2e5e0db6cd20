/**
 * Counts the statements that this node's clients are running at each copy, for the response-time
 * estimate (core/estimate/estimate.ts). These counts show a queue at once, whereas load readings
 * show an overload only after two seconds.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { NodeStatements } from './core/estimate/measured.ts'
import { SHORT_READ_MS } from './core/record/statement-times.ts'
import type { StayReason } from './core/stay-reasons.ts'
import type { LocalView } from './core/types.ts'

/** The moving mean of statement durations at a copy covers about this many statements. */
const RECENT_STATEMENTS = 8
const NODES_MAX = 4_096
/**
 * Below this CPU usage, cores do not count as full even with one statement running per core,
 * because those statements must be waiting for a lock or the disk.
 */
const CALM_CPU_PERCENT = 30
/**
 * With this many more statements than cores, the cores count as full even if CPU usage is low,
 * because the CPU reading lags behind a burst.
 */
const BURST_STATEMENTS = 8

export interface ReadBalanceDeps {
  readonly selfPeerId: string
  readonly localView: (database: string) => LocalView
  /** Returns how many statements can run locally at once without waiting for a core. */
  readonly coresFor: (database: string) => number
}

/**
 * Counts one query as in flight at its copy from `begin` to `end`. It can also count a session that
 * is waiting for a connection to a copy.
 */
export class Claim {
  /**
   * Returns why the read stayed local or at the primary, given the copy that finally answered it.
   * Returns null if the read moved.
   */
  stayAt: (peerId: string) => StayReason | null = () => null
  /** True if the query left this node because the node is overloaded or its copy is unhealthy. */
  isShortage = false
  /** The number of this node's queries at the copy when this query began, including itself. */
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

  /**
   * Stops counting the query as in flight. `durationMs` is the time that the answer or the
   * connection took, and is added to the copy's moving mean.
   */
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

  /** Returns the mutable statement counts and mean times of a copy. The caller updates them. */
  readonly at = (peerId: string): NodeStatements => {
    let node = this.#nodes.get(peerId)
    if (node === undefined)
      this.#nodes.set(peerId, (node = { count: 0, connecting: 0, recentMs: 0, connectMs: 0 }))
    return node
  }

  /**
   * Whether a copy is running statements long enough that its sessions should check for a less busy
   * copy.
   */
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

/** Adds a duration to a copy's moving mean of statement times or of connection times. */
export function addDuration(
  node: NodeStatements,
  durationMs: number,
  mean: 'recentMs' | 'connectMs' = 'recentMs',
): void {
  node[mean] += (durationMs - node[mean]) / RECENT_STATEMENTS
}
