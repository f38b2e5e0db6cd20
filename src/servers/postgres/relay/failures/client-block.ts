/**
 * A client's transaction block that has to be opened again on another server connection.
 *
 * A block that was lost is opened as a failed one, so that the server itself answers the batch that
 * ends it. A read-only block on a replica can continue at the primary if nothing but settings,
 * savepoints and reads at READ COMMITTED have run in it: each such read has a snapshot of its own.
 */
import type { StatementKind } from '../../../../engines/postgres/statements/statement-kinds.ts'
import { fromFirstToken, splitAtSemicolons } from '../../../../sql/statements.ts'
import type { ReportFields } from '../../wire/server-messages.ts'
import type { Kinds } from '../statement-access.ts'

export interface ReopenedBlock {
  /** Opens the block. */
  readonly sql: string
  /** The error that the client gets if its block cannot continue; null for a lost one. */
  readonly refusal: ReportFields | null
}

const FAIL = `SELECT 'reedbase: this block stands in for one that has failed'::pg_catalog.int4`
/** The SQLSTATE with which that statement fails. */
export const FAILED_ON_PURPOSE = '22P02'

export const FAILED_BLOCK: ReopenedBlock = { sql: `BEGIN; ${FAIL}`, refusal: null }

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

/** The error for a block that needs the Citus coordinator, and cannot leave its worker. */
export const BEGUN_ON_WORKER: ReportFields = {
  ...SNAPSHOT_ON_REPLICA,
  M: 'the statement needs the Citus coordinator, but its transaction has begun on a worker',
  H: 'Run the whole transaction again. This session now uses the coordinator.',
}

const FAIL_UNLESS_READ_COMMITTED = `SELECT 1 / (pg_catalog.current_setting('transaction_isolation') = 'read committed')::pg_catalog.int4`
const SETTINGS_MAX = 100

export interface AnsweredBatch {
  /** The SQL that it was to run; null if that is not known. */
  readonly texts: readonly string[] | null
  readonly kindsOf: (sql: string) => Kinds
  readonly completed: number
  readonly opensPortal: boolean
  readonly isFailed: boolean
}

/** Records the block that is open on a replica. */
export class MovableBlock {
  /** The statements that opened the block and set it up; null if they are not known. */
  #settings: string[] | null = []
  #hasRead = false
  #hasSet = false
  #hasCursor = false
  #isFailed = false
  /** `next`: the next snapshot serves the rest of the block. */
  #snapshots: 'each' | 'next' | 'none' = 'each'

  /** Whether the statements would see commits that have reached the replica since the last ones. */
  takesSnapshot(kinds: Kinds): boolean {
    const end = this.#snapshots === 'none' ? kinds?.findIndex(endsBlock) : 0
    return end !== -1 && kinds?.slice(end).some(({ snapshot }) => snapshot === 'takes') === true
  }

  /** Whether the block can go on at another server with these statements. */
  canMove(next: Kinds): boolean {
    return this.#settings !== null && (!this.#hasCursor || endsBlock(next?.[0]))
  }

  /** Records a batch of which `completed` statements have succeeded. */
  add({ texts, kindsOf, completed, opensPortal, isFailed }: AnsweredBatch): void {
    if (texts === null) this.#settings = null
    let left = completed
    for (const sql of texts ?? []) {
      const kinds = kindsOf(sql) ?? []
      const parts = splitAtSemicolons(sql, 'postgres').filter(
        (part) => fromFirstToken(part, 'postgres') !== '',
      )
      if (left > 0 && kinds.length !== parts.length) this.#settings = null
      for (const [index, kind] of kinds.entries())
        if (index < left) this.#addStatement(parts[index] ?? '', kind)
      left -= Math.max(1, kinds.length)
    }
    this.#hasCursor ||= opensPortal
    // The statement that failed may have taken a snapshot.
    this.#hasRead ||= isFailed
    this.#isFailed = isFailed
  }

  #addStatement(sql: string, kind: StatementKind): void {
    const { snapshot, step, effect, isChained } = kind
    if (snapshot === 'keeps') this.#snapshots = 'next'
    else if (snapshot === 'takes' && this.#snapshots === 'next') this.#snapshots = 'none'
    if (endsBlock(kind)) {
      // Settings may outlast their block, and a chained block takes over its modes.
      if (this.#hasSet || isChained)
        this.#record(this.#isFailed ? `ROLLBACK AND ${isChained ? '' : 'NO '}CHAIN` : sql)
      else if (this.#settings !== null) this.#settings = []
      this.#snapshots = isChained && this.#snapshots !== 'each' ? 'next' : 'each'
      this.#hasRead = false
      this.#hasCursor = false
    } else if (effect === 'setting') {
      this.#hasSet ||= step === null
      this.#record(sql)
    } else if (effect === 'write') this.#settings = null
    else {
      this.#hasRead = true
      this.#hasCursor ||= effect === 'session'
    }
    this.#isFailed = false
  }

  #record(sql: string): void {
    if (this.#settings?.push(sql) === SETTINGS_MAX) this.#settings = null
  }

  /** `refusal` is the client's error if the block turns out to have one snapshot for all reads. */
  reopen(refusal: ReportFields, next: Kinds): ReopenedBlock {
    const statements = [...(this.#settings ?? [])]
    if (this.#hasRead && !endsBlock(next?.[0])) statements.push(FAIL_UNLESS_READ_COMMITTED)
    if (this.#isFailed) statements.push(FAIL)
    // The line break ends a comment.
    return { sql: statements.join('\n;'), refusal }
  }

  clear(): void {
    this.#settings = []
    this.#hasRead = false
    this.#hasSet = false
    this.#hasCursor = false
    this.#isFailed = false
    this.#snapshots = 'each'
  }
}

function endsBlock(kind: StatementKind | undefined): boolean {
  return kind?.step === 'commit' || kind?.step === 'rollback'
}
