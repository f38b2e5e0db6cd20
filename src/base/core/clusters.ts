/** Names the clusters of PostgreSQL servers that all take the writes of one database. */

export interface ClusterMembership {
  /** `ALL_WRITERS`, `UNKNOWN_CLUSTER`, or the identifier of a Citus cluster. */
  readonly id: string
  /** The Citus group, which a server shares with its standbys; 0 without Citus. */
  readonly group: number
}

/** The cluster of all servers with `writers=all`. */
export const ALL_WRITERS = 'all'
/** The cluster of a Citus server that cannot name its own yet, or lacks its metadata. */
export const UNKNOWN_CLUSTER = 'unknown'
export const COORDINATOR_GROUP = 0

/** Every server of a Citus cluster sees each commit at once. Those of `writers=all` may not. */
export function isCitus(cluster: string | null): boolean {
  return cluster !== null && cluster !== ALL_WRITERS
}
