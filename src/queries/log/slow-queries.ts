/** Keeps the slow queries that ended on this node lately, and logs them. */
import { Ring } from '../../base/core/ring.ts'
import { background } from '../../base/background.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import type { QueryRecord, SlowQueryView } from './views.ts'
import { MESH_DATABASE } from '../../base/name-forms.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import { holdsSecret } from '../../sql/secrets.ts'
import { shapeOf } from '../../sql/shape.ts'
import { recordedAttempts, recordedSql } from './recorded-statement.ts'

/** Number of slow queries kept in memory. */
export const SLOW_QUERIES_MAX = 1_000
/**
 * A token bucket bounds the recorded slow queries: a burst, then one every 10 s. When every query
 * is slow, a sample shows why, and the others still count as slow in the query log.
 */
const BURST_MAX = 100
const REFILL_EACH_MS = 10_000
const LINES_PER_MINUTE = 10
const MINUTE_MS = 60_000
const LOGGED_SQL_CHARS_MAX = 200

export interface SlowLimits {
  /** Time that the client waited, from which a query is slow. */
  readonly afterMs: number
  /** Returned rows from which a query is slow. */
  readonly rows: number
}

/** Answer of `EXPLAIN` for a statement, or the reason why there is none. */
export type Plan = Pick<SlowQueryView, 'plan' | 'planProblem'>

export const SECRET_PLAN: Plan = {
  plan: null,
  planProblem: 'A plan shows values, and the statement holds a secret.',
}

export interface SlowQueriesDeps {
  readonly clock: Clock
  readonly log: Log
  readonly mode: 'full' | 'redacted' | 'off'
  readonly limits: SlowLimits
  /** Never rejects. */
  readonly planOf: (record: QueryRecord, request: QueryRequest) => Promise<Plan>
  /** Called when the plan of a recorded query is known. */
  readonly onRecorded: (query: SlowQueryView) => void
}

export class SlowQueries {
  readonly #deps: SlowQueriesDeps
  readonly #ofDatabase = new Map<string, Readonly<Partial<SlowLimits>>>()
  #recent = new Ring<SlowQueryView>(SLOW_QUERIES_MAX)
  #tokens = BURST_MAX
  #tokensAtMs: number
  #minuteAtMs = -Infinity
  #lines = 0
  #unlogged = 0

  constructor(deps: SlowQueriesDeps) {
    this.#deps = deps
    this.#tokensAtMs = deps.clock.nowMs()
  }

  /** Sets a database's own limits. */
  setLimits(database: string, limits: Readonly<Partial<SlowLimits>>): void {
    this.#ofDatabase.set(database, limits)
  }

  /** Returns the slow queries, oldest first; none with the mode `off`. */
  recent(): SlowQueryView[] {
    return this.#recent.list()
  }

  /** Queries about the mesh itself are never slow: they would hide those of its databases. */
  isSlow(database: string, { waitedMs, rows }: { waitedMs: number; rows: number }): boolean {
    if (database === MESH_DATABASE) return false
    const { limits } = this.#deps
    const own = this.#ofDatabase.get(database)
    return waitedMs >= (own?.afterMs ?? limits.afterMs) || rows >= (own?.rows ?? limits.rows)
  }

  handleSlow(record: QueryRecord, request: QueryRequest): void {
    if (this.#deps.mode === 'off') return
    this.#log(record)
    if (!this.#takeToken()) return
    background(
      this.#deps.planOf(record, request).then((plan) => {
        const query = { ...record, ...plan }
        this.#recent.push(query)
        this.#deps.onRecorded(query)
      }),
    )
  }

  /** Adds slow queries of earlier runs, the oldest first, before those of this one. */
  restore(earlier: readonly SlowQueryView[]): void {
    const isRedacted = this.#deps.mode === 'redacted'
    const all = [
      // Texts may have been stored before redaction was turned on, or by a version without masks.
      ...earlier.map((query) => (isRedacted ? { ...query, sql: '', plan: null } : masked(query))),
      ...this.#recent.list(),
    ]
    this.#recent = new Ring(SLOW_QUERIES_MAX)
    for (const query of all) this.#recent.push(query)
  }

  #takeToken(): boolean {
    const nowMs = this.#deps.clock.nowMs()
    this.#tokens = Math.min(BURST_MAX, this.#tokens + (nowMs - this.#tokensAtMs) / REFILL_EACH_MS)
    this.#tokensAtMs = nowMs
    if (this.#tokens < 1) return false
    this.#tokens--
    return true
  }

  #log({ sql, ...record }: QueryRecord): void {
    const { clock, log } = this.#deps
    if (clock.nowMs() - this.#minuteAtMs >= MINUTE_MS) {
      if (this.#unlogged > 0)
        log.warn({ queries: this.#unlogged }, `${this.#unlogged} more slow queries were not logged`)
      this.#minuteAtMs = clock.nowMs()
      this.#lines = 0
      this.#unlogged = 0
    }
    if (this.#lines >= LINES_PER_MINUTE) {
      this.#unlogged++
      return
    }
    this.#lines++
    const { database, durationMs, rows, executedBy, outcome, traceId } = record
    const node = executedBy === null ? 'no node' : executedBy.name
    // A log usually travels further than the right to monitor, so it gets no values.
    // Where a string ends after \' depends on a setting of the session.
    const certain = sql.includes("\\'") ? sql.slice(0, sql.indexOf("'") + 1) : sql
    const text = shapeOf(certain).text.slice(0, LOGGED_SQL_CHARS_MAX)
    log.warn(
      { database, durationMs, rows, outcome, traceId },
      `slow query on ${database}: ${formatDuration(durationMs)}, ${rows} ${rows === 1 ? 'row' : 'rows'}, ran on ${node}${text === '' ? '' : `: ${text}`}`,
    )
  }
}

function masked(query: SlowQueryView): SlowQueryView {
  if (!holdsSecret(query.sql)) return query
  const failedAttempts = recordedAttempts(query.failedAttempts, query)
  return { ...query, sql: recordedSql(query.sql), failedAttempts, ...SECRET_PLAN }
}
