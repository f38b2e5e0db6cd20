/**
 * A client's transaction block that has to be opened again on another server connection.
 *
 * A block that was lost is opened as a failed one, so that the server itself answers the batch that
 * ends it. A block on a replica can continue at the primary (../blocks/movable-block.ts).
 */
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'

export interface ReopenedBlock {
  /** Opens the block: SQL, and whole batches for statements with parameters. */
  readonly steps: ReadonlyArray<string | Buffer>
  /** Whether the steps set something that may outlast the block. */
  readonly hasSettings: boolean
  /** The error that the client gets if its block cannot continue; null for a lost one. */
  readonly refusal: ReportFields | null
}

export const FAIL = `SELECT 'reedbase: this block stands in for one that has failed'::pg_catalog.int4`
/** The SQLSTATE with which that statement fails. */
export const FAILED_ON_PURPOSE = '22P02'

export const FAILED_BLOCK: ReopenedBlock = {
  steps: [`BEGIN; ${FAIL}`],
  hasSettings: false,
  refusal: null,
}

/** The error for each statement of a lost block. */
export const BLOCK_FAILED: ReportFields = {
  S: 'ERROR',
  V: 'ERROR',
  C: '25P02',
  M: 'current transaction is aborted, commands ignored until end of transaction block',
}

/** The error for a block that cannot leave a replica that is behind. */
export const REPLICA_BEHIND: ReportFields = {
  S: 'ERROR',
  V: 'ERROR',
  C: '40001',
  M: 'the replica of this transaction does not have the commits that the statement must see',
  H: "Run the transaction again, or accept older data: SET reedbase.consistency = 'eventual'.",
}

/** The error for a block that needs the primary after it has read from a snapshot on a replica. */
export const SNAPSHOT_ON_REPLICA: ReportFields = {
  S: 'ERROR',
  V: 'ERROR',
  C: '40001',
  M: 'the statement needs the primary, but its transaction has a snapshot on a replica',
  H: 'Run the whole transaction again. This session now uses the primary.',
}

/** The error for a long read that has left its replica, and then finds no primary. */
export const LEFT_AS_LONG: ReportFields = {
  ...REPLICA_BEHIND,
  M: 'the read was too long for a replica that may cancel it, and the primary did not take it',
  H: 'Run it again. With hot_standby_feedback = on and vacuum_truncate = off, a replica keeps such reads.',
}

/** The error for a block that needs the Citus coordinator, and cannot leave its worker. */
export const BEGUN_ON_WORKER: ReportFields = {
  ...SNAPSHOT_ON_REPLICA,
  M: 'the statement needs the Citus coordinator, but its transaction has begun on a worker',
  H: 'Run the whole transaction again. This session now uses the coordinator.',
}
