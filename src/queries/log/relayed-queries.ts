/**
 * Statements that PostgreSQL clients send to a server through this node, as the query log has them.
 * There may be tens of thousands a second: their records are made when somebody reads them.
 */
import type { Clock } from '../../base/time/clock.ts'
import { toRequest } from '../../client/request.ts'
import type { ClientRights } from '../../query-protocol/core/client-rights.ts'
import {
  LOGGED_SQL_CHARS_MAX,
  type QueryRequest,
  type RouteReport,
} from '../../query-protocol/wire/types.ts'
import { type StayReason, stayText } from '../routing/core/stay-reasons.ts'
import type { NodeStatements } from '../routing/core/estimate/measured.ts'
import { addDuration } from '../routing/read-balance.ts'
import type { TimedStatement } from '../routing/read-times.ts'
import { recordedSql } from './recorded-statement.ts'
import type { QueryRecord } from './views.ts'
import type { CountedStatement } from './statement-costs.ts'

/** Listeners get a record for this many statements a second, and sums for the rest. */
export const REPORTED_PER_SECOND = 100
/** A sum is reported as soon as it holds this many durations. */
const SUMMED_MAX = 1_000

export interface StatementRun {
  sql: string
  shapeKey?: CountedStatement['shapeKey']
  readonly startedMs: number
  durationMs: number
  access: QueryRecord['access']
  /** Rows that were returned. */
  rows: number
  outcome: QueryRecord['outcome']
  /** SQLSTATE; null without an error. */
  code: string | null
}

/** Facts that the statements of a session have in common. */
export interface RelayedSession {
  readonly database: string
  readonly rights: ClientRights | null
  /** Route of the session's current transaction. */
  readonly route: RouteReport | null
  /** Why the current transaction's reads have not moved; null if they have. */
  readonly stayReason?: StayReason | null
  /** See `Explanation.isShortage`, for that route. */
  readonly isShortage?: boolean | undefined
  /** Current `application_name` of the client. */
  readonly application: string
}

/** Successful statements that have all but their times and rows in common. */
export interface QuerySum extends Pick<
  QueryRecord,
  'database' | 'access' | 'decision' | 'executedBy' | 'sentBy' | 'outcome'
> {
  readonly durationsMs: readonly number[]
  readonly rows: number
}

export interface RelayedQueriesDeps {
  readonly clock: Clock
  readonly mode: 'full' | 'redacted' | 'off'
  readonly self: { readonly peerId: string }
  readonly isSlow: (
    database: string,
    facts: { readonly waitedMs: number; readonly rows: number },
  ) => boolean
  /** Keeps the query and returns its number. */
  readonly keep: (query: RelayedQuery) => number
  readonly onEnd: (record: QueryRecord) => void
  readonly onSlow: (record: QueryRecord, request: QueryRequest) => void
  readonly onSum: (sum: QuerySum) => void
  /** Called with the number of statements that run on this node's own servers. */
  readonly inFlightChanged: (inFlight: number) => void
  /** Returns the figures by which routing compares a node with the others. */
  readonly statementsAt: (peerId: string) => NodeStatements
  /** Whether this node's thread has to wait for a CPU, or its host is overloaded. */
  readonly isShortOfCpu: () => boolean
  /** Called for each statement, for routing to learn from it. */
  readonly onStatement?:
    | ((
        statement: TimedStatement & CountedStatement,
        decision: RouteReport['decision'],
        stay: StayReason | null,
      ) => void)
    | undefined
}

interface OpenSum extends QuerySum {
  readonly durationsMs: number[]
  rows: number
}

export class RelayedQueries {
  readonly #deps: RelayedQueriesDeps
  #reported = 0
  #sums: OpenSum[] = []
  #inFlight = 0

  constructor(deps: RelayedQueriesDeps) {
    this.#deps = deps
  }

