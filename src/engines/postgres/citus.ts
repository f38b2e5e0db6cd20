/**
 * Recognizes a server of a Citus cluster by its catalog.
 *
 * Citus has no identifier of a cluster: `server_id` differs on each server, and the addresses in
 * `pg_dist_node` may be the same in two clusters. So every member asks the first server in
 * `pg_dist_node` for its `server_id`, which that server's standbys share, too.
 */
import { systemClock } from '../../base/time/system-clock.ts'
import { waitAtMost } from '../../base/time/clock.ts'
import { type ClusterMembership, UNKNOWN_CLUSTER } from '../../base/core/clusters.ts'
import type { CodeQuery } from './statements/code-catalog.ts'

const PRIMARIES = `pg_catalog.pg_dist_node WHERE noderole = 'primary' AND nodecluster = 'default'`
/** Returns the server's group, the first group, and whether a worker lacks the metadata. */
export const CITUS_QUERY = `SELECT own.groupid, (SELECT min(groupid) FROM ${PRIMARIES} AND isactive),
    own.groupid <> 0 AND NOT EXISTS (SELECT FROM ${PRIMARIES}
      AND groupid = own.groupid AND isactive AND hasmetadata AND metadatasynced)
  FROM pg_catalog.pg_dist_local_group own
  WHERE own.groupid <> 0 OR EXISTS (SELECT FROM ${PRIMARIES} AND groupid <> 0)`

const OWN_ID_QUERY = `SELECT metadata ->> 'server_id' FROM pg_catalog.pg_dist_node_metadata`
const idQueryAt = (group: number): string => `SELECT result
  FROM (SELECT nodename, nodeport FROM ${PRIMARIES} AND groupid = ${group}) first,
    pg_catalog.master_run_on_worker(ARRAY[nodename], ARRAY[nodeport], ARRAY[$$${OWN_ID_QUERY}$$], false)
  WHERE success`
const ID_FORM = /^[0-9a-f-]{36}$/
/** A poll waits this long for the identifier, which a server that hangs may never give. */
const ID_WAIT_MS = 1_000

export class CitusMember {
  readonly #query: CodeQuery
  readonly #onChange: () => void
  #place: { readonly key: string; readonly group: number; readonly isSynced: boolean } | null = null
  /** The cluster's identifier, and the `key` of the server for which it was found. */
  #known: { readonly key: string; readonly id: string } | null = null
  #isAsking = false

  /** `query` must not use the connection of the watch. */
  constructor(query: CodeQuery, onChange: () => void) {
    this.#query = query
    this.#onChange = onChange
  }

  /** Null for a server without Citus, or without workers. */
  get membership(): ClusterMembership | null {
    if (this.#place === null) return null
    const { key, group, isSynced } = this.#place
    return { id: isSynced && this.#known?.key === key ? this.#known.id : UNKNOWN_CLUSTER, group }
  }

  /** Takes the row of `CITUS_QUERY` from the server of a system; undefined without a row. */
  async handleRow(system: string, row: ReadonlyArray<string | null> | undefined): Promise<void> {
    const before = this.membership
    const [group, first, lacksMetadata] = (row ?? []).map(String)
    const key = `${system}/${group}/${first}`
    const isSynced = lacksMetadata === 'f'
    this.#place = row === undefined ? null : { key, group: Number(group), isSynced }
    if (isSynced && this.#known?.key !== key && !this.#isAsking) {
      const sql = group === first ? OWN_ID_QUERY : idQueryAt(Number(first))
      await waitAtMost(systemClock, ID_WAIT_MS, this.#ask(key, sql))
    }
    const now = this.membership
    if (now?.id !== before?.id || now?.group !== before?.group) this.#onChange()
  }

  async #ask(key: string, sql: string): Promise<void> {
    this.#isAsking = true
    const id = await this.#query(sql)
    this.#isAsking = false
    if (id === null || !ID_FORM.test(id)) return
    this.#known = { key, id }
    this.#onChange()
  }
}
