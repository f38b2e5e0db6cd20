/**
 * Reports when a client's statements begin and end, for the query log. It runs for each statement,
 * so it only references existing texts, and reads only the end of a tag.
 */
import type { FollowedSession, StatementRun } from '../queries/log/relayed-queries.ts'
import { textAt } from '../postgres-protocol/wire/message-fields.ts'
import { RecentMap } from '../base/core/recent-map.ts'
import type { Statement } from './state/client-statements.ts'

export type StatementObserver = Pick<FollowedSession, 'handleBusy' | 'handleEnd' | 'handleQuiet'> &
  Partial<Pick<FollowedSession, 'handleUnsent'>>

export interface StatementRunsDeps {
  readonly clock: { nowMs(): number }
  readonly observer: StatementObserver
}

/** A statement that was sent to the server, or is about to be. */
interface Run extends StatementRun {
  startedMs: number
  /** Number of the client's batch that it belongs to. */
  batch: number
  /** A simple query, which may have several statements and ends with its batch. */
  readonly isQuery: boolean
  /** Rows after which the server pauses; 0 for no limit. */
  readonly rowsMax: number
  isAnswered: boolean
}

/** `suspended` means that a portal has rows left. */
export type BatchOutcome = 'done' | 'suspended' | 'failed'

const DIGIT_0 = 0x30
const DIGIT_9 = 0x39
const RETURNS_ROWS = /^(?:SELECT|FETCH|COPY) /
const READS = /^(?:SELECT|FETCH|SHOW|EXPLAIN)/
const WRITES = /^(?:INSERT|UPDATE|DELETE|MERGE|TRUNCATE|CREATE|ALTER|DROP|GRANT|REVOKE)/
const REWRITTEN_MAX = 64
const PORTALS_MAX = 1_000

export class StatementRuns {
  readonly #deps: StatementRunsDeps | null
  readonly #waiting: Run[] = []
  /** Batches that the client has ended, and those that the server has answered. */
  #sent = 0
  #ended = 0
  /** Text of the statement that was prepared or bound last. */
  #text = ''
  #shapeKey: object | undefined
  /** The client's texts, by those that the server got in their place. */
  #written: RecentMap<string, string> | null = null
  /** Texts of named portals, which outlive a batch. */
  readonly #portals = new Map<string, string>()
  #isCopyIn = false
  /** The end of the last statement: the next one in a pipeline begins there. */
  #freeAtMs = 0
  /** Whether a statement of the open transaction has written. */
  hasWritten = false
  /** Counts the commits of such transactions. */
  writeCommits = 0
  /** Whether the transaction has written, and has neither failed nor been rolled back since. */
  #mayCommitWrite = false
  /** The worst outcome since this was last reset. */
  outcome: BatchOutcome = 'done'
  /** The SQLSTATE of the last error. */
  code = ''
  /** How long the server took for the answer that is being handled, if a peer has timed that. */
  serverMs: number | undefined

  /** With null, nothing is recorded. */
  constructor(deps: StatementRunsDeps | null = null) {
    this.#deps = deps
  }

  /** The number of the client's batches that the server has yet to answer. */
  get unanswered(): number {
    return this.#sent - this.#ended
  }

  /** Counts the session as busy. A read that waits for a position does so at a full pool. */
  setWaiting(isWaiting: boolean): void {
    if (isWaiting) this.#deps?.observer.handleBusy()
    else this.#deps?.observer.handleQuiet()
  }

