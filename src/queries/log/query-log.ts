/** Records the queries that ended on this node lately, from clients and from peers. */
import type { ClientRights } from '../../query-protocol/core/client-rights.ts'
import { Ring } from '../../base/core/ring.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { SpanAttributes, SpanKind, TraceSpan, Tracing } from '../../base/tracing.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import { spanForm } from '../../query-protocol/span-form.ts'
import type {
  QueryContext,
  QueryHandler,
  QueryResponse,
  QueryWatch,
} from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import { isDeclined } from '../placement/outcomes.ts'
import {
  type Caller,
  callerOf,
  recordedAttempts,
  recordedClientSql,
  recordedStep,
} from './recorded-statement.ts'
import { RelayedQuery } from './relayed-queries.ts'
import type { QueryDecision, QueryRecord } from './views.ts'
import { loggedError } from '../../query-protocol/logged-error.ts'
import type { StayReason } from '../routing/core/stay-reasons.ts'
import type { StatementCosts } from './statement-costs.ts'

/** Number of records kept. */
export const QUERY_LOG_SIZE = 1_000
/** Begins the dashboard's own query for the tables of a database. */
const DASHBOARD_MARK = '/* dashboard catalog */'

export interface QueryLogDeps {
  readonly clock: Clock
  readonly mode: 'full' | 'redacted' | 'off'
  readonly self: { readonly peerId: string; readonly name: string }
  readonly nameOf: (peerId: string) => string
  /** Called when a query ends, also with the mode `off`. */
  readonly onEnd: (record: QueryRecord, request: QueryRequest) => void
  /** `waitedMs`: duration without the pauses in which the client read nothing. */
  readonly isSlow: (
    database: string,
    facts: { readonly waitedMs: number; readonly rows: number },
  ) => boolean
  readonly costs?: Pick<StatementCosts, 'count'>
  /** Without it, nothing is traced. */
  readonly tracing?: Tracing | undefined
  /** Runs a task soon. Without it, tasks run at once. */
  readonly defer?: (task: () => void) => void
}

export class QueryLog {
  /** `failed` counts each query once, however many attempts it took, and no declined one. */
  readonly counters = { failed: 0 }
  readonly #deps: QueryLogDeps
  readonly #records = new Ring<QueryRecord | RelayedQuery>(QUERY_LOG_SIZE)
  /**
   * Queries that have ended and have no record yet. Records and their observers take 0.2 ms on a
   * node with few queries, so the last rows go to the client first.
   */
  #ended: WatchedQuery[] = []
  #nextId = 1

  constructor(deps: QueryLogDeps) {
    this.#deps = deps
  }

  /** Returns the records, oldest first; none with the mode `off`. */
  recent(): QueryRecord[] {
    this.#recordEnded()
    const { clock } = this.#deps
    return this.#records
      .list()
      .map((query) => (query instanceof RelayedQuery ? query.toRecord(clock) : query))
  }

  /** Keeps a query whose record is made when somebody reads it. Returns its number. */
  keep(query: RelayedQuery): number {
    if (this.#deps.mode !== 'off') this.#records.push(query)
    return this.#nextId++
  }

  /**
   * Wraps a handler so that its queries are recorded. Statements of transactions count as queries;
   * begin, commit and rollback do not.
   */
  watched(handler: QueryHandler): QueryHandler {
    return async (request, context) => {
      if (request.transaction !== undefined && request.transaction.step !== 'statement')
        return await handler(request, context)
      const query = new WatchedQuery(this.#deps, request, {
        caller: callerOf(context.rights),
        onEnd: this.#handleEnd,
      })
      let response: QueryResponse
      try {
        const { span } = query
        response =
          span === null
            ? await handler(request, new WatchedContext(context, query))
            : await span.run(() =>
                handler(
                  { ...request, traceparent: span.traceparent },
                  new WatchedContext(context, query),
                ),
              )
      } catch (error) {
        query.fail(error, context.signal)
        throw error
      }
      query.answered(response)
      return {
        ...response,
        batches: new PassedBatches(response.batches, {
          handleAsked: () => {
            query.handleAsked()
          },
          handleBatch: (batch) => {
            query.handleBatch(batch.rows)
          },
          handleCompleted: () => {
            query.complete(response.trailer()?.engineMs ?? null)
          },
          handleEnded: () => {
            query.leave()
          },
          explain: (error) => {
            query.fail(error, context.signal)
            return error
          },
        }),
      }
    }
  }