  follow(session: RelayedSession): FollowedSession {
    return new FollowedSession(session, {
      countRunning: (change) => {
        this.#inFlight += change
        this.#deps.inFlightChanged(this.#inFlight)
      },
      isHere: ({ executedBy }) => executedBy.peerId === this.#deps.self.peerId,
      statementsAt: this.#deps.statementsAt,
      isShortOfCpu: this.#deps.isShortOfCpu,
      onStatement: this.#deps.onStatement,
      handleEnd: (query) => this.#handleEnd(query),
    })
  }

  /** Reports the pending sums to the listeners. Called once a second. */
  flush(): void {
    this.#reported = 0
    const sums = this.#sums
    this.#sums = []
    for (const sum of sums) this.#deps.onSum(sum)
  }

  #handleEnd(query: RelayedQuery): void {
    const { mode, isSlow, keep, clock, onEnd, onSlow } = this.#deps
    const { run } = query
    const { sql } = run
    if (mode !== 'full') run.sql = ''
    else if (sql.length > LOGGED_SQL_CHARS_MAX) run.sql = startOf(sql)
    query.id = keep(query)
    query.isSlow = isSlow(query.database, { waitedMs: run.durationMs, rows: run.rows })
    if (run.outcome === 'ok' && !query.isSlow && this.#reported >= REPORTED_PER_SECOND) {
      this.#add(query)
      return
    }
    this.#reported++
    const record = query.toRecord(clock)
    onEnd(record)
    if (query.isSlow)
      onSlow(record, { ...toRequest(sql, { database: query.database }), isOfRole: query.isOfRole })
  }

  #add({ database, route, run }: RelayedQuery): void {
    const { access, rows, durationMs } = run
    let sum = this.#sums.find(
      (one) =>
        one.access === access &&
        one.database === database &&
        one.executedBy?.peerId === route?.executedBy.peerId,
    )
    if (sum === undefined) {
      const { decision = 'local', executedBy = null } = route ?? {}
      const { outcome } = run
      const common = { database, access, decision, executedBy, outcome, sentBy: null }
      this.#sums.push((sum = { ...common, durationsMs: [], rows: 0 }))
    }
    sum.rows += rows
    sum.durationsMs.push(durationMs)
    if (sum.durationsMs.length < SUMMED_MAX) return
    this.#deps.onSum(sum)
    this.#sums.splice(this.#sums.indexOf(sum), 1)
  }
}

interface FollowedDeps extends Pick<
  RelayedQueriesDeps,
  'statementsAt' | 'isShortOfCpu' | 'onStatement'
> {
  readonly countRunning: (change: 1 | -1) => void
  readonly isHere: (route: RouteReport) => boolean
  readonly handleEnd: (query: RelayedQuery) => void
}

/** Gets the statements of one session. */
export class FollowedSession {
  readonly #session: RelayedSession
  readonly #deps: FollowedDeps
  /** The node where the session's statements run; null while it has none. */
  #busyAt: NodeStatements | null = null
  /** The statements at that node when this session's began, including its own. */
  #runningAtStart = 1
  #isCounted = false

  constructor(session: RelayedSession, deps: FollowedDeps) {
    this.#session = session
    this.#deps = deps
  }

