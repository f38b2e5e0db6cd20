/** Asks a primary how far its synchronous standbys have confirmed its log. */
import { parseLsn } from '../../../query-protocol/core/position.ts'

export interface Standbys {
  /** The primary has flushed its log up to here. */
  readonly flushed: bigint
  /** A failover to a synchronous standby keeps the log up to here. */
  readonly confirmed: bigint
  /** Whether a commit waits for a standby that is gone or stuck. Other replicas may show it. */
  readonly isStalled: boolean
}

/** `none`: commits wait for no standby. */
export type StandbysAnswer = Standbys | 'none'

/**
 * Any standby of a priority list may be promoted, but of a quorum only the foremost. A role without
 * `pg_monitor` sees neither positions nor waits, and so gets no row.
 */
export const STANDBYS_QUERY = `SELECT flushed::text, confirmed::text,
    EXISTS (SELECT FROM pg_catalog.pg_stat_get_activity(NULL) WHERE wait_event = 'SyncRep'
      AND (confirmed IS NULL
        OR confirmed < flushed AND query_start < pg_catalog.clock_timestamp() - interval '1 s'))
  FROM pg_catalog.pg_current_wal_flush_lsn() AS flushed,
    (SELECT coalesce(pg_catalog.min(write_lsn) FILTER (WHERE sync_state = 'sync'),
        pg_catalog.max(write_lsn) FILTER (WHERE sync_state = 'quorum'))
      FROM pg_catalog.pg_stat_replication) AS standbys (confirmed)
  WHERE pg_catalog.current_setting('synchronous_standby_names') <> ''
    AND pg_catalog.pg_has_role('pg_read_all_stats', 'USAGE')`

export function standbysIn(rows: ReadonlyArray<ReadonlyArray<string | null>>): StandbysAnswer {
  const [flushed, confirmed, isStalled] = rows[0] ?? []
  if (typeof flushed !== 'string') return 'none'
  return {
    flushed: parseLsn(flushed) ?? 0n,
    confirmed: parseLsn(confirmed ?? '') ?? 0n,
    isStalled: isStalled === 't',
  }
}