  readonly #handleEnd = (query: WatchedQuery): void => {
    if (this.#ended.push(query) > 1) return
    const { defer } = this.#deps
    if (defer === undefined) this.#recordEnded()
    else defer(this.#recordEnded)
  }

  readonly #recordEnded = (): void => {
    const { mode, onEnd } = this.#deps
    const ended = this.#ended
    this.#ended = []
    for (const query of ended) {
      const record = query.record(this.#nextId++)
      if (mode !== 'off') this.#records.push(record)
      if (record.outcome === 'error' && !record.isDeclined) this.counters.failed++
      query.countCost(record)
      onEnd(record, query.request)
    }
  }
}

interface QueryEnd {
  readonly outcome: QueryRecord['outcome']
  readonly code: string | null
  readonly engineMs: number | null
  readonly durationMs: number
  readonly wasDeclined: boolean
}

class WatchedQuery implements QueryWatch {
  readonly request: QueryRequest
  readonly #deps: QueryLogDeps
  readonly #caller: Caller | null
  readonly #onEnd: (query: WatchedQuery) => void
  readonly #startedMs: number
  readonly #startedWallMs: number
  readonly span: TraceSpan | null
  #access: QueryRequest['access']
  #priority: QueryRequest['priority']
  #decision: QueryDecision = 'failed'
  #decisionUs: number | null = null
  #reason = ''
  #strategy = ''
  #isShortage = false
  #firstAnswerMs: number | null = null
  #askedLast: string | null = null
  #route: RouteReport | null = null
  #end: QueryEnd | null = null
  #rows = 0
  #stay: StayReason | null = null
  /** Start of the client's pause in reading; null while it waits for an answer. */
  #pausedSinceMs: number | null = null
  #pausedMs = 0

  constructor(
    deps: QueryLogDeps,
    request: QueryRequest,
    {
      caller,
      onEnd,
    }: { readonly caller: Caller | null; readonly onEnd: (query: WatchedQuery) => void },
  ) {
    this.#deps = deps
    this.request = request
    this.#caller = caller
    this.#onEnd = onEnd
    this.#startedMs = deps.clock.nowMs()
    this.#startedWallMs = deps.clock.wallMs()
    this.span = deps.tracing === undefined ? null : startSpan(deps.tracing, request, deps.mode)
    this.#access = request.access
    this.#priority = request.priority
  }

  startSpan(name: string, kind: SpanKind, attributes: SpanAttributes): TraceSpan | null {
    return this.span?.child(name, { kind, attributes }) ?? null
  }

  handleAttempt(peerId: string): void {
    this.#askedLast = peerId
  }

  handleStay(reason: StayReason | null): void {
    this.#stay = reason
  }

  handleClassified(access: QueryRequest['access'], priority: QueryRequest['priority']): void {
    this.#access = access
    this.#priority = priority
  }

  handleDecision(
    kind: 'local' | 'forward' | 'local-overloaded' | 'refuse',
    decisionUs: number,
    { reason, strategy, isShortage }: Parameters<QueryWatch['handleDecision']>[2],
  ): void {
    this.#decision = kind === 'refuse' ? 'refused' : kind
    this.#decisionUs = decisionUs
    this.#reason = reason
    this.#strategy = strategy
    this.#isShortage = isShortage === true
    this.span
      ?.child('route', {
        kind: 'internal',
        sinceMs: decisionUs / 1_000,
        attributes: {
          'reedbase.decision': kind,
          'reedbase.reason': reason,
          'reedbase.strategy': strategy,
        },
      })
      .end()
  }

