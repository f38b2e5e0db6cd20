/**
 * Tells which commits of a primary a replica may lack. A snapshot and the position that was read
 * after it make a landmark: a replica that has replayed the position has all commits in the
 * snapshot. Only transactions that were running then, or began later, remain to be listed.
 */
import type { Position } from '../../../query-protocol/core/position.ts'

const LANDMARKS_MAX = 64
/** Beyond these limits, the replica has to reach the position itself. */
const EXAMINED_MAX = 4_096
export const COMMITS_MAX = 128

/**
 * Whether the position $1 exists, is unsent, and can stand for no commit that has yet to become
 * visible. A commit is in the log for a while before that: until it is flushed, or a standby has
 * it. No later reader gets this position if the log has grown beyond it and a page's header.
 * Otherwise each running transaction must be waiting for something that comes before a commit.
 */
export const IS_SETTLED_QUERY = `SELECT CASE
  WHEN pg_catalog.pg_current_wal_flush_lsn() >= $1::pg_catalog.pg_lsn THEN false
  WHEN pg_catalog.pg_current_wal_insert_lsn() < $1::pg_catalog.pg_lsn THEN false
  WHEN pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_insert_lsn(), $1::pg_catalog.pg_lsn) > 40 THEN true
  ELSE NOT EXISTS (SELECT FROM pg_catalog.pg_prepared_xact())
    AND NOT EXISTS (SELECT FROM pg_catalog.pg_stat_get_activity(NULL) WHERE backend_xid IS NOT NULL
      AND (wait_event IN ('ClientRead', 'PgSleep') OR wait_event_type = 'Lock') IS NOT TRUE) END`

/**
 * Gives the committed transactions among $1 and from $2 on. A subtransaction counts as running
 * until its parent ends. The flush position is read after the list.
 */
export const COMMITS_COLUMNS = `(SELECT CASE WHEN xmax - $2::pg_catalog.int8 <= ${EXAMINED_MAX}
    THEN pg_catalog.array_to_string(ARRAY(
      SELECT id FROM (SELECT pg_catalog.unnest($1::pg_catalog.int8[])
        UNION ALL SELECT pg_catalog.generate_series($2::pg_catalog.int8, xmax - 1)) AS ids (id)
      WHERE pg_catalog.txid_status(id) = 'committed' LIMIT ${COMMITS_MAX + 1}), ',') END
    FROM pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot()) AS xmax),
  pg_catalog.pg_current_wal_flush_lsn()::text,
  pg_catalog.current_setting('wal_writer_delay')::interval > '25ms'`

/** A replica's question to its primary. */
export interface CommitQuestion {
  readonly wanted: Position
  readonly replayed: bigint
  /** All transactions below this ID have ended at the replica. */
  readonly endedBelow: bigint
}

export interface Commits {
  /** With these transactions, the replica has all that had committed when the primary was asked. */
  readonly ids: readonly bigint[]
  /** The primary has flushed its log up to here. */
  readonly flushed: bigint
  /** Whether it may keep an asynchronous commit for longer than a read should wait. */
  readonly isSlowToFlush: boolean
}

/** The transactions whose commits a replica may lack: those that are `running`, and all `from`. */
export interface Doubtful {
  readonly running: readonly bigint[]
  readonly from: bigint
}

export class RecentCommits {
  #landmarks: Array<{ readonly lsn: bigint; readonly snapshot: string }> = []
  /**
   * Names the server process that has given the landmarks. A crash ends it, and the server may then
   * use positions and transaction IDs again.
   */
  source: string | null = null

  /** `snapshot` is the server's text, `XMIN:XMAX:RUNNING,…`. */
  add(source: string, snapshot: string, lsn: bigint): void {
    if (source !== this.source) this.#landmarks = []
    this.source = source
    if (this.#landmarks.at(-1)?.snapshot === snapshot) return
    if (this.#landmarks.push({ lsn, snapshot }) > LANDMARKS_MAX) this.#landmarks.shift()
  }

  doubtfulFor({ replayed, endedBelow }: Omit<CommitQuestion, 'wanted'>): Doubtful {
    const landmark = this.#landmarks.findLast(({ lsn }) => lsn <= replayed)
    const [, xmax = '0', running = ''] = landmark?.snapshot.split(':') ?? []
    return {
      running: idsIn(running).filter((id) => id >= endedBelow),
      from: BigInt(xmax) > endedBelow ? BigInt(xmax) : endedBelow,
    }
  }

  forget(): void {
    this.#landmarks = []
  }
}

export function idsIn(list: string): bigint[] {
  return list === '' ? [] : list.split(',').map(BigInt)
}
