/**
 * A client's transaction block that has to be opened again on another server connection.
 *
 * A block that was lost is opened as a failed one, so that the server itself answers the batch that
 * ends it. A read-only block on a replica can continue at the primary if nothing but settings,
 * savepoints and reads at READ COMMITTED have run in it: each such read has a snapshot of its own.
 */
import { fromFirstToken, splitAtSemicolons } from '../../../sql/statements.ts'
import type { ReportFields } from '../wire/server-messages.ts'
import type { Kinds } from './statement-access.ts'

export interface ReopenedBlock {
  /** Opens the block. */
  readonly sql: string
  /** The error that the client gets if its block cannot continue; null for a failed one. */
  readonly refusal: ReportFields | null
}

export const FAILED_BLOCK: ReopenedBlock = {
  sql: `BEGIN; SELECT 'reedbase: this block stands in for one that has failed'::pg_catalog.int4`,
  refusal: null,
}

/** The error for each statement of a lost block. */
export const BLOCK_FAILED: ReportFields = {
  S: 'ERROR',
  V: 'ERROR',
  C: '25P02',
  M: 'current transaction is aborted, commands ignored until end of transaction block',
}

/** The error for a block that needs the primary after it has read from a snapshot on a replica. */
export const SNAPSHOT_ON_REPLICA: ReportFields = {
  S: 'ERROR',
  V: 'ERROR',
  C: '40001',
  M: 'the statement needs the primary, but its transaction has a snapshot on a replica',
  H: 'Run the whole transaction again. This session now uses the primary.',
}

const FAIL_UNLESS_READ_COMMITTED = `SELECT 1 / (pg_catalog.current_setting('transaction_isolation') = 'read committed')::pg_catalog.int4`
const SETTINGS_MAX = 100

/** Records the block that is open on a replica. */
export class MovableBlock {
  /** The statements that opened the block and set it up; null if it cannot move. */
  #settings: string[] | null = []
  #hasRead = false
  #hasSet = false
  /** `next`: the next snapshot serves the rest of the block. */
  #snapshots: 'each' | 'next' | 'none' = 'each'

  /** Whether the statements would see commits that have reached the replica since the last ones. */
  takesSnapshot(kinds: Kinds): boolean {
    return (
      this.#snapshots !== 'none' && kinds?.some(({ snapshot }) => snapshot === 'takes') === true
    )
  }

  get canMove(): boolean {
    return this.#settings !== null
  }

  /** Records a text that has run in the block. */
  add(sql: string, kinds: Kinds): void {
    for (const { snapshot, step, isChained } of kinds ?? []) {
      if (snapshot === 'keeps') this.#snapshots = 'next'
      else if (snapshot === 'takes' && this.#snapshots === 'next') this.#snapshots = 'none'
      else if (step === 'commit' || step === 'rollback')
        this.#snapshots = isChained && this.#snapshots !== 'each' ? 'next' : 'each'
    }
    const texts = splitAtSemicolons(sql, 'postgres').filter(
      (part) => fromFirstToken(part, 'postgres') !== '',
    )
    if (kinds?.length !== texts.length) this.fix()
    for (const [index, { step, effect, isChained }] of (kinds ?? []).entries()) {
      const settings = this.#settings
      if (settings === null) return
      if (effect === 'setting' && step === null) this.#hasSet = true
      if (effect === 'read') this.#hasRead = true
      else if (effect === 'setting' && settings.length < SETTINGS_MAX)
        settings.push(texts[index] as string)
      // The block before this one has ended, with no setting but its BEGIN that could outlast it.
      else if (step !== null && !isChained && !this.#hasSet) this.clear()
      else this.fix()
    }
  }

  /** Keeps the block where it is. */
  fix(): void {
    this.#settings = null
  }

  reopen(refusal: ReportFields): ReopenedBlock {
    const check = this.#hasRead ? [FAIL_UNLESS_READ_COMMITTED] : []
    // The line break ends a comment.
    return { sql: [...(this.#settings ?? []), ...check].join('\n;'), refusal }
  }

  clear(): void {
    this.#settings = []
    this.#hasRead = false
    this.#hasSet = false
    this.#snapshots = 'each'
  }
}