  answered({ route }: QueryResponse): void {
    const nowMs = this.#deps.clock.nowMs()
    this.#firstAnswerMs = nowMs - this.#startedMs
    this.#pausedSinceMs = nowMs
    this.#route = route
    // A statement of a transaction runs where the transaction began, without a routing decision.
    if (this.#decision === 'failed') this.#decision = route?.decision ?? 'local'
  }

  handleAsked(): void {
    if (this.#pausedSinceMs === null) return
    this.#pausedMs += this.#deps.clock.nowMs() - this.#pausedSinceMs
    this.#pausedSinceMs = null
  }

  handleBatch(rows: number): void {
    this.#rows += rows
    this.#pausedSinceMs = this.#deps.clock.nowMs()
  }

  fail(error: unknown, signal: AbortSignal): void {
    const code = error instanceof MeshError ? error.code : 'ERR_INTERNAL'
    this.#handleEnd(signal.aborted ? 'cancelled' : 'error', code, null, error)
  }

  complete(engineMs: number | null): void {
    this.#handleEnd('ok', null, engineMs)
  }

  leave(): void {
    const { rowsWanted = Infinity } = this.request
    this.#handleEnd(this.#rows >= rowsWanted ? 'ok' : 'cancelled', null, null)
  }

  #handleEnd(
    outcome: QueryRecord['outcome'],
    code: string | null,
    engineMs: number | null,
    error?: unknown,
  ): void {
    if (this.#end !== null) return
    this.handleAsked()
    const durationMs = this.#deps.clock.nowMs() - this.#startedMs
    const wasDeclined = outcome === 'error' && isDeclined(this.request, error)
    this.#end = { outcome, code, engineMs, durationMs, wasDeclined }
    this.#endSpan(outcome, error)
    this.#onEnd(this)
  }

  /** Builds the record. The query must have ended. */
  record(id: number): QueryRecord {
    const { outcome, code, engineMs, durationMs, wasDeclined } = this.#end as QueryEnd
    const { mode, self, nameOf } = this.#deps
    const { database, isStep, isOfNode, visited } = this.request
    const [entry] = visited
    const route = this.#route
    const isHere = this.#firstAnswerMs !== null && route === null
    // The caller left before an answer: the last peer asked was running the query.
    const left =
      outcome === 'cancelled' && this.#askedLast !== null
        ? { peerId: this.#askedLast, name: nameOf(this.#askedLast) }
        : null
    const rows = this.#rows
    const isSlow = this.#deps.isSlow(database, { waitedMs: durationMs - this.#pausedMs, rows })
    // A step that fails ends the client's statement, and is recorded as that.
    const isInternal = (isStep === true || isOfNode === true) && outcome === 'ok'
    const sql = (): string =>
      isInternal ? recordedStep(this.request, isSlow) : recordedClientSql(this.request)
    const record: QueryRecord = {
      id,
      startedWallMs: this.#startedWallMs,
      durationMs,
      firstAnswerMs: this.#firstAnswerMs,
      database,
      sql: mode === 'full' ? sql() : '',
      ...(isInternal && { isInternal }),
      access: this.#access,
      priority: this.#priority,
      sentBy: entry === undefined ? null : nameOf(entry),
      // The response knows better: a query that no peer took ran here in the end.
      decision: route?.decision ?? this.#decision,
      executedBy: route?.executedBy ?? (isHere ? self : left),
      latencyMs: route?.latencyMs ?? null,
      reason: route?.reason ?? this.#reason,
      ...(this.#isShortage && { isShortage: true }),
      strategy: route?.strategy ?? this.#strategy,
      failedAttempts: recordedAttempts(route?.failedAttempts ?? [], this.request),
      decisionUs: this.#decisionUs,
      rows,
      engineMs,
      outcome,
      code,
      traceId: this.span?.traceId ?? null,
      isSlow,
    }
    if (wasDeclined) return { ...record, ...this.#caller, isDeclined: true }
    return this.#caller === null ? record : { ...record, ...this.#caller }
  }

  /** A query that has failed, as by a timeout, counts at the server that was asked last. */
  countCost({ executedBy, sentBy, decision, access, durationMs }: QueryRecord): void {
    const { costs, self } = this.#deps
    const { database, sql } = this.request
    const peerId = executedBy?.peerId ?? (decision === 'local' ? self.peerId : this.#askedLast)
    if (peerId === null || sentBy !== null || sql.startsWith(DASHBOARD_MARK)) return
    const stay = access === 'write' ? 'after-write' : this.#stay
    costs?.count({ database, peerId, sql, durationMs, caller: this.#caller }, stay)
  }

  #endSpan(outcome: QueryRecord['outcome'], error: unknown): void {
    if (this.span === null) return
    const executedBy = this.#route?.executedBy
    this.span.set({
      'db.response.returned_rows': this.#rows,
      'reedbase.decision': this.#route?.decision ?? this.#decision,
      'reedbase.outcome': outcome,
      'reedbase.access': this.#access,
      ...(executedBy === undefined ? {} : { 'reedbase.executed_by': executedBy.name }),
    })
    // A caller that leaves early is no error.
    this.span.end(outcome === 'error' ? loggedError(error, this.request) : undefined)
  }
}

function startSpan(tracing: Tracing, request: QueryRequest, mode: QueryLogDeps['mode']): TraceSpan {
  const { name, attributes } = spanForm(request)
  const { transaction, visited, traceparent: parent = '' } = request
  return tracing.start(name, {
    kind: 'server',
    parent,
    attributes: {
      ...attributes,
      ...(mode === 'full' ? { 'db.query.text': recordedClientSql(request) } : {}),
      'reedbase.hops': visited.length,
      ...(transaction === undefined ? {} : { 'reedbase.transaction': transaction.id }),
    },
  })
}

/**
 * Adds the observer to a context. A spread would evaluate the getter of `signal`, which creates an
 * AbortController on first use; and an object literal with a getter outlives minor collections with
 * its whole query (see served-query.ts).
 */
class WatchedContext implements QueryContext {
  readonly remote: QueryContext['remote']
  readonly session: QueryContext['session']
  readonly watch: QueryWatch
  readonly rights: ClientRights | null
  readonly #context: QueryContext

  constructor(context: QueryContext, watch: QueryWatch) {
    this.remote = context.remote
    this.session = context.session
    this.watch = watch
    this.rights = context.rights ?? null
    this.#context = context
  }

  get signal(): AbortSignal {
    return this.#context.signal
  }

  beginWrite(): void {
    this.#context.beginWrite?.()
  }
}
