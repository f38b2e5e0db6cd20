/**
 * Restarts the nodes of a plan one after the other. It runs at the node that holds the lease of the
 * restart. The plan contains everything that must survive this node: the group agrees on a node's
 * turn before that node is asked to restart. The next holder of the lease therefore only has to
 * poll that node to continue. Its waits start again from zero.
 *
 * A node has returned when a new process answers for it, the mesh sees it as alive, and its
 * databases answer as before, all of this for `SETTLE_MS`. The first node that fails ends the plan.
 * No turn begins while another node of the plan is down, because two absent copies may be the last.
 */
import { currentNode, type NodeRestart, type RestartPlan } from './plan.ts'

/** Time between two checks of the node whose turn it is. */
export const POLL_INTERVAL_MS = 250
/**
 * Time for which a node must be healthy before it counts as returned, so that all members know it.
 */
export const SETTLE_MS = 1_000
/** Maximum silence of a node before its turn, and maximum time that its turn waits for others. */
export const SILENT_MS_MAX = 10_000
/** Time that a service manager has to start a node again after it reported a failed start. */
export const START_RETRY_MS = 10_000

/** Maximum time from the request to restart until the node begins to. */
export const IDLE_MS_MAX = 30_000

/** Report of a node about its own restart. */
export interface NodeReport {
  /** Start time of its process, which identifies it. */
  readonly run: number
  /** `busy`: the node is about to restart, for example while it runs its upgrade command. */
  readonly phase: 'serving' | 'busy'
  /** Why the node cannot restart, or why its last attempt failed; null otherwise. */
  readonly problem: string | null
  /** Databases that do not answer. */
  readonly unready: readonly string[]
}

export interface NodeFinding {
  /** The node's report; null if it did not answer. */
  readonly report: NodeReport | null
  /** The mesh sees the node as alive. */
  readonly isAlive: boolean
  /** It is an application node that has gone, and so needs no turn. */
  readonly hasDeparted?: boolean
  /** Names of the other nodes of the plan that the mesh does not see as alive. */
  readonly othersDown: readonly string[]
}

export type RestartEffect =
  /** Ask the node for a report, and pass it to `handleReport`. */
  | { readonly kind: 'look'; readonly peerId: string }
  /** Ask the node to restart. A repeated request changes nothing. */
  | { readonly kind: 'restart'; readonly peerId: string }
  /** Agree on the plan, then call `handleStored`. The machine waits until then. */
  | { readonly kind: 'store'; readonly plan: RestartPlan }

export interface RestartMachineStart {
  readonly plan: RestartPlan
  readonly nowMs: number
  /** Unix time at `nowMs` 0. */
  readonly wallOffsetMs: number
}

export class RestartMachine {
  readonly #wallOffsetMs: number
  #plan: RestartPlan
  /** The plan that the group is agreeing on. */
  #next: RestartPlan | null = null
  /** Start of the pause, or time of the last sign of the old process. */
  #sinceMs: number
  /** The last time at which the node had a reason to keep its old process. */
  #idleSinceMs: number
  /** The new process, and the time since which it is healthy. */
  #fresh: { readonly run: number; readonly sinceMs: number } | null = null
  #pollAtMs: number
  /** The error that the new process reported when it failed to start. */
  #startFailure: { readonly text: string; readonly atMs: number } | null = null
  /** Why the node has not returned yet, for the error if it never does. */
  #lacking = 'it does not answer'

  constructor({ plan, nowMs, wallOffsetMs }: RestartMachineStart) {
    this.#plan = plan
    this.#wallOffsetMs = wallOffsetMs
    this.#sinceMs = nowMs
    this.#idleSinceMs = nowMs
    this.#pollAtMs = nowMs + this.#pauseMs
  }

  get plan(): RestartPlan {
    return this.#plan
  }

  /** Returns null while the group agrees on a plan, and at the end. */
  nextDeadlineMs(): number | null {
    return this.#next === null && currentNode(this.#plan) !== null ? this.#pollAtMs : null
  }

