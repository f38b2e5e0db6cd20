/** Reads a PostgreSQL server's role, timeline and WAL positions in one query. */

import type { ReplicaReading } from './core/freshness.ts'
import { parseLsn } from '../../query-protocol/core/position.ts'

export interface ServerReading extends Omit<ReplicaReading, 'primary' | 'isPrimarySilent'> {
  readonly isPrimary: boolean
  /** False if the server refuses the WAL functions, so that only its role is known. */
  readonly hasPositions: boolean
  readonly hasCitus: boolean
  /** A primary's insert position, and a time before it was read. */
  readonly written: { readonly lsn: bigint; readonly atMs: number } | null
  /** Whether the settings keep a replica from cancelling reads for rows that VACUUM removes. */
  readonly allowsLongReads: boolean
  /** Null if the server does not expose a control file. */
  readonly lineage: {
    readonly system: string
    readonly timeline: number
    readonly startedUs: number
  } | null
}

/** The primary's position, and the timeline that it writes. */
export type PrimaryReading = NonNullable<ReplicaReading['primary']> & { readonly timeline: number }

/** PostgreSQL 19 lists a receiver that is still connecting, and tells that only to `pg_monitor`. */
const MAY_BE_CONNECTING = '?'
const COLUMNS = `r.recovering,
    pg_last_wal_replay_lsn(),
    pg_last_wal_receive_lsn(),
    extract(epoch FROM clock_timestamp() - pg_last_xact_replay_timestamp()) * 1000,
    (SELECT CASE WHEN status IN ('starting', 'connecting') THEN 'f'
        WHEN status IS NULL AND pg_catalog.current_setting('server_version_num')::int >= 190000 THEN '${MAY_BE_CONNECTING}'
        ELSE 't' END FROM pg_catalog.pg_stat_wal_receiver WHERE pid IS NOT NULL),
    (SELECT extract(epoch FROM clock_timestamp() - last_msg_receipt_time) * 1000 FROM pg_catalog.pg_stat_wal_receiver)`
/** The last column of each reading that has positions. */
const LONG_READS = `pg_catalog.current_setting('hot_standby_feedback', true) = 'on'
    OR pg_catalog.current_setting('max_standby_streaming_delay', true) = '-1'`
const SOURCE = 'FROM (SELECT pg_catalog.pg_is_in_recovery() AS recovering) r'

/** Tells servers apart, also the replicas of one primary: no two start in the same microsecond. */
export const STARTED_US =
  '(extract(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::bigint'

/** The name of the current WAL file starts with the timeline, in hexadecimal. */
const PRIMARY_TIMELINE = `('x' || left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8))::bit(32)::int`

/** System identifier and timeline of a primary; at a replica the timeline is 0. */
export const TIMELINE_QUERY = `SELECT system_identifier::text, CASE WHEN pg_catalog.pg_is_in_recovery() THEN 0 ELSE ${PRIMARY_TIMELINE} END::text FROM pg_catalog.pg_control_system()`

/**
 * A replica has no current WAL file. Its receiver knows the timeline first, the control file only
 * later. The insert position only proves that the position of a write can be read.
 */
const READING_WITH_TIMELINE_QUERY = `SELECT ${COLUMNS},
    (SELECT system_identifier FROM pg_catalog.pg_control_system()),
    CASE WHEN r.recovering THEN greatest(
        (SELECT received_tli FROM pg_catalog.pg_stat_wal_receiver),
        (SELECT min_recovery_end_timeline FROM pg_catalog.pg_control_recovery()),
        (SELECT timeline_id FROM pg_catalog.pg_control_checkpoint()))
      ELSE ${PRIMARY_TIMELINE} END,
    ${STARTED_US},
    CASE WHEN NOT r.recovering THEN pg_catalog.pg_current_wal_insert_lsn() END,
    pg_catalog.to_regclass('pg_catalog.pg_dist_local_group') IS NOT NULL,
    ${LONG_READS}
  ${SOURCE}`

/**
 * The queries for a reading, each with less than the one before. Managed servers, and others that
 * speak PostgreSQL's protocol, may lack the control file or the WAL functions, or deny them.
 */
export const READING_QUERIES = [
  READING_WITH_TIMELINE_QUERY,
  `SELECT ${COLUMNS}, ${LONG_READS} ${SOURCE}`,
  `SELECT r.recovering ${SOURCE}`,
] as const

export function readServer(row: ReadonlyArray<string | null>, askedMs = 0): ServerReading {
  const [recovering, replayed, received, commitAgeMs, hasReceiver, silentMs, ...lineage] = row
  const [system, timeline, startedUs, inserted, hasCitus] = lineage
  const lsn = positionOf(inserted)
  return {
    isPrimary: recovering === 'f',
    hasPositions: row.length > 1,
    hasCitus: hasCitus === 't',
    allowsLongReads: lineage.at(-1) === 't',
    written: lsn === null ? null : { lsn, atMs: askedMs },
    replayed: positionOf(replayed),
    received: positionOf(received),
    commitAgeMs: numberOf(commitAgeMs),
    hasReceiver: hasReceiver === 't' || hasReceiver === MAY_BE_CONNECTING,
    mayBeConnecting: hasReceiver === MAY_BE_CONNECTING,
    receiverSilentMs: numberOf(silentMs),
    lineage:
      typeof system === 'string' && typeof timeline === 'string'
        ? { system, timeline: Number(timeline), startedUs: Number(startedUs) }
        : null,
  }
}

/**
 * Whether the replica receives an older timeline than the primary writes, so that their positions
 * cannot be compared. Always false for a role that may not read the receiver's timeline.
 */
export function receivesOlderTimeline(
  { receiverSilentMs, lineage }: ServerReading,
  primary: PrimaryReading | null,
): boolean {
  return (
    receiverSilentMs !== null &&
    lineage !== null &&
    primary !== null &&
    lineage.timeline < primary.timeline
  )
}

function positionOf(lsn: string | null | undefined): bigint | null {
  return parseLsn(lsn ?? '')
}

function numberOf(text: string | null | undefined): number | null {
  return text === null || text === undefined ? null : Number(text)
}