  /** Counts the session at its server's node, and as a running query if that is the local one. */
  handleBusy(): void {
    const { route } = this.#session
    if (this.#busyAt !== null || route === null) return
    this.#busyAt = this.#deps.statementsAt(route.executedBy.peerId)
    this.#runningAtStart = ++this.#busyAt.count
    if (!this.#deps.isHere(route)) return
    this.#isCounted = true
    this.#deps.countRunning(1)
  }

  handleQuiet(): void {
    if (this.#busyAt !== null) this.#busyAt.count--
    this.#busyAt = null
    if (!this.#isCounted) return
    this.#isCounted = false
    this.#deps.countRunning(-1)
  }

  /** Records a statement that has failed before any server got it. */
  handleUnsent(run: StatementRun): void {
    const { database, rights, application } = this.#session
    this.#deps.handleEnd(new RelayedQuery({ database, rights, application, route: null }, run))
  }

  /**
   * A node that waits for its CPU reads every answer late. By its own clock, all peers would seem
   * to have queues, and sessions would keep moving, which costs yet more CPU. So such a node routes
   * by `timedAtPeerMs`, the time that the peer has measured at its server.
   */
  handleEnd(run: StatementRun, endedMs?: number, timedAtPeerMs?: number): void {
    const { database, route, rights: caller, stayReason = null } = this.#session
    if (this.#busyAt !== null && route !== null) {
      const { sql, shapeKey, access, durationMs } = run
      const { peerId } = route.executedBy
      const running = Math.max(this.#runningAtStart, this.#busyAt.count)
      const usesPeerTime = timedAtPeerMs !== undefined && this.#deps.isShortOfCpu()
      const serverMs = usesPeerTime ? Math.min(timedAtPeerMs, durationMs) : undefined
      addDuration(this.#busyAt, serverMs ?? durationMs)
      const isRead = access === 'read'
      const statement = {
        database,
        peerId,
        sql,
        shapeKey,
        caller,
        isRead,
        durationMs,
        serverMs,
        running,
        endedMs,
      }
      this.#deps.onStatement?.(statement, route.decision, stayReason)
    }
    const facts = {
      database,
      route,
      rights: caller,
      application: this.#session.application,
      stayReason,
      isShortage: route?.decision === 'forward' && this.#session.isShortage,
    }
    this.#deps.handleEnd(new RelayedQuery(facts, run))
  }
}

const OF_ROUTE: ReadonlySet<StayReason> = new Set(['has-room', 'no-other-copy', 'hint', 'cheap'])

/** A finished statement. It only refers to its facts, and builds its record on demand. */
export class RelayedQuery {
  readonly run: StatementRun
  readonly database: string
  readonly route: RouteReport | null
  readonly #rights: ClientRights | null
  readonly #application: string
  readonly #stay: StayReason | null
  readonly #isShortage: boolean
  id = 0
  isSlow = false

  constructor(
    { database, rights, route, application, stayReason = null, isShortage }: RelayedSession,
    run: StatementRun,
  ) {
    this.#stay = stayReason
    this.#isShortage = isShortage === true
    this.run = run
    this.database = database
    this.route = route
    this.#rights = rights
    this.#application = application
  }

  get isOfRole(): boolean {
    return this.#rights?.isRole === true
  }

  toRecord(clock: Pick<Clock, 'nowMs' | 'wallMs'>): QueryRecord {
    const { run, route } = this
    const { startedMs, durationMs, sql, access, rows, outcome, code } = run
    const { client, credential } = this.#rights ?? {}
    // The route of such a read was chosen as that of a write.
    const isKept =
      access === 'read' &&
      route?.decision === 'forward' &&
      this.#stay !== null &&
      !OF_ROUTE.has(this.#stay)
    return {
      id: this.id,
      startedWallMs: clock.wallMs() - (clock.nowMs() - startedMs),
      durationMs,
      firstAnswerMs: null,
      database: this.database,
      sql: recordedSql(sql),
      access,
      priority: 'normal',
      sentBy: null,
      decision: route?.decision ?? 'failed',
      executedBy: route?.executedBy ?? null,
      latencyMs: route?.latencyMs ?? null,
      reason: isKept ? stayText(this.#stay) : (route?.reason ?? ''),
      ...(this.#isShortage && { isShortage: true }),
      strategy: route?.strategy ?? '',
      failedAttempts: route?.failedAttempts ?? [],
      // The decision was made for the session, not for the statement.
      decisionUs: null,
      rows,
      engineMs: null,
      outcome,
      code,
      traceId: null,
      ...(client === undefined ? {} : { client }),
      ...(credential === undefined ? {} : { credential }),
      ...(this.#application === '' ? {} : { application: this.#application }),
      isSlow: this.isSlow,
    }
  }
}

/** A slice keeps the whole text in memory, so that of a much longer one is copied. */
function startOf(sql: string): string {
  const start = sql.slice(0, LOGGED_SQL_CHARS_MAX)
  return sql.length > 4 * LOGGED_SQL_CHARS_MAX ? Buffer.from(start).toString() : start
}