  handleTimeout(nowMs: number): RestartEffect[] {
    const node = currentNode(this.#plan)
    if (node === null || this.#next !== null || nowMs < this.#pollAtMs) return []
    this.#pollAtMs = nowMs + POLL_INTERVAL_MS
    return [{ kind: 'look', peerId: node.peerId }]
  }

  handleReport(nowMs: number, peerId: string, finding: NodeFinding): RestartEffect[] {
    const node = currentNode(this.#plan)
    if (node?.peerId !== peerId || this.#next !== null) return []
    return node.state === 'waiting'
      ? this.#begin(nowMs, node, finding)
      : this.#follow(nowMs, node, finding)
  }

  /** Remembers why the new process of a node failed to start. */
  handleStartFailure(nowMs: number, peerId: string, text: string): void {
    const node = currentNode(this.#plan)
    if (node?.peerId === peerId && node.state === 'restarting')
      this.#startFailure = { text, atMs: nowMs }
  }

  /** Continues after the group has agreed on the plan of the last `store`. */
  handleStored(nowMs: number): RestartEffect[] {
    const plan = this.#next
    if (plan === null) return []
    this.#next = null
    this.#plan = plan
    this.#sinceMs = nowMs
    this.#idleSinceMs = nowMs
    this.#fresh = null
    this.#startFailure = null
    const node = currentNode(plan)
    if (node?.state !== 'restarting') {
      this.#pollAtMs = nowMs + this.#pauseMs
      return []
    }
    this.#pollAtMs = nowMs + POLL_INTERVAL_MS
    return [{ kind: 'restart', peerId: node.peerId }]
  }

  /**
   * Time to wait before the next node. There is no pause before the first node or during a restart.
   */
  get #pauseMs(): number {
    const isBetween =
      currentNode(this.#plan)?.state === 'waiting' &&
      this.#plan.nodes.some(({ state }) => state === 'restarted')
    return isBetween ? this.#plan.pauseMs : 0
  }

  #begin(
    nowMs: number,
    node: NodeRestart,
    { report, othersDown, hasDeparted }: NodeFinding,
  ): RestartEffect[] {
    // The plan's signature covers its nodes, so a node that has left cannot be taken off the plan.
    if (report === null && hasDeparted === true)
      return this.#change(nowMs, node, { state: 'restarted', problem: 'it left before its turn' })
    if (report === null || othersDown.length > 0) {
      if (nowMs - this.#sinceMs - this.#pauseMs < SILENT_MS_MAX) return []
      const reason =
        report === null
          ? 'it did not answer when its turn came'
          : `${othersDown.join(', ')} went down before its turn`
      return this.#fail(nowMs, node, `${reason}, so it was left as it is`)
    }
    if (report.problem !== null) return this.#fail(nowMs, node, report.problem)
    const { run, unready } = report
    // The node refuses orders that are older than its process.
    if (run > this.#plan.startedWallMs)
      return this.#plan.isUpgrade
        ? this.#fail(nowMs, node, 'it started after the upgrade was ordered: order it again')
        : this.#change(nowMs, node, { state: 'restarted' })
    return this.#change(nowMs, node, { state: 'restarting', run, unready })
  }

  #follow(nowMs: number, node: NodeRestart, { report, isAlive }: NodeFinding): RestartEffect[] {
    if (report?.run === node.run) {
      this.#sinceMs = nowMs
      if (report.problem !== null) return this.#fail(nowMs, node, report.problem)
      if (report.phase === 'busy') {
        this.#idleSinceMs = nowMs
        return []
      }
      if (nowMs - this.#idleSinceMs >= IDLE_MS_MAX)
        return this.#fail(nowMs, node, `it has not begun to restart within ${IDLE_MS_MAX / 1000} s`)
      // The request was lost, or its sender ended before it could send it. Repeat it.
      return [{ kind: 'restart', peerId: node.peerId }]
    }
    const lacking = this.#lackingOf(node, report, isAlive)
    if (report === null || lacking !== null) {
      this.#fresh = null
      this.#lacking = lacking ?? this.#lacking
      return this.#waitOn(nowMs, node)
    }
    if (this.#fresh?.run !== report.run) this.#fresh = { run: report.run, sinceMs: nowMs }
    return nowMs - this.#fresh.sinceMs < SETTLE_MS
      ? []
      : this.#change(nowMs, node, { state: 'restarted' })
  }

  #lackingOf(node: NodeRestart, report: NodeReport | null, isAlive: boolean): string | null {
    if (report === null) return 'it does not answer'
    const unready = report.unready.filter((name) => !node.unready.includes(name))
    if (unready.length > 0) return `it answers, but its database ${unready.join(', ')} does not`
    return isAlive ? null : 'it answers, but has not joined the mesh'
  }

  #waitOn(nowMs: number, node: NodeRestart): RestartEffect[] {
    const failure = this.#startFailure
    if (failure !== null && nowMs - failure.atMs >= START_RETRY_MS)
      return this.#fail(nowMs, node, `it did not start again: ${failure.text}`)
    const { awayMsMax } = this.#plan
    return nowMs - this.#sinceMs < awayMsMax
      ? []
      : this.#fail(
          nowMs,
          node,
          `it was not back after ${Math.round(awayMsMax / 1000)} s: ${failure?.text ?? this.#lacking}`,
        )
  }

  #fail(nowMs: number, node: NodeRestart, problem: string): RestartEffect[] {
    return this.#change(nowMs, node, { state: 'failed', problem })
  }

  #change(nowMs: number, node: NodeRestart, change: Partial<NodeRestart>): RestartEffect[] {
    const nowWallMs = Math.round(nowMs + this.#wallOffsetMs)
    const nodes = this.#plan.nodes.map((other) =>
      other === node ? { ...node, ...change, sinceWallMs: nowWallMs } : other,
    )
    const outcome = nodes.some(({ state }) => state === 'failed')
      ? 'stopped'
      : nodes.every(({ state }) => state === 'restarted')
        ? 'done'
        : 'running'
    const endedWallMs = outcome === 'running' ? null : nowWallMs
    this.#next = { ...this.#plan, nodes, outcome, endedWallMs }
    return [{ kind: 'store', plan: this.#next }]
  }
}
