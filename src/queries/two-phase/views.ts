/** Transactions in doubt, as operators see them. */

/** A prepared transaction in one PostgreSQL database. */
export interface PreparedBranchView {
  readonly database: string
  /** Name of the node beside the primary. */
  readonly node: string
  /** The `gid` in `pg_prepared_xacts`. */
  readonly name: string
  /** Unix time of the prepare, by the server's clock. */
  readonly sinceWallMs: number
  /** The tables on which it holds locks. */
  readonly locks: readonly string[]
  /** Why it is not finished yet. */
  readonly reason: string
}

export interface InDoubtView {
  readonly id: string
  /** Name of the node at which the transaction entered the mesh. */
  readonly coordinator: string
  /** The DuckDB database that has the decision; null for the coordination group or etcd. */
  readonly decider: string | null
  readonly parts: readonly PreparedBranchView[]
}

export interface TransactionsView {
  /** The oldest first. */
  readonly transactions: readonly InDoubtView[]
  /** PostgreSQL databases that could not be asked, and may hold further branches. */
  readonly unreachable: ReadonlyArray<{ readonly database: string; readonly reason: string }>
}

/** The branches in doubt at one local primary, for the status and the alert. */
export interface LocalDoubtView {
  readonly database: string
  readonly count: number
  /** Age of the oldest one, and why it is not finished. */
  readonly ageMs: number
  readonly reason: string
}