  handleRewritten(sent: string, written: string): void {
    if (sent !== written) (this.#written ??= new RecentMap(REWRITTEN_MAX)).set(sent, written)
  }

  /** Handles a statement that the node has failed without a server. */
  handleUnsent(text: string, code: string | null): void {
    this.#deps?.observer.handleUnsent?.({
      sql: this.#written?.get(text) ?? text,
      startedMs: this.#deps.clock.nowMs(),
      durationMs: 0,
      access: 'unknown',
      rows: 0,
      outcome: 'error',
      code,
    })
  }

  handleParse(sql: string): void {
    this.#shapeKey = undefined
    this.#text = sql
  }

  /** Handles Bind. `portal` is empty for the unnamed portal. */
  handleBind(portal: string, sql: string, shapeKey?: object): void {
    this.#shapeKey = shapeKey
    this.#text = sql
    if (portal !== '' && this.#portals.size < PORTALS_MAX) this.#portals.set(portal, sql)
  }

  /** Handles an Execute message: a portal and the most rows to return. */
  handleExecute(messages: Buffer, body: number, end: number): void {
    const portal = messages[body] === 0 ? '' : textAt(messages, body)
    const sql = portal === '' ? this.#text : (this.#portals.get(portal) ?? this.#text)
    const shapeKey = sql === this.#text ? this.#shapeKey : undefined
    this.#begin(sql, false, messages.readInt32BE(end - 4), shapeKey)
  }

  handleQuery(sql: string, shapeKey?: object): void {
    this.#begin(sql, true, 0, shapeKey)
    this.#sent++
  }

  /** Handles the end of a client's batch. */
  handleSync(): void {
    this.#sent++
  }

  #begin(sql: string, isQuery: boolean, rowsMax: number, shapeKey?: object): void {
    if (this.#deps === null) return
    const startedMs = this.#deps.clock.nowMs()
    if (this.#waiting.length === 0) this.#deps.observer.handleBusy()
    const written = this.#written?.get(sql)
    this.#waiting.push({
      sql: written ?? sql,
      shapeKey: written === undefined ? shapeKey : undefined,
      startedMs,
      durationMs: 0,
      access: 'unknown',
      rows: 0,
      outcome: 'ok',
      code: null,
      batch: this.#sent,
      isQuery,
      rowsMax,
      isAnswered: false,
    })
  }

  /** Handles a whole read whose messages the translator has not seen. */
  handlePlainRead({ sql, marks }: Statement, startedMs: number, rows: number): void {
    const written = this.#written?.get(sql)
    const shapeKey = written === undefined ? marks : undefined
    this.#end({
      sql: written ?? sql,
      shapeKey,
      startedMs,
      durationMs: 0,
      access: 'read',
      rows,
      outcome: 'ok',
      code: null,
    })
    this.setWaiting(false)
  }

  /** Says that the waiting statement was sent before it was recorded. */
  backdate(startedMs: number): void {
    if (this.#waiting[0] !== undefined) this.#waiting[0].startedMs = startedMs
  }

  /** Handles CopyInResponse, after which the server ignores some Sync messages. */
  handleCopyIn(ignoredSyncs: number): void {
    this.#isCopyIn = true
    this.#ended += ignoredSyncs
    if (this.#waiting[0] !== undefined) this.#waiting[0].batch = this.#ended
  }

  /** Handles the tag of a SELECT, whose end is at `end`. */
  handleSelected(bytes: Buffer, end: number): void {
    const run = this.#waiting[0]
    if (run === undefined) return
    if (!run.isAnswered) run.access = 'read'
    run.rows += numberBefore(bytes, end)
    this.#handleAnswer(run)
  }

  handleTag(tag: string): void {
    const run = this.#waiting[0]
    if (run === undefined) return
    if (WRITES.test(tag) || this.#isCopyIn) run.access = 'write'
    else if (!run.isAnswered && READS.test(tag)) run.access = 'read'
    if (!this.#isCopyIn && RETURNS_ROWS.test(tag))
      run.rows += Number(/(?<!\d)\d+$/.exec(tag)?.[0] ?? 0)
    this.#mayCommitWrite = tag !== 'ROLLBACK' && (this.#mayCommitWrite || run.access === 'write')
    if (tag === 'COMMIT') this.#handleCommit()
    this.hasWritten = tag !== 'COMMIT' && (this.hasWritten || run.access === 'write')
    this.#isCopyIn = false
    this.#handleAnswer(run)
  }

  /** The session has left its connection, where any open transaction is rolled back. */
  handleDetached(): void {
    this.hasWritten = this.#mayCommitWrite = false
  }

  #handleCommit(): void {
    if (this.#mayCommitWrite) this.writeCommits++
    this.#mayCommitWrite = false
  }

  /** Handles PortalSuspended: the server has returned the requested number of rows. */
  handleSuspended(): void {
    if (this.outcome === 'done') this.outcome = 'suspended'
    const run = this.#waiting[0]
    if (run === undefined) return
    run.access = 'read'
    run.rows = run.rowsMax
    this.#handleAnswer(run)
  }

  /** Handles EmptyQueryResponse. */
  handleEmpty(): void {
    if (this.#waiting[0]?.isQuery === false) this.#takeFirst()
  }

  /** Usually one statement waits, and `pop` avoids the call into V8's runtime of `shift`. */
  #takeFirst(): Run | undefined {
    return this.#waiting.length === 1 ? this.#waiting.pop() : this.#waiting.shift()
  }

  #handleAnswer(run: Run): void {
    run.isAnswered = true
    if (run.isQuery) return
    this.#takeFirst()
    this.#end(run)
  }

  handleError(code: string): void {
    this.outcome = 'failed'
    this.code = code
    this.#mayCommitWrite = false
    this.#isCopyIn = false
    // A statement that fails while it is prepared was never executed.
    if (this.#waiting[0]?.batch !== this.#ended) {
      this.#begin(this.#text, false, 0)
      const run = this.#waiting.pop()
      if (run !== undefined) this.#fail(run, code)
      return
    }
    const run = this.#takeFirst() as Run
    this.#fail(run, code)
  }

  #fail(run: Run, code: string): void {
    run.outcome = 'error'
    run.code = code
    this.#end(run)
  }

  /** Handles ReadyForQuery. Statements that the server skipped after an error never ran. */
  handleReady(isInTransaction: boolean): void {
    const batch = this.#ended++
    for (let run = this.#waiting[0]; run !== undefined && run.batch <= batch;) {
      this.#takeFirst()
      if (run.isAnswered) this.#end(run)
      run = this.#waiting[0]
    }
    this.hasWritten &&= isInTransaction
    if (this.#mayCommitWrite && !isInTransaction) this.#handleCommit()
    if (!isInTransaction && this.#portals.size > 0) this.#portals.clear()
    if (this.#waiting.length === 0) this.#deps?.observer.handleQuiet()
  }

  #end(run: StatementRun): void {
    const deps = this.#deps as StatementRunsDeps
    const nowMs = deps.clock.nowMs()
    run.durationMs = nowMs - Math.max(run.startedMs, this.#freeAtMs)
    this.#freeAtMs = nowMs
    deps.observer.handleEnd(run, nowMs, this.serverMs)
  }

  /**
   * Handles a lost connection. `code` is the SQLSTATE sent to the client; null if the client has
   * left; undefined if the statements run again elsewhere.
   */
  handleLost(code: string | null | undefined): void {
    const [run] = this.#waiting
    this.serverMs = undefined
    this.#waiting.length = 0
    this.#sent = 0
    this.#ended = 0
    this.#isCopyIn = false
    this.#portals.clear()
    if (run !== undefined && code !== undefined) {
      run.outcome = code === null ? 'cancelled' : 'error'
      run.code = code
      this.#end(run)
    }
    this.#deps?.observer.handleQuiet()
  }
}

/** Reads the number that ends before `end`. */
function numberBefore(bytes: Buffer, end: number): number {
  let number = 0
  let unit = 1
  for (let at = end - 1; ; at--) {
    const digit = bytes[at] as number
    if (!(digit >= DIGIT_0 && digit <= DIGIT_9)) return number
    number += (digit - DIGIT_0) * unit
    unit *= 10
  }
}
