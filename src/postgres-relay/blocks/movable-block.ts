/**
 * A transaction block on a replica can continue at the primary if nothing but settings, savepoints
 * and reads at READ COMMITTED have run in it: each such read has a snapshot of its own.
 */
import type { StatementKind } from '../../engines/postgres/statements/statement-kinds.ts'
import { sqlIdentifier } from '../../sql/quoting.ts'
import { splitAtSemicolons, fromFirstToken } from '../../sql/statements.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { FAIL, type ReopenedBlock } from '../failures/client-block.ts'
import type { Kinds } from '../statement-access.ts'
import type { Question } from '../state/session-tracker.ts'
import { codeSettingsQuery, codeSettingsStep } from './code-settings.ts'
import { PortalRest } from './unnamed-portal.ts'

const FAIL_UNLESS_READ_COMMITTED = `SELECT 1 / (pg_catalog.current_setting('transaction_isolation') = 'read committed')::pg_catalog.int4`
const TIME_QUERY = `SELECT pg_catalog.to_char(pg_catalog.timezone('UTC', pg_catalog.now()), 'YYYY-MM-DD HH24:MI:SS.US"Z"')`
/** A block leaves its replica at the first limit. One that has to stay may reach the second. */
const FULL_BYTES = 16 << 10
const RECORDED_BYTES_MAX = 4 << 20

export interface AnsweredBatch {
  /** The SQL that it was to run; null if that is not known. */
  readonly texts: readonly string[] | null
  readonly kindsOf: (sql: string) => Kinds
  /** Batches that repeat the texts with their parameters, if one of them calls `set_config`. */
  readonly calls?: ReadonlyArray<Buffer | null> | undefined
  readonly durationMs?: number
  readonly completed: number
  readonly opensPortal: boolean
  readonly isFailed: boolean
}

/** Records the block that is open on a replica. */
export class MovableBlock {
  /** The statements that opened the block and set it up; null if they are not known. */
  #settings: Array<string | Buffer> | null = []
  #bytes = 0
  /** The reads that the replica has run for the block, and their time. */
  reads = 0
  readMs = 0
  hasReadNow = false
  /** The replica's `now()`, once it has been asked. */
  time: string | null = null
  #hasRead = false
  #hasSet = false
  #hasCursor = false
  #isFailed = false
  /** The settings that stored code may have made in the last batch, until they have been read. */
  #unread: readonly string[] | null = null
  #snapshots: 'each' | 'next' | 'none' = 'each'
  /** Whether the last fetch from the unnamed portal had a limit, so that rows may be left. */
  hasPortalRows = false

  /** `next`: the next snapshot serves the rest of the block. `none`: it has taken that one. */
  get snapshots(): 'each' | 'next' | 'none' {
    return this.#snapshots
  }

  get isFull(): boolean {
    return this.#bytes > FULL_BYTES
  }

