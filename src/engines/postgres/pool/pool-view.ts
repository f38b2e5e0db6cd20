/** Counts the connections and the waiting callers of a database, for its operator. */
import type { ClientPool } from './client-pool.ts'

/** The connections of one role to one database. */
export interface PoolView {
  readonly server: string
  readonly role: string
  /** Connections that run a statement or a transaction. */
  readonly active: number
  /** Connections that anybody may have, also those that a client keeps between transactions. */
  readonly idle: number
  /** Connections that sessions keep outside the pool. */
  readonly pinned: number
  readonly waiting: number
  readonly longestWaitMs: number
  /** The connections that the node may have to this server, over all databases and roles. */
  readonly budget: number
}

type Counts = { -readonly [Key in keyof PoolView]: PoolView[Key] }

export function viewsOf(server: string, pools: Iterable<ClientPool>): PoolView[] {
  const views = new Map<string, Counts>()
  const nowMs = performance.now()
  for (const pool of pools) {
    const viewOf = (role: string): Counts => {
      const none = { active: 0, idle: 0, pinned: 0, waiting: 0, longestWaitMs: 0 }
      const view = views.get(role) ?? { server, role, ...none, budget: pool.budget.size }
      views.set(role, view)
      return view
    }
    viewOf(pool.limits.names.user)
    for (const on of pool.connections) {
      const isIdle = on.slot.state === 'idle' || (on.holder?.dueMs ?? Infinity) < Infinity
      viewOf(on.user)[pool.isDetached(on) ? 'pinned' : isIdle ? 'idle' : 'active']++
    }
    for (const { user, group } of pool.limits.groups) {
      if (group.first === undefined) continue
      const view = viewOf(user)
      view.waiting += group.waiters.size
      view.longestWaitMs = Math.max(view.longestWaitMs, nowMs - group.first.sinceMs)
    }
  }
  return [...views.values()]
}
