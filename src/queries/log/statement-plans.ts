/**
 * Takes the plans of slow queries by `EXPLAIN`, which runs nothing. Plans are taken one at a time
 * and with the lowest priority, so that they never slow queries down, and are cached for ten
 * minutes.
 */
import { ClientQueryResult } from '../../client/query-result.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { firstWord } from '../../sql/statements.ts'
import type { QueryRecord } from './views.ts'
import { executeAdmitted, type AdmittedRunDeps } from '../admission/admitted-run.ts'
import { type Plan, SECRET_PLAN } from './slow-queries.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { cancelledError } from '../../engines/engine-errors.ts'
import { errorMessage } from '../../base/errors.ts'
import { queryHoldsSecret } from '../../query-protocol/logged-error.ts'
import type { ListedServer } from '../../databases/listed/listed-server.ts'
import type { PostgresEngine } from '../../engines/postgres/engine-options.ts'
import { SqlLexer } from '../../sql/lexer.ts'

export const PLAN_CHARS_MAX = 10_000
const PLAN_TIMEOUT_MS = 10_000
const WAITING_MAX = 16
const PLANS_MAX = 64
const PLAN_CACHED_MS = 600_000
const INSUFFICIENT_PRIVILEGE = '42501'
const ENGINES = ['duckdb', 'postgres']
/**
 * The first word of a statement that has a plan, after comments and parentheses. After others, such
 * as ANALYZE, `EXPLAIN` could mean something else and run the statement.
 */
const EXPLAINABLE = 'SELECT WITH FROM VALUES TABLE INSERT UPDATE DELETE MERGE'.split(' ')

export interface StatementPlansDeps extends AdmittedRunDeps {
  readonly self: { readonly peerId: string }
  readonly engines: ReadonlyMap<string, QueryEngine>
  readonly listedOf?: (database: string) => readonly ListedServer[]
  readonly mode: 'full' | 'redacted' | 'off'
}

interface CachedPlan {
  readonly plan: Promise<Plan>
  readonly untilMs: number
}

export class StatementPlans {
  readonly #deps: StatementPlansDeps
  readonly #queue = new Semaphore({ slots: 1, waitingMax: WAITING_MAX, abortError: cancelledError })
  readonly #cached = new RecentMap<string, CachedPlan>(PLANS_MAX)

  constructor(deps: StatementPlansDeps) {
    this.#deps = deps
  }

  /** Never rejects. */
  async planOf({ executedBy, decision, code }: QueryRecord, request: QueryRequest): Promise<Plan> {
    const { self, engines, mode, clock } = this.#deps
    const { database, sql } = request
    // A query that failed before its first answer names no server. The primary can plan any.
    const listed = this.#deps
      .listedOf?.(database)
      .find(({ address, isPrimary }) =>
        executedBy === null ? decision === 'forward' && isPrimary : address === executedBy.peerId,
      )
    const engine = listed?.engine ?? engines.get(database)
    if (mode !== 'full') return noPlan('A plan shows values, and queryLog is redacted.')
    if (queryHoldsSecret(request)) return SECRET_PLAN
    if (code === INSUFFICIENT_PRIVILEGE) return noPlan('The client may not run the statement.')
    if (listed === undefined && executedBy !== null && executedBy.peerId !== self.peerId)
      return noPlan(`${executedBy.name} ran the query: look into its own slow_queries.`)
    // A query that failed before its first answer names no node, but was running here.
    const isHere = executedBy !== null || decision === 'local' || decision === 'local-overloaded'
    if ((!isHere && listed === undefined) || engine === undefined)
      return noPlan('No node ran the query.')
    if (request.isOfRole === true)
      return noPlan(
        "EXPLAIN would run the client's functions as the node's role. Use auto_explain.",
      )
    if (!ENGINES.includes(engine.kind))
      return noPlan(`The engine ${engine.kind} has no EXPLAIN known to this node.`)
    if (!EXPLAINABLE.includes(firstWord(sql, engine.kind === 'postgres' ? 'postgres' : 'duckdb')))
      return noPlan('EXPLAIN takes only queries and changes of rows.')
    const key = `${database}\n${listed?.address}\n${sql}`
    const cached = this.#cached.get(key)
    if (cached !== undefined && clock.nowMs() < cached.untilMs) return await cached.plan
    const plan = this.#explain(engine, request).catch((error: unknown) =>
      noPlan(`EXPLAIN failed: ${errorMessage(error)}`),
    )
    this.#cached.set(key, { plan, untilMs: clock.nowMs() + PLAN_CACHED_MS })
    return await plan
  }

  async #explain(engine: QueryEngine, { sql, parameters }: QueryRequest): Promise<Plan> {
    const { clock } = this.#deps
    const timeout = new AbortController()
    const timer = clock.setTimer(PLAN_TIMEOUT_MS, () => timeout.abort())
    const { signal } = timeout
    try {
      return await this.#queue.run(async () => {
        // Refuses whatever is not one whole statement.
        await engine.classify(sql, signal)
        // The relay does not keep the parameters of a PostgreSQL client.
        if (engine.kind === 'postgres' && parameters.length === 0 && hasParameters(sql))
          return planFrom(await (engine as PostgresEngine).genericPlan(sql, signal))
        const result = await executeAdmitted(this.#deps, engine, {
          sql: `EXPLAIN ${sql}`,
          parameters,
          access: 'unknown',
          priority: 'low',
          deadlineMs: clock.nowMs() + PLAN_TIMEOUT_MS,
          signal,
        })
        return planFrom(await linesOf(result))
      }, signal)
    } finally {
      timer.cancel()
    }
  }
}

function noPlan(planProblem: string): Plan {
  return { plan: null, planProblem }
}

/** The last column has the plan: in one row from DuckDB, line by line from PostgreSQL. */
async function linesOf(result: Awaited<ReturnType<QueryEngine['execute']>>): Promise<string[]> {
  const read = new ClientQueryResult({ ...result, route: null, trailer: () => null })
  const lines: string[] = []
  for await (const batch of read)
    for (let row = 0; row < batch.rowCount; row++)
      lines.push(String(batch.value(row, read.columns.length - 1)))
  return lines
}

function planFrom(lines: readonly string[]): Plan {
  const text = lines.join('\n').trimEnd()
  const plan = text.length <= PLAN_CHARS_MAX ? text : `${text.slice(0, PLAN_CHARS_MAX)}…`
  return { plan, planProblem: null }
}

function hasParameters(sql: string): boolean {
  const lexer = new SqlLexer(sql, 'postgres')
  while (lexer.next() !== null) if (lexer.kind === 'parameter') return true
  return false
}