  /** Whether the block can go on at another server with these statements. */
  canMove(next: Kinds): boolean {
    const isKnown = this.#settings !== null && this.#unread === null
    return isKnown && (!this.#hasCursor || endsBlock(next?.[0]))
  }

  /** Whether a move would take away neither the block's one snapshot nor its `now()`. */
  get movesUnnoticed(): boolean {
    return this.#snapshots !== 'none' && !this.hasReadNow
  }

  /** Returns the question for `now()` if the block has read it, or these statements do. */
  timeQuestion(next: Kinds = null): Question | null {
    const isNeeded =
      next === null
        ? this.hasReadNow && !this.#isFailed
        : next.some(readsNow) && !next.some(endsBlock)
    if (this.time !== null || !isNeeded) return null
    return {
      sql: TIME_QUERY,
      finish: (time) => {
        this.time = time
      },
    }
  }

  /** Returns what the replica must be asked right after a batch, or null. */
  question(): Question | null {
    if (this.#unread === null || this.#settings === null) return null
    return {
      sql: codeSettingsQuery(this.#unread),
      finish: (answer) => {
        const step = answer === null ? null : codeSettingsStep(answer)
        this.#unread = null
        if (step === null) this.#settings = null
        else if (step !== this.#settings?.at(-1)) this.#record(step)
      },
    }
  }

  /** Records a batch of which `completed` statements have succeeded. */
  add({
    texts,
    kindsOf,
    calls,
    durationMs = 0,
    completed,
    opensPortal,
    isFailed,
  }: AnsweredBatch): void {
    if (texts === null) this.#settings = null
    const readsBefore = this.reads
    let left = completed
    for (const [at, sql] of texts?.entries() ?? []) {
      const kinds = kindsOf(sql) ?? []
      const parts = kinds.length === 1 ? [sql] : statementsIn(sql)
      if (left > 0 && kinds.length !== parts.length) this.#settings = null
      for (const [index, kind] of kinds.entries()) {
        const call = kind.setsConfig === true ? calls?.[at] : null
        if (index < left) this.#addStatement(call ?? parts[index] ?? '', kind)
      }
      left -= Math.max(1, kinds.length)
    }
    if (this.reads > readsBefore) this.readMs += durationMs
    this.#hasCursor ||= opensPortal
    // The statement that failed may have taken a snapshot.
    this.#hasRead ||= isFailed
    // The error has undone all settings since the last savepoint.
    if (isFailed) this.#unread = null
    this.#isFailed = isFailed
    this.hasPortalRows &&= !isFailed
  }

  /** Records a portal without rows left. A move leaves an empty cursor, which can be closed. */
  handlePortal(name: string, isBound: boolean): void {
    const step = `DECLARE ${sqlIdentifier(name)} CURSOR FOR SELECT WHERE false`
    const at = this.#settings?.lastIndexOf(step) ?? -1
    if (at >= 0) {
      this.#settings?.splice(at, 1)
      this.#bytes -= step.length
    }
    if (isBound) this.#record(step)
  }

  #addStatement(sql: string | Buffer, kind: StatementKind): void {
    const { isolation, step, effect, isChained, codeSettings, isSavepoint } = kind
    if (codeSettings === 'unknown' || (isSavepoint === true && this.#unread !== null))
      this.#settings = null
    else this.#unread = endsBlock(kind) ? null : (codeSettings ?? this.#unread)
    this.hasReadNow = !endsBlock(kind) && (this.hasReadNow || readsNow(kind))
    // A block cannot change its isolation once it has a snapshot.
    if (isolation !== undefined && this.#snapshots !== 'none')
      this.#snapshots = isolation === 'one-snapshot' ? 'next' : 'each'
    else if (this.#snapshots === 'next' && takesSnapshot(kind)) this.#snapshots = 'none'
    if (endsBlock(kind)) {
      // Settings may outlast their block, and a chained block takes over its modes.
      if (this.#hasSet || isChained)
        this.#record(this.#isFailed ? `ROLLBACK AND ${isChained ? '' : 'NO '}CHAIN` : sql)
      else if (this.#settings !== null) this.#settings = []
      this.#snapshots = isChained && this.#snapshots !== 'each' ? 'next' : 'each'
      this.#hasRead = false
      this.#hasCursor = this.hasPortalRows = false
      this.time = null
    } else if (effect === 'setting') {
      this.#hasSet ||= step === null
      this.#record(sql)
    } else if (effect === 'write') this.#settings = null
    else if (kind.deallocates !== true) {
      this.#hasRead = true
      this.reads++
      this.#hasCursor ||= effect === 'session'
    }
    this.#isFailed = false
  }

  #record(sql: string | Buffer): void {
    this.#settings?.push(sql)
    this.#bytes += sql.length
    if (this.#bytes > RECORDED_BYTES_MAX) this.#settings = null
  }

  /**
   * `refusal` is the client's error if the block turns out to have one snapshot for all reads.
   * `rest` has the rows of the unnamed portal, if the replica could be asked for them.
   */
  reopen(refusal: ReportFields, next: Kinds, rest = new PortalRest()): ReopenedBlock {
    const statements = [...(this.#settings ?? [])]
    if (this.#hasRead && !endsBlock(next?.[0])) statements.push(FAIL_UNLESS_READ_COMMITTED)
    if (this.#isFailed) statements.push(FAIL)
    const steps: Array<string | Buffer> = []
    for (const statement of statements) {
      const last = steps.at(-1)
      // The line break ends a comment.
      if (typeof last === 'string' && typeof statement === 'string')
        steps[steps.length - 1] = `${last}\n;${statement}`
      else steps.push(statement)
    }
    // A query would remove the portal again, so it comes last.
    if (this.hasPortalRows) steps.push(rest.toBatch())
    return { steps, hasSettings: this.#hasSet, refusal }
  }

  clear(): void {
    this.#bytes = this.reads = this.readMs = 0
    this.hasReadNow = this.hasPortalRows = false
    this.#unread = this.time = null
    this.#settings = []
    this.#hasRead = false
    this.#hasSet = false
    this.#hasCursor = false
    this.#isFailed = false
    this.#snapshots = 'each'
  }
}

function statementsIn(sql: string): string[] {
  return splitAtSemicolons(sql, 'postgres').filter(
    (part) => fromFirstToken(part, 'postgres') !== '',
  )
}

function takesSnapshot({ shows, takesNoSnapshot }: StatementKind): boolean {
  return shows !== 'nothing' && takesNoSnapshot !== true
}

export function readsNow({ tie, showsNow }: StatementKind): boolean {
  return tie === 'now' || showsNow === true
}

export function endsBlock(kind: StatementKind | undefined): boolean {
  return kind?.step === 'commit' || kind?.step === 'rollback'
}
