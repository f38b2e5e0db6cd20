import type { Database } from '../../databases/database.ts'
import type { Access } from '../../engines/engine.ts'
import type { ServerLink } from '../../engines/postgres/links/server-link.ts'
import type { Verdict } from '../../queries/placement/database-review.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'

/** A placement, and what it was based on. */
export interface Placed {
  readonly peerId: string
  readonly report: RouteReport
  /** See `Explanation.isShortage`. */
  readonly isShortage: boolean
  readonly access: Access
  readonly hints: Partial<RouteHints>
  /**
   * False if it was taken for a question about the server itself. The gate does not look at this.
   */
  readonly isForData: boolean
  readonly owner: Database
  readonly cluster: Database['cluster']
  readonly wasSplit: boolean
  readonly wasPrimary: boolean
  /** Whether reads avoided the local replica because of its settings. */
  readonly differedHere: boolean
  readonly takenMs: number
  /** Whether another copy could take the route's reads. */
  readonly isMovable: boolean
  /** The last epoch of the database in which the route was found to hold. */
  epoch: number | null
  verdict: Verdict
}

export interface Route extends Placed {
  /** The session's first link on it. */
  readonly link: ServerLink
}
